#!/usr/bin/env bash
# postgres-programs.sh VERSION [EXTENSION]: prints the folder with the programs of this major version of PostgreSQL.
# It is Debian's if that exists. Otherwise micromamba installs the version from conda-forge, once.
# With the name of an extension's package there, such as pgvector, it installs both into a folder of their own.
set -euo pipefail
[[ $# =~ ^[12]$ && $1 =~ ^[0-9]+$ ]] || { echo "usage: $0 VERSION [EXTENSION]" >&2; exit 2; }

# This package also creates the user as whom root runs every version.
"$(dirname "$0")/packages.sh" /usr/lib/postgresql/15/bin/postgres=postgresql-15 >&2
home=/usr/lib/postgresql/$1
if [ $# = 2 ] || [ ! -x "$home/bin/postgres" ]; then
  # That user cannot enter root's home directory.
  if [ "$(id -u)" = 0 ]; then cache=/var/cache/meridian; else cache=${MERIDIAN_CACHE:-$HOME/.cache/meridian}; fi
  home=$cache/postgresql-$1${2:+-$2}
  umask 022
  mkdir -p "$cache"
  exec {lock}<"$cache"
  flock $lock
  if [ ! -e "$home/installed" ]; then
    command -v micromamba >/dev/null || { echo "install micromamba, or the package postgresql-$1" >&2; exit 1; }
    micromamba create -q -y -p "$home" --override-channels -c conda-forge "postgresql=$1" "${@:2}" >&2
    touch "$home/installed"
  fi
fi
echo "$home/bin"
