"""Runs TPC-B on three cells until garbage collection has set in, to show whether rate, memory and disk level off.

Each interval prints the rate, the peak memory of the largest cell, and the CPU time, disk space and collected versions of all cells.
The LSM tables are shown separately, because the Raft log and the journals follow the rate of writes, not the data.
The end compares the last quarter of the run with the quarter before. Some disk growth remains, since each transaction adds a history row.
The run fails if a transaction fails, the balances are wrong, replicas differ, or a cell ends.
"""

import argparse
import re
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from statistics import fmean

import psycopg
from footprint import disk_mib, peak_memory_mib

from cluster import ANSWER_TIMEOUT_S, Cluster, Failure, work_folder

COLLECT_AFTER_S = 600
# With this budget the caches fill early, so later growth is not theirs.
MEMORY_BYTES = 1 << 30
COLLECTED = "meridian_cell_versions_collected_total"
# pgbench runs a little longer than the intervals, so that it reports the last one in full.
EXTRA_S = 1
TOTALS = """select count(*), sum(delta), (select sum(abalance) from pgbench_accounts),
    (select sum(tbalance) from pgbench_tellers), (select sum(bbalance) from pgbench_branches) from pgbench_history"""


@dataclass(frozen=True)
class Interval:
    rate: float
    cpu_us_per_txn: float
    memory_mib: int
    disk_mib: int
    tables_mib: int
    collected: int


FIGURES: dict[str, Callable[[Interval], float]] = {
    "txn_per_s": lambda interval: interval.rate,
    "cpu_us_per_txn": lambda interval: interval.cpu_us_per_txn,
    "peak_memory_mib": lambda interval: interval.memory_mib,
    "disk_mib": lambda interval: interval.disk_mib,
    "lsm_tables_mib": lambda interval: interval.tables_mib,
    "versions_collected": lambda interval: interval.collected,
}
HEADING = "".join(f"{name:>20}" for name in FIGURES)


def means(intervals: list[Interval]) -> list[float]:
    return [fmean(map(figure, intervals)) for figure in FIGURES.values()]


def print_row(label: str, values: list[float]) -> None:
    print(f"{label:20}" + "".join(f"{value:20.0f}" for value in values))


def load(cluster: Cluster, scale: int) -> None:
    """Creates the keys before the rows, so that no table rewrite leaves garbage of its own."""
    command = ["pgbench", "--initialize", "--quiet", "--init-steps=tpg", f"--scale={scale}", cluster.url(1)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise Failure(f"pgbench cannot load its tables\n{done.stderr}")


def await_rate(pgbench: subprocess.Popen[bytes], log: Path, number: int, interval_s: int) -> float:
    """Returns the rate in pgbench's progress report with that number, counted from 0."""
    deadline = time.monotonic() + interval_s + ANSWER_TIMEOUT_S
    while True:
        with suppress(subprocess.TimeoutExpired):
            pgbench.wait(0.5)
        rates = re.findall(r"^progress: [\d.]+ s, ([\d.]+) tps", log.read_text(), re.MULTILINE)
        if number < len(rates):
            return float(rates[number])
        if pgbench.returncode is not None or time.monotonic() > deadline:
            raise Failure("pgbench has stopped reporting")


def watch(cluster: Cluster, pgbench: subprocess.Popen[bytes], log: Path, options: argparse.Namespace) -> list[Interval]:
    print(f"\n{'minute':20}{HEADING}")
    intervals = []
    cpu_before, collected_before = sum(cluster.cpu_s()), cluster.counter(COLLECTED)
    for number in range(options.intervals):
        with peak_memory_mib(cluster) as peaks:
            rate = await_rate(pgbench, log, number, options.interval)
        cluster.check_health()

        cpu, collected = sum(cluster.cpu_s()), cluster.counter(COLLECTED)
        cpu_us_per_txn = 1e6 * (cpu - cpu_before) / max(rate * options.interval, 1)
        tables = sum(map(disk_mib, cluster.home.glob("*/state/data/keyspaces")))
        intervals.append(Interval(rate, cpu_us_per_txn, max(peaks), disk_mib(cluster.home), tables, collected - collected_before))
        cpu_before, collected_before = cpu, collected
        print_row(f"{(number + 1) * options.interval / 60:.3g}", means(intervals[-1:]))
    return intervals


def compare_quarters(intervals: list[Interval]) -> None:
    length = len(intervals) // 4
    before, last = means(intervals[-2 * length : -length]), means(intervals[-length:])
    print(f"\n{'mean per interval':20}{HEADING}")
    print_row("third quarter", before)
    print_row("last quarter", last)
    ratios = [f"{new / old:.2f}" if old > 0 else "-" for old, new in zip(before, last, strict=True)]
    print(f"{'ratio':20}" + "".join(f"{ratio:>20}" for ratio in ratios))

    if not any(interval.collected for interval in intervals[: -2 * length]):
        print(f"This is no steady state: the first half collected no versions. They are kept for {COLLECT_AFTER_S} s.")


def run_tpcb(cluster: Cluster, options: argparse.Namespace) -> int:
    """Returns the number of commits. The sessions last for the whole run, so that a leak in one shows, and never retry."""
    log = cluster.home / "pgbench.log"
    command = ["pgbench", "--no-vacuum", "--protocol=prepared", "--verbose-errors", f"--client={options.clients}"]
    command += [f"--time={options.intervals * options.interval + EXTRA_S}", f"--progress={options.interval}", cluster.url(1)]
    with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as pgbench:
        try:
            compare_quarters(watch(cluster, pgbench, log, options))
            with suppress(subprocess.TimeoutExpired):
                pgbench.wait(ANSWER_TIMEOUT_S)
        finally:
            pgbench.kill()

    report = log.read_text()
    if pgbench.returncode or "number of failed transactions: 0 (" not in report:
        errors = re.findall(r"^pgbench: .*", report, re.MULTILINE)
        raise Failure("\n".join(["transactions have failed or have not ended", *errors[:10]]))
    return int(re.findall(r"actually processed: (\d+)", report)[0])


def check_balances(cluster: Cluster, commits: int) -> None:
    [(rows, *sums)] = cluster.ask(TOTALS)
    if rows != commits:
        raise Failure(f"the history has {rows} rows after {commits} commits")
    if len(set(sums)) != 1:
        raise Failure(f"the sums of history, accounts, tellers and branches differ: {sums}")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench-soak.sh", description=__doc__)
    option = parser.add_argument
    option("--minutes", type=float, default=40, help="length of the run (%(default)s)")
    option("--interval", type=int, default=60, help="seconds between two lines (%(default)s)")
    option("--scale", type=int, default=10, help="pgbench's scale factor (%(default)s)")
    option("--clients", type=int, default=8, help="sessions, all at the first cell (%(default)s)")
    option("--keep", type=Path, metavar="DIR", help="a new folder, in which the cells' stores and logs remain")
    options = parser.parse_args()
    if not 0 < 4 * options.interval <= 60 * options.minutes:
        parser.error("--minutes must cover at least four times --interval, which must be positive")
    if options.keep and options.keep.exists():
        parser.error(f"{options.keep} exists already")
    options.intervals = round(60 * options.minutes / options.interval)
    return options


def main() -> None:
    options = parse_options()
    arguments = f"--collect-after {COLLECT_AFTER_S} --memory {MEMORY_BYTES}"
    print(f"TPC-B at scale {options.scale} with {options.clients} clients; cells with {arguments}")
    with work_folder(options.keep) as work, Cluster(work / "cells", cell_arguments=arguments, sslmode="require") as cluster:
        load(cluster, options.scale)
        commits = run_tpcb(cluster, options)
        check_balances(cluster, commits)
        cluster.check_health()
    print(f"ok   {commits:,} transactions without a failure, the balances equal the history, and the replicas agree")


if __name__ == "__main__":
    try:
        main()
    except (Failure, psycopg.Error) as failure:
        sys.exit(f"FAIL {failure}")
