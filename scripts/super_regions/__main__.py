"""Kills the home of a super region, and changes its members, under the bank workload."""

import argparse
import os
import sys
from pathlib import Path
from random import randrange

from backup.bank import Bank

from cluster import Cluster, work_folder

from . import layouts, lost_home, members
from .trial import Checks, Trial

CELL_ARGUMENTS = f"--memory {256 << 20}"
# A statement that hangs fails its check, and the run goes on.
STATEMENT_TIMEOUT_S = 300
CASES = {
    "default": (layouts.DEFAULT, lost_home.run, "the home of three members dies, under PLACEMENT DEFAULT"),
    "restricted": (layouts.RESTRICTED, lost_home.run, "the same under PLACEMENT RESTRICTED"),
    "witness": (layouts.WITNESS, lost_home.run, "the same with two members and a witness"),
    "members": (layouts.WITH_CANDIDATE, members.run, "a region joins and leaves, and all cells are killed at each step"),
}


def parse_options() -> argparse.Namespace:
    cases = "\n".join(f"  {name}: {description}" for name, (_, _, description) in CASES.items())
    parser = argparse.ArgumentParser(
        prog="test-super-regions.sh",
        description=__doc__,
        epilog=f"cases:\n{cases}",
        formatter_class=argparse.RawTextHelpFormatter,
    )
    option = parser.add_argument
    option("--cases", nargs="+", choices=CASES, default=list(CASES), metavar="CASE", help="only these")
    option("--seed", type=int, default=randrange(10**6), help="of the transfers (a new one)")
    option("--keep", type=Path, metavar="DIR", help="a new folder that keeps data, backups and logs")
    return parser.parse_args()


def main() -> None:
    options, checks = parse_options(), Checks()
    os.environ["PGOPTIONS"] = f"-c statement_timeout={STATEMENT_TIMEOUT_S}s"
    print(f"seed {options.seed}")

    for name in options.cases:
        layout, run, description = CASES[name]
        print(f"--- {name}: {description}")
        with (
            checks.that(f"{name}: the case runs to its end, no cell panics, and the replicas agree"),
            work_folder(options.keep and options.keep / name) as work,
            Cluster(work, layout.cells, CELL_ARGUMENTS, witnesses=layout.witnesses) as cluster,
        ):
            run(Trial(cluster, Bank(cluster, options.seed, layout.client_regions(), layout.definition), checks))
            cluster.check_health()

    if checks.failed:
        sys.exit(f"FAIL with seed {options.seed}: " + "; ".join(checks.failed))


main()
