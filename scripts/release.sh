#!/usr/bin/env bash
# Builds release/meridian in the target directory, optimised by a profile of its own work.
#   release.sh [--train]
# The first build compiles our crates twice: with counters, which release/train.sh fills, and then by these counts. Later ones keep
# the profile, unless --train is given or a dependency has changed. A function that has changed since is optimised as without one.
# On x86-64 Linux, BOLT then lays out each new binary, unless LAYOUT=no. That takes five minutes and 8 GiB, and drops the line tables.
set -euo pipefail
cd "$(dirname "$0")/.."
[[ $# -eq 0 || $* == --train ]] || { echo "usage: $0 [--train]" >&2; exit 2; }
release=$(realpath -m "${CARGO_TARGET_DIR:-target}/release")
sum() { cat "$@" | cksum | cut -d' ' -f1; }
# Symbols, by which a profile names its functions, change with these files. A change of rustc.sh needs a whole build too, which cargo does not know.
profile=$release/meridian-$(sum Cargo.toml Cargo.lock rust-toolchain.toml scripts/release/rustc.sh).profdata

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

# BOLT 19 fails on Rust's code for ARM. Source: llvm/llvm-project issues 89549 and 124157.
wants_layout() { [[ ${LAYOUT:-yes} != no && $(uname -sm) == "Linux x86_64" ]]; }

need_bolt() {
  scripts/packages.sh llvm-bolt-19=bolt-19 /usr/lib/llvm-19/lib/libbolt_rt_instr.a=libbolt-19-dev llvm-nm-19=llvm-19 && return
  echo "LAYOUT=no builds without these, and short statements are then a few percent slower" >&2
  exit 1
}

# The result is kept under a second name, because each `build` links cargo's own binary to release/meridian again.
lay_out() {
  local laid_out profdata
  laid_out=$release/meridian-$(sum "$release/meridian" scripts/release/*).laid-out

  if [ ! -e "$laid_out" ]; then
    profdata=$(merger)
    rm -f "$release"/meridian-*.laid-out
    PROFDATA=$profdata scripts/release/lay-out.sh "$release/meridian" "$profile" "$laid_out"
  fi
  ln -f "$laid_out" "$release/meridian"
}

if wants_layout; then need_bolt; fi
[[ -e $profile && $# -eq 0 ]] || train
build "-Cprofile-use=$profile"
if wants_layout; then lay_out; fi
