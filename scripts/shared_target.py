"""Runs a cargo command so that several checkouts can take turns in one target directory: shared_target.py TARGET COMMAND...

Cargo decides by modification times what to compile. A fresh clone would compile every crate again, and an older checkout would be
given the fresh clone's code. This wrapper records each file's digest and time in the target directory. Before the next build, a file
with the recorded content gets its recorded time back, and every other file is made newer than the last build.
"""

import fcntl
import hashlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

RECORD = "sources.json"
TURN_WAIT_SECONDS_MAX = 2 * 3600
OUTPUT_FOLDERS = {".git", "__pycache__", "meridian-data", "node_modules", "target"}
TOP_OUTPUT_FOLDERS = {Path("bin"), Path("dist")}

# The digest and the modification time in nanoseconds of each file, by its path in the checkout.
Sources = dict[str, tuple[str, int]]


@contextmanager
def take_turn(target: Path) -> Iterator[None]:
    """Keeps other checkouts from replacing the binaries in use. Any number of commands of one checkout share a turn."""
    target.mkdir(parents=True, exist_ok=True)
    owner = target / "turn.owner"
    with (target / "turn.lock").open("a") as users:
        for waited_seconds in range(TURN_WAIT_SECONDS_MAX):
            with owner.open("a") as gate, suppress(BlockingIOError):
                fcntl.flock(gate, fcntl.LOCK_EX)
                if owner.read_text() != os.getcwd():
                    fcntl.flock(users, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    owner.write_text(os.getcwd())
                fcntl.flock(users, fcntl.LOCK_SH)
                break

            if waited_seconds == 0:
                print(f"waiting until {owner.read_text()} has finished with {target}", file=sys.stderr)
            time.sleep(1)
        else:
            sys.exit(f"{owner.read_text()} still uses {target}: stop its command, or set another CARGO_TARGET_DIR")
        yield


def read_sources(target: Path) -> Sources:
    sources: Sources = {}
    skipped = TOP_OUTPUT_FOLDERS | {Path(os.path.relpath(target))}
    for folder, subfolders, names in os.walk("."):
        subfolders[:] = (name for name in subfolders if name not in OUTPUT_FOLDERS and Path(folder, name) not in skipped)
        for path in (Path(folder, name) for name in names):
            if path.is_file() and os.access(path, os.R_OK):
                with path.open("rb") as file:
                    sources[str(path)] = (hashlib.file_digest(file, "sha1").hexdigest(), os.fstat(file.fileno()).st_mtime_ns)
    return sources


def write_record(target: Path) -> None:
    with tempfile.NamedTemporaryFile("w", dir=target, delete=False) as file:
        json.dump({"checkout": os.getcwd(), "sources": read_sources(target)}, file)
    os.replace(file.name, target / RECORD)


def last_build_ns(target: Path) -> int:
    return max((path.stat().st_mtime_ns for path in target.glob("*/.fingerprint/*/invoked.timestamp")), default=0)


def crates_that_include(changed: set[str], target: Path) -> set[str]:
    """Returns the root files of the crates that read a changed file from outside their package.

    Cargo remembers such a file by its absolute path, and so keeps watching the checkout that compiled the crate.
    """
    names = {os.path.basename(path) for path in changed}
    roots: set[str] = set()
    for rule in target.glob("*/deps/*.d") if changed else []:
        with rule.open() as file:
            inputs = file.readline().partition(": ")[2].split()
        if any(os.path.basename(path) in names for path in inputs if "/../" in path or path.endswith("clippy.toml")):
            roots.add(inputs[0])
    return roots


def adjust_times(target: Path) -> None:
    built_ns = last_build_ns(target)
    try:
        record = json.loads((target / RECORD).read_text())
        is_current = (target / RECORD).stat().st_mtime_ns >= built_ns
    except (FileNotFoundError, json.JSONDecodeError):
        record, is_current = {"checkout": None, "sources": {}}, False

    sources = read_sources(target)
    changed = {path for path, (digest, _) in sources.items() if record["sources"].get(path, [None])[0] != digest}
    outdated = crates_that_include(changed, target) & sources.keys()

    # A record is not current after cargo has run without this wrapper. Only the checkout that built last can then trust its times.
    if is_current:
        outdated |= changed
        for path in sources.keys() - outdated:
            recorded_ns = record["sources"][path][1]
            if recorded_ns != sources[path][1]:
                os.utime(path, ns=(recorded_ns, recorded_ns))
    elif record["checkout"] != os.getcwd():
        outdated = set(sources)

    for path in outdated:
        if sources[path][1] <= built_ns:
            os.utime(path)


def run(target: Path, command: list[str]) -> int:
    adjust_times(target)
    write_record(target)

    # Ctrl-C stops cargo, and the record must still describe what it has built.
    signal.signal(signal.SIGINT, lambda _number, _frame: None)
    status = subprocess.call(command)
    write_record(target)
    return status


if __name__ == "__main__":
    with take_turn(Path(sys.argv[1])):
        sys.exit(run(Path(sys.argv[1]), sys.argv[2:]))
