#!/usr/bin/env bash
# A super region loses its home region, and changes its members, under the bank workload (docs/internals/testing.md).
# --help lists the cases. lib.sh lists the settings.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"
"$scripts/packages.sh" zstd=zstd /usr/lib/python3/dist-packages/cryptography=python3-cryptography

exec_python -m super_regions "$@"
