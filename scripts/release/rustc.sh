#!/usr/bin/env bash
# Cargo calls it in place of rustc for the crates of the workspace; see pgo.sh.
case ${CARGO_CRATE_NAME:-} in
"" | build_script_*) exec "$@" ;;
*) exec "$@" "$MERIDIAN_PROFILE_FLAG" ;;
esac
