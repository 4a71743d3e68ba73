#!/usr/bin/env bash
# Login rules, tokens, client certificates and load balancers, on real processes (docs/internals/testing.md). --help lists the cases.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"

"$scripts/prerequisites.sh" test
provider=$scripts/access/provider
if ! cmp -s "$provider/package-lock.json" "$provider/node_modules/installed.json"; then
  (cd "$provider" && npm ci --loglevel=error >/dev/null && cp package-lock.json node_modules/installed.json)
fi
exec_python -m access "$@"
