"""Backup and restore beside pg_dump and pg_restore, and what an incremental backup and the continuous log cost."""

import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

import psycopg

from cluster import Cluster, Failure, until

from . import sample
from .location import LOCATION, create_location, folder_site, status

CASES = ["full", "log"]
SAMPLE_S = 0.1
# Before a measurement the cells get so long to finish their compactions. They count as quiet below this share of a core.
SETTLE_S_MAX = 10
QUIET_CORES = 0.25
# No peer is started with less time left.
PEER_S_MIN = 5


def in_database(url: str, database: str) -> str:
    return urlsplit(url)._replace(path=f"/{database}").geturl()


def execute(url: str, *statements: str) -> None:
    with psycopg.connect(url, autocommit=True, prepare_threshold=None) as client:
        for statement in statements:
            client.execute(statement)


def program(*command: str, seconds: float | None = None) -> str:
    """Gives its output. After so many seconds it is stopped with its workers, and TimeoutExpired is raised."""
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, process_group=0) as process:
        try:
            said = process.communicate(timeout=seconds)[0]
        finally:
            if process.returncode is None:
                os.killpg(process.pid, signal.SIGKILL)
    if process.returncode:
        raise Failure(f"{command[0]} has ended with status {process.returncode}")
    return said


def megabytes_in(folder: Path) -> float:
    return sum(file.stat().st_size for file in folder.rglob("*") if file.is_file()) / 1e6


class Bench:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options, self.began = options, time.monotonic()
        self.failed: list[str] = []
        self.cluster = Cluster(options.work)
        self.meridian = self.cluster.url(1, "app")
        self.folder: Path = options.work / "sites/local"
        create_location(self.cluster, [folder_site(self.folder.parent, "local")])

    def say(self, text: str) -> None:
        print(f"[{time.monotonic() - self.began:3.0f} s] {text}")

    @contextmanager
    def part(self, name: str) -> Iterator[None]:
        """A failure costs only the figures of its part."""
        try:
            yield
        except (Failure, psycopg.Error, OSError) as error:
            self.say(f"FAILED {name}: {error}")
            self.failed.append(name)

    def settle(self) -> None:
        """Waits until the cells have digested what went before, and says so if they have not."""
        for _ in range(2 * SETTLE_S_MAX):
            before = sum(self.cluster.cpu_s())
            time.sleep(0.5)
            if (cores := 2 * (sum(self.cluster.cpu_s()) - before)) < QUIET_CORES:
                return
        self.say(f"  the cells still use {cores:.1f} cores for earlier work")

    def measure(self, name: str, action: Callable[[], object], written: Path | None = None) -> float:
        """Prints a line, and gives the seconds. The memory is that of the cell that grew most, with its router and its caches."""
        before, size = self.cluster.memory_bytes(), megabytes_in(written) if written else 0
        peaks, done = list(before), threading.Event()

        def watch_memory() -> None:
            while not done.wait(SAMPLE_S):
                peaks[:] = map(max, peaks, self.cluster.memory_bytes())

        watcher = threading.Thread(target=watch_memory, daemon=True)
        watcher.start()
        started = time.monotonic()
        try:
            action()
        finally:
            seconds = time.monotonic() - started
            done.set()
            watcher.join()

        grown, peak = max((peak - start, peak) for peak, start in zip(peaks, before))
        stored = f"{megabytes_in(written) - size:.1f}" if written else ""
        self.say(f"{name:52}{seconds:9.1f}{stored:>12}{grown >> 20:11}{peak >> 20:10}")
        return seconds

    def peer(self, name: str, command: list[str], ours: tuple[str, float], written: Path | None = None) -> bool:
        """Runs pg_dump or pg_restore for as long as the limit allows, and compares. Says whether it has ended."""
        left = self.began + self.options.limit - time.monotonic() if self.options.limit else None
        if left is not None and left < PEER_S_MIN:
            self.say(f"{name}: left out, because the time is over")
            return False

        statement, our_seconds = ours
        try:
            seconds = self.measure(name, partial(program, *command, seconds=left), written)
        except subprocess.TimeoutExpired as stopped:
            self.say(f"{name}: stopped after {stopped.timeout:.1f} s")
            self.say(f"  {statement} takes less than {our_seconds / stopped.timeout:.2f} of its time")
            return False
        self.say(f"  {statement} takes {our_seconds / seconds:.2f} of that time")
        return True

    def peers(self, database: str, backup_s: float, restore_s: float | None) -> None:
        """PostgreSQL gets its rows from Meridian's dump. What says most comes first, because the time may run out."""
        folder, copy = self.options.work / "dump", f"{database}_dumped"
        shutil.rmtree(folder, ignore_errors=True)

        def dump(server: str, url: str) -> bool:
            command = ["pg_dump", "--format=directory", "--jobs=2", f"--file={folder}", url]
            return self.peer(f"pg_dump --jobs 2 of {server}", command, ("BACKUP", backup_s), folder)

        def restore(server: str, url: str) -> bool:
            if restore_s is None:
                return False
            execute(url, f"create database {copy}")
            command = ["pg_restore", "--exit-on-error", "--jobs=2", f"--dbname={in_database(url, copy)}", str(folder)]
            return self.peer(f"pg_restore --jobs 2 into {server}", command, ("RESTORE", restore_s))

        self.settle()
        if not dump("Meridian", in_database(self.meridian, database)):
            return
        is_in_postgres = False
        with self.part(f"pg_restore of {database} into PostgreSQL"):
            is_in_postgres = restore("PostgreSQL", self.options.postgres)
        with self.part(f"pg_restore of {database} into Meridian"):
            if not restore("Meridian", self.meridian):
                return

        if is_in_postgres:
            shutil.rmtree(folder)
            self.settle()
            dump("PostgreSQL", in_database(self.options.postgres, copy))

    def incrementals(self, database: str, rows: int) -> None:
        for name, condition in (
            ("nothing changed", None),
            ("1 % changed, side by side", f"id > {rows - rows // 100}"),
            ("1 % changed, all over", "id % 100 = 0"),
        ):
            changes = [f"update {table} set changed = now() where {condition}" for table in sample.TABLES if condition]
            execute(in_database(self.meridian, database), *changes)
            backup = f"backup database {database} into location {LOCATION} with incremental"
            self.measure(f"BACKUP WITH incremental, {name}", partial(execute, self.meridian, backup), self.folder)

    def restore(self, database: str) -> float:
        restore = f"restore database {database} from location {LOCATION} with new_db_name = '{database}_restored'"
        seconds = self.measure("RESTORE", partial(execute, self.meridian, restore))

        # The restore has checked all tables against their indexes.
        query = f"select count(*), sum(customer), max(changed), sum(length(body)) from {sample.TABLES[-1]}"
        if self.cluster.ask(query, f"{database}_restored") != self.cluster.ask(query, database):
            raise Failure(f"the restored {sample.TABLES[-1]} differs")
        return seconds

    def full(self, megabytes: int) -> None:
        database, rows = f"d{megabytes}", sample.rows_per_table(megabytes)
        is_last = megabytes == self.options.megabytes[-1]
        print()
        self.say(f"{f'{megabytes} MB in {len(sample.TABLES) * rows} rows':52}  seconds  written_MB  grown_MiB  peak_MiB")
        execute(self.meridian, f"create database {database}")
        self.measure("the load by COPY, and its indexes", partial(sample.load, in_database(self.meridian, database), rows))

        self.settle()
        backup = f"backup database {database} into location {LOCATION}"
        backup_s = self.measure("BACKUP", partial(execute, self.meridian, backup), self.folder)
        restore_s: float | None = None
        if is_last:
            with self.part(f"the incremental backups of {database}"):
                self.incrementals(database, rows)
        with self.part(f"the restore of {database}"):
            restore_s = self.restore(database)
        self.peers(database, backup_s, restore_s)

        # Last, because the cells erase a dropped database in the background.
        for name in [] if is_last else [database, f"{database}_restored", f"{database}_dumped"]:
            execute(self.meridian, f"drop database if exists {name} with (force)")

    def log(self) -> None:
        """The round with the log lies between two halves without, so that a drift of the rate counts for neither."""
        seconds, url = self.options.seconds, in_database(self.meridian, "tpcb")
        execute(self.meridian, "create database tpcb")
        # With the keys before the rows, nothing is rewritten, and no old copy is erased during the rounds.
        program("pgbench", "--initialize", "--quiet", "--init-steps=tpg", f"--scale={self.options.scale}", url)

        def rate(seconds: int) -> float:
            said = program("pgbench", "-n", "-M", "prepared", "-c", "8", "-j", "2", "--max-tries=0", "-T", str(seconds), url)
            self.say(f"  the range of the branches: {self.cluster.ask('show ranges from table pgbench_branches', 'tpcb')}")
            return float(re.findall(r"tps = ([\d.]+)", said)[0])

        self.settle()
        rate(2)
        before = rate(seconds // 2)
        self.say(f"TPC-B without the continuous log: {before:.0f} a second")

        execute(self.meridian, f"create backup schedule log for database tpcb into location {LOCATION}")
        try:
            has_begun = "select last_restorable > last_full from meridian_catalog.backup_status where database = 'tpcb'"
            until("the log begins", lambda: self.cluster.value(has_begun), 60)
            beside = rate(seconds)
            last = status(self.cluster, "tpcb").last
            assert last
            self.say(f"TPC-B with it: {beside:.0f} a second; it lags by {time.time() - last.timestamp():.0f} s at the end")
        finally:
            execute(self.meridian, "drop backup schedule log")

        after = rate(seconds // 2)
        self.say(f"TPC-B without it again: {after:.0f} a second")
        self.say(f"  the log costs {100 * (1 - 2 * beside / (before + after)):.1f} %")
        execute(self.meridian, f"verify backup database tpcb in location {LOCATION}", "drop database tpcb with (force)")


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench-backup.sh", description=__doc__)
    option = parser.add_argument
    option("--work", type=Path, required=True, help=argparse.SUPPRESS)
    option("--postgres", required=True, help=argparse.SUPPRESS)
    option("--cases", nargs="+", choices=CASES, default=CASES)
    option("--megabytes", type=int, nargs="+", default=[200, 2000], help="sizes of the database (%(default)s)")
    option("--scale", type=int, default=10, help="of TPC-B (%(default)s)")
    option("--seconds", type=int, default=20, help="of TPC-B with the log, and as many without (%(default)s)")
    option("--limit", type=int, default=450, help="seconds from the start until pg_dump and pg_restore are stopped; 0: never")
    options = parser.parse_args()
    if options.seconds < 2:
        parser.error("--seconds must be at least 2")

    bench = Bench(options)
    # First, because the cells digest a large database for a long time.
    if "log" in options.cases:
        with bench.part("the continuous log"):
            bench.log()
    for megabytes in options.megabytes if "full" in options.cases else []:
        with bench.part(f"{megabytes} MB"):
            bench.full(megabytes)

    with bench.part("the cells"):
        bench.cluster.check_health()
    if bench.failed:
        # They go with the temporary folder.
        bench.cluster.show_logs()
        sys.exit("FAILED: " + "; ".join(bench.failed))


if __name__ == "__main__":
    main()
