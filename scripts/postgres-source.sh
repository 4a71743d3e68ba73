#!/usr/bin/env bash
# Prints a folder with the tests of PostgreSQL 15's source. The first call downloads them into the cache.
set -euo pipefail
cd "$(dirname "$0")/.."
cache=${XDG_CACHE_HOME:-$HOME/.cache}/meridian-regress
source=$cache/source

# Gets the source package from where this machine's apt gets the server, and leaves apt's own lists as they are.
fetch_source() (
  scripts/packages.sh bzip2=bzip2
  # The installed version if apt still offers it, else the newest.
  installed=$(dpkg-query -Wf '${Version}' postgresql-15)
  origin=$(apt-cache madison postgresql-15 |
    awk -v own="$installed" '/Packages$/ && (!found || $3 == own) { sub("/", " ", $6); found = $5 " " $6 } END { print found }')
  [ -n "$origin" ] || { echo "apt does not know postgresql-15: run apt-get update, or set PG_SOURCE" >&2; exit 1; }
  download=$(mktemp -d)
  trap 'rm -rf "$download"' EXIT
  cd "$download"
  mkdir -p lists/partial source "$cache"
  # Called by root, apt downloads as this user.
  [ "$(id -u)" != 0 ] || chown _apt .
  echo "deb-src $origin" >sources.list
  own=(-qq -o "Dir::Etc::SourceList=$PWD/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD")
  apt-get "${own[@]}" update
  apt-get "${own[@]}" source --download-only postgresql-15 >/dev/null
  tar -xf postgresql-15_*.orig.tar.bz2 -C source --strip-components 1 --wildcards '*/src/test/regress' '*/src/test/isolation' \
    '*/contrib/*/sql' '*/contrib/*/data'
  rm -rf "$source"
  mv source "$source"
)

[ -d "$source/src/test/isolation" ] || fetch_source >&2
echo "$source"
