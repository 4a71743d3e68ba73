#!/usr/bin/env bash
# Functions, triggers, notifications and search on three cells beside PostgreSQL 15.
#   bench-code.sh [--cases loop,function,trigger,notification,search] [--rows N] [--rounds N] [--seconds N]
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
make_work bench-code
start_both alone
describe_machine

run_python scripts/bench/routines.py --postgres "$postgres_url" --meridian "${urls[@]}" "$@"
