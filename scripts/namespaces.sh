# shellcheck shell=bash
# Numbered network namespaces, for a test that has sourced lib.sh and runs in a private network. They end with the test.
holders=()

# make_namespace NUMBER: starts the process ${holders[NUMBER]}, whose network has only a loopback device.
make_namespace() {
  unshare --net sleep infinity &
  holders[$1]=$!
  until_true "a namespace is made" 10 is_apart "$1"
  at "$1" ip link set lo up
}
is_apart() { [ "$(readlink "/proc/${holders[$1]}/ns/net")" != "$(readlink /proc/$$/ns/net)" ]; }

# at NUMBER COMMAND...
at() { nsenter --net --target "${holders[$1]}" "${@:2}"; }
