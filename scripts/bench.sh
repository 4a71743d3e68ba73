#!/usr/bin/env bash
# Meridian beside PostgreSQL 15 on this machine: the same programs against both, in turns within one run. docs/speed.md has the method.
#   bench.sh [--cases select1,read,text,update,tpcb,cut,spread,sysbench,tpcc,bulk,digest,idle] [--seconds 9] [--clients 1,8,32]
#            [--scale 10] [--settle 30] [--warehouses 2] [--shrink 1]
# Everything lies in a temporary directory, which goes at the end, after Ctrl-C too. BASE_PORT (26400): ports from there to +34.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/packages.sh sysbench=sysbench
. scripts/bench/peers.sh

/usr/bin/python3 -B -u scripts/bench/main.py --binary "$MERIDIAN" --work "$work" --join "127.0.0.1:$((BASE_PORT + 1))" \
  --postgres "${postgres[@]}" --meridian "${cells[@]}" "$@"
