"""Backs up and restores a bank under load, while processes are killed and the bucket fails."""

import argparse
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from random import Random, randrange

from cluster import Cluster, Failure, work_folder

from .bank import REGIONS, Bank
from .bucket import minio
from .cases import ALL, NEED_PROXY, SHORT, Case, Trial, merges
from .location import create_location, folder_site, s3_site
from .proxy import proxy

# Small, so that the bank's ranges split.
CELL_ARGUMENTS = "--split-bytes 100000"
MERGE_SOON = " --merge-after 2"
SHORT_DEFAULTS = {"seed": 1, "kills": 1, "restores": 2}


def parse_options() -> argparse.Namespace:
    cases = "\n".join(f"  {case.__name__}: {case.__doc__}" for case in ALL)
    parser = argparse.ArgumentParser(
        prog="test-backup.sh", description=__doc__, epilog=f"cases:\n{cases}", formatter_class=argparse.RawTextHelpFormatter
    )
    option = parser.add_argument
    option("--minio", type=Path, help=argparse.SUPPRESS)
    option("--folders", action="store_true", help="backs up into folders, and leaves out the cases that need a failing bucket")
    option("--short", action="store_true", help="--folders, with one kill and four cases, as `make test` runs it")
    option("--cases", nargs="+", choices=[case.__name__ for case in ALL], metavar="CASE", help="only these")
    option("--seed", type=int, default=randrange(10**6), help="of transfers, kills, faults and seconds (a new one)")
    option("--kills", type=int, default=8, help="while the bank is open (%(default)s)")
    option("--restores", type=int, default=6, help="of random seconds (%(default)s)")
    option("--steps", type=int, default=4, help="requests of a job at which all is killed; 1000 takes each (%(default)s)")
    option("--keep", type=Path, metavar="DIR", help="a new folder that keeps data, buckets and logs")

    if parser.parse_args().short:
        parser.set_defaults(**SHORT_DEFAULTS)
    options = parser.parse_args()
    if not options.minio and {case.__name__ for case in NEED_PROXY} & set(options.cases or []):
        parser.error("these cases need the S3 server: " + ", ".join(case.__name__ for case in NEED_PROXY))
    return options


def chosen(options: argparse.Namespace) -> list[Case]:
    if options.cases:
        return [case for case in ALL if case.__name__ in options.cases]
    return SHORT if options.short else [case for case in ALL if options.minio or case not in NEED_PROXY]


def run(options: argparse.Namespace, work: Path, cleanup: ExitStack) -> None:
    between = None
    if options.minio:
        server = cleanup.enter_context(minio(options.minio, work / "s3"))
        between = cleanup.enter_context(proxy(server.port, options.seed))
        sites = [s3_site(work / "sites", region, server, between.server_port) for region in REGIONS]
    else:
        sites = [folder_site(work / "sites", region) for region in REGIONS]

    arguments = CELL_ARGUMENTS + (MERGE_SOON if merges in chosen(options) else "")
    cluster = cleanup.enter_context(Cluster(work / "cells", REGIONS * 3, arguments))
    create_location(cluster, sites)
    trial = Trial(options, cluster, Bank(cluster, options.seed), sites, between, Random(options.seed))

    for case in chosen(options):
        started = time.monotonic()
        case(trial)
        cluster.check_health()
        print(f"ok   {case.__name__}, in {time.monotonic() - started:.0f} s")

    print(f"{trial.bank.acknowledged()} transfers were acknowledged, and {trial.bank.changes} schema changes")
    if between:
        print(f"of {between.requests} requests: " + ", ".join(f"{count} {fault.value}" for fault, count in between.met.items()))


def main() -> None:
    options = parse_options()
    if options.keep:
        options.keep.mkdir(parents=True)
    print(f"seed {options.seed}")

    try:
        with work_folder(options.keep) as work, ExitStack() as cleanup:
            run(options, work, cleanup)
    except Failure as failure:
        sys.exit(f"FAIL with seed {options.seed}: {failure}")


main()
