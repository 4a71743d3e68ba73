"""The cluster: a super region of three members, and a region outside it."""

from pathlib import Path
from random import choice

from chaos.cells import CountedCluster
from purge.trial import COLLECT_AFTER_S
from super_regions.layouts import DEFAULT, MEMBERS

from cluster import Client

# The least that a cell accepts. Its caches can then be filled at the start, so that later growth is not theirs.
MEMORY_BYTES = 256 << 20
# These cells are never killed, so their memory shows a whole run. They are in the home region and its neighbour.
SPARED = (1, 3)
# Each new lease restarts this wait. If it exceeded the time between faults, the empty ranges of dropped indexes would pile up.
MERGE_AFTER_S = 30


class Cells(CountedCluster):
    def __init__(self, home: Path, tap: Path) -> None:
        # A step of the clocks must not make a cell count as lost.
        arguments = f"--memory {MEMORY_BYTES} --collect-after {COLLECT_AFTER_S} --merge-after {MERGE_AFTER_S} --lost-after 86400"
        super().__init__(home, DEFAULT.cells, f"{arguments} --compare-every 600 --scrub-every 600 --tap-file {tap}")

    def connect(self, database: str, region: str | None = None) -> Client:
        """Chooses a member of the super region by default, because a client's own query may take rows abroad."""
        return super().connect(database, region or choice(MEMBERS))

    def cells_in(self, *regions: str) -> list[int]:
        return [cell for cell, region in self.cells.items() if region in regions]
