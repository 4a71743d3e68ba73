"""Kills and partitions. Each fault lasts for one block, and the database must survive it.

All cells share the loopback device of a private network. Each runs under a group id of its own, by which the packet filter marks the
connections that it opens. A partition thus cuts off a cell together with its router, while clients still reach both sides.
"""

import re
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from random import Random

from super_regions.layouts import HOME, MEMBERS, OUTSIDER

from cluster import Failure

from .cells import SPARED, Cells

GROUP_BASE = 61_000

Fault = AbstractContextManager[str]


def nft(commands: str) -> str:
    return subprocess.check_output(["nft", "--file", "-"], input=commands, text=True)


def mark_connections(cells: Cells) -> None:
    """Must precede the start of the cells."""
    nft("add table ip soak")
    nft("add chain ip soak marks { type filter hook output priority 0; }")
    nft("add chain ip soak cuts { type filter hook input priority 0; }")
    for cell in cells.cells:
        nft(f"add rule ip soak marks meta skgid {GROUP_BASE + cell} ct direction original ct mark set {cell}")


class Faults:
    def __init__(self, cells: Cells, random: Random) -> None:
        self.cells, self.random = cells, random
        self.mortal = [cell for cell in cells.cells if cell not in SPARED]

    def sequence(self) -> Iterator[Fault]:
        """Alternates kills and partitions, so that a short run has both. Each kind occurs once before any is repeated."""
        kills = self.shuffled(self.kill_cell, self.kill_two_cells)
        partitions = self.shuffled(self.isolate_cell, self.isolate_home, self.isolate_region, self.cut_link)
        while True:
            yield next(kills)()
            yield next(partitions)()

    def shuffled(self, *kinds: Callable[[], Fault]) -> Iterator[Callable[[], Fault]]:
        while True:
            yield from self.random.sample(kinds, len(kinds))

    def kill_cell(self) -> Fault:
        return self.killed([self.random.choice(self.mortal)])

    def kill_two_cells(self) -> Fault:
        return self.killed(self.random.sample(self.mortal, 2))

    def isolate_cell(self) -> Fault:
        return self.isolated([self.random.choice(list(self.cells.cells))])

    def isolate_home(self) -> Fault:
        return self.isolated(self.cells.cells_in(HOME))

    def isolate_region(self) -> Fault:
        return self.isolated(self.cells.cells_in(self.random.choice([it for it in (*MEMBERS, OUTSIDER) if it != HOME])))

    def cut_link(self) -> Fault:
        """Two members lose each other, and both still reach the other regions."""
        first, second = self.random.sample(MEMBERS, 2)
        return self.partitioned(self.cells.cells_in(first), self.cells.cells_in(second))

    def isolated(self, cells: Sequence[int]) -> Fault:
        return self.partitioned(cells, [cell for cell in self.cells.cells if cell not in cells])

    @contextmanager
    def killed(self, cells: Sequence[int]) -> Iterator[str]:
        self.cells.stop(*cells)
        try:
            yield f"kill of cells {cells}"
        finally:
            self.cells.start()

    @contextmanager
    def partitioned(self, first: Sequence[int], second: Sequence[int]) -> Iterator[str]:
        for callers, callees in (first, second), (second, first):
            marks, ports = ", ".join(map(str, callers)), ", ".join(str(self.cells.base_port + cell) for cell in callees)
            nft(f"add rule ip soak cuts ct mark {{ {marks} }} meta l4proto tcp ct original proto-dst {{ {ports} }} counter drop")
        try:
            yield f"partition between cells {first} and {second}"
            dropped = [int(count) for count in re.findall(r"counter packets (\d+)", nft("list chain ip soak cuts"))]
        finally:
            nft("flush chain ip soak cuts")

        if not dropped or not all(dropped):
            raise Failure(f"a partition has not cut both directions\npackets dropped: {dropped}")
