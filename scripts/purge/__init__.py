"""The proof of PURGE DATABASE on real processes."""
