#!/usr/bin/env bash
# Selective statements must read about as many rows as in PostgreSQL 15 (docs/internals/testing.md). --help lists the options.
# Without --meridian URL --postgres URL it starts three cells and PostgreSQL. lib.sh lists the settings.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"
cd "$scripts/.."

if [[ " $* " != *" --meridian"* && " $* " != *" --help "* ]]; then
  make_work work
  start_both test
  set -- --meridian "$meridian_url" --postgres "$postgres_url" "$@"
fi
run_python -m work "$@"
[ -z "$work" ] || replicas_agree all
