#!/usr/bin/env bash
# Checks the chart's alert rules with promtool, and runs the cases of helm/tests/alerts.yaml.
# PROMTOOL: the program, else Debian's is unpacked.
set -euo pipefail
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The package is not installed, because that would start a server.
if [ -z "${PROMTOOL:-}" ]; then
  (cd "$work" && apt-get download -qq prometheus && dpkg -x prometheus_*.deb prometheus) ||
    { echo "promtool cannot be unpacked: try apt-get update, or set PROMTOOL" >&2; exit 1; }
  PROMTOOL=$work/prometheus/usr/bin/promtool
fi

# The rules use Helm only for thresholds, which are all 60 here.
sed -n '/^  groups:/,$ { s/{{ int [^}]*}}/60/; s/^  //p }' helm/meridian/templates/alerts.yaml >"$work/rules.yaml"
cp helm/tests/alerts.yaml "$work/"
"$PROMTOOL" check rules "$work/rules.yaml"
"$PROMTOOL" test rules "$work/alerts.yaml"
