"""Tests and measures backup and restore from outside, on processes of their own. docs/internals/testing.md is its manual."""
