#!/usr/bin/env bash
# backup-fixture.sh DIR: writes DIR/backups.tar.zst from the SQL in DIR, which is a folder like meridian/tests/releases/backup-2.
# It also writes read.expected, by the database that was backed up and not by a restore. MERIDIAN: the binary.
set -euo pipefail
dir=$(realpath -e "${1:?usage: backup-fixture.sh DIR}")
cd "$(dirname "$0")/.."
. scripts/lib.sh
[ ! -e "$dir/backups.tar.zst" ] || fail "$dir has its backups, and those of a release are never written again"

make_work backup-fixture
start_demo "$work/data" --no-sample

run() { psql "$url" -X -q -v ON_ERROR_STOP=1 -f "$dir/$1" || fail "$1"; }
holds() { [ "$(sql "$url" "$1")" = t ]; }
next_second() { sql "$url" "select date_trunc('second', now() + interval '1 s')"; }
covered() { until_true "the log reaches $1" 120 holds "select last_restorable >= '$1' from meridian_catalog.backup_status"; }
site() { # FOLDER SCOPE
  mkdir -p "$work/backups/$1"
  sql "$url" "create backup location kept for $2 at 'file://$work/backups/$1' with key_file = '$dir/test.key'"
}

for region in eu-west us-east ap-south; do site "$region" "region '$region'"; done
site atlantic 'super region atlantic values "eu-west", "us-east"'
run full.sql
sql "$url" "create backup schedule kept for cluster into location kept with log_every = '1 s'"
covered "$(next_second)"
run incremental.sql
sql "$url" "backup cluster into location kept with incremental" | grep -q '|incremental|' || fail "the second backup is incremental"
run log.sql
moment=$(next_second)
covered "$moment"
# A restore of the moment repeats later erasures, so the expected answers are taken after them.
run erase.sql
(cd "$dir" && LC_ALL=C.UTF-8 psql "$url" -Xq -f read.sql >read.expected 2>&1)
run later.sql
covered "$(next_second)"
sql "$url" "drop backup schedule kept"
until_true "the schedule ends" 120 holds "select bool_and(finished is not null) from meridian_catalog.jobs where description <> 'scheduler'"

echo "$moment" >"$work/backups/moment"
tar --zstd -cf "$dir/backups.tar.zst" -C "$work" backups
ok "$dir/backups.tar.zst, to be restored as of $moment"
