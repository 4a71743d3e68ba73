# Functions for test scripts, to be sourced: named checks, SQL, and what pgbench says.
passed=0
ok() { passed=$((passed + 1)); echo "ok   $1"; }
# on_fail LOG...: files whose end is shown when a check fails.
shown_on_fail=()
on_fail() { shown_on_fail=("$@"); }
fail() {
  echo "FAIL $1"
  local file
  for file in "${shown_on_fail[@]}"; do [ -s "$file" ] && { echo "--- the end of $file"; tail -n 30 "$file"; }; done
  exit 1
}
is() { # NAME EXPECTED ACTUAL
  [ "$2" = "$3" ] && ok "$1" || fail "$1: wanted '$2', got '$3'"
}
at_most() { # NAME LIMIT ACTUAL UNIT
  awk -v a="$3" -v l="$2" 'BEGIN { exit !(a != "" && a <= l) }' && ok "$1: $3 $4 (at most $2)" || fail "$1: $3 $4, more than $2"
}
sql() { psql "$1" -X -A -t -q -v ON_ERROR_STOP=1 -c "$2"; }

# until_true NAME SECONDS COMMAND...: waits for a condition, with a bound. A failure shows what the command says.
until_true() {
  local name=$1 end=$((SECONDS + $2))
  shift 2
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || fail "$name: not in time. $("$@" 2>&1)"
    sleep 0.1
  done
}

# Whether pgbench's balances equal its history.
sums="select (select sum(bbalance) from pgbench_branches) = d and (select sum(tbalance) from pgbench_tellers) = d and (select sum(abalance) from pgbench_accounts) = d from (select sum(delta) d from pgbench_history) h"
# clean_run NAME LOG: pgbench lost no client and no transaction.
clean_run() {
  grep -q "number of failed transactions: 0 (" "$2" && ! grep -qi "aborted" "$2" || { cat "$2"; fail "$1"; }
  ok "$1: $(grep -o 'tps = [0-9.]*' "$2")"
}
# longest PREFIX FROM TO: the longest transaction, in seconds, of those in pgbench's logs that ended between two times.
longest() {
  cat "$1".* | awk -v from="$2" -v to="$3" '{ t = $5 + $6 / 1e6 } t >= from && t <= to && $3 > max { max = $3 } END { printf "%.2f", max / 1e6 }'
}
now() { date +%s.%N; }
