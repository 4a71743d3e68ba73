"""Runs one cluster with everything on at once, under schema changes, kills and partitions.

A super region, order entry, the bank, a backup schedule, a PostgreSQL subscriber, columnar replicas, expiry and purges all work together.
In the end the ledger is whole, the replicas agree, the subscriber and a restore equal the database, no marker is abroad, and memory is level.
"""

import argparse
import os
import sys
from pathlib import Path
from random import randrange

from replication.servers import POSTGRES_PORT_OFFSET, Postgres
from super_regions.trial import Checks

from cluster import BASE_PORT, work_folder

from .cells import Cells
from .faults import GROUP_BASE, mark_connections
from .scenario import STEADY_MINUTES_MIN, Scenario

# A statement that hangs fails the run.
STATEMENT_TIMEOUT_S = 300


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser("test-soak.sh", description=__doc__)
    option = parser.add_argument
    option("--minutes", type=float, default=60, help=f"of load (%(default)s); memory is judged from {STEADY_MINUTES_MIN} on")
    option("--seed", type=int, default=randrange(10**6), help="of the faults and transfers, but not their timing (a new one)")
    option("--keep", type=Path, metavar="DIR", help="a new folder that keeps data, backups and logs")
    return parser.parse_args()


def main() -> None:
    options, checks = parse_options(), Checks()
    print(f"seed {options.seed}, {options.minutes:g} minutes")

    with (
        checks.that("the run reaches its end"),
        work_folder(options.keep) as work,
        Postgres(work / "postgres", BASE_PORT + POSTGRES_PORT_OFFSET, 15) as postgres,
    ):
        os.environ["PGOPTIONS"] = f"-c statement_timeout={STATEMENT_TIMEOUT_S}s"
        os.environ["CELL_GROUP_BASE"] = str(GROUP_BASE)
        os.environ["MERIDIAN_CLOCK_AHEAD_FILE"] = str(work / "clock-ahead")
        cells = Cells(work / "cells", work / "tap")
        mark_connections(cells)
        with cells:
            Scenario(cells, postgres, work, options.seed, checks).run(options.minutes)

    if checks.failed:
        sys.exit(f"FAIL with seed {options.seed}: " + "; ".join(checks.failed))


main()
