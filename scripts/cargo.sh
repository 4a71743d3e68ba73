#!/usr/bin/env bash
# Runs cargo in the checkout, after a check that the build's prerequisites are installed.
set -euo pipefail
cd "$(dirname "$0")/.."
[ ! -x "$HOME/.cargo/bin/cargo" ] || PATH="$HOME/.cargo/bin:$PATH"
scripts/prerequisites.sh build
unset RUSTFLAGS

# A target directory outside the checkout may be shared with other checkouts, such as CI's.
CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-target}")
export CARGO_TARGET_DIR
if [[ $CARGO_TARGET_DIR != "$(pwd -P)"/* && $1 =~ ^(build|check|clippy|run|rustc|test)$ ]]; then
  exec python3 scripts/shared_target.py "$CARGO_TARGET_DIR" cargo "$@"
fi
exec cargo "$@"
