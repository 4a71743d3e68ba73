#!/usr/bin/env bash
# Selective statements must read about as many rows as in PostgreSQL 15 (docs/internals/work.md). --help lists the options.
# Without --meridian URL --postgres URL it starts three cells and PostgreSQL. MERIDIAN: the binary. BASE_PORT: ports from there to +31.
set -euo pipefail
[ -z "${MERIDIAN:-}" ] || MERIDIAN=$(realpath "$MERIDIAN")
cd "$(dirname "$0")/.."
scripts/packages.sh /usr/lib/python3/dist-packages/psycopg=python3-psycopg

if [[ " $* " != *" --meridian"* && " $* " != *" --help "* ]]; then
  # shellcheck source=scripts/postgres-beside.sh
  . scripts/postgres-beside.sh
  start_both --no-instructions
  set -- --meridian "$meridian_url" --postgres "$postgres_url" "$@"
fi
PYTHONPATH=scripts /usr/bin/python3 -B -u -m work "$@"
