#!/usr/bin/env bash
# prerequisites.sh PURPOSE...: checks everything that build, demo, test, lint, bench or console needs, before a long build starts.
# As root it installs the Debian packages. It names all that is still missing at once, each with its install command.
set -euo pipefail
packages=() needs_rust='' needs_node='' status=0
postgres=(psql=postgresql-client-15 /usr/lib/postgresql/15/bin/postgres=postgresql-15 pgbench=postgresql-contrib curl=curl
  /usr/lib/python3/dist-packages/psycopg=python3-psycopg)

for purpose in "$@"; do
  case $purpose in
  build | console) ;;
  demo) packages+=(psql=postgresql-client) ;;
  bench) packages+=("${postgres[@]}" sysbench=sysbench) ;;
  lint)
    packages+=(shellcheck=shellcheck)
    python3 -c "import ensurepip" 2>/dev/null || packages+=(ensurepip=python3-venv)
    ;;
  test)
    packages+=("${postgres[@]}" "${CHROMIUM:-chromium}=chromium" script=bsdutils zstd=zstd dpkg-shlibdeps=dpkg-dev readelf=binutils
      /usr/lib/python3/dist-packages/cryptography=python3-cryptography systemd-analyze=systemd
      /usr/lib/python3/dist-packages/jwt=python3-jwt /usr/sbin/haproxy=haproxy)
    ;;
  *) echo "$0: '$purpose' is not one of build, demo, test, lint, bench and console" >&2 && exit 2 ;;
  esac
  [[ $purpose == console ]] || needs_rust=yes
  [[ ! $purpose =~ ^(test|lint|console)$ ]] || needs_node=yes
done

missing() {
  echo "missing: $1" >&2
  status=1
}

has_node() {
  command -v npm >/dev/null &&
    node -e 'const [major, minor] = process.versions.node.split("."); process.exit(major * 100 + +minor < 2011 ? 1 : 0)' 2>/dev/null
}

if [ -n "$needs_rust" ]; then
  packages+=(cc=build-essential cmake=cmake python3=python3)
  command -v cargo >/dev/null || [ -x "$HOME/.cargo/bin/cargo" ] ||
    missing "Rust: curl --proto '=https' -sSf https://sh.rustup.rs | sh"
fi
if [ -n "$needs_node" ] && ! has_node; then
  missing "Node.js 20.11 or later, with npm: curl -fsSL https://deb.nodesource.com/setup_22.x | sudo bash - && sudo apt-get install -y nodejs"
fi
"$(dirname "$0")/packages.sh" "${packages[@]}" || status=1
exit $status
