#!/usr/bin/env bash
# test-regress.sh [SCRIPT...]: runs PostgreSQL 15's regression scripts against three cells and against PostgreSQL, and prints how many
# statements of each are answered alike. It fails if a statement succeeds with other rows and regress-differences.txt does not list it.
# regress-scripts.txt says which scripts run by default, and meridian/tests/sql/measure.py has the rules.
# PG_SOURCE: a folder with PostgreSQL 15's source, in place of the one that apt gets. POSTGRES_VERSION=18 needs that of 18.
# lib.sh lists the other settings.
set -euo pipefail
cd "$(dirname "$0")/.."
case " $* " in *" --help "*) sed -n '2,6s/^# //p' scripts/test-regress.sh && exit ;; esac
. scripts/lib.sh
scripts/packages.sh python3=python3 /usr/lib/postgresql/15/bin/postgres=postgresql-15
cache=${XDG_CACHE_HOME:-$HOME/.cache}/meridian-regress
accepted=(--accepted scripts/regress-differences.txt)
if [ "${POSTGRES_VERSION:-15}" != 15 ]; then
  accepted=()
  : "${PG_SOURCE:?name a folder with the source of PostgreSQL $POSTGRES_VERSION}"
  cache+=-$POSTGRES_VERSION
fi
source=${PG_SOURCE:-$(scripts/postgres-source.sh)}

listed() { grep -v '^#' scripts/regress-scripts.txt | tr -s ' ' '\n'; }
core_scripts() { basename -s .sql "$source"/src/test/regress/sql/*.sql | grep -vxFf <(listed | sed -n 's/^-//p'); }
[ $# -gt 0 ] || set -- $(core_scripts) $(listed | grep -v '^-')
files=()
for name; do
  file=$source/src/test/regress/sql/$name.sql
  [ -e "$file" ] || file=$source/contrib/${name%%.*}/sql/${name#*.}.sql
  [ -e "$file" ] || { echo "$source has no script $name" >&2; exit 1; }
  files+=("$file")
done

# As in Meridian, text is ordered by bytes, and all letters of Unicode have cases.
make_work regress
start_both test --lc-ctype=C.UTF-8
python3 -B meridian/tests/sql/compare.py --count "${accepted[@]}" --cache "$cache/answers" --out "$cache/differences" \
  "$postgres_url" "$meridian_url" "${files[@]}"
echo "What differs and what was left out is in $cache/differences."
replicas_agree all
stop_cells
