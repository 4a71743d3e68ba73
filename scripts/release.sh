#!/usr/bin/env bash
# Builds release/meridian in the target directory, optimised by a profile of its own work.
#   release.sh [--train]
# The first build compiles our crates twice: with counters, which release/train.sh fills, and then by these counts. Later ones keep
# the profile, unless --train is given or a dependency has changed. A function that has changed since is optimised as without one.
set -euo pipefail
cd "$(dirname "$0")/.."
[[ $# -eq 0 || $* == --train ]] || { echo "usage: $0 [--train]" >&2; exit 2; }
release=$(realpath -m "${CARGO_TARGET_DIR:-target}/release")
# Symbols, by which a profile names its functions, change with these files.
profile=$release/meridian-$(cat Cargo.toml Cargo.lock rust-toolchain.toml | cksum | cut -d' ' -f1).profdata

# Cargo does not know of the flags that the wrapper adds, so `forget` must come between two builds with different ones.
export RUSTC_WORKSPACE_WRAPPER=$PWD/scripts/release/rustc.sh
build() { MERIDIAN_PROFILE_FLAG=$1 scripts/cargo.sh build --release --locked --workspace --bin meridian; }
forget() { scripts/cargo.sh clean --release --workspace --quiet; }

# That of rustup's component llvm-tools, or else the oldest that reads what our compiler writes.
merger() {
  local own
  own=$(PATH=$HOME/.cargo/bin:$PATH rustc --print target-libdir)/../bin/llvm-profdata
  [ -x "$own" ] || scripts/packages.sh llvm-profdata-19=llvm-19 >&2 || exit 1
  if [ -x "$own" ]; then echo "$own"; else echo llvm-profdata-19; fi
}

train() {
  local profdata counts=$release/counts
  profdata=$(merger)
  scripts/packages.sh pgbench=postgresql-contrib psql=postgresql-client-15 curl=curl
  rm -rf "$counts" "$release"/meridian-*.profdata
  forget
  build "-Cprofile-generate=$counts"
  mv "$release/meridian" "$release/meridian-counting"
  MERIDIAN=$release/meridian-counting scripts/release/train.sh

  # Without --sparse, all that the training has not reached would be optimised for size.
  "$profdata" merge --sparse -o "$profile.new" "$counts"
  forget
  mv "$profile.new" "$profile"
  rm -r "$counts" "$release/meridian-counting"
}

[[ -e $profile && $# -eq 0 ]] || train
build "-Cprofile-use=$profile"
