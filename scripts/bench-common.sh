# Sourced by the benchmarks that compare tables on one cluster: starts three cells and a router in the temporary directory $work,
# which goes at the end, and sets $url to the router's. MERIDIAN: the binary; BASE_PORT: see three-cells.sh.
scripts/packages.sh pgbench=postgresql-contrib psql=postgresql-client-15 curl=curl
export MERIDIAN=${MERIDIAN:-bin/meridian} BASE_PORT=${BASE_PORT:-26400}
work=$(mktemp -d)
cleanup() {
  for pid in $(cat "$work"/three/*.pid 2>/dev/null); do kill -9 "$pid" 2>/dev/null || true; done
  rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 130' INT TERM

scripts/three-cells.sh start "$work/three" >"$work/urls"
url=$(sed -n 's/^router postgresql/postgresql/p' "$work/urls")

# medians SECONDS SCRIPT TABLE...: one client runs pgbench's script against the tables, chosen anew each time; prints the median
# microseconds of each. The script calls its table TABLE, and has a random :id.
medians() {
  local seconds=$1 script=$2 table files=()
  shift 2
  rm -f "$work"/log.*
  for table; do
    printf '%s\n' '\set id random(1, 1000000000000)' "${script//TABLE/$table}" >"$work/$table.sql"
    files+=(-f "$work/$table.sql")
  done
  pgbench -n -M prepared -c 1 -T "$seconds" -l --log-prefix="$work/log" "${files[@]}" "$url" >"$work/out" 2>&1 ||
    { cat "$work/out" >&2 && exit 1; }
  # Of each line: microseconds, and the number of the script.
  cat "$work"/log.* | sort -n -k3,3 | awk -v tables=$# '
    { of[$4, n[$4]++] = $3 }
    END { for (i = 0; i < tables; i++) printf "%d ", of[i, int(n[i] / 2)]; print "" }'
}
