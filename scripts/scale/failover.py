"""How long statements wait when the cell with the most leases is killed, by the number of busy ranges."""

import argparse
import time
from concurrent.futures import ThreadPoolExecutor
from statistics import median

import loads
from limited import LimitedCluster, running

from cluster import Client, connect

# Long enough for the first, long lease of each range to run out.
WARM_S = 10
UPKEEP_S = 3
# Random reads at this rate hardly ever leave a range idle for the three seconds after which its lease is long again.
READS_A_SECOND_FOR_RANGE = 4
READS_A_SECOND_MIN = 50
# The clients of each kind that send a statement right after the kill.
PROBES = 8
BUSIEST = """select address, count(*) from meridian_catalog.table_ranges
    join meridian_catalog.cells on leaseholder = 's' || store_id::text group by address order by 2 desc limit 1"""
COUNTERS = ("messages_sent", "leases_extended", "leases_renewed")


def show_upkeep(cluster: LimitedCluster) -> None:
    def totals() -> list[int]:
        return [cluster.counter(f"meridian_cell_{name}_total") for name in COUNTERS]

    before, began = totals(), time.monotonic()
    time.sleep(UPKEEP_S)
    rates = [(now - then) / (time.monotonic() - began) for then, now in zip(before, totals(), strict=True)]
    print("  a second:", ", ".join(f"{rate:.0f} {name}" for name, rate in zip(COUNTERS, rates, strict=True)))


def kill_and_probe(cluster: LimitedCluster, victim: int, url: str, rows: int, ranges: int) -> None:
    def wait_s(client: Client, statement: str) -> float:
        with client:
            client.execute(statement)
        return time.monotonic() - killed

    kinds = [loads.READ, loads.UPDATE] * PROBES
    statements = [text.replace(":id", str(1 + rows * at // len(kinds))) for at, text in enumerate(kinds)]
    one_id_for_range = ", ".join(str(1 + rows * at // ranges) for at in range(ranges))
    statements.append(f"select v from items where id in ({one_id_for_range})")
    clients = [connect(url) for _ in statements]
    for client, statement in zip(clients, statements, strict=True):
        client.execute(statement)

    killed = time.monotonic()
    cluster.kill(victim)
    with ThreadPoolExecutor(len(clients)) as threads:
        *waits, all_ranges_s = threads.map(wait_s, clients, statements)

    for name, times in [("reads", waits[::2]), ("updates", waits[1::2])]:
        print(f"  {name} wait {median(times):.2f} s in the median, and at most {max(times):.2f} s")
    print(f"  a read of one row in every range ends after {all_ranges_s:.2f} s")


def measure(ranges: int, rows: int) -> bool:
    with running(3) as cluster:
        loads.fill(cluster, rows)
        loads.cut_evenly(cluster, rows, ranges)

        # Clients at all cells keep the leases from following one of them.
        rate = max(READS_A_SECOND_MIN, READS_A_SECOND_FOR_RANGE * ranges) // len(cluster.cells)
        with loads.clients(cluster, loads.on_random_row(loads.READ, rows), each=4, options=["-R", str(rate)]) as clients:
            time.sleep(WARM_S)
            [[address, leases]] = cluster.psql(BUSIEST)
            victim = cluster.cell_at(address)
            survivors = [cell for cell in cluster.cells if cell != victim]
            print(f"{ranges} busy ranges, with {leases} leases in the cell that is killed")

            show_upkeep(cluster)
            kill_and_probe(cluster, victim, cluster.url(survivors[0]), rows, ranges)
            for name in ("early_elections", "leases_taken_over"):
                print(f"  {name}: {cluster.counter(f'meridian_cell_{name}_total', cells=survivors)}")
            return not loads.Clients([clients.runs[cell - 1] for cell in survivors]).failures()


def run(options: argparse.Namespace) -> bool:
    outcomes = [measure(ranges, options.rows) for ranges in options.busy_ranges]
    return all(outcomes)
