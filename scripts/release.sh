#!/usr/bin/env bash
# release.sh [release|tuning]: builds an optimised binary, as PROFILE/meridian in the target directory.
set -euo pipefail
cd "$(dirname "$0")/.."
[[ $* =~ ^(release|tuning|)$ ]] ||
  { echo "$0 takes release or tuning, but got: $*. For profile-guided optimisation, run scripts/dist.sh --pgo" >&2; exit 2; }
# Without the simulator's flag in .cargo/config.toml, so that the release is the binary that `cargo install` gives.
export CARGO_ENCODED_RUSTFLAGS=${CARGO_ENCODED_RUSTFLAGS:-}
exec scripts/cargo.sh build --profile "${1:-release}" --locked -p meridian
