"""Runs concurrent transactions on real processes under faults, and ends each seed with a disaster, a repair and restores."""

import argparse
import itertools
import random
import shutil
import sys
import time
import traceback
from pathlib import Path

import psycopg

from cluster import Failure, work_folder

from .cells import LAYOUTS, Cells
from .history import Anomaly
from .scenario import Effort, Scenario

SHORT = Effort(client_period_s=1.5, rounds=0)
LONG = Effort(client_period_s=0.1, rounds=1)


def passes(seed: int, effort: Effort, home: Path) -> bool:
    layout = list(LAYOUTS)[seed % len(LAYOUTS)]
    print(f"seed {seed}, layout {layout}")
    home.mkdir()
    try:
        with Cells(home, LAYOUTS[layout]) as cells:
            Scenario(cells, seed, effort).run()
    except (Anomaly, Failure, OSError, psycopg.Error):
        traceback.print_exc()
        arguments = f"--seed {seed}{' --short' if effort is SHORT else ''} --keep /tmp/chaos"
        print(f'FAIL seed {seed}. To repeat it, run: make test-all ONLY=chaos ARGS="{arguments}"')
        return False

    print(f"ok   seed {seed}")
    shutil.rmtree(home)
    return True


def main() -> None:
    parser = argparse.ArgumentParser("test-chaos.sh", description=__doc__)
    parser.add_argument("--seed", type=int, help="runs this seed instead of a new seed for each layout")
    parser.add_argument("--minutes", type=float, help="starts one seed after another for this long")
    parser.add_argument("--short", action="store_true", help="runs only the basic faults, with slow clients")
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="keeps the stores and logs of failed seeds there")
    options = parser.parse_args()

    first, count = (random.randrange(1_000_000), len(LAYOUTS)) if options.seed is None else (options.seed, 1)
    end = time.monotonic() + 60 * (options.minutes or 0)
    failed = []
    with work_folder(options.keep) as work:
        for seed in itertools.count(first) if options.minutes else range(first, first + count):
            if not passes(seed, SHORT if options.short else LONG, work / f"seed-{seed}-{time.time():.0f}"):
                failed.append(seed)
            if options.minutes and time.monotonic() > end:
                break
    if failed:
        sys.exit(f"these seeds have failed: {failed}")


main()
