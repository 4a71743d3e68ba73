"""Runs selective statements on Meridian and on PostgreSQL 15, and compares their answers and the rows that they read."""

import argparse
import sys
import time
from random import randrange

import psycopg

from . import drawn, everyday
from .check import Checker
from .session import Meridian, Postgres
from .things import LAYOUTS


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="test-work.sh", description=__doc__)
    option = parser.add_argument
    option("--meridian", metavar="URL", required=True, help="a database whose schemas `everyday` and `drawn` are replaced")
    option("--postgres", metavar="URL", required=True, help="the same; without both, the run has servers of its own")
    option("--no-load", action="store_true", help="takes the tables that an earlier run has left")
    option("--everyday", metavar="REGEX", nargs="?", const="", help="the statements of everyday.txt, or those with such a name")
    option("--drawn", metavar="N", type=int, help="so many drawn statements; with neither option, 1,000 and everyday.txt")
    option("--seed", type=int, default=randrange(10**6), help="of the drawn statements (a new one)")
    option("--first", metavar="N", type=int, default=0, help="the number of the first of them (%(default)s)")
    option("--layout", choices=LAYOUTS, default="split", help="of their table (%(default)s); the last two need regions")
    option("--verbose", action="store_true", help="prints the rows read of those that pass too")

    options = parser.parse_args()
    if not (options.meridian and options.postgres):
        parser.error("a URL is empty")
    if options.everyday is None and options.drawn is None:
        options.everyday, options.drawn = "", 1000
    return options


def main() -> None:
    options, started = parse_options(), time.monotonic()
    postgres, meridian = (
        psycopg.connect(url, autocommit=True, prepare_threshold=None) for url in (options.postgres, options.meridian)
    )
    checker = Checker(Postgres(postgres), Meridian(meridian))
    checker.shows_all = options.verbose

    if options.everyday is not None:
        if not options.no_load:
            everyday.load(checker)
        everyday.run(checker, options.everyday)

    if options.drawn:
        print(f"drawn statements: --seed {options.seed} --layout {options.layout}")
        if not options.no_load:
            drawn.load(checker, options.layout)
        drawn.run(checker, options.seed, range(options.first, options.first + options.drawn))

    print(f"in {time.monotonic() - started:.0f} s, {checker.summary()}")
    sys.exit(bool(checker.failed) or not checker.counts["equal answers"])


main()
