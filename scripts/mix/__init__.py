"""Tests Meridian's features together, beside PostgreSQL 15. docs/internals/testing.md is its manual.

The generator (`model` to `generate`) writes a script, and knows no server. The runner (`servers` to `runner`) runs a script,
and knows no feature.
"""
