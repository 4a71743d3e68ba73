#!/usr/bin/env bash
# Schema changes on three cells beside PostgreSQL 15, and on a demo with 50 ms between its regions.
#   bench-schema.sh [--cases quick,index,crowded,far] [--rounds N] [--tables N] [--databases N] [--rows N]
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/bench/peers.sh

/usr/bin/python3 -B -u scripts/bench/schema.py --binary "$MERIDIAN" --work "$work" \
  --postgres "${postgres[@]}" --meridian "${cells[@]}" "$@"
