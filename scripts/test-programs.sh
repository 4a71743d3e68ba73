#!/usr/bin/env bash
# Real programs against a demo of its own: psql, psycopg, pgbench; a clean restart and a kill -9 in between.
# Uses free ports and a temporary directory; ends only what it started.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
make_work programs

start() {
  MERIDIAN_LOG=warn,audit=info,statement=info start_demo "$work/data"
  [ "${#urls[@]}" = 3 ] || fail "three lines to paste, one for each region"
}

start
ok "a demo starts on an empty directory"
refuses "a second demo on the directory is refused by name" "is in use by another demo" \
  "$MERIDIAN" demo --data-dir "$work/data" --listen-sql 127.0.0.1:0 --listen-http 127.0.0.1:0
is "the sample is there, seen from another region" "Frankenstein" "$(sql "${urls[1]}" 'select title from books where id = 1')"
# As somebody pastes them who has just started it. One shows a refusal.
sed -n '/^Try/,/^metrics on/s/^  //p' "$work/demo.log" >"$work/try.sql"
psql "$url" -X -q -v VERBOSITY=sqlstate -f "$work/try.sql" >"$work/try.log" 2>&1 || true
is "what the demo prints to try" "5 queries, refused: 42501" \
  "$(grep -c ';$' "$work/try.sql") queries, refused: $(sed -n 's/.*ERROR:  *//p' "$work/try.log" | paste -sd ' ')"
is "compiled policy modules are kept for the next start" "2" "$(find "$work/data/policy-cache" -type f | wc -l)"
sql "$url" "create table kept (id int primary key, v text not null unique); insert into kept values (1, 'a'), (2, 'b')"
is "rows are read by key" "b" "$(sql "${urls[2]}" 'select v from kept where id = 2')"
is "joins, grouping and sorting" "Mary Shelley:2 Jules Verne:2" "$(sql "$url" "select string_agg(n || ':' || c, ' ' order by i) from (select a.id i, a.name n, count(*) c from authors a join books b on b.author_id = a.id group by 1, 2 having count(*) > 1) x")"
is "window functions" "9.90 22.40 23.50" "$(sql "$url" "select string_agg(s::text, ' ') from (select sum(price) over (order by id rows between 1 preceding and current row) s from books order by id limit 3) x")"
psql "$url" -X -v ON_ERROR_STOP=1 -c '\dt+' -c '\d books' -c '\di' -c '\l' -c '\du' >"$work/psql.log" 2>&1 && grep -q '"books_pkey" PRIMARY KEY, btree (id)' "$work/psql.log" && ok "psql's meta-commands" || { cat "$work/psql.log"; fail "psql's meta-commands"; }
program() { # NAME COMMAND ...: it says itself what is wrong
  local name=$1
  shift
  timeout 900 "$@" >"$work/program.out" 2>&1 && ok "$name" ||
    fail "$name (status $?, where 124 is the time limit): $(cat "$work/program.out")"
}
program "psql prints what it prints of PostgreSQL; Ctrl-C" scripts/programs/psql.sh "$url"
program "roles and privileges answer as in PostgreSQL" scripts/programs/transcripts.sh rights "$url"
program "every statement as every kind of role" /usr/bin/python3 scripts/programs/rights_table/run.py "$url"
program "the log and the past keep secrets" scripts/programs/secrets.sh "$url" "$work/demo.log"
program "the audit log has a line for each path to a row, and no value" /usr/bin/python3 -B scripts/programs/audit.py "$MERIDIAN"
program "foreign keys answer as in PostgreSQL" scripts/programs/transcripts.sh foreign_keys "$url"
program "schema changes in a transaction answer as in PostgreSQL" scripts/programs/transcripts.sh schema_transactions "$url"
program "random schema changes answer as in PostgreSQL" scripts/programs/schema_fuzz/test.sh "$url" --seeds 5
program "queries answer as in PostgreSQL" scripts/programs/transcripts.sh results "$url"
program "pg_dump restores here and into PostgreSQL" scripts/dump/test.sh "$url"
program "psycopg: types, savepoints, errors, COPY" /usr/bin/python3 scripts/programs/drivers.py "$url"
program "cursors, sequences, COPY and the catalog answer as in PostgreSQL" scripts/programs/transcripts.sh clients "$url"
program "the protocol, and sessions on two routers" /usr/bin/python3 scripts/programs/protocol.py "$url" "${urls[1]}"
program "pipelines and batches answer as in PostgreSQL" /usr/bin/python3 scripts/programs/pipelines.py "$url" "${urls[1]}"
program "time limits, deadlocks, cancel, privileges" /usr/bin/python3 scripts/programs/sessions.py "${urls[1]}"
is "meridian_catalog shows nine cells" "9" "$(sql "$url" 'select count(*) from meridian_catalog.cells where state = $$live$$')"
code=$(psql "$url" -X -q -v VERBOSITY=sqlstate -c "insert into kept values (3, 'a')" 2>&1 | grep -o '[0-9A-Z]\{5\}$' || true)
is "a duplicate is 23505" "23505" "$code"
is "a transaction rolls back to a savepoint" "2" "$(sql "$url" "begin; update kept set v = 'x' where id = 1; savepoint s; delete from kept where id = 2; rollback to s; commit" >/dev/null; sql "$url" 'select id from kept where id = 2')"

pgbench -i -q -s 1 "$url" >"$work/pgbench.log" 2>&1 && ok "pgbench -i -s 1 with primary keys" || { cat "$work/pgbench.log"; fail "pgbench -i"; }
for mode in simple extended prepared; do
  pgbench -n -c 4 -j 2 -T 3 -M "$mode" "$url" >"$work/pgbench.log" 2>&1 || { cat "$work/pgbench.log"; fail "pgbench -M $mode"; }
  clean_run "pgbench -M $mode" "$work/pgbench.log"
done
is "balances equal the history" "t" "$(sql "$url" "$sums")"

stop_with INT demo
start
is "everything is there after a clean restart" "x" "$(sql "$url" 'select v from kept where id = 1')"
sql "$url" "insert into kept values (9, 'acknowledged')"
stop_with KILL demo
start
is "what was acknowledged is there after kill -9" "acknowledged" "$(sql "$url" 'select v from kept where id = 9')"
is "balances equal the history after kill -9" "t" "$(sql "$url" "$sums")"
stop_with INT demo
echo "programs: $passed passed, 0 failed"
