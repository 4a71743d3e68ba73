# source lib.sh URL: what the checks of pg_dump share. URL is that of a superuser of Meridian.
admin=$1
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
postgres_bin=/usr/lib/postgresql/15/bin
"$here/../packages.sh" "$postgres_bin/initdb=postgresql-15"
export PATH=$postgres_bin:$PATH PGTZ=UTC LC_ALL=C PGCLIENTENCODING=UTF8
work=$(mktemp -d)
copy=dump_copy_$$
made=()

cleanup() {
  [ ! -e "$work/postgres/postmaster.pid" ] || as_server pg_ctl -s -D "$work/postgres" -m immediate stop
  for database in "${made[@]}"; do sql "$admin" -c "drop database $database" || true; done
  rm -rf "$work"
}
trap cleanup EXIT

fail() { echo "pg_dump: $1" >&2; exit 1; }
sql() { psql -X -q -A -t -v ON_ERROR_STOP=1 -d "$@"; }

meridian() { # DATABASE: its URL
  local place=${admin%%\?*}
  echo "${place%/*}/$1${admin#"$place"}"
}

postgres() { echo "host=$work/postgres port=5432 user=dump_admin dbname=$1"; }

new_database() { # NAME [OPTIONS]: in Meridian, until the script ends
  sql "$admin" -c "create database $*"
  made+=("$1")
}

as_server() { # PostgreSQL refuses to run as root.
  if [ "$(id -u)" = 0 ]; then (cd / && runuser -u postgres -- "$postgres_bin/$1" "${@:2}"); else "$@"; fi
}

start_postgres() { # on a socket in a private directory, with Meridian's roles
  mkdir -m 700 "$work/postgres"
  if [ "$(id -u)" = 0 ]; then chown postgres "$work" "$work/postgres"; fi
  as_server initdb --no-sync -U dump_admin -A trust -E UTF8 --locale=C "$work/postgres" >/dev/null
  as_server pg_ctl -s -D "$work/postgres" -l "$work/postgres/log" -o "-F -h '' -p 5432 -k $work/postgres" start
  pg_dumpall -d "$admin" --roles-only --no-role-passwords | sql "$(postgres postgres)"
}

# A dump without comments, and without the random key that it gives psql.
statements() { grep -v -e '^--' -e '^\\restrict ' -e '^\\unrestrict ' -e '^$'; }

describe() { # URL: schema, rows and positions of sequences, by plain queries and in an order of their own
  sql "$1" -f "$here/describe.sql" | sort
}

same() { # WHAT URL: the database equals the one that was dumped
  describe "$2" | diff -u "$work/original" - || fail "$1 differs from the original"
}

round_trip() { # DATABASE: leaves $work/dump.sql, and the database $copy in both servers
  describe "$(meridian "$1")" >"$work/original"
  pg_dump "$(meridian "$1")" -f "$work/dump.sql"

  sql "$(postgres postgres)" -c "create database $copy"
  sql "$(postgres "$copy")" -f "$work/dump.sql" >/dev/null
  same "the copy in PostgreSQL" "$(postgres "$copy")"

  new_database "$copy"
  sql "$(meridian "$copy")" -f "$work/dump.sql" >/dev/null
  same "the copy in Meridian" "$(meridian "$copy")"
  pg_dump "$(meridian "$copy")" | statements | sort | diff -u <(statements <"$work/dump.sql" | sort) - ||
    fail "the dump of the copy differs from the dump of the original"
}
