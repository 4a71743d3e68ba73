#!/usr/bin/env bash
# One cluster runs for an hour with every feature at once, under schema changes, kills and partitions. It needs root.
# It runs in a private network, and changes nothing of the machine's. --help lists the options. lib.sh lists the settings.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"

if [ "${1:-}" != --inside ]; then
  [ "$(id -u)" = 0 ] || fail "the soak test needs root, for its packet filter"
  # The private network reaches no package server.
  "$scripts/packages.sh" ip=iproute2 nft=nftables zstd=zstd curl=curl /usr/lib/postgresql/15/bin/postgres=postgresql-15 \
    /usr/lib/python3/dist-packages/cryptography=python3-cryptography /usr/lib/python3/dist-packages/psycopg=python3-psycopg
  exec unshare --net "$0" --inside "$@"
fi
ip link set lo up

exec_python -m soak_test "${@:2}"
