"""Tests and measures backup and restore from outside, on processes of their own. docs/internals/backup-tests.md is its manual."""
