#!/usr/bin/env bash
# PostgreSQL 15 to compare with, on loopback.
#   postgres.sh KIND DIR [OPTION...]   starts a server unless it runs, on the data of an earlier start if any, and prints its URL
#   postgres.sh stop DIR               ends all servers in DIR at once
# The kinds, and their ports above BASE_PORT:
#   test     31       for its answers: it syncs nothing
#   alone    31       for its speed: with TLS and durable commits, and all data in memory, as in Meridian
#   quorum   32..34   the same, and commits wait for one of the standbys a and b
# An option is one of initdb (--NAME=VALUE) or a setting (NAME=VALUE). SUPERUSER (root): its name. MERIDIAN makes the certificate.
# POSTGRES_BIN: the programs of another version, from postgres-programs.sh.
set -euo pipefail
[[ $# -ge 2 && $1 =~ ^(test|alone|quorum|stop)$ ]] || { echo "usage: $0 test|alone|quorum|stop DIR [OPTION...]" >&2; exit 2; }
kind=$1 dir=$(realpath -m "$2") superuser=${SUPERUSER:-root}
initdb_options=() settings=("listen_addresses='127.0.0.1'" "unix_socket_directories=''")
for option in "${@:3}"; do
  if [[ $option == --* ]]; then initdb_options+=("$option"); else settings+=("$option"); fi
done

# PostgreSQL refuses to run as root, and its user may not see the current folder.
pg() {
  local as_user=()
  [ "$(id -u)" != 0 ] || as_user=(setpriv --reuid postgres --regid postgres --clear-groups)
  env -C / "${as_user[@]}" "${POSTGRES_BIN:-/usr/lib/postgresql/15/bin}/$1" "${@:2}"
}
is_running() { pg pg_ctl status -D "$dir/$1" >/dev/null 2>&1; }
serve() { # NAME PORT
  is_running "$1" || pg pg_ctl start -w -s -D "$dir/$1" -l "$dir/$1.log" -o "-p $2" || { tail -5 "$dir/$1.log" >&2; exit 1; }
}

configure_for_tests() {
  initdb_options+=(--no-sync)
  settings+=(fsync=off max_prepared_transactions=20 timezone=UTC)
  # pgcrypto has Blowfish, DES and CAST5 only from OpenSSL's legacy provider.
  export OPENSSL_CONF=$dir/openssl.cnf
  printf '%s\n' 'openssl_conf = init' '[init]' 'providers = providers' '[providers]' 'default = on' 'legacy = on' '[on]' 'activate = 1' \
    >"$OPENSSL_CONF"
}

configure_for_benchmarks() {
  if [ ! -e "$dir/tls" ]; then
    "${MERIDIAN:?}" certs ca --dir "$dir/ca"
    "$MERIDIAN" certs node --ca "$dir/ca" --dir "$dir/tls" --role cell
  fi >/dev/null
  settings+=(ssl=on "ssl_cert_file='$dir/tls/node.crt'" "ssl_key_file='$dir/tls/node.key'" shared_buffers=1GB max_wal_size=4GB)
  url+='?sslmode=require'
}

add_standby() { # NAME PORT
  [ -e "$dir/$1" ] || pg pg_basebackup -d "host=127.0.0.1 port=$port user=$superuser application_name=$1" -D "$dir/$1" -R -c fast
  serve "$@"
}

if [ "$kind" = stop ]; then
  for name in test alone quorum a b; do
    if is_running $name; then pg pg_ctl stop -s -m immediate -D "$dir/$name"; fi
  done
  # Minor releases differ in some answers. Every comparison stops its server last, so a failure's output ends with this line.
  [ ! -e "$dir/test.log" ] || sed -n '/starting PostgreSQL/{s/.*starting \(PostgreSQL [^ ]*\).*/the oracle was \1/p;q}' "$dir/test.log" >&2
  exit
fi

umask 077
mkdir -p "$dir"
[ -e "$dir/password" ] || head -c 18 /dev/urandom | base64 | tr '+/' 'xy' >"$dir/password"
PGPASSWORD=$(cat "$dir/password")
export PGPASSWORD
port=$((${BASE_PORT:?} + 31))
[ "$kind" != quorum ] || port=$((port + 1)) settings+=("synchronous_standby_names='ANY 1 (a, b)'")
url=postgresql://$superuser:$PGPASSWORD@127.0.0.1:$port/postgres
if [ "$kind" = test ]; then configure_for_tests; else configure_for_benchmarks; fi

if [ ! -e "$dir/$kind" ]; then
  [ "$(id -u)" != 0 ] || chown -R postgres: "$dir"
  pg initdb -D "$dir/$kind" -U "$superuser" -A scram-sha-256 --pwfile="$dir/password" --locale=C -E UTF8 "${initdb_options[@]}" >/dev/null
  printf '%s\n' "${settings[@]}" >>"$dir/$kind/postgresql.conf"
fi
serve "$kind" $port
if [ "$kind" = quorum ]; then
  add_standby a $((port + 1))
  add_standby b $((port + 2))
fi
echo "$url"
