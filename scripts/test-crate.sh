#!/usr/bin/env bash
# test-crate.sh CRATE [ARGUMENT...]: one crate's own tests. The arguments go to the tests, such as a word of their names.
set -euo pipefail
cd "$(dirname "$0")/.."
crate=$1
shift

manifests=(*/Cargo.toml */*/Cargo.toml)
if ! manifest=$(grep -lxF "name = \"$crate\"" "${manifests[@]}"); then
  echo "no crate is named '$crate'; there are: $(awk 'FNR == 2 { print $3 }' "${manifests[@]}" | tr -d '"' | sort | paste -sd ' ')" >&2
  exit 2
fi

if [ "$crate" = meridian ]; then targets=(--bins); else targets=(--lib); fi
mapfile -t -O 1 targets < <(sed -n '/^\[\[test]]/{n;s/^name = "\(.*\)"/--test=\1/p}' "$manifest")

# The binary's package is named for its features alone, which are those of the whole workspace. So no library is built again.
exec scripts/cargo.sh test --quiet --package "$crate" --package meridian "${targets[@]}" -- "$@"
