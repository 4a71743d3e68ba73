#!/usr/bin/env bash
# PostgreSQL 15 to compare with: one server alone, and one whose commits wait for one of two standbys.
#   bench-postgres.sh start DIR   DIR holds `password`, server.crt and server.key; prints the URL of `alone`, then of `quorum`
#   bench-postgres.sh alone DIR   starts only `alone`, on the data that it has from an earlier start, if any; prints its URL
#   bench-postgres.sh stop DIR    ends them at once
# BASE_PORT (26400): alone, quorum and its standbys a and b listen on BASE_PORT+31..34. Run as root it becomes user postgres,
# for PostgreSQL refuses root.
set -euo pipefail
[ $# -eq 2 ] || { echo "usage: $0 start|alone|stop DIR" >&2; exit 2; }
dir=$(realpath "$2")
base=${BASE_PORT:-26400}
bin=/usr/lib/postgresql/15/bin
servers=(alone quorum a b)
cd / # user postgres may not see where we are

unprivileged() {
  if [ "$(id -u)" = 0 ]; then setpriv --reuid postgres --regid postgres --clear-groups "$@"; else "$@"; fi
}
launch() { # NAME PORT
  unprivileged "$bin/pg_ctl" start -w -s -D "$dir/$1" -l "$dir/$1.log" -o "-p $2" || { tail -5 "$dir/$1.log" >&2; exit 1; }
}
create() { # NAME
  unprivileged "$bin/initdb" -D "$dir/$1" -U root -A scram-sha-256 --pwfile="$dir/password" --locale=C -E UTF8 >/dev/null
  # All data stays in memory, as in Meridian; what makes a commit durable is as PostgreSQL comes.
  unprivileged tee -a "$dir/$1/postgresql.conf" >/dev/null <<CONF
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
ssl = on
ssl_cert_file = '$dir/server.crt'
ssl_key_file = '$dir/server.key'
shared_buffers = 1GB
max_wal_size = 4GB
CONF
}

prepare() {
  [ "$(id -u)" != 0 ] || chown -R postgres: "$dir"
  chmod 600 "$dir/server.key"
  export PGPASSWORD
  PGPASSWORD=$(cat "$dir/password")
  url="postgresql://root:$PGPASSWORD@127.0.0.1"
}
alone() {
  prepare
  [ -e "$dir/alone" ] || create alone
  unprivileged "$bin/pg_ctl" status -D "$dir/alone" >/dev/null || launch alone $((base + 31))
  echo "$url:$((base + 31))/postgres?sslmode=require"
}
start() {
  alone
  create quorum
  launch quorum $((base + 32))
  local name port=$((base + 33))
  for name in a b; do
    unprivileged "$bin/pg_basebackup" -d "host=127.0.0.1 port=$((base + 32)) user=root application_name=$name" \
      -D "$dir/$name" -R -c fast
    launch $name $port
    port=$((port + 1))
  done
  psql -X -q "$url:$((base + 32))/postgres" -c "alter system set synchronous_standby_names = 'ANY 1 (a, b)'" -c "select pg_reload_conf()" >/dev/null
  echo "$url:$((base + 32))/postgres?sslmode=require"
}
stop() {
  local name
  for name in "${servers[@]}"; do
    [ ! -e "$dir/$name/postmaster.pid" ] || unprivileged "$bin/pg_ctl" stop -s -m immediate -D "$dir/$name"
  done
}

case $1 in
start) start ;;
alone) alone ;;
stop) stop ;;
*) echo "usage: $0 start|alone|stop DIR" >&2 && exit 2 ;;
esac
