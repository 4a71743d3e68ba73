#!/usr/bin/env bash
# Makes every artefact of dist.sh, installs tarball and package outside the checkout, and runs a query through each.
# It changes nothing on the machine: as root, dpkg works on a private copy of /etc, /usr and /var.
# MERIDIAN (bin/meridian): the binary to pack. lib.sh lists the other settings.
set -euo pipefail
checkout=$(cd "$(dirname "$0")/.." && pwd)
MERIDIAN=$(realpath -m "${MERIDIAN:-$checkout/bin/meridian}")
export MERIDIAN SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(date +%s)}
[ -x "$MERIDIAN" ] || { echo "$MERIDIAN is missing: make bin/meridian, or set MERIDIAN" >&2; exit 1; }
"$checkout/scripts/packages.sh" psql=postgresql-client-15 curl=curl python3=python3 systemd-analyze=systemd \
  /usr/sbin/update-ca-certificates=ca-certificates
# shellcheck source=scripts/lib.sh
. "$checkout/scripts/lib.sh"
# The space in the folder's name tests the quoting.
make_work "dist test"
reserve_ports
tests=$scripts/dist/test base=$BASE_PORT

cd "$work"
dist=$checkout/scripts/dist.sh
version=$("$MERIDIAN" --version | cut -d' ' -f2)
architecture=$(dpkg --print-architecture)
name=meridian-$version-linux-$architecture
image_names=localhost/meridian:1,localhost/meridian:2

# has_licences ARTEFACT FILE: looks for a Rust package, two bundled C libraries, ICU's data and the console's editor.
has_licences() {
  local notice
  for notice in "Tokio Contributors" "AWS-LC" "For Zstandard software" "UNICODE LICENSE" "Marijn Haverbeke"; do
    grep -qF "$notice" "$2" || fail "the $1 lacks the licence that names $notice"
  done
  ok "the $1 holds the licences of the linked libraries"
}

test_refusals() {
  refuses "an unknown artefact is refused" "'rpm' is no option and no artefact" "$dist" --out out rpm
  refuses "a missing binary is refused" "MERIDIAN is 'nowhere'" env MERIDIAN=nowhere "$dist" --out out
  refuses "another program is refused" "not 'meridian X.Y.Z'" env MERIDIAN="$BASH" "$dist" --out out
  refuses "--pgo is refused for a given binary" "leave out one of the two" "$dist" --out out --pgo
}

test_making() {
  "$dist" --out out --quick --image-name "$image_names" >dist.log 2>&1 || fail "dist.sh"
  is "SHA256SUMS fits four artefacts" 4 "$(cd out && sha256sum --check SHA256SUMS | grep -c ': OK$')"
}

test_tarball() {
  mkdir prefix
  tar -xzf "out/$name.tar.gz" -C prefix --strip-components=1 --no-overwrite-dir
  has "the tarball holds licence, manual and completions" prefix/share doc/meridian/LICENSE man/man1/meridian{,-cell,-router}.1 \
    bash-completion/completions/meridian zsh/site-functions/_meridian fish/vendor_completions.d/meridian.fish
  has_licences tarball prefix/share/doc/meridian/THIRD-PARTY-LICENSES.txt
  is "its binary is stripped" "" "$(readelf -S prefix/bin/meridian | grep -F .symtab)"

  launch demo prefix/bin/meridian demo --listen-sql "127.0.0.1:$base" --listen-http "127.0.0.1:$((base + 3))"
  await demo grep -qs "Ctrl-C stops" demo.log
  is "its demo answers a query" Frankenstein \
    "$(sql "$(grep -o -m 1 "postgresql://[^']*" demo.log)" "select title from books where id = 1")"
  stops_cleanly demo
}

test_package() {
  local deb=("$work"/out/*.deb) status=77
  [[ $(dpkg-deb --field "${deb[0]}" Depends) == *"libc6 (>= "* ]] || fail "the package names no version of the C library"
  [[ $(dpkg-deb --field "${deb[0]}" Depends) == *ca-certificates* ]] || fail "the package does not depend on ca-certificates"
  dpkg-deb --fsys-tarfile "${deb[0]}" | tar -xO ./usr/share/doc/meridian/THIRD-PARTY-LICENSES.txt >package-licences.txt
  has_licences package package-licences.txt

  if [ "$(id -u)" = 0 ]; then
    status=0
    "$tests/package.sh" install "${deb[0]}" || status=$?
  fi
  [ $status = 77 ] || return $status
  skip "dpkg and the package's user: they need root, a mount namespace and overlays. The package is only unpacked"
  "$tests/package.sh" unpack "${deb[0]}"
}

test_image() {
  is "the image's digests, names and settings are right" "$image_names $architecture $version 65532:65532 /meridian" \
    "$(python3 "$tests/check_image.py" "out/$name.oci.tar" layer.tar)"
  mkdir -m 755 image
  tar -xf layer.tar -C image
  has_licences image image/THIRD-PARTY-LICENSES.txt
  has "it holds the licence of the C library" image/usr/share doc/libc6/copyright common-licenses/LGPL-2.1
  has "it holds the modules that resolve host names" "$(dirname "$(find image -name libc.so.6)")" libnss_{dns,files}.so.2

  if chroot / true 2>/dev/null; then
    is "its binary runs in it, as its user" "meridian $version" "$(chroot --userspec=65532:65532 image /meridian --version)"
  else
    skip "the image as a root file system: that needs root"
    is "its binary runs with its loader and libraries" "meridian $version" "$("$(find image -name 'ld-linux*' -print -quit)" \
      --library-path "$(dirname "$(find image -name libc.so.6)")" image/meridian --version)"
  fi
}

test_chart() {
  tar -xzf "out/meridian-$version.tgz"
  diff -r -x Chart.yaml "$checkout/helm/meridian" meridian || fail "the packed chart differs from helm/meridian"
  is "the chart has the binary's version" 2 "$(grep -cxF -e "version: $version" -e "appVersion: \"$version\"" meridian/Chart.yaml)"

  (umask 077 && "$dist" --out again --quick chart >/dev/null)
  is "the chart alone is the same, and comes alone" "$(grep -F .tgz out/SHA256SUMS)" "$(cat again/SHA256SUMS)"
}

test_refusals
test_making
test_tarball
test_package
test_image
test_chart
echo "dist: all passed in $SECONDS s"
