#!/usr/bin/env bash
# Makes what people install, and SHA256SUMS. docs/start/install.md describes each artefact.
#   dist.sh [OPTIONS] [tarball] [deb] [image] [chart]     without a name, all four
#     --out DIR                  where to write them (dist in the checkout)
#     --image-name NAME[,NAME]   what the image is called (localhost/meridian:VERSION)
#     --quick                    compresses little or not at all
#     --pgo                      builds twice, the second time by a profile of the first binary's work
# MERIDIAN: the binary to pack; without it, the release is built.
# SOURCE_DATE_EPOCH: the time of every file; without it, that of the last commit.
set -euo pipefail
umask 022
export LC_ALL=C
checkout=$(cd "$(dirname "$0")/.." && pwd)
parts=$checkout/scripts/dist
SUMMARY="distributed SQL database that PostgreSQL clients use"

fail() { echo "dist.sh: $1" >&2; exit 1; }
progress() { echo "[$SECONDS s] $1" >&2; }
usage() { sed -n '2,/^set /s/^# \?//p' "$0"; }
need() { "$checkout/scripts/packages.sh" "$@"; }

read_options() {
  out=$checkout/dist image_names='' pgo='' artefacts=()
  gzip_level=9 layer_level=6 deb_compression=xz
  while [ $# -gt 0 ]; do
    case $1 in
    tarball | deb | image | chart) wants "$1" || artefacts+=("$1") ;;
    --out | --image-name)
      [ -n "${2:-}" ] || fail "$1 needs a value; see --help"
      if [ "$1" = --out ]; then out=$(realpath -m -- "$2"); else image_names=$2; fi
      shift
      ;;
    --quick) gzip_level=1 layer_level=0 deb_compression=none ;;
    --pgo) pgo=yes ;;
    -h | --help) usage && exit ;;
    *) fail "'$1' is no option and no artefact: name tarball, deb, image or chart, or see --help" ;;
    esac
    shift
  done
  [ ${#artefacts[@]} -gt 0 ] || artefacts=(tarball deb image chart)
  [[ -z $pgo || -z ${MERIDIAN:-} ]] || fail "--pgo builds a binary, but MERIDIAN names one ($MERIDIAN): leave out one of the two"
}

wants() { [[ " ${artefacts[*]} " == *" $1 "* ]]; }

# Checks tools and folder first, so that a long build is not in vain.
prepare() {
  if wants deb; then need dpkg-deb=dpkg dpkg-shlibdeps=dpkg-dev; fi
  [[ ${artefacts[*]} == chart ]] || need python3=python3
  [[ -d $out && -w $out ]] || mkdir -p "$out" || fail "cannot make the folder $out: choose another with --out"
  [ -w "$out" ] || fail "cannot write into $out: choose another folder with --out"

  SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$checkout" log -1 --format=%ct 2>/dev/null || date +%s)}
  [[ $SOURCE_DATE_EPOCH =~ ^[0-9]+$ ]] || fail "SOURCE_DATE_EPOCH is '$SOURCE_DATE_EPOCH': give seconds since 1970, or unset it"
  export SOURCE_DATE_EPOCH

  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  trap 'exit 130' INT TERM
  mkdir "$work/made"
}

find_binary() {
  local target
  target=$(cd "$checkout" && realpath -m "${CARGO_TARGET_DIR:-target}")
  if [ -n "${MERIDIAN:-}" ]; then
    [[ -f $MERIDIAN && -x $MERIDIAN ]] || fail "MERIDIAN is '$MERIDIAN', which is no program: give the path of one, or unset it"
    binary=$(realpath -- "$MERIDIAN")
  elif [ -n "$pgo" ]; then
    "$checkout/scripts/release/pgo.sh"
    binary=$target/pgo/release/meridian
  else
    progress "building the release"
    "$checkout/scripts/release.sh"
    binary=$target/release/meridian
  fi
}

# Sets $version and $architecture. Debian and OCI have the same names for these two architectures.
examine_binary() {
  local said machine
  need readelf=binutils strip=binutils
  machine=$(readelf -h "$binary" 2>/dev/null | sed -n 's/^ *Machine: *//p') || true
  case $machine in
  *X86-64) architecture=amd64 ;;
  AArch64) architecture=arm64 ;;
  *) fail "$binary is ${machine:+for $machine, and }no Linux binary for x86-64 or AArch64: set MERIDIAN to one" ;;
  esac

  said=$("$binary" --version) || fail "$binary does not run here: pack it on a machine like the one that built it"
  [[ $said =~ ^meridian\ ([0-9]+\.[0-9]+\.[0-9]+[0-9A-Za-z.-]*)$ ]] ||
    fail "$binary --version says '${said%%$'\n'*}', and not 'meridian X.Y.Z': set MERIDIAN to Meridian's binary"
  version=${BASH_REMATCH[1]}
}

# Fills $work/prefix with what tarball and package share, laid out as below /usr/local.
stage_prefix() {
  local program=$work/prefix/bin/meridian share=$work/prefix/share
  progress "stripping the binary, and collecting licences, manual pages and completions"
  mkdir -p "$work/prefix/bin" "$share"/{man/man1,doc/meridian,bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}
  strip --remove-section=.comment -o "$program" "$binary"
  chmod 755 "$program"

  python3 "$parts/licences.py" >"$share/doc/meridian/THIRD-PARTY-LICENSES.txt"
  "$program" manual "$share/man/man1" >/dev/null || fail "$binary writes no manual: set MERIDIAN to a binary of this checkout"
  "$program" completions bash >"$share/bash-completion/completions/meridian"
  "$program" completions zsh >"$share/zsh/site-functions/_meridian"
  "$program" completions fish >"$share/fish/vendor_completions.d/meridian.fish"
}

# pack NAME FILE: packs $work/NAME, so that the same files give the same bytes.
pack() {
  tar -c -C "$work" --format=gnu --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner \
    --mode=u+w,go=u-w "$1" | gzip -n "-$gzip_level" >"$work/made/$2"
}

make_tarball() {
  local name=meridian-$version-linux-$architecture
  cp -al "$work/prefix" "$work/$name"
  install -m 644 "$checkout/LICENSE" "$work/$name/share/doc/meridian/"
  pack "$name" "$name.tar.gz"
}

make_deb() {
  # For dpkg, a tilde sorts 1.0.0-rc.1 before 1.0.0.
  local root=$work/deb deb_version=${version//-/\~}
  stage_deb_files "$root"
  stage_deb_control "$root" "$deb_version"

  find "$root" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
  [ "$deb_compression" = none ] || progress "compressing it with $deb_compression, which takes minutes; --quick leaves that out"
  dpkg-deb --root-owner-group "-Z$deb_compression" --build "$root" "$work/made/meridian_${deb_version}_$architecture.deb" >/dev/null
}

stage_deb_files() {
  local root=$1
  mkdir "$root"
  cp -al "$work/prefix" "$root/usr"
  mv "$root/usr/share/zsh/site-functions" "$root/usr/share/zsh/vendor-completions"
  # The pages are hard links, which gzip leaves alone without -f.
  gzip -9nf "$root"/usr/share/man/man1/*

  install -D -m 644 -t "$root/usr/lib/systemd/system" "$parts"/systemd/*.service
  install -D -m 755 -t "$root/usr/libexec/meridian" "$parts/systemd/is-configured"
  install -D -m 644 -t "$root/etc/meridian" "$parts"/systemd/*.env
  install -m 644 "$parts/debian/copyright" "$root/usr/share/doc/meridian/"
}

stage_deb_control() {
  local root=$1 deb_version=$2 libraries
  # dpkg-shlibdeps wants to run in a source package.
  mkdir -p "$work/source/debian"
  touch "$work/source/debian/control"
  libraries=$(cd "$work/source" && dpkg-shlibdeps -O "$work/prefix/bin/meridian" 2>"$work/log") ||
    fail "cannot tell which packages $binary needs; build on Debian or Ubuntu, or leave out deb: $(cat "$work/log")"

  local fill=(-e "s/@VERSION@/$deb_version/" -e "s/@ARCHITECTURE@/$architecture/" -e "s/@SUMMARY@/$SUMMARY/"
    -e "s/@LIBRARIES@/${libraries#shlibs:Depends=}/" -e "s/@DATE@/$(date -u -R -d "@$SOURCE_DATE_EPOCH")/")
  sed "${fill[@]}" "$parts/debian/changelog" | gzip -9n >"$root/usr/share/doc/meridian/changelog.gz"

  install -D -m 755 -t "$root/DEBIAN" "$parts"/debian/{postinst,prerm,postrm}
  sed "${fill[@]}" -e "s/@SIZE@/$(du -sk --apparent-size "$root/usr" | cut -f1)/" "$parts/debian/control" >"$root/DEBIAN/control"
  (cd "$root" && find etc -type f -printf '/%p\n' | sort) >"$root/DEBIAN/conffiles"
  (cd "$root" && find usr -type f -print0 | sort -z | xargs -0 md5sum) >"$root/DEBIAN/md5sums"
}

make_image() {
  local key=org.opencontainers.image
  "$checkout/scripts/image-root.sh" "$binary" "$work/image"
  "$checkout/scripts/image.sh" "$work/made/meridian-$version-linux-$architecture.oci.tar" "${image_names:-localhost/meridian:$version}" \
    "$work/image" /meridian --architecture "$architecture" --gzip-level "$layer_level" --label "$key.title=Meridian" \
    --label "$key.description=A $SUMMARY" --label "$key.version=$version" --label "$key.licenses=Apache-2.0"
}

# As `helm package --version V --app-version V` does it, so that the chart's default tag is that of the image.
make_chart() {
  tar -c -C "$checkout/helm" --exclude-from="$checkout/helm/meridian/.helmignore" meridian | tar -x -C "$work"
  sed -i -e "s/^version: .*/version: $version/" -e "s/^appVersion: .*/appVersion: \"$version\"/" "$work/meridian/Chart.yaml"
  pack meridian "meridian-$version.tgz"
}

# Artefacts of earlier runs stay, and keep their lines in SHA256SUMS.
deliver() {
  local file
  for file in "$work"/made/*; do
    mv -f "$file" "$out/"
    echo "$out/${file##*/}"
  done

  cd "$out"
  find . -maxdepth 1 -type f -regextype posix-extended -regex '\./meridian[-_][0-9].*\.(tar\.gz|deb|oci\.tar|tgz)' -printf '%P\0' |
    sort -z | xargs -0 sha256sum >SHA256SUMS
  echo "$out/SHA256SUMS"
}

read_options "$@"
prepare

if [[ ${artefacts[*]} == chart && -z ${MERIDIAN:-} ]]; then
  # The chart alone is not worth a build.
  version=$(sed -n 's/^version: //p' "$checkout/helm/meridian/Chart.yaml")
else
  find_binary
  examine_binary
fi

if wants tarball || wants deb; then stage_prefix; fi
for index in "${!artefacts[@]}"; do
  progress "making the ${artefacts[index]} ($((index + 1)) of ${#artefacts[@]})"
  "make_${artefacts[index]}"
done
progress "writing the checksums"
deliver
