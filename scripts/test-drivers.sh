#!/usr/bin/env bash
# test-drivers.sh [SUITE...]: runs the test suites of drivers and ORMs against three cells and against PostgreSQL 15, and prints
# which share of PostgreSQL's passes Meridian passes. Suites: psycopg2 asyncpg sqlalchemy pgx django. --help lists the options.
# POSTGRES_VERSION=18 runs both at that version. lib.sh lists the other settings. Ends only what it started.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
scripts/packages.sh python3=python3 /usr/lib/postgresql/15/bin/postgres=postgresql-15
python3 -c 'import ensurepip' 2>/dev/null || scripts/packages.sh /usr/share/doc/python3-venv=python3-venv
python3 -B scripts/drivers/main.py --install "$@"
case " $* " in *" --help "* | *" --install "*) exit ;; esac

make_work drivers
start_both test
python3 -B -u scripts/drivers/main.py "$@" --meridian "$meridian_url" --postgres "$postgres_url"
replicas_agree all
stop_cells
