#!/usr/bin/env bash
# Schema changes on three cells beside PostgreSQL 15, and on a demo with 50 ms between its regions.
#   bench-schema.sh [--cases quick,install,index,crowded,far] [--rounds N] [--tables N] [--databases N] [--rows N]
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
make_work bench-schema
start_both alone
alone_url=$postgres_url
start_postgres quorum
describe_machine

run_python scripts/bench/schema.py --work "$work" --postgres "$alone_url" "$postgres_url" --meridian "${urls[@]}" "$@"
