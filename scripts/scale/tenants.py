"""What the other tenants feel of a noisy one, before and after it gets cells of its own.

Three cells hold a distributed table, and three more have the class `noisy`. The others read and update single rows at a fixed rate.
The noisy tenant scans and updates its rows as fast as it can. Its clients use the routers of the class all along, so only its ranges move.
"""

import argparse
import time
from functools import partial

import cases
import loads
from limited import LimitedCluster, running

from cluster import Failure, until

SHARED_CELLS = 3
CLASS = "noisy"
NOISY_TENANT = 0
ROWS_OF_OTHERS = 100
MOVE_S_MAX = 120
SHORT_DEFAULTS = {"seconds": 12, "rows": 20_000}

HOTTEST = """select tenant, round(sum(busy_ms_per_second)) from meridian_catalog.hot_tenants
    group by tenant order by 2 desc limit 1"""
PLACEMENT = "select state from meridian_catalog.placement where kind = 'tenant'"

# From when until when, by the wall clock.
Window = tuple[float, float]


def fill(cluster: LimitedCluster, options: argparse.Namespace) -> None:
    cluster.psql("create table items (tenant bigint, id bigint, v bigint not null, filler text, primary key (tenant, id))")
    cluster.psql("select create_distributed_table('items', 'tenant')")
    row = "id, 0, repeat('x', 84)"
    others = f"generate_series(1, {options.tenants}) tenant, generate_series(1, {ROWS_OF_OTHERS}) id"
    cluster.psql(f"insert into items select tenant, {row} from {others}")
    cluster.psql(f"insert into items select {NOISY_TENANT}, {row} from generate_series(1, {options.rows}) id")
    cluster.psql("analyze items")


def script_of_others(tenants: int) -> str:
    key = "tenant = :tenant and id = :id"
    statements = f"select v from items where {key};\nupdate items set v = v + 1 where {key};"
    return f"\\set tenant random(1, {tenants})\n{loads.on_random_row(statements, ROWS_OF_OTHERS)}"


def script_of_noisy(rows: int) -> str:
    scan = f"select count(*) from items where tenant = {NOISY_TENANT} and filler like '%y%';"
    update = f"update items set v = v + 1 where tenant = {NOISY_TENANT} and id = :id;"
    return loads.on_random_row(f"{scan}\n{update}", rows)


def window(seconds: float) -> Window:
    began = time.time()
    time.sleep(seconds)
    return began, time.time()


def isolate(cluster: LimitedCluster) -> None:
    [[tenant, busy_ms]] = cluster.psql(HOTTEST)
    print(f"hot_tenants names tenant {tenant}, whose statements take {busy_ms} ms of each second")
    if tenant != str(NOISY_TENANT):
        raise Failure(f"the noisy tenant is {NOISY_TENANT}")

    began = time.monotonic()
    cluster.psql(f"select isolate_tenant_to_new_shard('items', {tenant})")
    cluster.psql(f"select meridian_place_tenant('items', {tenant}, cell_class => '{CLASS}')")
    until("the tenant lies on its cells", lambda: cluster.psql(PLACEMENT) == [["met"]], MOVE_S_MAX)
    print(f"it lies on the cells of the class {CLASS} after {time.monotonic() - began:.0f} s")


def latencies(cluster: LimitedCluster) -> list[tuple[float, float]]:
    """Of each transaction of the others: when it was due, and its seconds from then."""
    found = []
    for log in cluster.home.glob("others.*"):
        # Of each line: client, number, microseconds, script, and the time of its end. The last may be cut off.
        for line in (text.split() for text in log.read_text().splitlines()[:-1]):
            took = int(line[2]) / 1e6
            found.append((int(line[4]) + int(line[5]) / 1e6 - took, took))
    return found


def measure(options: argparse.Namespace) -> bool:
    with running(2 * SHARED_CELLS, classes=["-"] * SHARED_CELLS + [CLASS] * SHARED_CELLS) as cluster:
        fill(cluster, options)
        cluster.limit(options.percent)
        shared, own = cluster.urls[:SHARED_CELLS], cluster.urls[SHARED_CELLS:]

        logged = ["-R", str(options.rate), "-l", f"--log-prefix={cluster.home / 'others'}"]
        with loads.clients(cluster, script_of_others(options.tenants), shared, each=2, options=logged) as others:
            windows = {"without it": window(options.seconds)}
            with loads.clients(cluster, script_of_noisy(options.rows), own, each=options.clients) as noisy:
                windows["before"] = window(options.seconds)
                isolate(cluster)
                # The last leases follow, and the others catch up with their schedule.
                time.sleep(options.seconds / 3)
                windows["after"] = window(options.seconds)

                # pgbench writes its log in blocks.
                time.sleep(options.seconds / 3)
                failed = others.failures() + noisy.failures()
        transactions = latencies(cluster)

    print(f"{'the others':12} {'median, ms':>10} {'p99, ms':>8} {'transactions':>12}")
    for name, (began, ended) in windows.items():
        times = sorted(took * 1_000 for due, took in transactions if began <= due <= ended)
        print(f"{name:12} {times[len(times) // 2]:10.1f} {times[len(times) * 99 // 100]:8.1f} {len(times):12}")
    return not failed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    option = parser.add_argument
    option("--short", action="store_true", help="with less time and fewer rows")
    option("--percent", type=int, default=25, help="of a core, for each cell")
    option("--seconds", type=int, default=60, help="of each measurement")
    option("--tenants", type=int, default=200, help="besides the noisy one")
    option("--rate", type=int, default=30, help="transactions a second of the others, at each of three routers")
    option("--rows", type=int, default=50_000, help="of the noisy tenant")
    option("--clients", type=int, default=3, help="of the noisy tenant, at each of three routers")
    if parser.parse_args().short:
        parser.set_defaults(**SHORT_DEFAULTS)
    cases.run({"a noisy tenant": partial(measure, parser.parse_args())})


if __name__ == "__main__":
    main()
