#!/usr/bin/env bash
# Starves three cells and a router under load. After each overload every router must answer within 10 s, and nothing may be lost.
#   test-starvation.sh [--short] [--seconds N] [OVERLOAD...]     scripts/starvation/overloads.py lists the overloads
# Needs root: each cell has a file system of its own on a loop device. Only these processes and file systems are starved.
# KEEP_LOGS: a directory that gets the logs of the processes.
set -euo pipefail
cd "$(dirname "$0")/.."
[ "$(id -u)" = 0 ] || { echo "this needs root: sudo make test-starvation" >&2; exit 1; }
scripts/packages.sh mkfs.ext4=e2fsprogs losetup=mount fsfreeze=util-linux curl=curl /usr/lib/python3/dist-packages/psycopg=python3-psycopg
. scripts/checks.sh

work=$(mktemp -d)
dir=$work/three
export BASE_PORT=${BASE_PORT:-$((27000 + RANDOM % 100 * 30))}
cleanup() {
  cat "$dir"/*.pid 2>/dev/null | xargs -r kill -9 2>/dev/null || true
  for n in 1 2 3; do
    mountpoint -q "$dir/cell$n" || continue
    fsfreeze --unfreeze "$dir/cell$n" 2>/dev/null || true
    umount --lazy "$dir/cell$n"
  done
  [ -z "${KEEP_LOGS:-}" ] || cp "$dir"/*.log "$KEEP_LOGS"
  rm -rf "$work"
}
trap cleanup EXIT
on_fail "$dir"/{cell1,cell2,cell3,router}.log

for n in 1 2 3; do
  mkdir -p "$dir/cell$n"
  truncate -s 3G "$work/disk$n"
  mkfs.ext4 -q -F "$work/disk$n"
  mount -o loop "$work/disk$n" "$dir/cell$n"
done
scripts/three-cells.sh start "$dir" >/dev/null || fail "three cells and a router start"

/usr/bin/python3 -B scripts/starvation/main.py --dir "$dir" --base-port "$BASE_PORT" "$@" || fail "the cluster comes back by itself"
