"""An index on a large table: how long it takes, and what a reader feels of it."""

import os
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import randrange

import psycopg
from bulk import timed_s

CREATE_INDEX = "create index on big (a)"
LEASEHOLDER = """select leaseholder from meridian_catalog.table_ranges where table_name = 'big'
    group by 1 order by count(*) desc limit 1"""
REST_WAIT_S = 120
# Longer than a cell waits before it compacts or cuts what a load has left.
SETTLE_S = 15
WARM_S = 20
AT_REST_S = 8


def load(client, rows):
    """Column a is in no order, so the index has to sort."""
    client.execute("create table big (id int primary key, a int)")
    for first in range(0, rows, 5000):
        last = min(first + 5000, rows) - 1
        client.execute(f"insert into big select n, n::bigint * 1103515245 % 2147483647 from generate_series({first}, {last}) n")


def read_until(reader, rows, is_over):
    times = []
    while not times or not is_over():
        times.append(timed_s(reader.execute, "select a from big where id = %s", [randrange(rows)]))
    return times


def read_for(reader, rows, seconds):
    end = time.monotonic() + seconds
    return read_until(reader, rows, lambda: time.monotonic() > end)


def p99_ms(times):
    return sorted(times)[len(times) * 99 // 100] * 1000


def stolen_s():
    """For how long the host of a virtual machine has kept its processors waiting. That lengthens every tail."""
    return int(Path("/proc/stat").read_text().split()[8]) / os.sysconf("SC_CLK_TCK")


def rest(servers):
    time.sleep(SETTLE_S)
    for server in servers.postgres, servers.meridian:
        server.await_rest(REST_WAIT_S)


def build_beside_reader(servers, name, server, rows):
    """Both clients use one listener. The ratio refers to the lower p99 at rest, so that a disturbed rest cannot flatter it."""
    with server.connect() as client, psycopg.connect(server.urls[0], autocommit=True) as reader:
        rest(servers)
        read_for(reader, rows, WARM_S)
        before = read_for(reader, rows, AT_REST_S)

        stolen_before_s = stolen_s()
        with ThreadPoolExecutor() as pool:
            build = pool.submit(timed_s, client.execute, CREATE_INDEX)
            during = read_until(reader, rows, build.done)
        stolen = (stolen_s() - stolen_before_s) / build.result() / os.cpu_count()

        rest(servers)
        after = read_for(reader, rows, AT_REST_S)

    tails = "".join(f"{p99_ms(times):15.2f}" for times in (before, during, after))
    ratio = p99_ms(during) / min(p99_ms(before), p99_ms(after))
    print(f"{name:32}{build.result():9.1f}{tails}{ratio:11.2f}{stolen:8.0%}")
    return build.result()


def cells_by_lease(servers):
    """The cell that holds the table's leases, and another."""
    servers.ask("select count(*) from big where id < 10")
    [(holder,)] = servers.ask(LEASEHOLDER)
    cells = {cell.name: cell for cell in servers.listeners()}
    return cells.pop(f"only {holder}"), cells.popitem()[1]


def compare(options, servers):
    alone = []
    for server in servers.postgres, servers.meridian:
        with server.connect() as client:
            load(client, options.rows)
            rest(servers)
            alone.append(timed_s(client.execute, CREATE_INDEX))

    print(f"\nan index on {options.rows} rows: {alone[1]:.1f} s, {alone[1] / alone[0]:.1f} times PostgreSQL's {alone[0]:.1f} s")
    print(f"{'beside a reader':32}  seconds  p99_before_ms  p99_during_ms   p99_after_ms  p99_ratio  stolen")
    theirs = build_beside_reader(servers, "PostgreSQL", servers.postgres, options.rows)
    near = build_beside_reader(servers, "Meridian, at the leaseholder", cells_by_lease(servers)[0], options.rows)
    servers.ask("select count(*) from big")  # Only a range that is awake has a lease to pin.
    with servers.leases_in_place():
        far = build_beside_reader(servers, "Meridian, at another cell", cells_by_lease(servers)[1], options.rows)
    print(f"Meridian takes {near / theirs:.1f} and {far / theirs:.1f} times as long")
