"""Tests of super regions on real processes."""
