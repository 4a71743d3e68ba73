"""What more cells carry.

sizes    each load on a new cluster of each number of cells, with nothing done by hand; draws the plot
hand     reads and updates with even cuts and pinned leases
ranges   the processor time of an update in 1 and in 256 ranges, without limits
grow     one cluster grows under load, and is measured at each size; the quickest way to the plot, without tpcc
"""

import argparse
import os
import signal
import sys
import time
from collections import Counter
from pathlib import Path

import loads
import plot
from limited import Cluster, running

STATEMENTS = {"read": loads.READ, "update": loads.UPDATE}
LOADS = [*STATEMENTS, "tpcc"]
RANGES_FOR_CELL = 4
MANY_RANGES = 256
# Longer than the driver takes for two rounds.
STILL_S = 30
LOOK_S = 15

LAYOUT = "select range_id, array_to_string(replicas, ' '), leaseholder from meridian_catalog.table_ranges order by 1"
COSTS = """select coalesce(sum(cpu_ms_per_second), 0) from meridian_catalog.cells
    left join meridian_catalog.hot_ranges on leaseholder = 's' || store_id::text group by address order by address"""


def load_of(name: str, options: argparse.Namespace) -> loads.Load:
    return loads.Tpcc() if name == "tpcc" else loads.Statement(STATEMENTS[name], options.rows)


def measure(cluster: Cluster, load: loads.Load, settle_s: int, options: argparse.Namespace) -> tuple[float, str]:
    """The rate after the cluster has settled, and where the leases are."""
    cluster.limit(options.percent)
    load.rate(cluster, settle_s)
    rate = load.rate(cluster, options.seconds)
    holders = Counter({row[0]: row[2] for row in cluster.ask(LAYOUT)}.values())
    return rate, " ".join(str(count) for holder, count in holders.most_common() if holder)


def draw(rates: dict[str, dict[int, float]], options: argparse.Namespace) -> None:
    if rates and len(options.cells) > 1:
        options.plot.write_text(plot.draw(rates))
        print(f"the plot is in {options.plot}")


def by_itself(options: argparse.Namespace) -> dict[str, dict[int, float]]:
    print(f"{'load':8} {'cells':>5} {'a second':>9} {'growth':>7}  leases")
    rates: dict[str, dict[int, float]] = {name: {} for name in options.loads}
    for name, of_load in rates.items():
        for cells in options.cells:
            with running(cells) as cluster:
                load_of(name, options).prepare(cluster)
                of_load[cells], leases = measure(cluster, load_of(name, options), options.settle, options)
            print(f"{name:8} {cells:5} {of_load[cells]:9.0f} {of_load[cells] / of_load[options.cells[0]]:7.2f}  {leases}")

    draw(rates, options)
    return rates


def pin_evenly(cluster: Cluster) -> None:
    """Waits until the replicas rest, and gives each lease to the voter that has fewest."""
    replicas: dict[str, str] = {}
    while (now := {row[0]: row[1] for row in cluster.ask(LAYOUT)}) != replicas:
        replicas = now
        time.sleep(STILL_S)

    pins: Counter[str] = Counter()
    for range_id, stores in replicas.items():
        store = min(stores.split(), key=lambda store: pins[store])
        pins[store] += 1
        cluster.pin(range_id, store)


def by_hand(options: argparse.Namespace, rates: dict[str, dict[int, float]]) -> None:
    print(f"{'by hand':8} {'cells':>5} {'a second':>9} {'by itself':>9}  leases")
    for name in [name for name in options.loads if name in STATEMENTS]:
        for cells in options.cells:
            with running(cells) as cluster:
                load_of(name, options).prepare(cluster)
                loads.cut_evenly(cluster, options.rows, cells * RANGES_FOR_CELL)
                pin_evenly(cluster)
                rate, leases = measure(cluster, load_of(name, options), STILL_S, options)
            share = f"{rates[name][cells] / rate:.2f}" if rates else ""
            print(f"{name:8} {cells:5} {rate:9.0f} {share:>9}  {leases}")


def many_ranges(options: argparse.Namespace) -> None:
    update, costs_ms = load_of("update", options), []
    with running(3) as cluster:
        update.prepare(cluster)
        for ranges in (1, MANY_RANGES):
            loads.cut_evenly(cluster, options.rows, ranges)
            update.rate(cluster, min(STILL_S, options.settle))
            before_s = cluster.cpu_s()
            updates = update.rate(cluster, options.seconds) * options.seconds
            costs_ms.append((cluster.cpu_s() - before_s) * 1000 / updates)
    one, many = costs_ms
    print(
        f"an update takes {one:.2f} ms of the cells' processors in one range, {many:.2f} in {MANY_RANGES}: {many / one:.2f} times"
    )


def add_cells(cluster: Cluster, load: loads.Statement, cells: int, options: argparse.Namespace) -> None:
    """Adds cells and their clients under load, and says when they have taken their share."""
    old, began = len(cluster.urls), time.monotonic()
    clients = load.begin(cluster, cluster.urls, options.grow)
    cluster.grow_to(cells)
    cluster.limit(options.percent)
    clients += load.begin(cluster, cluster.urls[old:], max(1, options.grow - int(time.monotonic() - began)))

    verdict = f"not within {options.grow} s"
    while time.monotonic() - began < options.grow - LOOK_S:
        time.sleep(LOOK_S)
        costs, passed_s = [float(row[0]) for row in cluster.ask(COSTS)], time.monotonic() - began
        print(f"after {passed_s:3.0f} s the leases cost {' '.join(f'{cost:.0f}' for cost in costs)} ms a second")
        if verdict.startswith("not") and min(costs[old:], default=0) > sum(costs) / cells / 2:
            verdict = f"after {passed_s:.0f} s"
    loads.finish(clients)
    print(f"from {old} to {cells} cells: each new one has half an even share {verdict}, and no statement has failed")


def grow(options: argparse.Namespace) -> None:
    both, fewest = loads.Statement(loads.READ + "\n" + loads.UPDATE, options.rows), options.cells[0]
    rates: dict[str, dict[int, float]] = {name: {} for name in options.loads if name in STATEMENTS}
    with running(fewest) as cluster:
        both.prepare(cluster)
        cluster.limit(options.percent)
        both.rate(cluster, options.settle)
        for cells in options.cells:
            if cells > fewest:
                add_cells(cluster, both, cells, options)
            for name, of_load in rates.items():
                of_load[cells] = load_of(name, options).rate(cluster, options.seconds)
                print(f"{name} on {cells} cells: {of_load[cells]:.0f} a second, {of_load[cells] / of_load[fewest]:.2f} times")

    if "sizes" not in options.cases:
        draw(rates, options)


def main() -> None:
    def words(text: str) -> list[str]:
        return text.split(",")

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--cases", type=words, default="sizes,hand,ranges,grow")
    parser.add_argument("--loads", type=words, default=",".join(LOADS), help=",".join(LOADS))
    parser.add_argument("--cells", type=lambda text: sorted(map(int, words(text))), default="3,6,9", help="up to 9")
    parser.add_argument("--percent", type=int, default=15, help="of a core, for each cell; at least 10")
    parser.add_argument("--settle", type=int, default=180, help="seconds of load before a measurement")
    parser.add_argument("--grow", type=int, default=300, help="seconds of load after cells were added")
    parser.add_argument("--rows", type=int, default=loads.ROWS, help="of the table that is read and updated")
    parser.add_argument("--seconds", type=int, default=30, help="of a measurement")
    parser.add_argument("--plot", type=Path, default="docs/pictures/scale.svg")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))

    print(f"{os.cpu_count()} cores, load {os.getloadavg()[0]:.1f} at the start; each cell has {options.percent} % of a core")
    rates = by_itself(options) if "sizes" in options.cases else {}
    if "hand" in options.cases:
        by_hand(options, rates)
    if "ranges" in options.cases:
        many_ranges(options)
    if "grow" in options.cases:
        grow(options)


main()
