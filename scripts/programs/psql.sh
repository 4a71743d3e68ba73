#!/usr/bin/env bash
# psql.sh URL [--write]: psql against a database. What psql prints for psql.sql must be psql.out, which is
# PostgreSQL 15's (`--write` with the URL of a PostgreSQL writes it). Exits with 0 if all of it holds.
set -euo pipefail
url=$1
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../lib.sh"
make_work psql

# Where in its source a server raised an error is its own business.
(cd "$here" && PAGER= psql "$url" -X -q -a -f psql.sql 2>&1) | grep -v '^LOCATION: ' >"$work/psql.out"
if [ "${2:-}" = --write ]; then
  cp "$work/psql.out" "$here/psql.out"
fi
diff -u "$here/psql.out" "$work/psql.out" || fail "answers differ from PostgreSQL's"

psql "$url" -X -v ON_ERROR_STOP=1 -c '\dt+' -c '\l' -c '\du' -c '\dn+' -c '\db' -c '\dT' -c '\do' -c '\dC' -c '\dx' -c '\df' \
  -c '\dconfig' -c '\dO' -c '\drds' -c '\ddp' -c '\dS' -c '\conninfo' -c '\encoding' >"$work/lists" || fail "a list of objects"
grep -q '^ *app *| *root *| *UTF8' "$work/lists" || fail '\l does not show the database'
grep -q '^ root *| Superuser' "$work/lists" || fail '\du does not show the superuser'
psql "$url" -X -c '\timing' -c 'select 1' | grep -q '^Time: [0-9.]* ms' || fail '\timing'

# Ctrl-C on a terminal, once the statement runs: it ends, the session goes on.
mkfifo "$work/keys"
script -q -e -c "psql '$url' -X -v VERBOSITY=verbose" /dev/null <"$work/keys" >"$work/terminal" 2>&1 &
terminal=$!
exec 3>"$work/keys"
echo "select 'interrupted' from pg_sleep(60);" >&3
running="select count(*) from pg_stat_activity where query like 'select ''interrupted''%' and state = 'active' and pid <> pg_backend_pid()"
for _ in $(seq 100); do [ "$(sql "$url" "$running")" = 1 ] && break; sleep 0.1; done
printf '\003' >&3
echo "select 'goes' || ' on';" >&3
echo '\q' >&3
exec 3>&-
wait "$terminal" || fail "psql on a terminal ended with an error"
grep -q '57014: canceling statement due to user request' "$work/terminal" || { cat "$work/terminal"; fail "Ctrl-C"; }
grep -q '^ goes on' "$work/terminal" || { cat "$work/terminal"; fail "the session after Ctrl-C"; }
