# Sourced by scripts that compare with PostgreSQL 15. Both servers end with the script, and nothing else does.
# MERIDIAN: the binary. BASE_PORT: ports from there to +31. CELL_ARGS: more options for each cell.
postgres=/usr/lib/postgresql/15/bin
scripts/packages.sh $postgres/postgres=postgresql-15 curl=curl python3=python3

unprivileged() { if [ "$(id -u)" = 0 ]; then (cd / && runuser -u postgres -- "$@"); else "$@"; fi; }

stop_both() {
  scripts/three-cells.sh stop "$work/three"
  [ ! -e "$work/postgres/data/postmaster.pid" ] || unprivileged $postgres/pg_ctl stop -s -m immediate -D "$work/postgres/data"
  rm -rf "$work"
}

# start_both [OPTION OF INITDB...]: starts three cells and PostgreSQL, and sets meridian_url and postgres_url.
start_both() {
  work=$(mktemp -d)
  chmod a+x "$work"
  export BASE_PORT=${BASE_PORT:-$((25000 + RANDOM % 40 * 40))}
  trap stop_both EXIT

  ROUTER=none scripts/three-cells.sh start "$work/three" >/dev/null
  local password
  password=$(cat "$work/three/password")

  mkdir -m 700 "$work/postgres"
  echo "$password" >"$work/postgres/password"
  [ "$(id -u)" != 0 ] || chown -R postgres "$work/postgres"
  unprivileged $postgres/initdb -D "$work/postgres/data" -U root -A scram-sha-256 --pwfile="$work/postgres/password" \
    --locale=C -E UTF8 --no-sync "$@" >/dev/null

  # pgcrypto has Blowfish, DES and CAST5 only from OpenSSL's legacy provider.
  printf '%s\n' 'openssl_conf = init' '[init]' 'providers = providers' '[providers]' 'default = on' 'legacy = on' '[on]' 'activate = 1' \
    >"$work/openssl.cnf"
  unprivileged env OPENSSL_CONF="$work/openssl.cnf" $postgres/pg_ctl start -w -s -D "$work/postgres/data" -l "$work/postgres/log" \
    -o "-p $((BASE_PORT + 31)) -h 127.0.0.1 -k '' -c fsync=off -c max_prepared_transactions=20 -c timezone=UTC"

  meridian_url=postgresql://root:$password@127.0.0.1:$((BASE_PORT + 21))/app
  postgres_url=postgresql://root:$password@127.0.0.1:$((BASE_PORT + 31))/postgres
}
