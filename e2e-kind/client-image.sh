#!/usr/bin/env bash
# client-image.sh OUT.tar: psql, pgbench, pg_dump and a shell, as applications have them in their pods.
set -euo pipefail
cd "$(dirname "$0")/.."
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mkdir -p "$root"/{bin,tmp,etc}
cp /bin/busybox "$root/bin/busybox"
for applet in sh sleep cat grep nc; do ln -s busybox "$root/bin/$applet"; done
for program in /usr/lib/postgresql/15/bin/{psql,pgbench,pg_dump}; do
  cp "$program" "$root/bin/"
  ldd "$program" | grep -o '/[^ ]*' | sort -u | while read -r library; do
    mkdir -p "$root$(dirname "$library")"
    cp -L "$library" "$root$library"
  done
done
echo 'nonroot:x:65532:65532:nonroot:/tmp:/bin/sh' >"$root/etc/passwd"
scripts/image.sh "$1" docker.io/local/client:1 "$root" /bin/sh
