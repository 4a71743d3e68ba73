"""Columnar copies: how they are built, and what analytic queries on the tables of TPC-B do to its transactions."""

import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from statistics import median
from typing import Protocol

import psycopg
from psycopg.rows import TupleRow

Client = psycopg.Connection[TupleRow]

BUILD_WAIT_S = 1800
BUILD_TELL_S = 30
COPIES = "from meridian_catalog.columnar_replicas where database_name = current_database()"
PGBENCH_TABLES = [f"pgbench_{name}" for name in ("accounts", "tellers", "branches", "history")]
# Each transaction adds one amount to all of these, so at one timestamp they are equal.
BALANCES = """select (select sum(abalance) from pgbench_accounts), (select sum(tbalance) from pgbench_tellers),
    (select sum(bbalance) from pgbench_branches), (select coalesce(sum(delta), 0) from pgbench_history),
    (select sum(total) from (select sum(abalance) total from pgbench_accounts join pgbench_branches using (bid) group by bid) b)"""


class Tally(Protocol):
    rate: float
    failed: int

    def percentile_ms(self, percent: int) -> float: ...


def build_copies(client: Client, tables: Iterable[str]) -> float:
    """Gives their size in MiB. Copies that are there stay as they are."""
    started = told = time.monotonic()
    for table in tables:
        client.execute(f"alter table {table} set columnar replica 1")
    while unbuilt := client.execute(f"select table_name, progress, waiting_for {COPIES} and progress < 1").fetchall():
        if time.monotonic() > started + BUILD_WAIT_S:
            raise SystemExit(f"columnar copies are not built after {BUILD_WAIT_S} s: {unbuilt}")
        if time.monotonic() > told + BUILD_TELL_S:
            told = time.monotonic()
            print(f"columnar copies after {told - started:.0f} s: {unbuilt}")
        time.sleep(0.5)

    [(rows, size)] = client.execute(f"select sum(rows), sum(bytes) {COPIES}").fetchall()
    print(f"columnar copies of {rows} rows take {size / 2**20:.0f} MiB, and were ready after {time.monotonic() - started:.0f} s")
    return float(size) / 2**20


@dataclass
class Loop:
    """Adds up the balances again and again."""

    seconds: list[float] = field(default_factory=list)
    faults: list[str] = field(default_factory=list)

    def run(self, client: Client, is_over: threading.Event) -> None:
        while not is_over.is_set() and not client.closed:
            started = time.perf_counter()
            try:
                [sums] = client.execute(BALANCES).fetchall()
            except psycopg.Error as error:
                self.faults.append(f"{error.sqlstate}: {str(error).splitlines()[0]}")
                continue
            self.seconds.append(time.perf_counter() - started)
            if len(set(sums)) > 1:
                self.faults.append(f"the sums differ: {sums}")


@dataclass
class Beside:
    connect: Callable[[], Client]
    # Runs TPC-B for `seconds`.
    transact: Callable[[], Tally]
    seconds: int
    # What the cell of the class `columnar` has read from its copies.
    columnar_rows: Callable[[], int]
    kill_columnar_cell: Callable[[], None]

    def measure(self, name: str, read_from: str | None) -> int:
        """Prints a line, and gives the number of statements that failed or were wrong."""
        loop, is_over = Loop(), threading.Event()
        with self.connect() as client, ThreadPoolExecutor() as pool:
            client.execute(f"set meridian.read_from = '{read_from or 'cost'}'")
            tasks = [pool.submit(loop.run, client, is_over)] if read_from else []
            try:
                tally = self.transact()
            finally:
                is_over.set()
            for task in tasks:
                task.result()

        queries = f" {len(loop.seconds):8} {median(loop.seconds):8.3f} {max(loop.seconds):10.3f}" if loop.seconds else ""
        times = f"{tally.percentile_ms(50):8.3f} {tally.percentile_ms(99):8.3f}"
        print(f"{name:28} {tally.rate:8.0f} {times} {tally.failed:7}{queries}")
        for fault in dict.fromkeys(loop.faults):
            print(f"    FAULT {fault}")
        return tally.failed + len(loop.faults)

    def run(self) -> int:
        with self.connect() as client:
            client.execute("analyze")
            build_copies(client, PGBENCH_TABLES)
        # The first transactions warm the caches.
        self.transact()

        print(f"{'':28}    per_s   p50_ms   p99_ms  failed  queries  query_s  slowest_s")
        faults = self.measure("alone", None) + self.measure("beside queries of the rows", "rows")
        faults += self.measure("beside queries of the copy", "cost")
        if not self.columnar_rows():
            print("    FAULT the columnar cell has answered no read")
            faults += 1

        killer = threading.Timer(self.seconds / 2, self.kill_columnar_cell)
        killer.start()
        try:
            return faults + self.measure("while its cell is killed", "cost")
        finally:
            killer.join()
