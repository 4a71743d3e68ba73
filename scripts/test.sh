#!/usr/bin/env bash
# The test runner behind `make test` and `make test-all`. --help lists its options and the parts of each tier.
set -euo pipefail
cd "$(dirname "$0")/.."
command -v python3 >/dev/null || scripts/prerequisites.sh test
# Unlike PYTHONPATH, this path does not reach the programs under test.
exec python3 -B -c 'import runpy, sys; sys.path[0] = "scripts"; runpy.run_module("suite", run_name="__main__")' "$@"
