# shellcheck shell=bash
# What test-dist.sh and package.sh share. Sourcing it makes the folder $work, which goes at the end with every process of `launch`.
tests=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
base=${BASE_PORT:-27200}
work=$(mktemp -d "${TMPDIR:-/tmp}/meridian dist.XXXXXX")
export tests base
declare -A pids=()

cleanup() {
  for pid in "${pids[@]}"; do kill -9 "$pid" 2>/dev/null || true; done
  wait 2>/dev/null
  rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 130' INT TERM

ok() { echo "ok   $1"; }
skip() { echo "skip $1"; }
fail() {
  echo "FAIL $1"
  tail -v -n 20 "$work"/*.log 2>/dev/null || true
  exit 1
}

# is WHAT EXPECTED ACTUAL
is() { if [ "$2" = "$3" ]; then ok "$1"; else fail "$1: wanted '$2', got '$3'"; fi; }

# refuses WHAT TEXT COMMAND...: the command fails, and says the text.
refuses() {
  local what=$1 text=$2 said
  shift 2
  if said=$(timeout 20 "$@" 2>&1); then fail "$what: it succeeded"; fi
  if [[ $said == *"$text"* ]]; then ok "$what"; else fail "$what: wanted '$text' in '$said'"; fi
}

# has WHAT FOLDER FILE...: none of the files is missing or empty.
has() {
  local what=$1 folder=$2 file
  shift 2
  for file; do [ -s "$folder/$file" ] || fail "$what: $file is missing"; done
  ok "$what"
}

# launch NAME COMMAND...
launch() {
  local name=$1
  shift
  "$@" >"$work/$name.log" 2>&1 </dev/null &
  pids[$name]=$!
}

# await NAME COMMAND...: repeats the command until it succeeds, for two minutes at most and while the process lives.
await() {
  local name=$1 deadline=$((SECONDS + 120))
  shift
  until "$@"; do
    kill -0 "${pids[$name]}" 2>/dev/null || fail "$name has ended. If a port from $base on is taken, set BASE_PORT"
    [ $SECONDS -lt $deadline ] || fail "$name is not ready after two minutes"
    sleep 0.2
  done
}

has_ended() { ! kill -0 "${pids[$1]}" 2>/dev/null; }

# stop NAME: as systemd does it, with SIGTERM and a minute.
stop() {
  local status=0 deadline=$((SECONDS + 60))
  kill -TERM "${pids[$1]}"
  until has_ended "$1"; do
    [ $SECONDS -lt $deadline ] || fail "$1 runs a minute after SIGTERM"
    sleep 0.1
  done

  wait "${pids[$1]}" || status=$?
  unset "pids[$1]"
  is "$1 stops cleanly on SIGTERM" 0 $status
}

sql() { psql "$1" -X -A -t -q -v ON_ERROR_STOP=1 -c "$2"; }
