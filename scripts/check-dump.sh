#!/usr/bin/env bash
# check-dump.sh URL DATABASE: dumps a database that nobody writes to, restores it into a new database of the same cluster and into
# a PostgreSQL 15 of its own, and compares schema and contents. URL is a superuser's: postgresql://user:password@host:port/database.
set -euo pipefail
[ $# = 2 ] || { echo "usage: check-dump.sh URL DATABASE" >&2; exit 2; }
source "$(dirname "$0")/dump/lib.sh" "$1"

start_postgres_with_roles
round_trip "$2"
echo "$2: restores into Meridian and PostgreSQL ($(grep -c '^CREATE TABLE' "$work/dump.sql") tables)"
