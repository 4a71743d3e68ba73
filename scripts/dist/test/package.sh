#!/usr/bin/env bash
# Follows docs/start/install.md with a Debian package, on one machine: certificates, settings, three cells, init, a router and psql.
#   package.sh unpack DEB    unpacks it into a folder, and runs the units' command lines there
#   package.sh install DEB   installs, upgrades, removes and purges it with dpkg, and runs the units as their user. It needs root,
#                            and ends with 77 if the kernel gives it no private copy of the system's folders
set -euo pipefail
[[ $# -eq 2 && $1 =~ ^(unpack|install|inside)$ ]] || { echo "usage: $0 unpack|install DEB" >&2; exit 2; }
mode=$1 deb=$2
umask 022

if [ "$mode" = install ]; then
  unshare --mount true || exit 77
  exec unshare --mount --propagation private "$0" inside "$deb"
fi

# All that dpkg and the units write goes into memory, and vanishes with the namespace. The new /run hides the machine's systemd.
cover_system() {
  [ "$(readlink /proc/self/ns/mnt)" != "$(readlink "/proc/$PPID/ns/mnt")" ] ||
    { echo "'inside' needs a mount namespace of its own: run $0 install DEB" >&2; exit 2; }

  local folder layer
  mount -n -t tmpfs -o mode=755 tmpfs /run || exit 77
  for folder in /etc /usr /var; do
    layer=/run/layers$folder
    mkdir -p "$layer"/{upper,work}
    mount -n -t overlay -o "lowerdir=$folder,upperdir=$layer/upper,workdir=$layer/work" overlay "$folder" || exit 77
  done
}

if [ "$mode" = inside ]; then cover_system; fi
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/../../lib.sh"
make_work "package test"
reserve_ports
base=$BASE_PORT
run_unit=(python3 "$scripts/dist/test/run_unit.py")
cells=("127.0.0.1:$((base + 10))" "127.0.0.1:$((base + 11))" "127.0.0.1:$((base + 12))")
probes=("127.0.0.1:$((base + 15))" "127.0.0.1:$((base + 16))" "127.0.0.1:$((base + 17))")
join=${cells[0]},${cells[1]},${cells[2]}
router=127.0.0.1:$((base + 20)) router_probe=127.0.0.1:$((base + 21))

# The options keep the index of the manual from being rebuilt, and overrule a machine that leaves out documentation.
run_dpkg() { dpkg --no-triggers --path-include='*' "$@" >"$work/dpkg.log" 2>&1 || fail "dpkg $*"; }

install_package() {
  # The copy may show an installation of the machine's own.
  run_dpkg --purge meridian
  rm -rf /etc/meridian /var/lib/meridian

  run_dpkg --install "$deb"
  is "dpkg installs the package, and finds its files intact" "" "$(dpkg --verify meridian 2>&1)"
  is "no unit is enabled" "" "$(find /etc/systemd -name 'meridian-*')"
}

# The first machine has the package. The other two are folders with a copy of its settings, and their cells run as this user.
make_machines() {
  local other
  machines=("$root" "$work/second" "$work/third")
  for other in "${machines[@]:1}"; do
    install -D -m 644 -t "$other/etc/meridian" "$root/etc/meridian/cell.env"
    ln -s "$root/usr" "$other/usr"
  done
}

# certify MACHINE ROLE
certify() {
  "$meridian" certs node --ca ca --dir "certs/$1-$2" --role "$2" --cluster shop --region eu-west --names 127.0.0.1
  install -D "${group[@]}" -m 640 -t "${machines[$1]}/etc/meridian/certs/$2" "certs/$1-$2"/*
}

# configure MACHINE ROLE NAME=VALUE...
configure() {
  local file=${machines[$1]}/etc/meridian/$2.env setting
  for setting in "${@:3}"; do sed -i "s/^${setting%%=*}=.*/$setting/" "$file"; done
}

readiness_says() { curl -s --noproxy '*' --max-time 5 "http://$1/readyz" | grep -q "$2"; }

make_certificates() {
  local i
  refuses "no cell starts without a certificate" "node.key is missing" "${run_unit[@]}" "$root" meridian-cell
  "$meridian" certs ca --dir ca
  "$meridian" certs node --ca ca --dir admin --role admin --cluster shop
  for i in 0 1 2; do certify $i cell; done
  certify 0 router
}

start_cell_units() {
  local i
  refuses "no cell starts without its settings" "ADVERTISE is empty" "${run_unit[@]}" "$root" meridian-cell
  for i in 0 1 2; do
    configure $i cell "JOIN=$join" "ADVERTISE=${cells[i]}" REGION=eu-west "ZONE=zone-$i" "LISTEN=${cells[i]}" "LISTEN_HTTP=${probes[i]}"
    launch cell$i "${run_unit[@]}" "${machines[i]}" meridian-cell
  done

  for i in 0 1 2; do await cell$i readiness_says "${probes[i]}" 'meridian init'; done
  "$meridian" init --join "$join" --certs admin >init.log 2>&1 || fail "meridian init"
}

start_router_unit() {
  refuses "no router starts without its settings" "JOIN is empty" "${run_unit[@]}" "$root" meridian-router
  configure 0 router "JOIN=$join" REGION=eu-west "LISTEN_SQL=$router" "LISTEN_HTTP=$router_probe"
  launch router "${run_unit[@]}" "$root" meridian-router
  await router readiness_says "$router_probe" '^ready'
}

query() {
  local url
  url="postgresql://root:$(sed -n 's/^password //p' init.log)@$router/app"
  is "the package's units answer a query" hello "$(sql "$url?sslmode=verify-full&sslrootcert=ca/ca.crt" \
    "create table notes (id int primary key, body text); insert into notes values (1, 'hello'); select body from notes")"
  refuses "the router wants TLS" TLS psql -X "$url?sslmode=disable" -c "select 1"
}

check_filter() {
  local name
  for name in cell0 router; do
    await $name grep -q "the clock's error" $name.log
    is "$name runs under a system call filter that denies it nothing" "" "$(grep 'Operation not permitted' $name.log)"
  done
}

fingerprint() { find /var/lib/meridian /etc/meridian/certs -type f -exec cksum {} + | sort; }

upgrade_and_remove() {
  local before
  before=$(fingerprint)
  is "the store is private to the package's user" "meridian 700" "$(stat -c '%U %a' /var/lib/meridian/cell/state)"

  run_dpkg --install "$deb"
  is "an upgrade keeps the settings" ZONE=zone-0 "$(grep ^ZONE= /etc/meridian/cell.env)"

  run_dpkg --remove meridian
  [ ! -e /usr/bin/meridian ] || fail "the program is still there after its removal"
  is "a removal keeps the settings" ZONE=zone-0 "$(grep ^ZONE= /etc/meridian/cell.env)"

  run_dpkg --purge meridian
  is "a purge takes the settings" certs "$(ls /etc/meridian)"
  is "data and certificates outlive all three" "$before" "$(fingerprint)"
}

if [ "$mode" = inside ]; then
  root='' group=(-g meridian)
  install_package
else
  root=$work/root group=()
  dpkg-deb --extract "$deb" "$root"
fi
meridian=$root/usr/bin/meridian
cd "$work"
has "the package holds copyright, manual and completions" "$root/usr/share" doc/meridian/copyright man/man1/meridian{,-cell,-router}.1.gz \
  bash-completion/completions/meridian zsh/vendor-completions/_meridian fish/vendor_completions.d/meridian.fish

make_machines
make_certificates
start_cell_units
start_router_unit
query
check_filter
stops_cleanly router
stops_cleanly cell0
if [ "$mode" = inside ]; then upgrade_and_remove; fi
