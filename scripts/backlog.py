"""A cell gets a backlog of log that exceeds its memory. The kernel kills any cell that takes more than --memory."""

import argparse
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import partial
from threading import Event, Thread

import psycopg
from cgroups import limited_from_start

from cluster import Cluster, Failure, connect, is_transient, until, work_folder

MEMORY_BYTES = 256 << 20
VICTIM = 3
STATEMENT_MB = 5
SAMPLE_S = 0.05
CATCH_UP_TIMEOUT_S = 600
COMPARE_EVERY_S = 5


@contextmanager
def step(cluster: Cluster, name: str) -> Iterator[None]:
    """Checks that all cells survive the step, and prints their peaks of memory."""
    peaks, ended, began = [0] * len(cluster.cells), Event(), time.monotonic()

    def sample() -> None:
        while not ended.wait(SAMPLE_S):
            with suppress(OSError, IndexError):
                peaks[:] = map(max, peaks, cluster.memory_bytes())

    Thread(target=sample).start()
    try:
        yield
    finally:
        ended.set()
        print(f"     peaks of {[peak >> 20 for peak in peaks]} MiB, in {time.monotonic() - began:.0f} s")
    cluster.check_health()
    print(f"ok   {name}")


def catch_up(cluster: Cluster) -> None:
    """Restarts the victim, and compares the replicas while it catches up, since that holds snapshots of the stores."""

    def answers() -> bool:
        with suppress(psycopg.OperationalError), connect(cluster.url(VICTIM)) as client:
            return client.execute("select v from pile where id = 1").fetchone() is not None
        return False

    def is_ready() -> bool:
        # The command fails while the victim lacks replicas.
        with suppress(Failure):
            cluster.administer("compare")
        if any("replicas differ" in log.read_text() for log in cluster.logs()):
            raise Failure("replicas differ")
        cluster.check_running()
        return cluster.http_get(VICTIM, "/readyz").startswith("ready")

    began = time.monotonic()
    with ThreadPoolExecutor() as pool:
        # The result of `start` is ignored, because it waits only a minute for the cell to catch up.
        pool.submit(cluster.start)
        until("the restarted cell answers a query", answers)
        print(f"     the restarted cell answers a query after {time.monotonic() - began:.1f} s")
        until("the restarted cell is ready", is_ready, CATCH_UP_TIMEOUT_S, poll_s=COMPARE_EVERY_S)
    cluster.compare_replicas()


def run(cluster: Cluster, megabytes: int, ranges: int) -> None:
    client = connect(cluster.url(1))
    client.execute("create table piles (id bigint primary key, v text); create table pile (id bigint primary key, v text)")
    rows, statements = STATEMENT_MB * 1000, megabytes // STATEMENT_MB
    client.execute("create extension pgcrypto")
    client.execute(f"insert into pile select i, encode(gen_random_bytes(500), 'hex') from generate_series(1, {rows}) i")
    loaded = 0

    # Each statement writes large commands to one range, and the ranges take turns.
    range_rows = 2 * statements * rows + 1
    for number in range(ranges):
        client.execute(f"alter table piles split at values ({number * range_rows})")

    def has_inserted(first_id: int) -> bool:
        """A range fails statements while the paused cell leads it. A duplicate key shows an earlier commit."""
        try:
            with suppress(psycopg.errors.UniqueViolation):
                client.execute(f"insert into piles select id + {first_id}, v from pile")
        except psycopg.Error as error:
            if client.broken or not is_transient(error):
                raise
            print(f"     an insert is repeated after {error.sqlstate}")
            return False
        return True

    def load() -> None:
        nonlocal loaded
        for _ in range(statements):
            first_id = loaded % ranges * range_rows + loaded * rows
            until("an insert commits", partial(has_inserted, first_id))
            loaded += 1

    with step(cluster, f"{megabytes} MB in {ranges} ranges wait for a paused apply"):
        client.execute(f"select meridian_inject_fault('paused_apply', 'zone-{VICTIM}', '1 hour')")
        load()

    cluster.kill(VICTIM)
    with step(cluster, "the cell applies them after a restart"):
        catch_up(cluster)

    cluster.kill(VICTIM)
    load()
    cluster.check_running(but=VICTIM)
    with step(cluster, f"the cell receives {megabytes} MB that it has missed"):
        catch_up(cluster)

    if cluster.value("select count(*) from piles") != loaded * rows:
        raise Failure("rows are missing")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, default=350)
    parser.add_argument("--ranges", type=int, nargs="+", default=[2, 70], help="one run for each number")
    options = parser.parse_args()
    try:
        for ranges in options.ranges:
            with work_folder() as work:
                cluster = Cluster(work / "cells", cell_arguments=f"--allow-faults --memory {MEMORY_BYTES}")
                with limited_from_start(cluster, work / "launcher", MEMORY_BYTES), cluster:
                    run(cluster, options.megabytes, ranges)
    except Failure as failure:
        sys.exit(f"FAIL {failure}")


main()
