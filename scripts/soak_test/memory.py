"""Checks that memory is level in the cells that are never killed, because a restart would hide a leak.

The workloads would take most of an hour to fill the caches, which looks like a leak, so a larger table fills them beforehand. The check
compares the second quarter of a run with the last by their medians, which ignore the peaks of single jobs.
"""

import time
from collections.abc import Sequence
from statistics import median

from super_regions.layouts import HOME, NEIGHBOUR, THIRD
from super_regions.trial import expect

from cluster import Failure, connect, resident_bytes, until

from .activities import must_fail
from .cells import SPARED, Cells

GROWTH_MAX = 1.15
# The check must notice a steady leak of this share of a cell's memory over the whole run.
PLANTED_LEAK = 0.5
# At 1 kB a row, the table exceeds the row cache and the block cache together.
BALLAST, BALLAST_ROWS, BALLAST_BATCH_ROWS = "ballast", 80_000, 10_000
FOLLOWER_LAG_S = 10


def fill_caches(cells: Cells) -> None:
    """Writes a table of which each member cell has a replica, and lets each spared cell read its own."""
    cells.ask(f"create database {BALLAST} primary region {HOME} regions {NEIGHBOUR}, {THIRD} survive region failure")
    cells.ask("create table filler (id int primary key, body text)", BALLAST)
    for first in range(0, BALLAST_ROWS, BALLAST_BATCH_ROWS):
        rows = f"select i, repeat(md5(i::text), 30) from generate_series({first}, {first + BALLAST_BATCH_ROWS - 1}) i"
        cells.ask(f"insert into filler {rows} on conflict do nothing", BALLAST, HOME)

    written = time.monotonic()
    until("follower reads see the rows", lambda: time.monotonic() > written + FOLLOWER_LAG_S)
    for cell in SPARED:
        with connect(cells.url(cell, BALLAST)) as client:
            client.execute("set enable_hashjoin = off; set enable_mergejoin = off")
            client.execute("begin as of system time follower_read_timestamp()")
            # A key may have to be read twice before a cache keeps its row.
            for _ in range(2):
                found = client.execute(f"select count(body) from generate_series(0, {BALLAST_ROWS}) n join filler on id = n")
                expect(found.fetchone(), (BALLAST_ROWS,))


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
