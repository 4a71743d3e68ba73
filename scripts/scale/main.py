"""What more cells carry.

grow     one cluster grows under reads and updates, and is measured at each size, with nothing done by hand
spread   a new cluster of each size gets that load on one range; every cell must hold a lease after two minutes
hidden   the same with cells that cannot see their limits; the machine needs half an idle core beside them
hand     the same load on the largest size, with even cuts and pinned leases
tpcc     one cluster grows, and is measured with order entry at each size
ranges   the processor time of an update in 1, 32 and 256 ranges, without limits
tenant   that of a transaction of one tenant over three distributed tables, and over three in one range
failover how long reads and updates wait when a leaseholder is killed, by the number of busy ranges
"""

import argparse
import os
import time
from collections import Counter
from functools import partial
from pathlib import Path

import cases
import costs
import failover
import loads
import plot
from limited import LimitedCluster, hidden_limits, running

from cluster import Failure, until

STATEMENTS = {"read": loads.READ, "update": loads.UPDATE}
SHORT_DEFAULTS = {"settle": 35, "grow": 65, "grow_max": 110, "seconds": 7, "rows": 50_000, "shrink": 50}
RANGES_FOR_CELL = 2
LOOK_S = 10
SPREAD_S = 120
# Longer than the driver takes for two looks.
STILL_S = 7
PLACED_S_MAX = 60

LAYOUT = "select range_id, array_to_string(replicas, ' '), leaseholder from meridian_catalog.table_ranges order by 1"
COSTS = """select coalesce(sum(cpu_ms_per_second), 0) from meridian_catalog.cells
    left join meridian_catalog.hot_ranges on leaseholder = 's' || store_id::text group by address order by address"""

# The rate of each load for each number of cells.
Rates = dict[str, dict[int, float]]


def holders(cluster: LimitedCluster) -> dict[str, str]:
    return {row[0]: row[2] for row in cluster.psql(LAYOUT)}


def show_leases(cluster: LimitedCluster) -> None:
    counts = Counter(holder for holder in holders(cluster).values() if holder)
    print("  leases in each cell that has any:", *sorted(counts.values(), reverse=True))


def note(rates: Rates, name: str, cells: int, rate: float, options: argparse.Namespace) -> None:
    """Prints a rate, and draws all loads that have been measured at every size."""
    of_load = rates.setdefault(name, {})
    of_load[cells], fewest = rate, options.cells[0]
    print(f"{name} on {cells} cells: {rate:.0f} a second, {rate / of_load[fewest]:.2f} times that on {fewest}")

    if len(of_load) == len(options.cells) > 1:
        options.plot.write_text(plot.draw({load: of for load, of in rates.items() if len(of) == len(of_load)}))
        print(f"  the plot is in {options.plot}")


def rate_of(cluster: LimitedCluster, statement: str, options: argparse.Namespace) -> tuple[float, int]:
    """The rate, and the statements that have failed."""
    with loads.clients(cluster, loads.on_random_row(statement, options.rows)) as clients:
        return clients.rate(options.seconds), clients.failures()


def show_use(cluster: LimitedCluster, seconds: float, percent: int) -> None:
    """Waits, and prints what each cell has used of its limit meanwhile. A cell without leases can be full as a follower."""
    before, began = cluster.cpu_s(), time.monotonic()
    time.sleep(max(1, seconds))
    limit_s = (time.monotonic() - began) * percent / 100
    used = [(now - then) / limit_s for then, now in zip(before, cluster.cpu_s(), strict=True)]
    print("  the cells use", *(f"{100 * part:.0f}" for part in used), "% of their limits")


def have_share(cluster: LimitedCluster, old: int, passed_s: float) -> bool:
    """Whether the leases of each new cell cost half of an even share."""
    try:
        costs_ms = [float(row[0]) for row in cluster.psql(COSTS)]
    except Failure as failure:
        print(f"  after {passed_s:3.0f} s: {failure}")
        return False
    print(f"  after {passed_s:3.0f} s the leases cost", *(f"{cost:.0f}" for cost in costs_ms), "ms a second")
    return min(costs_ms[old:], default=0) > sum(costs_ms) / len(cluster.urls) / 2


def add_cells(cluster: LimitedCluster, script: str, cells: int, options: argparse.Namespace) -> bool:
    """Adds cells and their clients under load. Says whether they have taken their share, and no statement has failed."""
    old, shared_s = len(cluster.urls), None
    with loads.clients(cluster, script) as old_clients:
        began = time.monotonic()
        cluster.grow_to(cells)
        cluster.limit(options.percent)
        with loads.clients(cluster, script, cluster.urls[old:]) as new_clients:
            while (left_s := began + (options.grow if shared_s else options.grow_max) - time.monotonic()) > 0:
                show_use(cluster, min(LOOK_S, left_s), options.percent)
                passed_s = time.monotonic() - began
                if have_share(cluster, old, passed_s):
                    shared_s = shared_s or passed_s
            failures = old_clients.failures() + new_clients.failures()

    when = f"after {shared_s:.0f} s" if shared_s else f"not within {options.grow_max} s"
    print(f"from {old} to {cells} cells: each new one has half an even share {when}; {failures} statements have failed")
    return bool(shared_s) and not failures


def measure(rates: Rates, prefix: str, cluster: LimitedCluster, options: argparse.Namespace) -> bool:
    """Measures each statement alone, and says whether none has failed."""
    holds = True
    for name, statement in STATEMENTS.items():
        rate, failures = rate_of(cluster, statement, options)
        note(rates, prefix + name, len(cluster.urls), rate, options)
        holds &= not failures
    show_leases(cluster)
    return holds


def grow(rates: Rates, options: argparse.Namespace) -> bool:
    both, holds = loads.on_random_row("\n".join(STATEMENTS.values()), options.rows), True
    with running(options.cells[0]) as cluster:
        loads.fill(cluster, options.rows)
        cluster.limit(options.percent)
        with loads.clients(cluster, both):
            time.sleep(options.settle)

        for cells in options.cells:
            if cells > len(cluster.urls):
                holds &= add_cells(cluster, both, cells, options)
            holds &= measure(rates, "", cluster, options)
    return holds


def await_spread(cluster: LimitedCluster, options: argparse.Namespace) -> bool:
    """Runs both statements for two minutes. Says whether every cell then holds a lease, and no statement has failed."""
    leading: set[str] = set()
    with loads.clients(cluster, loads.on_random_row("\n".join(STATEMENTS.values()), options.rows)) as clients:
        began = time.monotonic()
        while (left_s := began + SPREAD_S - time.monotonic()) > 0:
            show_use(cluster, min(LOOK_S, left_s), options.percent)
            ranges = holders(cluster)
            leading = set(ranges.values()) - {""}
            print(
                f"  after {time.monotonic() - began:3.0f} s {len(leading)} of {len(cluster.urls)} cells lead {len(ranges)} ranges"
            )
        return not clients.failures() and len(leading) == len(cluster.urls)


def spread(rates: Rates, prefix: str, options: argparse.Namespace) -> bool:
    holds = True
    for cells in options.cells:
        with running(cells) as cluster:
            loads.fill(cluster, options.rows)
            cluster.limit(options.percent)
            holds &= await_spread(cluster, options)
            holds &= measure(rates, prefix, cluster, options)
    return holds


def hidden(rates: Rates, options: argparse.Namespace) -> bool:
    with hidden_limits():
        return spread(rates, "hidden ", options)


def await_replicas(cluster: LimitedCluster) -> dict[str, list[str]]:
    """The stores of each range, once they rest and all cells have some."""
    end, before = time.monotonic() + PLACED_S_MAX, None
    while True:
        stores = {row[0]: row[1].split() for row in cluster.psql(LAYOUT)}
        is_spread = len({store for of_range in stores.values() for store in of_range}) == len(cluster.urls)
        if (stores == before and is_spread) or time.monotonic() > end:
            return stores
        before = stores
        time.sleep(STILL_S)


def even_pins(stores: dict[str, list[str]]) -> dict[str, str]:
    """A store for each range, such that the store with the most has as few as can be."""
    pins: dict[str, str] = {}

    def place(range_id: str, most: int, seen: set[str]) -> bool:
        for store in stores[range_id]:
            if store not in seen:
                seen.add(store)
                there = [other for other, pinned in pins.items() if pinned == store]
                if len(there) < most or any(place(other, most, seen) for other in there):
                    pins[range_id] = store
                    return True
        return False

    for most in range(1, len(stores) + 1):
        for range_id in [range_id for range_id in stores if range_id not in pins]:
            place(range_id, most, set())
    return pins


def hand(rates: Rates, options: argparse.Namespace) -> bool:
    cells = options.cells[-1]
    with running(cells) as cluster:
        loads.fill(cluster, options.rows)
        loads.cut_evenly(cluster, options.rows, cells * RANGES_FOR_CELL)
        pins = even_pins(await_replicas(cluster))
        for range_id, store in pins.items():
            try:
                cluster.administer("pin", store.removeprefix("s"), "--range", range_id)
            except Failure as failure:
                print(f"  range {range_id} is not pinned: {failure}")

        # Only the lease of a range in use follows its pin.
        cluster.limit(options.percent)
        with loads.clients(cluster, loads.on_random_row(loads.READ, options.rows), each=1):
            try:
                until("the leases follow their pins", lambda: pins.items() <= holders(cluster).items(), PLACED_S_MAX / 2)
            except Failure as failure:
                print(f"  {failure}")

        for name, statement in STATEMENTS.items():
            rate, _ = rate_of(cluster, statement, options)
            by_itself = rates.get(name, {}).get(cells)
            share = f"; by itself {by_itself / rate:.2f} of that" if by_itself else ""
            print(f"{name} on {cells} cells by hand: {rate:.0f} a second{share}")
        show_leases(cluster)
    return True


def tpcc(rates: Rates, options: argparse.Namespace) -> bool:
    with running(options.cells[0]) as cluster:
        loads.tpcc(cluster, options.shrink, 0)
        for cells in options.cells:
            # It has fewer transactions to count than the other loads, and is measured for twice as long.
            load_s = options.settle if cells == options.cells[0] else options.grow - 2 * options.seconds
            cluster.grow_to(cells)
            cluster.limit(options.percent)
            loads.tpcc(cluster, options.shrink, max(1, load_s))
            note(rates, "tpcc", cells, loads.tpcc(cluster, options.shrink, 2 * options.seconds), options)
            show_leases(cluster)
    return True


def main() -> None:
    rates: Rates = {}
    known = {
        "grow": partial(grow, rates),
        "spread": partial(spread, rates, "spread "),
        "hidden": partial(hidden, rates),
        "hand": partial(hand, rates),
        "tpcc": partial(tpcc, rates),
        "ranges": partial(costs.ranges),
        "tenant": partial(costs.tenant),
        "failover": partial(failover.run),
    }

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    option = parser.add_argument
    option("--short", action="store_true", help="less time to settle and to measure, and smaller tables")
    option("--cases", nargs="+", choices=list(known), default=list(known))
    option("--cells", type=int, nargs="+", choices=range(3, 10), default=[3, 6, 9])
    option("--percent", type=int, default=15, help="of a core, for each cell; at least 10")
    option("--settle", type=int, default=120, help="seconds of load before the first measurement")
    option("--grow", type=int, default=240, help="seconds of load after cells were added")
    option("--grow-max", type=int, default=300, help="the same while they have not taken their share")
    option("--seconds", type=int, default=30, help="of a measurement; at least 3")
    option("--rows", type=int, default=loads.ROWS, help="of the table that is read and updated")
    option("--shrink", type=int, default=20, help="divides the sizes of the tables of order entry")
    option("--busy-ranges", type=int, nargs="+", default=[1, 1_000], help="of the case `failover`")
    option("--plot", type=Path, default="scale.svg")
    if parser.parse_args().short:
        parser.set_defaults(**SHORT_DEFAULTS)
    options = parser.parse_args()
    options.cells = sorted(set(options.cells))

    print(f"{os.cpu_count()} cores, load {os.getloadavg()[0]:.1f} at the start; a limited cell has {options.percent} % of a core")
    cases.run({name: partial(known[name], options) for name in options.cases})


if __name__ == "__main__":
    main()
