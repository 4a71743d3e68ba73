#!/usr/bin/env bash
# What external consistency costs: one client inserts single rows, while all processes are told an error of their clocks of 1 to 40 ms.
#   bench-commit-wait.sh [SECONDS [PLOT]]   for each error and setting (5); the file of the plot (commit-wait.svg)
set -euo pipefail
cd "$(dirname "$0")/.."
seconds=${1:-5} plot=${2:-commit-wait.svg}
export MERIDIAN_CLOCK_SOURCE=none
. scripts/lib.sh
make_work bench-commit-wait
start_cells

psql "$url" -X -q -v ON_ERROR_STOP=1 -c 'create table events (id bigint primary key)'
median_us() { PGOPTIONS="-c meridian.consistency=$1" medians "$seconds" 'insert into TABLE values (:id);' events; }

echo "$(describe_machine); medians of single INSERTs by one client"
printf '%8s %12s %12s\n' error_ms standard_ms external_ms
for error_ms in 1 2 5 10 20 30 40; do
  stop_cells
  MERIDIAN_CLOCK_SOURCE=fixed=$error_ms start_cells
  standard_us=$(median_us standard)
  external_us=$(median_us external)
  echo "$error_ms $standard_us $external_us" | awk '{ printf "%8d %12.2f %12.2f\n", $1, $2 / 1000, $3 / 1000 }' | tee -a "$work/medians"
done

awk '
  function x(ms) { return 60 + ms * 12 }
  function y(ms) { return 280 - ms * 260 / top }
  function curve(of, colour, name,   i, points) {
    for (i = 1; i <= NR; i++) {
      points = points sprintf("%.1f,%.1f ", x(error[i]), y(of[i]))
      printf "<circle cx=\"%.1f\" cy=\"%.1f\" r=\"3\" fill=\"%s\"/>\n", x(error[i]), y(of[i]), colour
    }
    printf "<polyline points=\"%s\" fill=\"none\" stroke=\"%s\" stroke-width=\"2\"/>\n", points, colour
    printf "<text x=\"%.1f\" y=\"%.1f\" fill=\"%s\">%s</text>\n", x(error[NR]) + 10, y(of[NR]) + 4, colour, name
  }
  { error[NR] = $1; standard[NR] = $2; external[NR] = $3; while (top < $2 || top < $3) top += 20 }
  END {
    print "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 620 330\" font-family=\"sans-serif\" font-size=\"13\">"
    print "<rect width=\"620\" height=\"330\" fill=\"white\"/>"
    for (ms = 0; ms <= top; ms += 20) {
      printf "<path d=\"M60 %.1fH540\" stroke=\"#ddd\"/>", y(ms)
      printf "<text x=\"52\" y=\"%.1f\" text-anchor=\"end\">%d</text>\n", y(ms) + 4, ms
    }
    for (ms = 0; ms <= 40; ms += 10) printf "<text x=\"%d\" y=\"298\" text-anchor=\"middle\">%d</text>\n", x(ms), ms
    print "<text x=\"300\" y=\"320\" text-anchor=\"middle\">error of the clocks, ms</text>"
    print "<text transform=\"translate(18 150) rotate(-90)\" text-anchor=\"middle\">median INSERT, ms</text>"
    curve(standard, "#666", "standard")
    curve(external, "#1f6fb2", "external")
    print "</svg>"
  }' "$work/medians" >"$plot"
echo "the plot is in $plot"
