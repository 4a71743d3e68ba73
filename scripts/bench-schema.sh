#!/usr/bin/env bash
# Schema changes on three cells beside PostgreSQL 15, and on a demo with 50 ms between its regions.
#   bench-schema.sh [--cases quick,index,crowded,far] [--rounds N] [--tables N] [--databases N] [--rows N]
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/packages.sh /usr/lib/postgresql/15/bin/postgres=postgresql-15 /usr/lib/python3/dist-packages/psycopg=python3-psycopg
. scripts/bench-common.sh

chmod 755 "$work"
mkdir "$work/postgres"
trap 'scripts/bench-postgres.sh stop "$work/postgres" || true; cleanup' EXIT
cp "$work/three/password" "$work/postgres/password"
for end in crt key; do cp "$work/three/certs/cell1/node.$end" "$work/postgres/server.$end"; done
scripts/bench-postgres.sh start "$work/postgres" >"$work/postgres-urls"

# The routers in the cells serve the clients.
kill "$(cat "$work/three/router.pid")"
rm "$work/three/router.pid"
mapfile -t cells < <(sed -n 's/^cell. postgresql/postgresql/p' "$work/urls")

echo "$("$MERIDIAN" --version), $(nproc) cores, load $(cut -d' ' -f1 /proc/loadavg) at the start"
/usr/bin/python3 -u scripts/bench_schema.py --binary "$MERIDIAN" --work "$work" \
  --postgres "$(head -1 "$work/postgres-urls")" --meridian "${cells[@]}" "$@"
