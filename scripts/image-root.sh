#!/usr/bin/env bash
# image-root.sh BINARY DIR: the root file system of the image: the program with its licences and libraries, a user without rights,
# and nothing else: no shell, no package manager.
set -euo pipefail
[ $# -eq 2 ] || { echo "usage: $0 BINARY DIR" >&2; exit 2; }
binary=$1 dir=$2
umask 022
rm -rf "$dir"
mkdir -p "$dir"/{etc/ssl/certs,tmp,data,certs}
chmod 1777 "$dir/tmp"

strip -o "$dir/meridian" "$binary"
chmod 755 "$dir/meridian"
"$dir/meridian" --version >/dev/null
install -m 644 "$(dirname "$0")/../LICENSE" "$dir/"
python3 "$(dirname "$0")/dist/licences.py" >"$dir/THIRD-PARTY-LICENSES.txt"

# Copies the notice of the Debian package that a system library comes from, and the licence texts to which such notices refer.
copy_notice() {
  local package
  package=$(dpkg-query --search "$1" "/usr$1" "$(realpath "$1")" 2>/dev/null | sed -n '/^diversion/d; s/:.*//p' | head -n 1) || true
  if [ -f "/usr/share/doc/$package/copyright" ]; then
    cp -RL --parents "/usr/share/doc/$package/copyright" /usr/share/common-licenses "$dir"
  else
    echo "warning: the image lacks the licence of $1; build it on Debian or Ubuntu to include that" >&2
  fi
}

# Prints the libraries as the loader finds them; the kernel's own has no file.
linked() { ldd "$1" | grep -o '/[^ ]*'; }

# Before 2.34, glibc resolves host names by modules that it loads at run time, which ldd does not list.
libraries() {
  local module
  linked "$binary"
  for module in "$(dirname "$(linked "$binary" | grep /libc.so)")"/libnss_{dns,files}.so.2; do
    if [ -f "$module" ]; then echo "$module" && linked "$module"; fi
  done
}

libraries | sort -u | while read -r library; do
  mkdir -p "$dir$(dirname "$library")"
  cp -L "$library" "$dir$library"
  copy_notice "$library"
done
echo 'nonroot:x:65532:65532:nonroot:/tmp:/sbin/nologin' >"$dir/etc/passwd"
echo 'nonroot:x:65532:' >"$dir/etc/group"
echo 'hosts: files dns' >"$dir/etc/nsswitch.conf"
if [ -f /etc/ssl/certs/ca-certificates.crt ]; then cp -L /etc/ssl/certs/ca-certificates.crt "$dir/etc/ssl/certs/"; fi
