r"""What happens to the cluster while statements run. Each command returns at once, and acts where a table's leases are.

\move_leases TABLE            moves the leases of some of its ranges
\kill TABLE AFTER_S DEAD_S    kills a leaseholder after so many seconds, and starts it again after so many more
\empty_caches TABLE           stops a leaseholder in order, starts it again, and gives it back its leases. All that it serves then
                              comes from its disk, and its router knows no plan, descriptor or range
"""

import signal
import time
from collections import Counter
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from random import Random

import psycopg

from cluster import Failure

from .script import REGIONS
from .servers import Servers

LEASES_MOVED_MAX = 3
# For so long after a cell is back, leases and locks of its former life may still be in the way.
AFTERMATH_S = 20
RANGES = """select distinct range_id, leaseholder, replicas from meridian_catalog.table_ranges
    where (table_name = %(table)s or starts_with(table_name, %(table)s || '_')) and leaseholder is not null order by 1"""


@dataclass(frozen=True)
class Lease:
    range_id: int
    cell: int
    # The other cells of that region that have a replica.
    others: list[int]


class Faults:
    def __init__(self, servers: Servers, counts: Counter[str]) -> None:
        self.servers, self.counts, self.random = servers, counts, Random(0)
        self.pool = ThreadPoolExecutor(1)
        self.task: Future[None] | None = None
        self.down: int | None = None
        self.calm_at = 0.0
        self.stores: dict[int, str] = {}
        # The cell to which each range's lease was last sent.
        self.pins: dict[int, int] = {}

    def is_calm_since(self, start: float) -> bool:
        return self.down is None and start > self.calm_at

    def wait(self) -> None:
        """Until the last fault is over. All cells must run then."""
        if task := self.task:
            self.task = None
            task.result()
        self.servers.cluster.check_running()

    def start(self, database: str, command: str, table: str, *seconds: str) -> None:
        self.wait()
        leases = self.leases(database, table)
        # Just after another fault no range may have a leaseholder.
        cell = self.random.choice([lease.cell for lease in leases] or list(REGIONS))
        match command:
            case "move_leases":
                movable = [lease for lease in leases if lease.others]
                chosen = self.random.sample(movable, min(LEASES_MOVED_MAX, len(movable)))
                self.task = self.pool.submit(self.pin, {lease.range_id: self.random.choice(lease.others) for lease in chosen})
            case "kill":
                self.task = self.pool.submit(self.kill, cell, *map(float, seconds))
            case "empty_caches":
                self.task = self.pool.submit(self.empty_caches, cell, [lease.range_id for lease in leases if lease.cell == cell])
            case _:
                raise SystemExit(f"the script has an unknown command: \\{command}")

    def leases(self, database: str, table: str) -> list[Lease]:
        leases = []
        with suppress(psycopg.OperationalError), self.servers.meridian(1, database) as client:
            for store, address in client.execute("select 's' || store_id, address from meridian_catalog.cells"):
                self.stores[self.servers.cluster.cell_at(address)] = store
            cells = {store: cell for cell, store in self.stores.items()}

            for range_id, holder, replicas in client.execute(RANGES, {"table": table}):
                cell = cells[holder]
                others = [other for other in REGIONS if other != cell and REGIONS[other] == REGIONS[cell]]
                leases.append(
                    Lease(range_id, cell, [other for other in others if any(self.stores[other] in it for it in replicas)])
                )
        return leases

    def count_ranges(self, database: str) -> None:
        """For the summary: how many ranges the database has come to have, and how many leases have followed their pins."""
        with suppress(psycopg.OperationalError), self.servers.meridian(1, database) as client:
            holders = {
                row[0]: row[1] for row in client.execute("select range_id, leaseholder from meridian_catalog.table_ranges")
            }
            self.counts["ranges"] += len(holders)
            self.counts["leases moved"] += sum(holders.get(range_id) == self.stores[cell] for range_id, cell in self.pins.items())

    def pin(self, cells: dict[int, int]) -> None:
        for range_id, cell in cells.items():
            with suppress(Failure):
                self.servers.cluster.administer("pin", self.stores[cell].removeprefix("s"), "--range", str(range_id))
                self.pins[range_id] = cell

    def restart(self, cell: int, how: signal.Signals, dead_s: float) -> None:
        self.down = cell
        self.servers.cluster.kill(cell, how=how)
        time.sleep(dead_s)
        self.servers.cluster.check_running(but=cell)
        self.servers.cluster.start()
        self.calm_at, self.down = time.monotonic() + AFTERMATH_S, None

    def kill(self, cell: int, after_s: float, dead_s: float) -> None:
        time.sleep(after_s)
        self.restart(cell, signal.SIGKILL, dead_s)
        self.counts["cells killed"] += 1

    def empty_caches(self, cell: int, range_ids: list[int]) -> None:
        self.restart(cell, signal.SIGTERM, 0)
        self.pin(dict.fromkeys(range_ids[:LEASES_MOVED_MAX], cell))
        self.counts["caches emptied"] += 1
