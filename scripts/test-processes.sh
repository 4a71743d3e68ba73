#!/usr/bin/env bash
# Three cells and a router as processes of their own: what is refused by name, what a stop and a kill cost.
#   KILLS (1)   kill -9 of a cell under pgbench, one cell after the other
#   SCALE (1)   of pgbench
# Ends only what it started.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/checks.sh
kills=${KILLS:-1} scale=${SCALE:-1}
# The longest that any client may wait. A test only finds what hangs; `make accept` asks for 6 s: a lease of 3 s, and what
# its successor does before it grants locks.
gap_max=${GAP_MAX:-30}
# A transaction whose router is gone holds its locks until its record has had no heartbeat for 5 s.
abandoned_max=7

work=$(mktemp -d)
dir=$work/three
# Three rows of ten ports; another run beside this one takes others.
export BASE_PORT=${BASE_PORT:-$((27000 + RANDOM % 100 * 30))}
three() { scripts/three-cells.sh "$1" "$dir"; }
pid() { cat "$dir/$1.pid"; }
kill_all() { for name in router cell1 cell2 cell3; do kill -9 "$(pid $name)" 2>/dev/null || true; done; }
cleanup() {
  kill_all 2>/dev/null
  jobs -p | xargs -r kill -9 2>/dev/null || true
  wait 2>/dev/null
  rm -rf "$work"
}
trap cleanup EXIT
on_fail "$dir"/{cell1,cell2,cell3,router}.log "$work/pgbench.log"

start() {
  three start >"$work/urls" || fail "three cells and a router start"
  url=$(sed -n 's/^router postgresql/postgresql/p' "$work/urls")
  cell_url=$(sed -n "s/^cell1 postgresql/postgresql/p" "$work/urls")
}
start
ok "three cells and a router start, and make a cluster"

# --- refused by name
join="127.0.0.1:$((BASE_PORT + 1)),127.0.0.1:$((BASE_PORT + 2)),127.0.0.1:$((BASE_PORT + 3))"
refused() { # NAME TEXT COMMAND...
  local name=$1 text=$2
  shift 2
  timeout 30 "$@" >"$work/refused.log" 2>&1 && { cat "$work/refused.log"; fail "$name: it was not refused"; }
  grep -qE "$text" "$work/refused.log" && ok "$name" || { cat "$work/refused.log"; fail "$name: refused in other words"; }
}
cell_on() { # STORE ARGS...
  echo bin/meridian cell --store "$1" --join "$join" --certs "$dir/certs/cell1" --listen 127.0.0.1:0 "${@:2}"
}
here="--region local --zone zone-1"
refused "a second init is refused with the cluster's id" "initialised already as cluster [0-9a-f]{32}" \
  bin/meridian init --join "$join" --certs "$dir/certs/admin" --password-file "$dir/password"
refused "a second process on a store is refused" "in use by process $(pid cell1)" $(cell_on "$dir/cell1" $here)
# A frozen process is as one that was killed: its files are whole.
kill -STOP "$(pid cell1)"
cp -a "$dir/cell1" "$work/copy"
kill -CONT "$(pid cell1)"
refused "a copy of a store that runs is refused" "is a copy of store s1, which runs at" $(cell_on "$work/copy" $here)
kill -TERM "$(pid cell1)"
until_true "a cell stops" 20 sh -c "! kill -0 $(pid cell1)"
rm -rf "$work/copy"
cp -a "$dir/cell1" "$work/copy"
start
refused "a store is refused if a newer copy has run since" "is an old copy of store s1" $(cell_on "$work/copy" $here)
bin/meridian demo --no-sample --data-dir "$work/demo" --listen-sql 127.0.0.1:0 --listen-http 127.0.0.1:0 >"$work/demo.log" 2>&1 &
demo=$!
until_true "a demo, for a store of another cluster" 60 grep -q "Ctrl-C stops" "$work/demo.log"
kill -INT $demo
wait $demo || true
refused "a store of another cluster is refused" "is a store of cluster [0-9a-f]{32}, and .* is of cluster" \
  $(cell_on "$work/demo/eu-west/eu-west-a" --region eu-west --zone eu-west-a)

# --- who gets in
bin/meridian certs node --ca "$dir/certs/ca" --dir "$work/abroad" --role router --cluster three --region us-east
refused "a router does not start outside the region of its certificate" 'is for region "us-east", not for "local"' \
  bin/meridian router --join "$join" --certs "$work/abroad" --region local --listen-sql 127.0.0.1:0
bin/meridian router --join "$join" --certs "$dir/certs/router" --listen-sql "127.0.0.1:$((BASE_PORT + 25))" --max-connections 8 \
  --require-tls --require-superuser-certificate --log-connections --listen-console "127.0.0.1:$((BASE_PORT + 26))" >"$work/strict.log" 2>&1 &
strict=$!
until_true "a router with strict rules starts" 60 grep -q "serving SQL" "$work/strict.log"
/usr/bin/python3 scripts/programs/log_ins.py "$url" "${url/:$((BASE_PORT + 20))/:$((BASE_PORT + 25))}" "$dir/certs" || fail "log-ins"
ok "limits of connections, TLS, certificates of superusers, a client that vanishes"
is "log-ins are logged with address and role" 5 "$(grep -c 'has logged in.*127.0.0.1.*guest' "$work/strict.log")"
is "so are refused ones" 1 "$(grep -c 'log-in was refused.*127.0.0.1.*deputy' "$work/strict.log")"
console_log_in() { # ROLE PASSWORD
  local origin=https://127.0.0.1:$((BASE_PORT + 26))
  curl -s -i --cacert "$dir/certs/router/ca.crt" -H "Origin: $origin" "$origin/api/log-in" \
    -d "{\"user\": \"$1\", \"password\": \"$2\", \"database\": \"app\"}"
}
is "the console has the rules of the SQL port" 1 "$(console_log_in root "$(cat "$dir/password")" | grep -c 'must show an admin certificate')"
sql "$url" "create role viewer login password 'viewer'"
is "it speaks TLS, which the router counts as such" 1 "$(console_log_in viewer viewer | grep -c '^set-cookie: __Host-.*; Secure')"
kill $strict

# --- kills under load
pgbench -i -q -s "$scale" "$url" >"$work/pgbench.log" 2>&1 || fail "pgbench -i -s $scale"
# under_load NAME LIMIT SECONDS COMMAND...: the command comes 2 s into a run of pgbench, and nobody may wait longer than LIMIT.
under_load() {
  local name=$1 limit=$2 seconds=$3 began at bench
  shift 3
  rm -f "$work"/each.*
  pgbench -n -c 8 -j 2 -T "$seconds" --verbose-errors -l --log-prefix="$work/each" "$url" >"$work/pgbench.log" 2>&1 &
  bench=$! began=$(now)
  sleep 2
  at=$(now)
  "$@"
  wait $bench || fail "$name: pgbench"
  clean_run "$name under pgbench, no failed transaction" "$work/pgbench.log"
  echo "     the longest that a client waited before: $(longest "$work/each" "$began" "$at") s"
  at_most "the longest that a client waited then" "$limit" "$(longest "$work/each" "$at" "$(now)")" s
  start
}
for n in $(seq 1 "$kills"); do
  name=cell$((n % 3 + 1))
  under_load "kill -9 of $name" $gap_max 12 kill -9 "$(pid "$name")"
done
under_load "SIGTERM to cell2" $gap_max 8 kill -TERM "$(pid cell2)"
is "balances equal the history" "t" "$(sql "$url" "$sums")"

# --- the router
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
until_true "a router that stops is not ready" 5 sh -c "curl -s http://127.0.0.1:$((BASE_PORT + 10))/readyz | grep -q stopping"
echo "commit;" >&"$to"
exec {to}>&-
wait "$session" || true
is "SIGTERM lets a router finish its transactions" "kept" "$(sql "$cell_url" "select trim(filler) from pgbench_branches where bid = 1")"
start
hold lost
kill -9 "$(pid router)"
at=$(now)
is "a row that a killed router held is free again" "kept" "$(sql "$cell_url" "update pgbench_branches set bbalance = bbalance where bid = 1 returning trim(filler)")"
at_most "after kill -9 of a router its locks held others up" $abandoned_max "$(awk -v a="$at" -v b="$(now)" 'BEGIN { printf "%.2f", b - a }')" s

# --- everything
sql "$cell_url" "create table kept (id int primary key); insert into kept select generate_series(1, 1000)"
kill_all
gone() { for name in router cell1 cell2 cell3; do ! kill -0 "$(pid $name)" 2>/dev/null || return 1; done; }
until_true "all processes are gone" 20 gone
at=$(now)
start
is "after kill -9 of everything what was acknowledged is there" "1000" "$(sql "$url" "select count(*) from kept")"
ok "served again after $(awk -v a="$at" -v b="$(now)" 'BEGIN { printf "%.1f", b - a }') s"
is "balances equal the history" "t" "$(sql "$url" "$sums")"
three stop || fail "SIGTERM stops everything"
ok "SIGTERM stops everything"
echo "processes: $passed passed, 0 failed"
