# shellcheck shell=bash disable=SC2034 # The scripts that source this file read its variables.
# The library of the shell tests and benchmarks: checks, a private folder, ports, and the servers under test.
#
# Sourcing it starts nothing. A script calls make_work first; its processes then keep NAME.pid and NAME.log in $work, and end with it.
# Any number of scripts can run at once. All of them take these settings:
#   MERIDIAN    the binary (bin/meridian). No script builds it
#   BASE_PORT   the first of 100 ports; without it, the script reserves a free block
#   CELL_ARGS   more options for each cell
#   POSTGRES_VERSION   18: the cells' databases have this version, and start_both takes PostgreSQL 18 with its clients
scripts=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
MERIDIAN=$(realpath -m "${MERIDIAN:-$scripts/../bin/meridian}")
export MERIDIAN
work='' passed=0 exit_commands=()

ok() {
  passed=$((passed + 1))
  echo "ok   $1"
}
skip() { echo "skip $1"; }
fail() {
  [ -z "$work" ] || tail -v -n 30 "$work"/*.log 2>/dev/null || true
  echo "FAIL $1"
  exit 1
}

# is NAME EXPECTED ACTUAL
is() { if [ "$2" = "$3" ]; then ok "$1"; else fail "$1: wanted '$2', got '$3'"; fi; }

# at_most NAME LIMIT ACTUAL UNIT
at_most() {
  awk -v actual="$3" -v limit="$2" 'BEGIN { exit !(actual != "" && actual <= limit) }' || fail "$1: $3 $4, more than $2"
  ok "$1: $3 $4 (at most $2)"
}

# has NAME FOLDER FILE...: none of the files is missing or empty.
has() {
  local file
  for file in "${@:3}"; do [ -s "$2/$file" ] || fail "$1: $file is missing"; done
  ok "$1"
}

# refuses NAME REGEX COMMAND...: the command fails, and its output matches. A program gets 20 seconds; a function has no limit.
refuses() {
  local said status=0 with_timeout=()
  [ "$(type -t "$3")" = function ] || with_timeout=(timeout 20)
  said=$("${with_timeout[@]}" "${@:3}" 2>&1) || status=$?
  [ $status != 0 ] || fail "$1: it was not refused: $said"
  [ $status != 124 ] || fail "$1: it did not end: $said"
  grep -qE -e "$2" <<<"$said" || fail "$1: wanted '$2' in '$said'"
  ok "$1"
}

# until_true NAME SECONDS COMMAND...: waits for a condition, with a bound. A failure shows the command's output.
until_true() {
  local name=$1 end=$((SECONDS + $2))
  shift 2
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || fail "$name: not in time. $("$@" 2>&1)"
    sleep 0.1
  done
}

now() { date +%s.%N; }
seconds_since() { awk -v from="$1" -v to="$(now)" 'BEGIN { printf "%.2f", to - from }'; }

# run_psql URL OPTION...: prints bare rows, and stops at the first error. sql URL STATEMENT does so for one statement.
run_psql() { psql -X -A -t -q -v ON_ERROR_STOP=1 -d "${1:?}" "${@:2}"; }
sql() { run_psql "$1" -c "$2"; }

# exec_python ARGUMENT...: becomes Debian's Python, which has psycopg, with ports for cluster.py.
exec_python() {
  "$scripts/packages.sh" curl=curl /usr/lib/python3/dist-packages/psycopg=python3-psycopg
  reserve_ports
  PYTHONPATH=$scripts${PYTHONPATH:+:$PYTHONPATH} exec /usr/bin/python3 -B -u "$@"
}
# run_python ARGUMENT...: the same as a child, for a script that has something to clean up.
run_python() { (exec_python "$@"); }

# Exports BASE_PORT. The blocks lie below the demo's ports and below the range from which the kernel serves port 0.
# A block's lock is a folder, which every user can open. It is held until the script and its children have ended.
reserve_ports() {
  local attempt first lock
  for ((attempt = 0; attempt < 1000; attempt++)); do
    [ -z "${BASE_PORT:-}" ] || return 0
    first=$((10000 + RANDOM % 160 * 100))
    (umask 022 && mkdir -p "/tmp/meridian-ports-$first")
    exec {lock}<"/tmp/meridian-ports-$first"
    if flock --nonblock $lock && ! has_listener $first $((first + 99)); then export BASE_PORT=$first; else exec {lock}<&-; fi
  done
  fail "no block of ports is free: set BASE_PORT"
}

# has_listener FIRST_PORT LAST_PORT
has_listener() {
  awk -v first="$1" -v last="$2" '$4 == "0A" { port = substr($2, length($2) - 3)
    if (port >= sprintf("%04X", first) && port <= sprintf("%04X", last)) found = 1 } END { exit !found }' /proc/net/tcp*
}

# make_work NAME: makes the private folder $work. It is removed at the end, unless the script fails with KEEP_FAILED set.
make_work() {
  work=$(mktemp -d -t "meridian-$1.XXXXXX")
  trap clean_up EXIT
  trap 'exit 130' INT TERM
}

# at_exit COMMAND...: runs after the processes are killed and before $work is removed. The last one registered runs first.
at_exit() { exit_commands=("${*@Q}" "${exit_commands[@]}"); }

clean_up() {
  local status=$? command
  set +e
  # A second signal must not leave servers or mounts behind.
  trap '' INT TERM
  kill_all
  # shellcheck disable=SC2046 # One word for each job.
  { kill -9 $(jobs -pr); wait; } 2>/dev/null
  for command in "${exit_commands[@]}"; do eval "$command" || status=1; done

  (until_true "all processes end" 60 all_have_ended) || status=1
  if [ $status != 0 ] && [ -n "${KEEP_FAILED:-}" ]; then echo "logs and data are kept in $work"; else rm -rf "$work"; fi
  exit $status
}

# launch NAME COMMAND...: starts a process in the background.
launch() {
  "${@:2}" >>"$work/$1.log" 2>&1 </dev/null &
  echo $! >"$work/$1.pid"
}
pid() { cat "$work/$1.pid"; }

# A process keeps its files and ports until its last thread has ended, but need not have been reaped.
pid_has_ended() { ! grep -qsE '^State:\s+[^Z[:space:]]' /proc/"$1"/task/*/status; }
await_end() { until_true "$1 ends" "$2" pid_has_ended "$(pid "$1")"; } # NAME SECONDS

# await NAME COMMAND...: repeats the command until it succeeds, for two minutes at most and while the process lives.
await() {
  local end=$((SECONDS + 120))
  until "${@:2}"; do
    ! pid_has_ended "$(pid "$1")" || fail "$1 has ended"
    [ $SECONDS -lt $end ] || fail "$1 is not ready after two minutes"
    sleep 0.1
  done
}

# stop_with SIGNAL NAME: gives a process of `launch` a minute to end, and sets $exit_status.
stop_with() {
  kill "-$1" "$(pid "$2")"
  await_end "$2" 60 2>/dev/null
  exit_status=0
  wait "$(pid "$2")" 2>/dev/null || exit_status=$?
}
stops_cleanly() {
  stop_with TERM "$1"
  is "$1 stops cleanly on SIGTERM" 0 $exit_status
}

# Kills the servers in $work. It checks their command lines, because the id of an ended process may be a stranger's by now.
kill_all() {
  local process
  killed=()
  while read -r process; do
    if grep -qsF "$work/" "/proc/$process/cmdline" && kill -9 "$process"; then killed+=("$process"); fi
  done < <(cat "$work"/*.pid)
} 2>/dev/null
all_have_ended() {
  local process
  for process in "${killed[@]}"; do pid_has_ended "$process" || return 1; done
}

# start_demo DATA_DIR [OPTION...]: starts the process `demo`. Sets $urls, one for each region, and $url to the first.
start_demo() {
  : >"$work/demo.log"
  launch demo "$MERIDIAN" demo --listen-sql 127.0.0.1:0 --listen-http 127.0.0.1:0 --data-dir "$@"
  await demo grep -q "Ctrl-C stops" "$work/demo.log"
  mapfile -t urls < <(grep -o "postgresql://[^']*" "$work/demo.log")
  url=${urls[0]}
}

# Starts those cells and the router that do not run; three-cells.sh lists its settings and ports.
# Sets $join, $urls (the router's, if there is one, then those of the cells), and $url to the first.
start_cells() {
  "$scripts/packages.sh" psql=postgresql-client-15 pgbench=postgresql-contrib curl=curl
  reserve_ports
  "$scripts/three-cells.sh" start "$work" >"$work/urls" || fail "the cells start with $MERIDIAN"
  mapfile -t urls < <(url_of '[a-z0-9]*')
  url=${urls[0]} join=127.0.0.1:$((BASE_PORT + 1)),127.0.0.1:$((BASE_PORT + 2)),127.0.0.1:$((BASE_PORT + 3))
}
stop_cells() { "$scripts/three-cells.sh" stop "$work"; }
url_of() { sed -n "s/^$1 postgresql/postgresql/p" "$work/urls"; } # NAME

# replicas_agree all|reachable [COMMAND...]: compares the replicas of all ranges, as each test with cells does at its end.
# With `reachable`, some cells may be down. The command replaces `meridian cell compare` for the cells of start_cells.
replicas_agree() {
  local status end=$((SECONDS + 120)) command=("${@:2}")
  [ $# -gt 1 ] || command=("$MERIDIAN" cell compare --join "${join:?}" --certs "$work/certs/admin")
  while true; do
    status=0
    "${command[@]}" >"$work/compared" 2>&1 || status=$?
    case $1:$status in *:0 | reachable:4) break ;; esac
    if [ $status = 3 ] || [ $SECONDS -ge $end ]; then fail "$1 replicas agree: $(cat "$work/compared")"; fi
    sleep 0.5
  done
  ok "$1 replicas agree ($(grep '^ranges: ' "$work/compared"))"
}

# http_get NUMBER PATH: asks that cell, or the router for 0.
http_get() { curl -s "http://127.0.0.1:$((${BASE_PORT:?} + 10 + $1))$2"; }
readiness_is() { grep -q "$2" <<<"$(http_get "$1" /readyz)"; } # NUMBER REGEX

# start_postgres KIND [OPTION...]: as in postgres.sh. Sets $postgres_url.
start_postgres() {
  "$scripts/packages.sh" /usr/lib/postgresql/15/bin/postgres=postgresql-15
  reserve_ports
  if [ "$(id -u)" = 0 ]; then chgrp postgres "$work" && chmod g+x "$work"; fi
  at_exit "$scripts/postgres.sh" stop "$work/postgres"
  postgres_url=$("$scripts/postgres.sh" "$1" "$work/postgres" "${@:2}") || fail "PostgreSQL starts"
}

# start_both KIND [OPTION...]: starts three cells and PostgreSQL. Sets $meridian_url too, which leaves TLS to the client.
start_both() {
  if [ -n "${POSTGRES_VERSION:-}" ]; then
    POSTGRES_BIN=${POSTGRES_BIN:-$("$scripts/postgres-programs.sh" "$POSTGRES_VERSION")}
    export POSTGRES_BIN PATH=$POSTGRES_BIN:$PATH
  fi
  ROUTER=none start_cells
  meridian_url=${url%\?*}
  start_postgres "$@"
}

describe_machine() { echo "$("$MERIDIAN" --version), $(nproc) cores, load $(cut -d' ' -f1 /proc/loadavg) at the start"; }

# Whether pgbench's balances equal its history.
sums="select (select sum(bbalance) from pgbench_branches) = d and (select sum(tbalance) from pgbench_tellers) = d
  and (select sum(abalance) from pgbench_accounts) = d from (select sum(delta) d from pgbench_history) h"

# clean_run NAME LOG: pgbench lost no client and no transaction.
clean_run() {
  if ! grep -q "number of failed transactions: 0 (" "$2" || grep -qi aborted "$2"; then fail "$1: $(cat "$2")"; fi
  ok "$1: $(grep -o -m 1 'tps = [0-9.]*' "$2")"
}

# under_load NAME WAIT_MAX AT SECONDS COMMAND...: runs the command AT seconds into a run of pgbench on $url.
# No transaction may fail, or take longer than WAIT_MAX seconds.
under_load() {
  local at bench
  rm -f "$work"/each.*
  pgbench -n -c 8 -j 2 -T "$4" --verbose-errors -l --log-prefix="$work/each" "${url:?}" >"$work/pgbench.log" 2>&1 &
  bench=$!
  sleep "$3"
  at=$(now)
  "${@:5}"

  wait $bench || fail "$1: pgbench"
  clean_run "$1 under pgbench, no failed transaction" "$work/pgbench.log"
  echo "     the longest that a client waited before: $(longest_transaction 0 "$at") s"
  at_most "the longest that a client waited then" "$2" "$(longest_transaction "$at" "$(now)")" s
}
longest_transaction() { # FROM TO: in seconds, of those that ended between the two times
  awk -v from="$1" -v to="$2" '{ t = $5 + $6 / 1e6 } t >= from && t <= to && $3 > max { max = $3 }
    END { printf "%.2f", max / 1e6 }' "$work"/each.*
}

# medians SECONDS SCRIPT TABLE...: one client runs pgbench's script against the tables, chosen anew each time; prints the median
# microseconds of each. The script calls its table TABLE, and has a random :id.
medians() {
  local seconds=$1 script=$2 table script_options=()
  shift 2
  rm -f "$work"/log.*
  for table; do
    printf '%s\n' '\set id random(1, 1000000000000)' "${script//TABLE/$table}" >"$work/$table.sql"
    script_options+=(-f "$work/$table.sql")
  done
  pgbench -n -M prepared -c 1 -T "$seconds" -l --log-prefix="$work/log" "${script_options[@]}" "${url:?}" >"$work/out" 2>&1 ||
    { cat "$work/out" >&2 && exit 1; }
  # Of each line: microseconds, and the number of the script.
  cat "$work"/log.* | sort -n -k3,3 | awk -v tables=$# '
    { of[$4, n[$4]++] = $3 }
    END { for (i = 0; i < tables; i++) printf "%d ", of[i, int(n[i] / 2)]; print "" }'
}
