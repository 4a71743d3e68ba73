"""The soak test: one cluster with every feature at once. scripts/test-soak.sh runs it."""
