#!/usr/bin/env bash
# Backup and restore on three cells, into an encrypted folder, beside pg_dump and pg_restore of Meridian and of PostgreSQL 15.
#   bench-backup.sh [--cases full log] [--megabytes 200 2000] [--scale N] [--seconds N] [--limit SECONDS]
# TMPDIR needs room for three cells, each with the database and two restored copies of it.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
make_work bench-backup
start_both alone
describe_machine

run_python -m backup.bench --work "$work" --postgres "$postgres_url" "$@"
