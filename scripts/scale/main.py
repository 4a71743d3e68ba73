"""What more cells carry. Each figure comes from a new cluster.

sizes    each load on each number of cells, with nothing done by hand; draws the plot
hand     reads and updates with even cuts and pinned leases
ranges   the processor time of an update in 1 and in 256 ranges, without limits
grow     cells are added under load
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

LOADS: dict[str, loads.Load] = {
    "read": loads.Statement(loads.READ),
    "update": loads.Statement(loads.UPDATE),
    "tpcc": loads.Tpcc(),
}
RANGES_FOR_CELL = 4
MANY_RANGES = 256
# Longer than the driver takes for two rounds.
STILL_S = 30
GROW_S = 300
LOOK_S = 15

LAYOUT = "select range_id, array_to_string(replicas, ' '), leaseholder from meridian_catalog.table_ranges order by 1"
COSTS = """select coalesce(sum(cpu_ms_per_second), 0) from meridian_catalog.cells
    left join meridian_catalog.hot_ranges on leaseholder = 's' || store_id::text group by address order by address"""


def measure(cluster: Cluster, load: loads.Load, settle_s: int, options: argparse.Namespace) -> tuple[float, str]:
    """The rate after the cluster has settled, and where the leases are."""
    cluster.limit(options.percent)
    load.rate(cluster, settle_s)
    rate = load.rate(cluster, options.seconds)
    holders = Counter({row[0]: row[2] for row in cluster.ask(LAYOUT)}.values())
    return rate, " ".join(str(count) for holder, count in holders.most_common() if holder)


def by_itself(options: argparse.Namespace) -> dict[str, dict[int, float]]:
    print(f"{'load':8} {'cells':>5} {'a second':>9} {'growth':>7}  leases")
    rates: dict[str, dict[int, float]] = {name: {} for name in options.loads}
    for name, of_load in rates.items():
        for cells in options.cells:
            with running(cells) as cluster:
                LOADS[name].prepare(cluster)
                of_load[cells], leases = measure(cluster, LOADS[name], options.settle, options)
            print(f"{name:8} {cells:5} {of_load[cells]:9.0f} {of_load[cells] / of_load[options.cells[0]]:7.2f}  {leases}")

    if len(options.cells) > 1:
        options.plot.write_text(plot.draw(rates))
        print(f"the plot is in {options.plot}")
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
    for name in [name for name in options.loads if name != "tpcc"]:
        for cells in options.cells:
            with running(cells) as cluster:
                LOADS[name].prepare(cluster)
                loads.cut_evenly(cluster, cells * RANGES_FOR_CELL)
                pin_evenly(cluster)
                rate, leases = measure(cluster, LOADS[name], STILL_S, options)
            share = f"{rates[name][cells] / rate:.2f}" if rates else ""
            print(f"{name:8} {cells:5} {rate:9.0f} {share:>9}  {leases}")


def many_ranges(options: argparse.Namespace) -> None:
    update, costs_ms = LOADS["update"], []
    with running(3) as cluster:
        update.prepare(cluster)
        for ranges in (1, MANY_RANGES):
            loads.cut_evenly(cluster, ranges)
            update.rate(cluster, STILL_S)
            before_s = cluster.cpu_s()
            updates = update.rate(cluster, options.seconds) * options.seconds
            costs_ms.append((cluster.cpu_s() - before_s) * 1000 / updates)
    one, many = costs_ms
    print(
        f"an update takes {one:.2f} ms of the cells' processors in one range, {many:.2f} in {MANY_RANGES}: {many / one:.2f} times"
    )


def grow(options: argparse.Namespace) -> None:
    load, (fewest, most) = loads.Statement(loads.READ + "\n" + loads.UPDATE), (options.cells[0], options.cells[-1])
    with running(fewest) as cluster:
        load.prepare(cluster)
        before, _ = measure(cluster, load, options.settle, options)

        clients = load.begin(cluster, cluster.urls, GROW_S)
        began = time.monotonic()
        cluster.grow_to(most)
        cluster.limit(options.percent)
        clients += load.begin(cluster, cluster.urls[fewest:], GROW_S - int(time.monotonic() - began))

        verdict = f"not within {GROW_S} s"
        while (passed_s := time.monotonic() - began) < GROW_S - LOOK_S:
            costs = [float(row[0]) for row in cluster.ask(COSTS)]
            print(f"after {passed_s:3.0f} s the leases cost {' '.join(f'{cost:.0f}' for cost in costs)} ms a second")
            if verdict.startswith("not") and min(costs[fewest:], default=0) > sum(costs) / most / 2:
                verdict = f"after {passed_s:.0f} s"
            time.sleep(LOOK_S)
        loads.finish(clients)
        after = load.rate(cluster, options.seconds)
    print(
        f"each new cell has half an even share {verdict}; no statement has failed; {before:.0f} a second before, {after:.0f} after"
    )


def main() -> None:
    def words(text: str) -> list[str]:
        return text.split(",")

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--cases", type=words, default="sizes,hand,ranges,grow")
    parser.add_argument("--loads", type=words, default=",".join(LOADS), help=",".join(LOADS))
    parser.add_argument("--cells", type=lambda text: sorted(map(int, words(text))), default="3,6,9", help="up to 9")
    parser.add_argument("--percent", type=int, default=15, help="of a core, for each cell; at least 10")
    parser.add_argument("--settle", type=int, default=180, help="seconds of load before a measurement")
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
