#!/usr/bin/env bash
# Recall and time of vector searches on three cells, beside pgvector's exact search and its indexes; --help lists the options.
# lib.sh lists the settings. PostgreSQL 18 and pgvector come from conda-forge. The default embeddings are those of a model on
# Hugging Face (470 MB), whose client comes from PyPI, once, into $XDG_CACHE_HOME/meridian.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "$0")/lib.sh"
[[ " $* " != *" --help "* ]] || exec_python "$scripts/bench/vectors.py" --help
"$scripts/packages.sh" /usr/lib/python3/dist-packages/pip=python3-pip
POSTGRES_BIN=${POSTGRES_BIN:-$("$scripts/postgres-programs.sh" 18 pgvector)}
export POSTGRES_BIN

make_work bench-vectors
start_both alone maintenance_work_mem=1GB
describe_machine
run_python "$scripts/bench/vectors.py" --meridian "$meridian_url" --postgres "$postgres_url" "$@"
