"""Checks that memory is level in the cells that are never killed, because a restart would hide a leak.

The first quarter of a run fills the caches. The check compares the second quarter with the last by their medians, which ignore the
peaks of single jobs.
"""

from collections.abc import Sequence
from statistics import median

from cluster import Failure, resident_bytes

from .activities import must_fail
from .cells import SPARED, Cells

GROWTH_MAX = 1.15
# The check must notice a steady leak of this share of a cell's memory over the whole run.
PLANTED_LEAK = 0.5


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
