#!/usr/bin/env bash
# image-root.sh BINARY DIR: the root file system of the image: the program, the libraries that it needs, a user without rights,
# and nothing else: no shell, no package manager.
set -euo pipefail
binary=$1 dir=$2
rm -rf "$dir"
mkdir -p "$dir"/{etc/ssl/certs,tmp,data,certs}
chmod 1777 "$dir/tmp"

# GNU strip succeeds on a binary that BOLT has laid out, but the result crashes.
strip=strip
if readelf -S "$binary" | grep '\.bolt\.' >/dev/null; then
  "$(dirname "$0")/packages.sh" llvm-strip-19=llvm-19
  strip=llvm-strip-19
fi
$strip -o "$dir/meridian" "$binary"
"$dir/meridian" --version >/dev/null

# As the loader finds them; the kernel's own has no file.
ldd "$binary" | grep -o '/[^ ]*' | sort -u | while read -r library; do
  mkdir -p "$dir$(dirname "$library")"
  cp -L "$library" "$dir$library"
done
echo 'nonroot:x:65532:65532:nonroot:/tmp:/sbin/nologin' >"$dir/etc/passwd"
echo 'nonroot:x:65532:' >"$dir/etc/group"
echo 'hosts: files dns' >"$dir/etc/nsswitch.conf"
if [ -f /etc/ssl/certs/ca-certificates.crt ]; then cp -L /etc/ssl/certs/ca-certificates.crt "$dir/etc/ssl/certs/"; fi
