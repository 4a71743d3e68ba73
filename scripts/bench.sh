#!/usr/bin/env bash
# Meridian beside PostgreSQL 15 on this machine: the same programs against both, in turns within one run. docs/reference/performance.md has the method.
#   bench.sh [--cases select1,read,text,update,tpcb,cut,spread,sysbench,tpcc,everyday,bulk,digest,idle] [--seconds 9] [--clients 1,8,32]
#            [--scale 10] [--settle 30] [--warehouses 2] [--shrink 1] [--workloads orm,hot-row,... of the case everyday]
# Everything lies in a temporary directory, which goes at the end, after Ctrl-C too. lib.sh lists the settings.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/packages.sh sysbench=sysbench
. scripts/lib.sh
make_work bench
start_both alone
alone_url=$postgres_url
start_postgres quorum
describe_machine

run_python scripts/bench/main.py --work "$work" --postgres "$alone_url" "$postgres_url" "$@"
