#!/usr/bin/env bash
# Starves three cells and a router under load. After each overload every router must answer within 10 s, and nothing may be lost.
#   test-starvation.sh [--short] [--seconds N] [OVERLOAD...]     scripts/starvation/overloads.py lists the overloads
# Needs root: each cell has a file system of its own on a loop device. Only these processes and file systems are starved.
# KEEP_LOGS: a directory that gets the logs of the processes.
set -euo pipefail
cd "$(dirname "$0")/.."
[ "$(id -u)" = 0 ] || { echo "this needs root: sudo make test-starvation" >&2; exit 1; }
scripts/packages.sh mkfs.ext4=e2fsprogs losetup=mount fsfreeze=util-linux
. scripts/lib.sh

make_work starvation
detach() {
  for n in 1 2 3; do
    mountpoint -q "$work/cell$n" || continue
    fsfreeze --unfreeze "$work/cell$n" 2>/dev/null || true
    umount --lazy "$work/cell$n"
  done
  [ -z "${KEEP_LOGS:-}" ] || cp "$work"/*.log "$KEEP_LOGS"
}
at_exit detach

for n in 1 2 3; do
  mkdir -p "$work/cell$n"
  truncate -s 3G "$work/disk$n"
  mkfs.ext4 -q -F "$work/disk$n"
  mount -o loop "$work/disk$n" "$work/cell$n"
done
start_cells

run_python scripts/starvation/main.py --dir "$work" "$@" || fail "the cluster comes back by itself"
replicas_agree all
