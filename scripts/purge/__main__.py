"""Proves on real processes that deleted data is in no file of any cell after a purge."""

import argparse
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

import psycopg

from cluster import Failure, work_folder

from . import borders, cases, derived, ledger

WHOLE_CASES = (
    *(cases.proof, cases.repeated, cases.large, cases.segments, cases.absent, cases.kills, cases.exceptions),
    *(cases.slot, cases.residency, cases.cell_command),
    *(derived.boundaries, derived.columns, derived.views, derived.stacked_views),
    *(derived.late_drops, derived.late_statistics),
    ledger.marked_updates,
    *(borders.crossings, borders.sequences),
)
CASES: dict[str, Callable[[Path], None]] = {case.__name__: case for case in WHOLE_CASES}
CASES |= {f"without-{step}": partial(cases.leave_out, step=step) for step in cases.STEPS}


def parse_options() -> argparse.Namespace:
    listed = [f"  {case.__name__}: {case.__doc__}" for case in WHOLE_CASES]
    listed.append(f"  without-STEP: Markers remain if the step is left out. The steps are {', '.join(cases.STEPS)}.")
    parser = argparse.ArgumentParser(
        prog="test-purge.sh",
        description=__doc__,
        epilog="\n".join(["cases:", *listed]),
        formatter_class=argparse.RawTextHelpFormatter,
    )
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES), metavar="CASE", help="only these")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="a new folder that keeps data and logs")
    return parser.parse_args()


def main() -> None:
    options, failed = parse_options(), []
    for name in options.cases:
        print(f"--- {name}")
        started = time.monotonic()
        try:
            with work_folder(options.keep and options.keep / name) as work:
                CASES[name](work)
        except (Failure, psycopg.Error) as failure:
            print(f"FAIL {failure}")
            failed.append(name)
        print(f"     {time.monotonic() - started:.0f} s")

    if failed:
        sys.exit(f"FAIL {', '.join(failed)}")


main()
