"""Draws schemas and statements from all of Meridian's features, and runs them beside PostgreSQL 15, under faults."""

import argparse
import sys
import tempfile
import time
from collections import Counter
from itertools import takewhile
from pathlib import Path
from random import randrange

from cluster import Failure, work_folder

from . import script, selective
from .draw import FEATURES
from .generate import Generator
from .runner import COLUMNAR_ROWS, COLUMNAR_TABLES, Runner
from .script import Unit
from .servers import Servers

# Dropped rows keep their ranges for hours, so a long run takes a new cluster now and then.
SEEDS_PER_CLUSTER = 12
UNUSED_SHOWN_MAX = 30
# A seed with larger statements takes a third of the steps, or it would take most of a run.
MANY_ROWS = 10_000
# The same statements on a quick machine and on a slow one. These seeds have 600, 50,000 and 3,000 rows, and all kinds of fault.
SHORT = {
    "seed": 9,
    "seeds": 3,
    "steps": 15,
    "fault_every": 5,
    "reshard_every": 0,
    "minutes": 30,
    "selective": 40,
    "pause_ms": 200,
    "scenario_every": 5,
}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="test-mix.sh", description=__doc__)
    option = parser.add_argument
    short = " ".join(f"--{name.replace('_', '-')} {value}" for name, value in SHORT.items())
    option("--seed", type=int, default=randrange(10**6), help="the first seed (a new one)")
    option("--seeds", type=int, default=10**6, help="the run ends after so many seeds")
    option("--minutes", type=float, default=5, help="or after so long (%(default)s)")
    option("--failures", type=int, default=1, help="or after so many seeds have failed (%(default)s)")
    option(
        "--steps", type=int, default=45, help="transactions of a seed, after its tables are filled (%(default)s); fewer if large"
    )
    option("--rows", type=int, default=50_000, help="of the largest statements (%(default)s)")
    option("--fault-every", type=int, default=15, metavar="STEPS", help="how often a fault begins; 0: never (%(default)s)")
    option("--reshard-every", type=int, default=3, metavar="STEPS", help="a reshard may begin or go on; 0: never (%(default)s)")
    option("--scenario-every", type=int, default=3, metavar="STEPS", help="wrappers or changing names; 0: never (%(default)s)")
    option("--pause-ms", type=int, default=40, help="of the other clients, for each statement; 0: no such clients (%(default)s)")
    option("--timeout", type=int, default=300, metavar="SECONDS", help="a longer statement fails the run (%(default)s)")
    option(
        "--selective", type=int, default=200, metavar="N", help="statements whose work is checked on each cluster (%(default)s)"
    )
    option("--no-dump", action="store_true", help="skips pg_dump and its restores, which take a quarter of a short seed")
    option("--without", nargs="+", default=[], choices=sorted(FEATURES), metavar="FEATURE", help="features that are not drawn")
    option("--short", action="store_true", help=f"other defaults: {short}")
    option("--replay", type=Path, metavar="SCRIPT", help="runs the script of a failure instead of seeds")
    option("--reduce", action="store_true", help="with --replay: takes out what the failure does not need, for --minutes at most")
    option("--scripts", type=Path, metavar="DIR", help="where failures go (a new temporary folder)")
    option("--keep", type=Path, metavar="DIR", help="keeps the last cluster's data and logs there")
    option("--verbose", action="store_true", help="prints each unit, and how long it took")

    if parser.parse_args().short:
        parser.set_defaults(**SHORT)
    return parser.parse_args()


class Run:
    def __init__(self, options: argparse.Namespace, servers: Servers) -> None:
        self.options, self.servers = options, servers
        self.end: float = time.monotonic() + options.minutes * 60
        self.counts: Counter[str] = Counter()
        self.used: Counter[str] = Counter()
        self.runner: Runner | None = None

    def has_time(self) -> bool:
        return time.monotonic() < self.end

    def summary(self) -> str:
        return ", ".join(f"{name}: {count}" for name, count in sorted(self.counts.items()))

    def close(self) -> None:
        if runner := self.runner:
            self.runner = None
            runner.faults.pool.shutdown()
            runner.close()

    def new_cluster(self) -> None:
        self.close()
        self.servers.start()
        self.runner = Runner(self.servers, self.counts, self.options.pause_ms / 1000)

    def unit(self, unit: Unit) -> bool:
        assert self.runner
        started = time.monotonic()
        has_effect = self.runner.run(unit)
        if self.options.verbose:
            print(f"{script.render([unit])}-- {time.monotonic() - started:.2f} s{'' if has_effect else ', without effect'}\n")
        return has_effect

    def seed(self, seed: int) -> bool:
        options, started = self.options, time.monotonic()
        generator = Generator(seed, options.rows, frozenset(options.without), self.unit)
        try:
            generator.create()
            if options.pause_ms:
                generator.start_clients()
            steps = options.steps // 3 if generator.draw.rows_max > MANY_ROWS else options.steps
            for step in takewhile(lambda _: self.has_time(), range(steps)):
                if options.fault_every and step % options.fault_every == options.fault_every // 2:
                    generator.fault()
                if step == steps // 3:
                    generator.back_up()
                if options.reshard_every and step % options.reshard_every == 0:
                    generator.reshard()
                if options.scenario_every and step % options.scenario_every == 0:
                    generator.scenario()
                generator.step()
            generator.nested_transactions()
            generator.locks_and_calls()
            generator.audit()
            if not options.no_dump:
                generator.dump()
            self.servers.cluster.compare_replicas()
        except Failure as failure:
            options.scripts = options.scripts or Path(tempfile.mkdtemp(prefix="meridian-mix-failures-"))
            self.report(f"seed {seed} FAILS", failure, options.scripts / f"mix-{seed}.sql")
            return False
        finally:
            self.used += generator.used

        print(
            f"seed {seed} passes in {time.monotonic() - started:.0f} s, with statements of up to {generator.draw.rows_max} rows"
        )
        return True

    def report(self, title: str, failure: Failure, path: Path) -> None:
        assert self.runner
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(script.render(self.runner.script))
        logs = (f"{log.stem} {line}" for log in self.servers.cluster.logs() for line in log.read_text().splitlines(True))
        path.with_suffix(".log").write_text("".join(logs))
        print(f"{title}: " + str(failure).replace("\n", "\n    "))
        print(f'    again: make test-all ONLY=mix ARGS="--replay {path}"')

    def seeds(self) -> bool:
        options, on_cluster = self.options, SEEDS_PER_CLUSTER
        for seed in range(options.seed, options.seed + options.seeds):
            if on_cluster == SEEDS_PER_CLUSTER:
                self.new_cluster()
                on_cluster = 0
                if options.selective and not selective.check(self.servers, seed, options.selective, self.counts):
                    self.counts["failures"] += 1
            on_cluster += 1
            self.counts["seeds"] += 1
            if not self.seed(seed):
                self.counts["failures"] += 1
                if self.runner and not self.runner.is_sound():
                    on_cluster = SEEDS_PER_CLUSTER
            if not self.has_time() or self.counts["failures"] >= options.failures:
                break

        print(self.summary())
        unused = sorted(FEATURES - set(self.used))
        print(f"{len(self.used)} of {len(FEATURES)} features took effect")
        if 0 < len(unused) <= UNUSED_SHOWN_MAX:
            print(f"these did not: {', '.join(unused)}")
        if self.counts[COLUMNAR_TABLES] and not self.counts[COLUMNAR_ROWS]:
            print("FAILS: no columnar copy has answered a read")
            return False
        return not self.counts["failures"] and self.counts["equal answers"] > 0

    def failure_of(self, units: list[Unit]) -> Failure | None:
        if not self.runner or not self.runner.is_sound():
            self.new_cluster()
        try:
            for unit in units:
                self.unit(unit)
        except Failure as failure:
            return failure
        return None

    def replay(self, path: Path) -> bool:
        units = script.parse(path.read_text())
        if not (failure := self.failure_of(units)):
            print(f"the script passes\n{self.summary()}")
            return True

        print(f"the script FAILS: {failure}")
        if self.options.reduce:
            self.reduce(units, failure, path.with_suffix(".reduced.sql"))
        return False

    def reduce(self, units: list[Unit], failure: Failure, path: Path) -> None:
        """Leaves out ever shorter runs of units, as long as the failure stays the same. The first and the last unit stay."""
        length = len(units) // 2
        while length and self.has_time():
            end = len(units) - 1
            while end > 1 and self.has_time():
                start = max(1, end - length)
                fewer = units[:start] + units[end:]
                found = self.failure_of(fewer)
                if found and str(found).splitlines()[0] == str(failure).splitlines()[0]:
                    units, failure = fewer, found
                end = start
            length //= 2

        path.write_text(script.render(units))
        print(f"{len(units)} units are left in {path}: {failure}")


def main() -> None:
    options = parse_options()
    with work_folder(options.keep) as work:
        servers = Servers(work, options.timeout)
        run = Run(options, servers)
        try:
            has_passed = run.replay(options.replay) if options.replay else run.seeds()
        finally:
            run.close()
            servers.stop()
    sys.exit(not has_passed)


main()
