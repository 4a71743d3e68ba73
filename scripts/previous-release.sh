#!/usr/bin/env bash
# previous-release.sh COMMIT: prints the path of that release's binary. The first call builds it from the git history into the cache.
set -euo pipefail
cd "$(dirname "$0")/.."
commit=$1
cache=${XDG_CACHE_HOME:-$HOME/.cache}/meridian/releases
binary=$cache/$commit/meridian

# The build gets a target directory of its own: in a shared one, cargo would take the crates of one tree for those of the other.
# Compiled dependencies come along as copies, so nothing here can change the current build.
borrow_dependencies() { # FROM TO
  [ -d "$1/deps" ] || return 0
  mkdir -p "$2/deps"
  cp -a --reflink=auto "$1/.fingerprint" "$1/build" "$2"
  find "$1/deps" -maxdepth 1 \( -name '*.rlib' -o -name '*.rmeta' -o -name '*.so' -o -name '*.d' \) \
    -exec cp -a --reflink=auto -t "$2/deps" {} +
}

build() {
  git cat-file -e "$commit^{commit}" 2>/dev/null ||
    { echo "this clone lacks commit $commit: git fetch --unshallow, or set MERIDIAN_PREVIOUS to its binary"; exit 1; }
  echo "building release $commit, once"
  mkdir -p "$cache/$commit"
  work=$(mktemp -d "$cache/build.XXXXXX")
  trap 'rm -rf "$work"' EXIT

  borrow_dependencies "${CARGO_TARGET_DIR:-target}/debug" "$work/target/debug"
  # The sources get the present time, so cargo compiles all of the release's own crates anew.
  git archive "$commit" | tar -x --touch -C "$work"
  # With today's profiles it finds most of its libraries built.
  sed -i '/^\[profile\./,$d' "$work/Cargo.toml"
  sed -n '/^\[profile\./,$p' Cargo.toml >>"$work/Cargo.toml"
  (cd "$work" && CARGO_TARGET_DIR=$work/target scripts/cargo.sh build --locked --workspace --bin meridian)
  mv "$work/target/debug/meridian" "$binary"
}

[ -x "$binary" ] || build >&2
echo "$binary"
