# source lib.sh URL: what the checks of pg_dump share. URL is that of a superuser of Meridian.
admin=$1
source "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
here=$scripts/dump
export PATH=/usr/lib/postgresql/15/bin:$PATH PGTZ=UTC LC_ALL=C PGCLIENTENCODING=UTF8
make_work dump
copy=dump_copy_$$

meridian() { # DATABASE: its URL
  local place=${admin%%\?*}
  echo "${place%/*}/$1${admin#"$place"}"
}

postgres() { echo "${postgres_url%/*}/$1"; }

new_database() { # NAME [OPTIONS]: in Meridian, until the script ends
  sql "$admin" "create database $*"
  at_exit drop_database "$1"
}
drop_database() { sql "$admin" "drop database $1" || true; }

start_postgres_with_roles() { # those of Meridian
  SUPERUSER=dump_admin start_postgres test
  pg_dumpall -d "$admin" --roles-only --no-role-passwords | run_psql "$(postgres postgres)"
}

# A dump without comments, and without the random key that it gives psql.
statements() { grep -v -e '^--' -e '^\\restrict ' -e '^\\unrestrict ' -e '^$'; }

describe() { # URL: schema, rows and positions of sequences, by plain queries and in an order of their own
  run_psql "$1" -f "$here/describe.sql" | sort
}

same() { # WHAT URL: the database equals the one that was dumped
  describe "$2" | diff -u "$work/original" - || fail "$1 differs from the original"
}

round_trip() { # DATABASE: leaves $work/dump.sql, and the database $copy in both servers
  describe "$(meridian "$1")" >"$work/original"
  pg_dump "$(meridian "$1")" -f "$work/dump.sql"

  sql "$(postgres postgres)" "create database $copy"
  run_psql "$(postgres "$copy")" -f "$work/dump.sql" >/dev/null
  same "the copy in PostgreSQL" "$(postgres "$copy")"

  new_database "$copy"
  run_psql "$(meridian "$copy")" -f "$work/dump.sql" >/dev/null
  same "the copy in Meridian" "$(meridian "$copy")"
  pg_dump "$(meridian "$copy")" | statements | sort >"$work/second"
  # PostgreSQL itself prints some expressions differently after a restore, such as IN on a varchar column.
  diff -u <(statements <"$work/dump.sql" | sort) "$work/second" >"$work/difference" ||
    pg_dump "$(postgres "$copy")" | statements | sort | diff -u - "$work/second" >>"$work/difference" ||
    { cat "$work/difference"; fail "the dump of the copy differs from the dumps of the original and of PostgreSQL's copy"; }
}
