#!/usr/bin/env bash
# A bank is backed up and restored under load, while processes are killed and its bucket fails (docs/internals/backup-tests.md).
# --help lists the options. MERIDIAN: the binary. BASE_PORT: ports from there to +59. CELL_ARGS: more options for each cell.
# MINIO: the S3 server's binary; without it, micromamba installs one from conda-forge. --short and --folders need none.
set -euo pipefail
scripts=$(dirname "$0")
"$scripts/packages.sh" curl=curl zstd=zstd /usr/lib/python3/dist-packages/psycopg=python3-psycopg \
  /usr/lib/python3/dist-packages/cryptography=python3-cryptography

minio() {
  local version=2025.01.20.14.49.07 home
  home=${MERIDIAN_CACHE:-$HOME/.cache/meridian}/minio-$version
  if [ ! -x "$home/bin/minio" ]; then
    command -v micromamba >/dev/null || { echo "install micromamba, set MINIO to MinIO's server, or pass --folders" >&2 && return 1; }
    micromamba create -q -y -p "$home" --override-channels -c conda-forge "minio-server=$version" >&2 || return 1
  fi
  echo "$home/bin/minio"
}

server=()
case " $* " in
*" --short "* | *" --folders "* | *" --help "*) ;;
*)
  binary=${MINIO:-$(minio)}
  server=(--minio "$binary")
  ;;
esac

export BASE_PORT=${BASE_PORT:-$((18000 + RANDOM % 30 * 60))} PYTHONPATH=$scripts
exec /usr/bin/python3 -B -u -m backup --binary "${MERIDIAN:-$scripts/../bin/meridian}" "${server[@]}" "$@"
