#!/usr/bin/env bash
# Cargo calls it in place of rustc for the crates of the workspace; see ../release.sh.
case ${CARGO_CRATE_NAME:-} in
"" | build_script_*) exec "$@" ;;
esac

# Under full RELRO rustc calls the functions of other crates through a table of addresses. Under partial RELRO it calls them directly,
# and `-z now` makes the protection full again. BOLT needs the relocations.
linux=(-Crelro-level=partial -Clink-arg=-Wl,-z,now -Clink-arg=-Wl,--emit-relocs)
[[ $OSTYPE == linux* ]] || linux=()
exec "$@" "$MERIDIAN_PROFILE_FLAG" "${linux[@]}"
