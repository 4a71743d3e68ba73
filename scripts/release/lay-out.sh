#!/usr/bin/env bash
# lay-out.sh BINARY PROFILE RESULT: lets BOLT put the code that runs often side by side, in the order in which it runs.
# The compiler does that only within our crates, and leaves the rare parts of a function where they are.
# BINARY must have kept its relocations. PROFILE is the compiler's, and only selects the functions.
set -euo pipefail
binary=$1 profile=$2 result=$3
here=$(dirname "$0")
# BOLT finds its library of counters only if it is called by this path.
llvm=/usr/lib/llvm-19/bin
work=$(mktemp -d "$result.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

# It warns of each function in assembly, also of those that it leaves alone.
quietly() {
  "$@" 2>"$work/log" && return
  tail "$work/log" >&2
  echo "${1##*/} has failed. If it was killed, it needs 8 GiB of memory. LAYOUT=no builds without it" >&2
  exit 1
}

echo "layout: adding counters"
"$here/busy-functions.sh" "$binary" "$profile" >"$work/functions"
quietly $llvm/llvm-bolt "$binary" -o "$work/counting" --funcs-file-no-regex="$work/functions" \
  --instrument --instrumentation-file="$work/counts" --instrumentation-file-append-pid >/dev/null

MERIDIAN=$work/counting "$here/train.sh"

echo "layout: moving code"
quietly $llvm/merge-fdata "$work"/counts.*.fdata >"$work/profile"
quietly $llvm/llvm-bolt "$binary" -o "$work/meridian" --data="$work/profile" \
  --reorder-blocks=ext-tsp --reorder-functions=cdsort --split-functions --split-all-cold --split-eh --jump-tables=move >/dev/null
mv "$work/meridian" "$result"
