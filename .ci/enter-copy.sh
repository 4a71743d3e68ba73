# Sourced by .ci/run: copies the clone to a fixed place in the target directory, and goes there.
#
# Cargo goes by the times of files, and the compiler's cache by their paths, so each new clone would build all our crates again. In the
# copy, only a file whose content has changed gets a new time.
scripts/packages.sh rsync=rsync
CARGO_TARGET_DIR=$(realpath -m "$CARGO_TARGET_DIR")
copy=$CARGO_TARGET_DIR/ci/tree
last_run_ended=$CARGO_TARGET_DIR/ci/ended

# What another tree has built since would look newer than the copy, and be taken for its build.
if [ ! -e "$last_run_ended" ] || [ -n "$(find "$CARGO_TARGET_DIR/debug/.fingerprint" -newer "$last_run_ended" -print -quit 2>&1)" ]; then
  rm -rf "$copy"
fi

mkdir -p "$copy"
rsync --recursive --links --perms --checksum --delete --filter=':- .gitignore' \
  --exclude=/.git --exclude="/$(realpath --relative-to=. "$CARGO_TARGET_DIR")" ./ "$copy"
trap 'touch "$last_run_ended"' EXIT
cd "$copy"
