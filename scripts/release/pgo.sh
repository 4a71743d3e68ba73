#!/usr/bin/env bash
# Builds pgo/release/meridian in the target directory, optimised by a profile of its own work. `scripts/dist.sh --pgo` calls it.
# Our crates are compiled twice: with counters, which train.sh fills, and then by these counts.
set -euo pipefail
cd "$(dirname "$0")/../.."

# A target directory of its own, so that `make release` never takes up what is built here.
CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-target}/pgo")
export CARGO_TARGET_DIR RUSTC_WORKSPACE_WRAPPER=$PWD/scripts/release/rustc.sh
counts=$CARGO_TARGET_DIR/counts
profile=$CARGO_TARGET_DIR/meridian.profdata

# Cargo does not know of the flag that the wrapper adds, so it must first forget our crates.
build_with() {
  scripts/cargo.sh clean --release --workspace --quiet
  MERIDIAN_PROFILE_FLAG=$1 scripts/release.sh
}

# That of rustup's component llvm-tools, or else the oldest that reads what our compiler writes.
profdata=$(PATH=$HOME/.cargo/bin:$PATH rustc --print target-libdir)/../bin/llvm-profdata
[ -x "$profdata" ] || profdata=llvm-profdata-19
scripts/packages.sh "$profdata=llvm-19" pgbench=postgresql-contrib psql=postgresql-client-15 curl=curl

rm -rf "$counts"
build_with "-Cprofile-generate=$counts"
MERIDIAN=$CARGO_TARGET_DIR/release/meridian scripts/release/train.sh

# Without --sparse, all that the training has not reached would be optimised for size.
"$profdata" merge --sparse -o "$profile" "$counts"
build_with "-Cprofile-use=$profile"
