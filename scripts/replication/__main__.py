"""Tests subscriptions, change streams and migrations with real PostgreSQL servers and clients."""

import argparse
import sys
import time
import traceback
from contextlib import ExitStack
from importlib import import_module
from pathlib import Path
from random import Random, randrange

from cluster import LOG_LINES_SHOWN, work_folder

from .harness import CASES, Case, Scene, Servers


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="test-replication.sh", description=__doc__)
    option = parser.add_argument
    option("names", nargs="*", metavar="CASE", help="only these cases, or the cases of these files")
    option("--list", action="store_true", help="print the cases, and run none")
    option("--short", action="store_true", help="only the cases of `make test`, with PostgreSQL 15")
    option("--postgres", type=int, metavar="VERSION", help="only the runs with this major version")
    option("--seed", type=int, default=randrange(10**6), help="of the cases' random choices (a new one)")
    option("--keep", type=Path, metavar="DIR", help="a new folder that keeps data and logs")
    options = parser.parse_args()
    if unknown := set(options.names).difference(*(case.names for case in CASES)):
        parser.error(f"no case or file is called {', '.join(unknown)}; see --list")
    return options


def is_chosen(case: Case, version: int, options: argparse.Namespace) -> bool:
    if options.postgres not in (None, version) or (options.short and not (case.short and version == 15)):
        return False
    return any(name in options.names for name in case.names) if options.names else not case.on_request


def passes(case: Case, version: int, servers: Servers, options: argparse.Namespace) -> bool:
    work = servers.work / "-".join([*case.names, str(version)])
    work.mkdir()
    scene = Scene(servers, ExitStack(), work, version, options.short, Random(options.seed))
    try:
        with scene.stack:
            case.check(scene)
        scene.clean_up()
    except Exception:  # noqa: BLE001 - The remaining cases still run.
        for log in sorted({log for database in scene.databases for log in database.server.logs()}):
            print(f"--- the end of {log}", *log.read_text(errors="replace").splitlines()[-LOG_LINES_SHOWN:], sep="\n")
        traceback.print_exc(file=sys.stdout)
        servers.stack.close()
        return False
    return True


def main() -> None:
    for file in sorted(Path(__file__).parent.glob("[a-z]*.py")):
        import_module(f".{file.stem}", __package__)
    options, failed = parse_options(), []
    if options.list:
        for case in CASES:
            tier = " (short)" if case.short else " (only when named)" if case.on_request else ""
            print(f"{' '.join(case.names)}{tier}:", *(case.check.__doc__ or "").splitlines()[:1])
        return

    runs = [(case, version) for case in CASES for version in case.versions if is_chosen(case, version, options)]
    if not runs:
        sys.exit("no case matches these options; see --list")
    print(f"seed {options.seed}")
    with work_folder(options.keep) as work, ExitStack() as stack:
        servers = Servers(work, stack)
        for case, version in runs:
            name, began = f"{' '.join(case.names)}, PostgreSQL {version}", time.monotonic()
            if not passes(case, version, servers, options):
                failed.append(name)
            print("FAIL" if name in failed else "ok  ", f"{name} ({time.monotonic() - began:.1f} s)")

    if failed:
        sys.exit(f"FAIL with seed {options.seed}: " + "; ".join(failed))


main()
