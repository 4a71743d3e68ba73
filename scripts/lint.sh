#!/usr/bin/env bash
# Lints the shell and Python programs: shellcheck, ruff and mypy. scripts/lint/exempt.txt lists those that were written without them.
# Then the console's pages, and the other JavaScript with the same tools.
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/prerequisites.sh lint

tools=${XDG_CACHE_HOME:-$HOME/.cache}/meridian/linters
if ! cmp -s scripts/lint/requirements.txt "$tools/requirements.txt"; then
  python3 -m venv --clear "$tools"
  "$tools/bin/pip" install --quiet --disable-pip-version-check --requirement scripts/lint/requirements.txt
  cp scripts/lint/requirements.txt "$tools/"
fi

# programs NAME FIRST_LINE: the files with such a name, or without a dot in their name and with such a first line.
# The folders of the applications are kept as they were run against PostgreSQL.
programs() {
  find .ci e2e-kind meridian model scripts sql wasm-policies -name node_modules -prune -o -name target -prune -o -path 'scripts/apps/*/*' -prune -o -type f \
    \( -name "$1" -o ! -name '*.*' -exec grep -qE -m 1 "^#!.*$2" {} \; \) -print | grep -vxFf scripts/lint/exempt.txt
}
mapfile -t shell < <(programs '*.sh' 'sh$')
mapfile -t python < <(programs '*.py' 'python3$')

shellcheck --external-sources "${shell[@]}"
"$tools/bin/ruff" check --quiet --no-cache --line-length 130 "${python[@]}"
"$tools/bin/ruff" format --check --quiet --no-cache --line-length 130 "${python[@]}"
"$tools/bin/mypy" --strict --no-error-summary --cache-dir "$tools/mypy" "${python[@]}"
scripts/console.sh lint
node_tools=services/console/node_modules/.bin
"$node_tools/prettier" --config services/console/.prettierrc.json --check --log-level warn scripts/access/provider/server.js
"$node_tools/eslint" --config services/console/eslint.config.js --max-warnings 0 scripts/access/provider/server.js
