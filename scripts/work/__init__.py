"""Checks that selective statements read about as many rows as in PostgreSQL 15. docs/internals/testing.md is its manual.

`everyday` and `drawn` make cases and their tables, `session` runs a case on one server, and `check` compares.
"""
