"""The acceptance test of resharding; scripts/test-reshard.sh runs it."""
