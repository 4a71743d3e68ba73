#!/usr/bin/env bash
# A bank is backed up and restored under load, while processes are killed and its bucket fails (docs/internals/testing.md).
# --help lists the options. lib.sh lists the settings.
# MINIO: the S3 server's binary; without it, micromamba installs one from conda-forge. --short and --folders need none.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"
"$scripts/packages.sh" zstd=zstd /usr/lib/python3/dist-packages/cryptography=python3-cryptography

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

exec_python -m backup "${server[@]}" "$@"
