"""The cases of test-replication.sh, their harness, and the benchmark."""
