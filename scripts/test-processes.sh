#!/usr/bin/env bash
# Three cells and a router as processes of their own: what is refused by name, what a stop and a kill cost.
#   KILLS (1)   kill -9 of a cell under pgbench, one cell after the other
#   SCALE (1)   of pgbench
# Ends only what it started.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
kills=${KILLS:-1} scale=${SCALE:-1}
# The longest that any client may wait. A test only finds what hangs; `make accept` asks for 6 s: a lease of 3 s, and what
# its successor does before it grants locks.
gap_max=${GAP_MAX:-30}
# A transaction whose router is gone holds its locks until its record has had no heartbeat for 5 s.
abandoned_max=7

make_work processes
start_cells
cell_url=$(url_of cell1)
ok "three cells and a router start, and make a cluster"

# --- refused by name
cell_on=("$MERIDIAN" cell --join "$join" --certs "$work/certs/cell1" --listen 127.0.0.1:0 --store)
here="--region local --zone zone-1"
refuses "a second init is refused with the cluster's id" "initialised already as cluster [0-9a-f]{32}" \
  "$MERIDIAN" init --join "$join" --certs "$work/certs/admin" --password-file "$work/password"
refuses "a clock offset that no lease outlasts is refused" "choose at most 1500" "$MERIDIAN" cell --max-offset-ms 1501
refuses "a second process on a store is refused" "in use by process $(pid cell1)" "${cell_on[@]}" "$work/cell1" $here
# A frozen process is as one that was killed: its files are whole.
kill -STOP "$(pid cell1)"
cp -a "$work/cell1" "$work/copy"
kill -CONT "$(pid cell1)"
refuses "a copy of a store that runs is refused" "is a copy of store s1, which runs at" "${cell_on[@]}" "$work/copy" $here
kill -TERM "$(pid cell1)"
await_end cell1 20
rm -rf "$work/copy"
cp -a "$work/cell1" "$work/copy"
start_cells
refuses "a store is refused if a newer copy has run since" "is an old copy of store s1" "${cell_on[@]}" "$work/copy" $here
start_demo "$work/demo" --no-sample
stop_with INT demo
url=$(url_of router)
refuses "a store of another cluster is refused" "is a store of cluster [0-9a-f]{32}, and .* is of cluster" \
  "${cell_on[@]}" "$work/demo/eu-west/eu-west-a" --region eu-west --zone eu-west-a

# --- who gets in
"$MERIDIAN" certs node --ca "$work/certs/ca" --dir "$work/abroad" --role router --cluster three --region us-east
refuses "a router does not start outside the region of its certificate" 'is for region "us-east", not for "local"' \
  "$MERIDIAN" router --join "$join" --certs "$work/abroad" --region local --listen-sql 127.0.0.1:0
"$MERIDIAN" router --join "$join" --certs "$work/certs/router" --listen-sql "127.0.0.1:$((BASE_PORT + 25))" --max-connections 8 \
  --require-tls --require-superuser-certificate --log-connections --listen-console "127.0.0.1:$((BASE_PORT + 26))" >"$work/strict.log" 2>&1 &
strict=$!
until_true "a router with strict rules starts" 60 grep -q "serving SQL" "$work/strict.log"
/usr/bin/python3 scripts/programs/log_ins.py "$url" "${url/:$((BASE_PORT + 20))/:$((BASE_PORT + 25))}" "$work/certs" || fail "log-ins"
ok "limits of connections, TLS, certificates of superusers, a client that vanishes"
is "log-ins are logged with address and role" 5 "$(grep -c 'has logged in.*127.0.0.1.*guest' "$work/strict.log")"
is "so are refused ones" 1 "$(grep -c 'log-in was refused.*127.0.0.1.*deputy' "$work/strict.log")"
console_log_in() { # ROLE PASSWORD
  local origin=https://127.0.0.1:$((BASE_PORT + 26))
  curl -s -i --cacert "$work/certs/router/ca.crt" -H "Origin: $origin" "$origin/api/log-in" \
    -d "{\"user\": \"$1\", \"password\": \"$2\", \"database\": \"app\"}"
}
is "the console has the rules of the SQL port" 1 "$(console_log_in root "$(cat "$work/password")" | grep -c 'must show an admin certificate')"
sql "$url" "create role viewer login password 'viewer'"
is "it speaks TLS, which the router counts as such" 1 "$(console_log_in viewer viewer | grep -c '^set-cookie: __Host-.*; Secure')"
kill $strict

# --- kills under load
pgbench -i -q -s "$scale" "$url" >"$work/pgbench.log" 2>&1 || fail "pgbench -i -s $scale"
for n in $(seq 1 "$kills"); do
  name=cell$((n % 3 + 1))
  under_load "kill -9 of $name" $gap_max 2 12 kill -9 "$(pid "$name")"
  start_cells
done
under_load "SIGTERM to cell2" $gap_max 2 8 kill -TERM "$(pid cell2)"
await_end cell2 20
start_cells
is "balances equal the history" "t" "$(sql "$url" "$sums")"

# --- the router
sql "$url" "create database live"
sql "${url/\/app/\/live}" "select pg_sleep(60)" 2>/dev/null &
has_session() { [ "$(sql "$cell_url" "select count(*) from pg_stat_activity where datname = 'live'")" = 1 ]; }
until_true "a session uses a database" 20 has_session
kill -STOP "$(pid router)"
(sleep 3 && kill -CONT "$(pid router)") &
refuses "a stalled router's sessions keep their database" "There is 1 other session" sql "$cell_url" "drop database live"
sql "$cell_url" "drop database live with (force)"

# hold TEXT: a session that has changed a row and not committed; $to is its input, $session its process.
hold() {
  coproc client { psql "$url" -X -A -t -q 2>&1; }
  to=${client[1]} session=$client_PID
  echo "begin; update pgbench_branches set filler = '$1' where bid = 1 returning 'held';" >&"$to"
  local held
  read -r -t 10 held <&"${client[0]}" && [ "$held" = held ] || fail "a transaction holds a row"
}
hold kept
kill -TERM "$(pid router)"
until_true "a router that stops is not ready" 5 readiness_is 0 stopping
echo "commit;" >&"$to"
exec {to}>&-
wait "$session" || true
is "SIGTERM lets a router finish its transactions" "kept" "$(sql "$cell_url" "select trim(filler) from pgbench_branches where bid = 1")"
await_end router 20
start_cells
hold lost
kill -9 "$(pid router)"
at=$(now)
is "a row that a killed router held is free again" "kept" "$(sql "$cell_url" "update pgbench_branches set bbalance = bbalance where bid = 1 returning trim(filler)")"
at_most "after kill -9 of a router its locks held others up" $abandoned_max "$(seconds_since "$at")" s

# --- everything
sql "$cell_url" "create table kept (id int primary key); insert into kept select generate_series(1, 1000)"
kill_all
until_true "all processes are gone" 20 all_have_ended
at=$(now)
start_cells
is "after kill -9 of everything what was acknowledged is there" "1000" "$(sql "$url" "select count(*) from kept")"
ok "served again after $(seconds_since "$at") s"
is "balances equal the history" "t" "$(sql "$url" "$sums")"
replicas_agree all
stop_cells || fail "SIGTERM stops everything"
ok "SIGTERM stops everything"
echo "processes: $passed passed, 0 failed"
