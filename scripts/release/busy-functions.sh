#!/usr/bin/env bash
# busy-functions.sh BINARY PROFILE: prints the functions whose layout matters, by the names that BOLT gives them.
# These are those of our crates that the compiler's profile has often seen, and all of the libraries that are optimised fully.
# Counters in every function would take BOLT more than 24 GiB. PROFDATA: the llvm-profdata that has written PROFILE.
set -euo pipefail
binary=$1 profile=$2
cd "$(dirname "$0")/../.."
PATH=/usr/lib/llvm-19/bin:$HOME/.cargo/bin:$PATH
RUNS_MIN=1000

# The profile puts the name of a file before that of a local function.
ours() { "$PROFDATA" show --all-functions --value-cutoff=$RUNS_MIN "$profile" | sed -n 's/^  \([^ ]*;\)\?\([^ ]*\):$/\2/p'; }

of_libraries() {
  local library archives=("$(rustc --print target-libdir)"/lib{std,core,alloc}-*.rlib)
  shopt -s nullglob
  for library in $(sed -n 's/\.opt-level = 3$//p' Cargo.toml | tr - _); do
    archives+=("$(dirname "$binary")/deps/lib$library"-*.rlib)
  done
  llvm-nm --defined-only --format=just-symbols --no-llvm-bc --quiet "${archives[@]}"
}

wanted=$(ours | grep . && of_libraries) || { echo "cannot list the functions of $profile and of the libraries" >&2 && exit 1; }

# BOLT misreads some hand-written assembly. wasmtime has that, and so has aws-lc-sys, which is none of those libraries.
# The compiler appends numbers to names, and BOLT counts the local functions of each name.
llvm-nm --defined-only "$binary" | awk '
  function plain(name) { sub(/(\.llvm)?\.[0-9]+$/, "", name); return name }
  NR == FNR { is_wanted[plain($0)]; next }
  $2 ~ /^[tT]$/ && plain($3) in is_wanted && $3 !~ /wasmtime/ { print ($2 == "t" ? $3 "/" ++seen[$3] : $3) }
' <(echo "$wanted") -
