#!/usr/bin/env bash
# Builds the optimised binary: release/meridian in the target directory.
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# -eq 0 ] || { echo "$0 takes no arguments, but got: $*. For a build by a profile, run scripts/dist.sh --pgo" >&2; exit 2; }
# Without the simulator's flag in .cargo/config.toml, so that this is the binary that `cargo install` gives.
export CARGO_ENCODED_RUSTFLAGS=${CARGO_ENCODED_RUSTFLAGS:-}
exec scripts/cargo.sh build --release --locked -p meridian
