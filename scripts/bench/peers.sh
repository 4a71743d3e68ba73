# Sourced by the benchmarks that set three cells beside PostgreSQL 15. Starts both in $work, as bench-common.sh does, and sets
# `cells` to the URLs of the routers in the cells, and `postgres` to those of a server alone and of one with two standbys.
scripts/packages.sh /usr/lib/postgresql/15/bin/postgres=postgresql-15 /usr/lib/python3/dist-packages/psycopg=python3-psycopg
. scripts/bench-common.sh

chmod 755 "$work"
mkdir "$work/postgres"
trap 'scripts/bench-postgres.sh stop "$work/postgres" || true; cleanup' EXIT
cp "$work/three/password" "$work/postgres/password"
for end in crt key; do cp "$work/three/certs/cell1/node.$end" "$work/postgres/server.$end"; done
scripts/bench-postgres.sh start "$work/postgres" >"$work/postgres-urls"
mapfile -t postgres <"$work/postgres-urls"

kill "$(cat "$work/three/router.pid")"
rm "$work/three/router.pid"
mapfile -t cells < <(sed -n 's/^cell. postgresql/postgresql/p' "$work/urls")

echo "$("$MERIDIAN" --version), $(nproc) cores, load $(cut -d' ' -f1 /proc/loadavg) at the start"
