#!/usr/bin/env bash
# test-drivers.sh [SUITE...]: runs the test suites of drivers and ORMs against three cells and against PostgreSQL 15, and prints
# which share of PostgreSQL's passes Meridian passes. Suites: psycopg2 asyncpg sqlalchemy pgx django. --help lists the options.
# MERIDIAN: the binary. BASE_PORT: ports from there to +31. Ends only what it started.
set -euo pipefail
cd "$(dirname "$0")/.."
postgres=/usr/lib/postgresql/15/bin
scripts/packages.sh $postgres/postgres=postgresql-15 curl=curl python3=python3
python3 -c 'import ensurepip' 2>/dev/null || scripts/packages.sh /usr/share/doc/python3-venv=python3-venv
python3 -B scripts/drivers/main.py --install "$@"
case " $* " in *" --help "* | *" --install "*) exit ;; esac

work=$(mktemp -d)
chmod a+x "$work"
export BASE_PORT=${BASE_PORT:-$((25000 + RANDOM % 40 * 40))}
unprivileged() { if [ "$(id -u)" = 0 ]; then (cd / && runuser -u postgres -- "$@"); else "$@"; fi; }
cleanup() {
  scripts/three-cells.sh stop "$work/three"
  [ ! -e "$work/postgres/data/postmaster.pid" ] || unprivileged $postgres/pg_ctl stop -s -m immediate -D "$work/postgres/data"
  rm -rf "$work"
}
trap cleanup EXIT

ROUTER=none scripts/three-cells.sh start "$work/three" >/dev/null
password=$(cat "$work/three/password")

mkdir -m 700 "$work/postgres"
echo "$password" >"$work/postgres/password"
[ "$(id -u)" != 0 ] || chown -R postgres "$work/postgres"
unprivileged $postgres/initdb -D "$work/postgres/data" -U root -A scram-sha-256 --pwfile="$work/postgres/password" \
  --locale=C -E UTF8 --no-sync >/dev/null
unprivileged $postgres/pg_ctl start -w -s -D "$work/postgres/data" -l "$work/postgres/log" \
  -o "-p $((BASE_PORT + 31)) -h 127.0.0.1 -k '' -c fsync=off -c max_prepared_transactions=20 -c timezone=UTC"

python3 -B -u scripts/drivers/main.py "$@" \
  --meridian "postgresql://root:$password@127.0.0.1:$((BASE_PORT + 21))/app" \
  --postgres "postgresql://root:$password@127.0.0.1:$((BASE_PORT + 31))/postgres"
