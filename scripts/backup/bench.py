"""Backup and restore beside pg_dump and pg_restore, and what an incremental backup and the continuous log cost."""

import argparse
import os
import re
import shutil
import subprocess
import threading
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from statistics import median
from urllib.parse import urlsplit

import psycopg

from .cluster import Cluster
from .location import LOCATION, Job, await_restorable, create_location, folder_site, status

CASES = ["full", "log"]
TABLES = 4
ROW_BYTES = 500
ROWS_PER_INSERT = 50_000
# Half of a row's text is random, so that it packs about as a shop's data does.
ROWS = """select g, g * 7919 % 100000, timestamptz '2026-01-01' + g * interval '1 s',
    (select string_agg(md5(g || '-{table}-' || n), ' ') from generate_series(1, 7) n) || repeat(' lorem ipsum', 20)
    from generate_series({first}::int8, {last}) g"""
CHANGED_PERCENTS = [0, 1, 10]
SAMPLE_S = 0.1


def in_database(url: str, database: str) -> str:
    return urlsplit(url)._replace(path=f"/{database}").geturl()


def execute(url: str, *statements: str) -> None:
    with psycopg.connect(url, autocommit=True, prepare_threshold=None) as client:
        for statement in statements:
            client.execute(statement)


def program(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def megabytes_in(folder: Path) -> float:
    return sum(file.stat().st_size for file in folder.rglob("*") if file.is_file()) / 1e6


def fill(url: str, database: str, rows: int) -> None:
    execute(url, f"create database {database}")
    for table in (f"t{number}" for number in range(TABLES)):
        lots = (
            ROWS.format(table=table, first=at + 1, last=min(at + ROWS_PER_INSERT, rows)) for at in range(0, rows, ROWS_PER_INSERT)
        )
        execute(
            in_database(url, database),
            f"create table {table} (id int8 primary key, customer int, at timestamptz, body text)",
            *(f"insert into {table} {lot}" for lot in lots),
            f"create index on {table} (customer)",
        )


class Bench:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.cluster = Cluster(options.binary, options.work / "three", int(os.environ["BASE_PORT"]), ["local"] * 3, "")
        self.meridian = self.cluster.url(1, "app")
        self.folder: Path = options.work / "sites/local"
        site = folder_site(self.folder.parent, "local")
        create_location(self.cluster, [site])

    def measure(self, name: str, action: Callable[[], object], written: Path | None = None) -> float:
        """Prints a line, and gives the seconds. The memory is that of the cell that grew most, with its router and its caches."""
        before, size = self.cluster.memory_bytes(), megabytes_in(written) if written else 0
        peaks, done = list(before), threading.Event()

        def sample() -> None:
            while not done.wait(SAMPLE_S):
                peaks[:] = map(max, peaks, self.cluster.memory_bytes())

        sampler = threading.Thread(target=sample, daemon=True)
        sampler.start()
        started = time.monotonic()
        action()
        seconds = time.monotonic() - started
        done.set()
        sampler.join()

        grown, peak = max((peak - start, peak) for peak, start in zip(peaks, before))
        stored = f"{megabytes_in(written) - size:.1f}" if written else ""
        print(f"{name:44}{seconds:9.1f}{stored:>12}{grown >> 20:11}{peak >> 20:10}")
        return seconds

    def dump_and_restore(self, server: str, url: str, database: str) -> tuple[float, float]:
        dump, copy = self.options.work / "dump", f"{database}_dumped"
        dumps = partial(program, "pg_dump", "--format=directory", "--jobs=2", f"--file={dump}", in_database(url, database))
        restores = partial(program, "pg_restore", "--exit-on-error", "--jobs=2", f"--dbname={in_database(url, copy)}", str(dump))

        dump_s = self.measure(f"pg_dump --jobs 2 of {server}", dumps, dump)
        execute(url, f"create database {copy}")
        restore_s = self.measure(f"pg_restore --jobs 2 into {server}", restores)
        shutil.rmtree(dump)
        return dump_s, restore_s

    def full(self, megabytes: int) -> None:
        database, rows = f"d{megabytes}", megabytes * 10**6 // ROW_BYTES // TABLES
        for url in self.options.postgres, self.meridian:
            fill(url, database, rows)
        print(f"\n{f'{megabytes} MB in {TABLES * rows} rows':44}  seconds  written_MB  grown_MiB  peak_MiB")

        backup = f"backup database {database} into location {LOCATION}"
        restore = f"restore database {database} from location {LOCATION} with new_db_name = '{database}_restored'"
        backup_s = self.measure("BACKUP", partial(execute, self.meridian, backup), self.folder)
        restore_s = self.measure("RESTORE", partial(execute, self.meridian, restore))
        for table in range(TABLES):
            query = f"select count(*), sum(customer), sum(length(body)) from t{table}"
            if self.cluster.ask(query, f"{database}_restored") != self.cluster.ask(query, database):
                raise SystemExit(f"the restored t{table} differs")

        for percent in CHANGED_PERCENTS:
            changes = (f"update t{table} set at = now() where id % 100 < {percent}" for table in range(TABLES))
            execute(in_database(self.meridian, database), *changes)
            incremental = partial(execute, self.meridian, f"{backup} with incremental")
            self.measure(f"BACKUP WITH incremental, {percent} % changed", incremental, self.folder)

        for server, url in ("Meridian", self.meridian), ("PostgreSQL", self.options.postgres):
            dump_s, load_s = self.dump_and_restore(server, url, database)
            print(
                f"  BACKUP takes {backup_s / dump_s:.2f} of that dump's time, and RESTORE {restore_s / load_s:.2f} of that restore's"
            )

        # Last, because the cells erase a dropped database in the background.
        execute(self.meridian, f"drop database {database}_restored")
        for url in self.options.postgres, self.meridian:
            execute(url, f"drop database {database}", f"drop database {database}_dumped")

    def log(self) -> None:
        """Rounds with and without the log take turns."""
        options, url = self.options, in_database(self.meridian, "tpcb")
        execute(self.meridian, "create database tpcb")
        program("pgbench", "--initialize", "--quiet", f"--scale={options.scale}", url)

        def rate() -> float:
            said = program(
                "pgbench", "-n", "-M", "prepared", "-c", "8", "-j", "2", "--max-tries=0", "-T", str(options.seconds), url
            )
            return float(re.findall(r"tps = ([\d.]+)", said)[0])

        without, beside, lags = [], [], []
        for _ in range(options.rounds):
            without.append(rate())
            execute(self.meridian, f"create backup schedule log for database tpcb into location {LOCATION}")
            await_restorable(self.cluster, "tpcb", int(time.time()) + 1)
            beside.append(rate())
            last = status(self.cluster, "tpcb").last
            assert last
            lags.append(time.time() - last.timestamp())
            execute(self.meridian, "drop backup schedule log")

        Job(self.cluster, f"verify backup database tpcb in location {LOCATION}").succeed()
        print(f"\nTPC-B: {median(without):.0f} a second without the continuous log, and {median(beside):.0f} with it")
        print(
            f"  it costs {100 * (1 - median(beside) / median(without)):.1f} %, and has lagged {max(lags):.0f} s at most after a round"
        )
        print("  rounds: " + ", ".join(f"{plain:.0f} and {logged:.0f}" for plain, logged in zip(without, beside)))


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench-backup.sh", description=__doc__)
    option = parser.add_argument
    option("--binary", type=Path, required=True, help=argparse.SUPPRESS)
    option("--work", type=Path, required=True, help=argparse.SUPPRESS)
    option("--postgres", required=True, help=argparse.SUPPRESS)
    option("--cases", nargs="+", choices=CASES, default=CASES)
    option("--megabytes", type=int, nargs="+", default=[200, 2000], help="sizes of the database (%(default)s)")
    option("--scale", type=int, default=10, help="of TPC-B (%(default)s)")
    option("--seconds", type=int, default=30, help="of a round of TPC-B (%(default)s)")
    option("--rounds", type=int, default=3, help="with the log, and as many without (%(default)s)")
    options = parser.parse_args()

    bench = Bench(options)
    # First, because the cells digest a large database for a long time.
    if "log" in options.cases:
        bench.log()
    for megabytes in options.megabytes if "full" in options.cases else []:
        bench.full(megabytes)


if __name__ == "__main__":
    main()
