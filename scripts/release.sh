#!/usr/bin/env bash
# Builds the optimised binary: release/meridian in the target directory.
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# -eq 0 ] || { echo "$0 takes no arguments, but got: $*. For a build by a profile, run scripts/dist.sh --pgo" >&2; exit 2; }
exec scripts/cargo.sh build --release --locked -p meridian
