#!/usr/bin/env bash
# Three cells and a router learn their clocks' error from a real chronyd, which is then stopped.
# Both chronyds stay on loopback, and -x keeps them from touching the clock. CHRONYD: the program, else Debian's is unpacked.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

make_work chrony
reserve_ports
ntp_port=$((BASE_PORT + 28)) report_port=$((BASE_PORT + 29))

# The package is not installed, because that would start a daemon which sets the clock.
if [ -z "${CHRONYD:-}" ]; then
  (cd "$work" && apt-get download -qq chrony && dpkg -x chrony_*.deb chrony) || fail "chronyd is unpacked (try apt-get update, or set CHRONYD)"
  CHRONYD=$work/chrony/usr/sbin/chronyd
fi

# chronyd NAME DIRECTIVE...: starts one in the background. "bindcmdaddress /" turns its Unix socket off.
chronyd() {
  "$CHRONYD" -x -d -4 -U -u "$(id -un)" "pidfile $work/$1.pid" 'bindaddress 127.0.0.1' 'bindacqaddress 127.0.0.1' \
    'bindcmdaddress 127.0.0.1' 'bindcmdaddress /' "${@:2}" >"$work/$1.log" 2>&1 &
}
follow() {
  chronyd follower 'port 0' "cmdport $report_port" "server 127.0.0.1 port $ntp_port minpoll -4 maxpoll -4 iburst"
  follower=$!
}
chronyd server "port $ntp_port" 'cmdport 0' 'local stratum 1' 'allow 127.0.0.1'
follow

MERIDIAN_CLOCK_SOURCE=chrony=127.0.0.1:$report_port start_cells
first=$(url_of router) second=$(url_of cell1)
sql "$first" 'create table events (id int primary key); alter role root set meridian.consistency = external'

all_clocks() { [ "$(sql "$first" "select count(*) >= 4 and bool_and(coalesce($1, false)) from meridian_catalog.clocks")" = t ]; }
# in_order FROM TO: inserts through two routers in turn. Each timestamp must lie above the one before.
in_order() {
  local id
  for id in $(seq "$1" "$2"); do
    run_psql "${urls[id % 2]}" -c "insert into events values ($id)" -c 'select meridian_commit_timestamp()'
  done | LC_ALL=C sort -c -u
}
waited() { http_get 0 /metrics | awk '$1 == "meridian_commit_wait_seconds_total" { print $2 }'; }

until_true "all processes go by chrony" 60 all_clocks "source = 'chrony' and error_ms < 5 and earliest <= latest"
ok "all processes go by chrony"
in_order 1 20 || fail "commits are in order"
ok "commits are in order"

kill "$follower"
wait "$follower" || true
until_true "the error grows without chronyd" 120 all_clocks "error_ms > 10"
ok "the error grows without chronyd"
before=$(waited)
in_order 21 40 || fail "commits are still in order"
ok "commits are still in order"
awk -v before="$before" -v after="$(waited)" 'BEGIN { exit !(after > before) }' || fail "commits wait"
ok "commits wait"

follow
until_true "the error shrinks when chronyd is back" 60 all_clocks "source = 'chrony' and error_ms < 5"
ok "the error shrinks when chronyd is back"
is "no row is lost" 40 "$(sql "$second" 'select count(*) from events')"
replicas_agree all
