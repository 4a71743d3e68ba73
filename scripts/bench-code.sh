#!/usr/bin/env bash
# Functions, triggers, notifications and search on three cells beside PostgreSQL 15.
#   bench-code.sh [--cases loop,function,trigger,notification,search] [--rows N] [--rounds N] [--seconds N]
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=/dev/null
. scripts/bench/peers.sh

# shellcheck disable=SC2154 # peers.sh sets them
/usr/bin/python3 -B -u scripts/bench/routines.py --postgres "${postgres[0]}" --meridian "${cells[@]}" "$@"
