"""A cell gets a backlog of log that exceeds its memory. The kernel kills any cell that takes more than --memory."""

import argparse
import os
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event, Thread

from cgroups import new_group

from cluster import BINARY, Cluster, Failure, connect, until, work_folder

MEMORY_BYTES = 256 << 20
VICTIM = 3
STATEMENT_MB = 5
SAMPLE_S = 0.05


@contextmanager
def limited_from_start(cluster: Cluster, launcher: Path) -> Iterator[None]:
    """Has each cell join its cgroup before it starts, because a restart is when it meets its backlog."""
    groups = {cell: new_group(f"meridian-backlog-{os.getpid()}-{cell}", MEMORY_BYTES) for cell in cluster.cells}
    joins = "".join(f"*'--zone zone-{cell} '*) echo $$ >'{group}/cgroup.procs' ;;\n" for cell, group in groups.items())
    try:
        launcher.write_text(f'#!/bin/sh -e\ncase "$*" in\n{joins}esac\nexec "{BINARY}" "$@"\n')
        launcher.chmod(0o700)
        os.environ["MERIDIAN"] = str(launcher)
        yield
    finally:
        cluster.kill_all()
        until("the cgroups are empty", lambda: not any((group / "cgroup.procs").read_text() for group in groups.values()))
        for group in groups.values():
            group.rmdir()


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

    def load() -> None:
        nonlocal loaded
        for _ in range(statements):
            client.execute(f"insert into piles select id + {loaded % ranges * range_rows + loaded * rows}, v from pile")
            loaded += 1

    with step(cluster, f"{megabytes} MB in {ranges} ranges wait for a paused apply"):
        client.execute(f"select meridian_inject_fault('paused_apply', 'zone-{VICTIM}', '1 hour')")
        load()

    cluster.kill(VICTIM)
    with step(cluster, "the cell applies them after a restart"):
        cluster.start()
        cluster.compare_replicas()

    cluster.kill(VICTIM)
    load()
    cluster.check_running(but=VICTIM)
    with step(cluster, f"the cell receives {megabytes} MB that it has missed"):
        cluster.start()
        cluster.compare_replicas()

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
                with limited_from_start(cluster, work / "launcher"), cluster:
                    run(cluster, options.megabytes, ranges)
    except Failure as failure:
        sys.exit(f"FAIL {failure}")


main()
