#!/usr/bin/env bash
# image.sh OUT.tar NAME[,NAME...] ROOT ENTRYPOINT [OPTIONS]: an image from a folder, without Docker. --help lists the options.
# For Meridian itself, run `scripts/dist.sh image`.
set -euo pipefail
here=$(dirname "$0")
"$here/packages.sh" python3=python3
exec python3 "$here/dist/image.py" "$@"
