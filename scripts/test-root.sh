#!/usr/bin/env bash
# Tests that need root: three cells, each on a file system of its own on a loop device.
#   power loss on all three at once, by the file system's shutdown ioctl: what was not synced is gone after the next mount.
#     The disks lie on a file system that is shut down too. It plays their volatile cache, in which direct writes wait for a flush.
#   the same with syncs turned off, which must lose rows: the test of the test
#   a disk that fills up: an alarm, then writes are refused and reads go on, until there is room
# Makes and removes its own loop devices and mounts, also after a failure.
#   ROUNDS (6)  losses of power
set -euo pipefail
cd "$(dirname "$0")/.."
[ "$(id -u)" = 0 ] || { echo "this needs root: sudo make test-root" >&2; exit 1; }
scripts/packages.sh psql=postgresql-client-15 xfs_io=xfsprogs mkfs.ext4=e2fsprogs losetup=mount curl=curl
. scripts/lib.sh

make_work root
# Every thread has stopped: no system call is under way any more.
still() { ! grep -L '^State:.*(stopped)' /proc/"$(pid cell1)"/task/*/status /proc/"$(pid cell2)"/task/*/status /proc/"$(pid cell3)"/task/*/status | grep -q .; }
mounts=("$work"/cell{1,2,3} "$work/disks")
unmount() { for mount in "${mounts[@]}"; do ! mountpoint -q "$mount" || umount "$mount" || return 1; done; }
detach() { for mount in "${mounts[@]}"; do ! mountpoint -q "$mount" || umount --lazy "$mount"; done; }
at_exit detach

# The loop device goes with its mount. Journal commits are rare, so that nothing is saved by one that came by chance.
mount_image() { mount -o loop,commit=300 "$1" "$2"; }
mount_cells() { for n in 1 2 3; do mount_image "$work/disks/$n" "$work/cell$n"; done; }
make_image() { truncate -s "$2" "$1" && mkfs.ext4 -q -F "$1"; }
mkdir -p "${mounts[@]}"
make_image "$work/disks.img" 10G
mount_image "$work/disks.img" "$work/disks"
for n in 1 2 3; do make_image "$work/disks/$n" 3G; done
mount_cells

writers=4
enough() { [ "$(sql "$url" "select count(*) from acked")" -ge "$1" ]; }
# lose_power ROWS: writers insert rows, one in each transaction, until there are so many and the power goes. $work/acked holds the ids that
# psql printed, $acknowledged says how many. The file systems are mounted again afterwards.
lose_power() {
  local n
  sql "$url" "drop table if exists acked; create table acked (id int primary key)"
  for n in $(seq $writers); do
    seq "$n" $writers 10000000 | sed 's/.*/insert into acked values (&) returning id;/' |
      stdbuf -oL psql "$url" -X -A -t -q -v ON_ERROR_STOP=1 >"$work/acked$n" 2>/dev/null &
  done
  until_true "$1 rows are written" 60 enough "$1"
  # Without power nothing computes. A process that runs on would: of an fdatasync that is under way while ext4 shuts down,
  # about one in two hundred reports success and has saved nothing.
  for name in cell1 cell2 cell3; do kill -STOP "$(pid $name)"; done
  until_true "the cells stand still" 20 still
  # The disks go first, because a file system that shuts down flushes its disk once more.
  for mount in "$work/disks" "$work"/cell{1,2,3}; do xfs_io -x -c shutdown "$mount" || fail "$mount shuts down"; done
  kill_all
  wait 2>/dev/null || true
  until_true "all processes are gone" 20 all_have_ended
  until_true "the file systems are unmounted" 20 unmount
  mount_image "$work/disks.img" "$work/disks"
  mount_cells
  unset MERIDIAN_UNSAFE_SKIP_SYNC
  grep -hE '^[0-9]+$' "$work"/acked[0-9]* >"$work/acked" || true
  acknowledged=$(wc -l <"$work/acked")
}

start_cells
for round in $(seq 1 "${ROUNDS:-6}"); do
  lose_power 500
  [ "$acknowledged" -ge 490 ] || fail "only $acknowledged rows were acknowledged"
  start_cells
  sql "$url" "select id from acked" | sort >"$work/there"
  missing=$(sort "$work/acked" | comm -23 - "$work/there" | wc -l)
  is "power loss $round on three cells: rows missing of $acknowledged that were acknowledged" 0 "$missing"
done
# --- the disk of one cell fills up
disk=$work/cell2
leave_mib() { # MIB: so much room is left
  rm -f "$disk/ballast"
  fallocate -l $(($(df --output=avail -B1 "$disk" | tail -1) - ($1 << 20))) "$disk/ballast"
}
level() { http_get 2 /metrics | grep -q "^meridian_cell_disk_level{.*} $1"; }
sqlstate() { [ "$(psql "$url" -X -q -v VERBOSITY=sqlstate -c "insert into filled values (1)" 2>&1 | grep -o '[0-9A-Z]\{5\}$')" = "$1" ]; }
sql "$url" "create table filled (v int); insert into filled values (0)"
leave_mib 800
until_true "an alarm comes before the reserve is met" 10 level 1
sql "$url" "insert into filled values (1)"
ok "an alarm comes first, and writes go on"
leave_mib 400
until_true "writes are refused with 53100" 20 sqlstate 53100
is "reads go on" "t" "$(sql "$url" "select count(*) >= 2 from filled")"
ok "at the reserve writes are refused with 53100, and reads go on"
rm "$disk/ballast"
until_true "writes come back when there is room" 20 sql "$url" "insert into filled values (2)"
ok "writes come back when there is room"
replicas_agree all

# --- the test of the test
# The state's own syncs flush the whole disk. One that comes just before the loss saves the log too, so a round may lose nothing.
for round in $(seq 20); do
  stop_cells
  export MERIDIAN_UNSAFE_SKIP_SYNC=1
  start_cells
  grep -q "NOTHING IS SYNCED" "$work/cell1.log" || fail "cells that do not sync say so"
  lose_power 500
  [ "$acknowledged" -ge 490 ] || fail "only $acknowledged rows were acknowledged"
  # The logs may have lost more than the states, so that no replica can bring the others up to date: then nothing is back.
  if timeout 45 scripts/three-cells.sh start "$work" >/dev/null 2>&1 && there=$(PGCONNECT_TIMEOUT=10 timeout 20 psql "$url" -X -A -t -q -c "select id from acked" 2>/dev/null); then
    missing=$(sort "$work/acked" | comm -23 - <(sort <<<"$there") | wc -l)
  else
    missing=$acknowledged
  fi
  [ "$missing" -eq 0 ] || break
done
[ "$missing" -gt 0 ] || fail "without syncs no row was lost: the test shows nothing"
ok "without syncs $missing of $acknowledged acknowledged rows are lost in round $round: the test bites"
echo "root tests: $passed passed, 0 failed"
