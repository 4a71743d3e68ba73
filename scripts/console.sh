#!/usr/bin/env bash
# Checks, tests, measures or photographs the console's pages. It needs Node.js 20.11 or later; building Meridian does not.
#   console.sh install               only installs the npm packages, as every other task does first
#   console.sh lint                  formatting, linter, types, and that the bundled library is what its packages give
#   console.sh fmt                   formats the pages and their tests
#   console.sh bundle                makes assets/vendor again
#   console.sh test [ARGUMENT...]    in Chromium against a demo; such as --test-name-pattern=editor
#   console.sh measure [OPTION...]   times each page with 10,000 ranges and 1,000 tables; --short for a few
#   console.sh screenshots [OPTION...]   the pictures of the manual; --all FOLDER for every page in every form
# MERIDIAN=binary (bin/meridian). ASSETS=source takes the pages from their folder, so that an edit of them needs no build.
set -euo pipefail
[ -z "${MERIDIAN:-}" ] || MERIDIAN=$(realpath -e "$MERIDIAN")
scripts=$(realpath "$(dirname "$0")")
folder=$scripts/../services/console
task=${1:-}
shift || true

"$scripts/prerequisites.sh" console
if ! cmp -s "$folder/package-lock.json" "$folder/node_modules/installed.json"; then
  (cd "$folder" && npm ci --loglevel=error >/dev/null && cp package-lock.json node_modules/installed.json)
fi

needs_browser() {
  "$scripts/packages.sh" psql=postgresql-client-15 "${CHROMIUM:-chromium}=chromium" "$@"
}

case $task in
  install) ;;
  lint)
    cd "$folder"
    node_modules/.bin/prettier --check --log-level warn .
    node_modules/.bin/eslint --max-warnings 0 .
    node_modules/.bin/tsc
    node tools/bundle.js --check
    ;;
  fmt) cd "$folder" && node_modules/.bin/prettier --write --log-level warn . ;;
  bundle) node "$folder/tools/bundle.js" ;;
  test)
    needs_browser
    node --test --test-reporter=spec "$@" "$folder"/tests/*.test.js
    ;;
  measure)
    needs_browser
    node "$folder/tools/measure.js" "$@"
    ;;
  screenshots)
    needs_browser /usr/share/doc/fonts-inter=fonts-inter pngquant=pngquant
    node "$folder/tools/screenshots.js" "$@"
    ;;
  *)
    sed -n '2,/^set /s/^# //p' "$0" >&2
    exit 2
    ;;
esac
