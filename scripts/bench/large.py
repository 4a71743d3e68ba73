"""Times everyday work on a table that outgrows the caches: on PostgreSQL, then on three cells under a memory limit.

Each step prints its seconds, the longest wait of a bystander that reads and updates a row of another table, and the disk
space of all replicas. Meridian adds its time divided by PostgreSQL's, and each cell's peak memory. PostgreSQL has no memory limit.
The run fails if a statement fails, an answer differs from PostgreSQL's, rows are lost, replicas differ, or a cell is killed.
"""

import argparse
import shutil
import sys
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from threading import Event

import psycopg
from backup.location import create_location, folder_site
from cgroups import limited_from_start
from footprint import disk_mib, peak_memory_mib
from large_steps import CHECKSUMS, COMPARE, REPLACE, SCHEMA, Step, all_steps, replace_cell

from cluster import Client, Cluster, Failure, connect, start_postgres, stop_postgres, work_folder

MEMORY_BYTES = 1 << 30
ROWS = 20_000_000
BYSTANDER_PAUSE_S = 0.1
# The bystander outlasts each step, because a commit leaves work in the background.
BYSTANDER_EXTRA_S = 0.3
COLUMNS = "   seconds  longest_wait_s  disk_mib"


@dataclass(frozen=True)
class Measurement:
    seconds: float
    longest_wait_s: float
    disk_mib: int
    answers: object

    def __str__(self) -> str:
        return f"{self.seconds:10.2f}{self.longest_wait_s:16.2f}{self.disk_mib:10}"


def execute(client: Client, statements: Sequence[str]) -> list[object]:
    """Returns each statement's rows, or else its command tag, which counts the changed rows."""
    return [cursor.fetchall() if cursor.description else cursor.statusmessage for cursor in map(client.execute, statements)]


def longest_wait_s(bystander: Client, ended: Event) -> float:
    longest = 0.0
    while not ended.is_set():
        began = time.monotonic()
        try:
            execute(bystander, ["select n from bystander where id = 1", "update bystander set n = n + 1 where id = 1"])
        except psycopg.Error as error:
            raise Failure(f"the bystander has failed with {error.sqlstate}: {error}") from error
        longest = max(longest, time.monotonic() - began)
        ended.wait(BYSTANDER_PAUSE_S)
    return longest


@dataclass(frozen=True)
class Database:
    url: str
    folder: Path
    timeout_s: int

    def connect(self) -> Client:
        client = connect(self.url)
        client.execute(f"set statement_timeout = '{self.timeout_s}s'")
        return client

    def execute(self, statements: Sequence[str]) -> list[object]:
        with self.connect() as client:
            return execute(client, statements)

    def measure(self, action: Callable[[], object]) -> Measurement:
        ended = Event()
        with self.connect() as bystander, ThreadPoolExecutor() as pool:
            wait = pool.submit(longest_wait_s, bystander, ended)
            try:
                began = time.monotonic()
                answers = action()
                seconds = time.monotonic() - began
                time.sleep(BYSTANDER_EXTRA_S)
            finally:
                ended.set()
        return Measurement(seconds, wait.result(), disk_mib(self.folder), answers)

    def measure_statements(self, statements: Sequence[str]) -> Measurement:
        with self.connect() as client:
            return self.measure(partial(execute, client, statements))


def run_postgres(kind: str, home: Path, steps: list[Step], timeout_s: int) -> dict[str, Measurement]:
    """Removes the servers afterwards, so that they take neither processor time nor disk space from Meridian."""
    measurements = {}
    try:
        database = Database(start_postgres(kind, home), home, timeout_s)
        database.execute(SCHEMA)
        print(f"\n{f'PostgreSQL, {kind}':20}{COLUMNS}")
        for step in steps:
            if not step.meridian_only:
                measurements[step.name] = database.measure_statements(step.statements)
                print(f"{step.name:20}{measurements[step.name]}")
    finally:
        stop_postgres(home)
    shutil.rmtree(home)
    return measurements


@dataclass
class MeridianRun:
    cluster: Cluster
    postgres: dict[str, Measurement]
    timeout_s: int
    # The checksums of `app`, until a step may have changed its rows.
    checksums: list[object] | None = None

    def database(self, name: str = "app") -> Database:
        return Database(self.cluster.url(1, name), self.cluster.home, self.timeout_s)

    def measure(self, step: Step) -> None:
        with peak_memory_mib(self.cluster) as peaks:
            if step is REPLACE:
                ours = self.database().measure(partial(replace_cell, self.cluster, self.timeout_s))
            elif step is COMPARE:
                ours = self.database().measure(self.cluster.compare_replicas)
            else:
                ours = self.database().measure_statements(step.statements)

        theirs = self.postgres.get(step.name)
        ratio = f"{ours.seconds / theirs.seconds:.2f}" if theirs else "-"
        print(f"{step.name:20}{ours}{ratio:>12}  {'/'.join(map(str, peaks))}")
        if theirs and ours.answers != theirs.answers:
            raise Failure("the answers differ from PostgreSQL's")

    def measure_and_verify(self, step: Step) -> None:
        """The verification is not timed."""
        if not step.meridian_only:
            self.checksums = None
        if step.verified_database and not self.checksums:
            self.checksums = self.database().execute(CHECKSUMS)

        self.measure(step)
        if step.verified_database and (found := self.database(step.verified_database).execute(CHECKSUMS)) != self.checksums:
            raise Failure(f"the row counts and checksums are {found}, but were {self.checksums}")

    def run(self, steps: list[Step]) -> None:
        """Continues after a failed step while all cells run, so that one long run shows as many problems as it can."""
        self.database().execute(SCHEMA)
        print(f"\n{'Meridian':20}{COLUMNS}  time_ratio  peak_memory_mib")
        failed: list[str] = []
        for step in steps:
            if missing := [name for name in step.needs if name in failed]:
                print(f"{step.name:20}skipped: it needs {', '.join(missing)}")
                continue

            try:
                self.measure_and_verify(step)
            except (Failure, psycopg.Error) as error:
                print(f"{step.name:20}FAILED ({type(error).__name__}): {error}")
                failed.append(step.name)
            self.cluster.check_health()

        if failed:
            raise Failure(f"steps have failed: {', '.join(failed)}")


def parse_options() -> argparse.Namespace:
    descriptions = {step.name: step.description for step in all_steps(ROWS)}
    parser = argparse.ArgumentParser(
        prog="bench-large.sh",
        description=__doc__,
        epilog="steps:\n" + "\n".join(f"  {name:14}{text}" for name, text in descriptions.items()),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    option, names = parser.add_argument, list(descriptions)
    option("--rows", type=int, default=ROWS, help="rows of the large table (%(default)s)")
    option("--steps", nargs="+", choices=names, default=names, metavar="STEP", help="runs only these, and those that they need")
    option("--postgres", choices=["quorum", "alone", "none"], default="quorum", help="the server to compare with (%(default)s)")
    option("--timeout", type=int, default=3600, help="seconds for one statement, or for replacing the cell (%(default)s)")
    option("--keep", type=Path, metavar="DIR", help="a new folder, in which the cells' stores and logs remain")
    options = parser.parse_args()
    if options.rows < 10 or options.timeout < 1:
        parser.error("--rows must be at least 10, and --timeout at least 1")
    if options.keep and options.keep.exists():
        parser.error(f"{options.keep} exists already")
    return options


def main() -> None:
    options = parse_options()
    steps = all_steps(options.rows)
    selected = {name for step in steps if step.name in options.steps for name in (step.name, *step.needs)}
    steps = [step for step in steps if step.name in selected or step is COMPARE]

    with work_folder(options.keep) as work:
        # The cells read their limit from their cgroups, as in a container.
        cluster = Cluster(work / "cells", sslmode="require")
        with limited_from_start(cluster, work / "launcher", MEMORY_BYTES):
            print(f"{options.rows:,} rows; the kernel limits each cell to {MEMORY_BYTES >> 20} MiB, including its page cache")
            postgres = {}
            if options.postgres != "none":
                postgres = run_postgres(options.postgres, work / "postgres", steps, options.timeout)

            with cluster:
                create_location(cluster, [folder_site(work / "sites", "local")])
                MeridianRun(cluster, postgres, options.timeout).run(steps)
                # Otherwise the end of `with` would compare the replicas again.
                cluster.kill_all()
    print("ok   all steps have succeeded, no cell was killed, and the replicas agree")


if __name__ == "__main__":
    try:
        main()
    except (Failure, psycopg.Error) as failure:
        sys.exit(f"FAIL {failure}")
