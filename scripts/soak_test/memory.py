"""Checks that memory is level in the cells that are never killed, because a restart would hide a leak.

The workloads would take most of an hour to fill the caches, which looks like a leak, so a larger table fills them beforehand.
`Orders.warm_up` does the same for the buffers of ranges and sessions. The check compares the second quarter of a run with the last
by their medians, which ignore the peaks of single jobs.
"""

from collections.abc import Sequence
from statistics import median

from super_regions.layouts import HOME, NEIGHBOUR, THIRD
from super_regions.trial import expect

from cluster import Failure, resident_bytes, until

from .activities import must_fail
from .cells import SPARED, Cells

GROWTH_MAX = 1.15
# The check must notice a steady leak of this share of a cell's memory over the whole run.
PLANTED_LEAK = 0.5
# At 1 kB a row, the table exceeds the row cache and the block cache together.
BALLAST, BALLAST_ROWS, BALLAST_BATCH_ROWS = "ballast", 80_000, 10_000


def fill_caches(cells: Cells) -> None:
    """Lets each spared cell serve a large table."""
    cells.ask(f"create database {BALLAST} primary region {HOME} regions {NEIGHBOUR}, {THIRD} survive region failure")
    stores = {
        cells.cell_at(address): store for store, address in cells.ask("select store_id, address from meridian_catalog.cells")
    }
    for cell in SPARED:
        table, region = f"filler{cell}", cells.cells[cell]
        cells.ask(f"create table {table} (id int primary key, body text) locality regional by table in {region}", BALLAST)
        range_id = pin_lease(cells, table, stores[cell])

        for first in range(0, BALLAST_ROWS, BALLAST_BATCH_ROWS):
            rows = f"select i, repeat(md5(i::text), 30) from generate_series({first}, {first + BALLAST_BATCH_ROWS - 1}) i"
            cells.ask(f"insert into {table} {rows} on conflict do nothing", BALLAST, region)
        with cells.connect(BALLAST, region) as client:
            client.execute("set enable_hashjoin = off; set enable_mergejoin = off")
            # A key may have to be read twice before a cache keeps its row.
            for _ in range(2):
                found = client.execute(f"select count(body) from generate_series(0, {BALLAST_ROWS}) n join {table} on id = n")
                expect(found.fetchone(), (BALLAST_ROWS,))
        cells.administer("unpin", "--range", range_id)


def pin_lease(cells: Cells, table: str, store: int) -> str:
    """Moves the lease of the table's only range to the store, and returns the range's number."""

    def of_range(expression: str) -> str:
        return str(cells.value(f"select {expression} from meridian_catalog.table_ranges where table_name = '{table}'", BALLAST))

    until("the cell has a replica", lambda: of_range(f"'s{store}' = any(replicas) and state = 'ok'") == "True")
    range_id = of_range("range_id")
    cells.administer("pin", str(store), "--range", range_id)

    def has_moved() -> bool:
        # The lease of a quiesced range does not move.
        cells.ask(f"select from {table}", BALLAST)
        return of_range("leaseholder") == f"s{store}"

    until(f"the lease of range {range_id} moves to s{store}", has_moved)
    return range_id


def quarters(samples: Sequence[float]) -> list[float]:
    return [median(samples[len(samples) * at // 4 : len(samples) * (at + 1) // 4]) for at in range(4)]


def check_level(samples: Sequence[float]) -> None:
    _, second, _, last = quarters(samples)
    if last > second * GROWTH_MAX:
        raise Failure(f"memory grows\nfrom {second:.0f} MiB in the second quarter to {last:.0f} MiB in the last")


class Memory:
    def __init__(self, cells: Cells) -> None:
        # Reading the memory of these processes fails if one of them has ended.
        self.process_ids = {cell: cells.process_id(cell) for cell in SPARED}
        self.samples_mib: dict[int, list[float]] = {cell: [] for cell in SPARED}

    def sample(self) -> None:
        for cell, pid in self.process_ids.items():
            self.samples_mib[cell].append(resident_bytes(pid) / (1 << 20))

    def latest(self) -> str:
        return " and ".join(f"{samples[-1]:.0f}" for samples in self.samples_mib.values()) + " MiB"

    def show(self) -> None:
        for cell, samples in self.samples_mib.items():
            medians = ", ".join(f"{it:.0f}" for it in quarters(samples))
            print(f"     cell {cell}: medians of {medians} MiB in the four quarters, and a peak of {max(samples):.0f} MiB")

    def check(self) -> None:
        for samples in self.samples_mib.values():
            check_level(samples)
            step_mib = PLANTED_LEAK * median(samples) / len(samples)
            with must_fail("a planted leak", "memory grows"):
                check_level([sample + at * step_mib for at, sample in enumerate(samples)])
