"""A client of cached rows runs beside clients whose reads wait for a throttled disk. All use the same table and routers."""

import argparse
import os
import random
import signal
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from statistics import fmean, median

from cgroups import throttled_reads

from cluster import Client, Cluster, Failure, connect, work_folder

ROW_BYTES = 500
LOAD_ROWS = 5000
# The rows with the lowest ids stay cached. No cold statement reaches them.
CACHED_IDS = range(1, 21)
FIRST_COLD_ID = 1000
PAUSE_S = 0.005
EVICT_EVERY_S = 0.1
# A cached statement may slow down by this share of a cold one's time. All are means, since a median would hide long stalls.
DELAY_SHARE_MAX = 0.1

READ = "select length(v) from t where id = {id}"
UPDATE = "update t set n = n + 1 where id = {id}"
CACHED = {"cached read": READ, "cached update": UPDATE}
COLD = {
    "cold read": READ,
    "cold update": UPDATE,
    "cold scan": "select v from t where id between {id} and {id} + 50",
    "cold backward scan": "select v from t where id between {id} and {id} + 50 order by id desc",
}

Latencies = dict[str, list[float]]


def load(cluster: Cluster, rows: int) -> None:
    """Ends with a restart, which empties the caches of the cells."""
    with connect(cluster.url(1)) as client:
        client.execute("create extension pgcrypto")
        client.execute("create table t (id bigint primary key, n bigint, v bytea)")
        for first in range(1, rows, LOAD_ROWS):
            ids = f"generate_series({first}, {first + LOAD_ROWS - 1})"
            client.execute(f"insert into t select i, 0, gen_random_bytes({ROW_BYTES}) from {ids} i")
        client.execute("analyze t")
    cluster.kill(*cluster.cells, how=signal.SIGTERM)
    cluster.start()


def evict(cluster: Cluster) -> None:
    """Drops the files of the LSM from the page cache."""
    for table in cluster.home.glob("**/tables/*"):
        with suppress(FileNotFoundError), table.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def repeat(client: Client, statement: str, ids: range, goes_on: Callable[[], bool]) -> list[float]:
    latencies_ms: list[float] = []
    while not latencies_ms or goes_on():
        began = time.monotonic()
        if client.execute(statement.format(id=random.choice(ids))).rowcount < 1:
            raise Failure(f"a row is missing\n{statement}")
        latencies_ms.append(1000 * (time.monotonic() - began))
        time.sleep(PAUSE_S)
    return latencies_ms


def measure(cluster: Cluster, clients: list[tuple[str, Client]], cold_ids: range, seconds: float) -> Latencies:
    """Runs all clients at once, and prints the latencies of each kind."""
    end = time.monotonic() + seconds

    def goes_on() -> bool:
        return time.monotonic() < end

    with ThreadPoolExecutor(len(clients)) as pool:
        runs = [
            (kind, pool.submit(repeat, client, (CACHED | COLD)[kind], cold_ids if kind in COLD else CACHED_IDS, goes_on))
            for kind, client in clients
        ]
        while goes_on():
            evict(cluster)
            time.sleep(EVICT_EVERY_S)

    latencies: Latencies = {}
    for kind, done in runs:
        latencies.setdefault(kind, []).extend(done.result())
    for kind, values in latencies.items():
        p99 = sorted(values)[len(values) * 99 // 100]
        print(f"     {kind:20}{len(values):6} times, median {median(values):7.1f} ms, p99 {p99:7.1f}, longest {max(values):7.1f}")
    return latencies


def run(cluster: Cluster, options: argparse.Namespace) -> None:
    load(cluster, options.rows)
    cold_ids = range(FIRST_COLD_ID, options.rows)
    cached = [(kind, connect(url)) for kind in CACHED for url in cluster.urls]
    cold = [(kind, connect(url)) for kind in COLD for url in cluster.urls for _ in range(options.clients)]
    for _, client in cached + cold:
        client.execute(READ.format(id=CACHED_IDS[0]))

    print("     alone:")
    alone = measure(cluster, cached, cold_ids, options.seconds / 3)
    print(f"     beside {len(cold)} cold clients, at {options.reads_per_second} disk reads a second:")
    with throttled_reads(cluster, options.reads_per_second):
        latencies = measure(cluster, cached + cold, cold_ids, options.seconds)
    print(f"     the cells take {[used >> 20 for used in cluster.memory_bytes()]} MiB")
    cluster.check_health()

    cold_ms = fmean(value for kind in COLD for value in latencies[kind])
    for kind in CACHED:
        delay_ms = fmean(latencies[kind]) - fmean(alone[kind])
        if delay_ms > DELAY_SHARE_MAX * cold_ms:
            raise Failure(f"a {kind} waits for others\n{delay_ms:.0f} ms slower, and a cold statement takes {cold_ms:.0f} ms")
    print("ok   cached statements do not wait for the disk reads of others")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=100_000)
    parser.add_argument("--reads-per-second", type=int, default=30)
    parser.add_argument("--clients", type=int, default=2, help="cold clients of each kind at each router")
    parser.add_argument("--memory", type=int, default=256 << 20, help="bytes for each cell")
    parser.add_argument("--seconds", type=float, default=12)
    options = parser.parse_args()
    try:
        with work_folder() as work, Cluster(work / "cells", cell_arguments=f"--memory {options.memory}") as cluster:
            run(cluster, options)
    except Failure as failure:
        sys.exit(f"FAIL {failure}")


main()
