"""The layouts of the cluster, and its cells with counters that outlive their processes."""

import re
import shutil
import signal
import subprocess
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from cluster import Cluster, Failure, until

HEAL_TIMEOUT_S = 300


@dataclass(frozen=True)
class Disaster:
    lost: tuple[int, ...]
    # These cells are down during the last commits, and survive. Without any, the repair must lose no commit.
    lagging: tuple[int, ...] = ()


@dataclass(frozen=True)
class Layout:
    # The zone of each cell. Its first letter is the region, and region `w` has the witness.
    zones: str
    voters: int
    # Groups of cells whose outage the database survives.
    outages: list[tuple[int, ...]]
    disasters: list[Disaster]
    # These cells can be decommissioned, because another cell can take their replicas.
    replaceable: tuple[int, ...] = ()
    # Clauses of ALTER DATABASE.
    goal: tuple[str, ...] = ()


LAYOUTS = {
    "witness": Layout(
        "a1 a2 a3 b1 b2 b3 w1",
        voters=5,
        outages=[(1, 2, 3), (4, 5, 6)],
        disasters=[Disaster((1, 2, 3, 7), lagging=(4, 5, 6)), Disaster((4, 5, 6, 7), lagging=(1, 2, 3))],
        replaceable=(1, 2, 3, 4, 5, 6),
        goal=("set primary region a", "add region b", "add region w", "survive region failure"),
    ),
    "three": Layout("a1 a2 a3", voters=3, outages=[(1,), (2,), (3,)], disasters=[Disaster((1, 2), lagging=(3,))]),
    "spare": Layout(
        "a1 a2 a3 a3", voters=3, outages=[(1,), (2,), (3, 4)], disasters=[Disaster((1, 3, 4), lagging=(2,))], replaceable=(3, 4)
    ),
    "six": Layout(
        "a1 a2 a3 a1 a2 a3",
        voters=6,
        outages=[(1, 4), (2, 5), (3, 1)],
        disasters=[Disaster((1, 4, 2)), Disaster((1, 4, 2, 5), lagging=(3, 6))],
        goal=("survive zone and node failure",),
    ),
}


@dataclass
class CountedCluster(Cluster):
    """A cluster that remembers the counters and the command line of each cell that it stops."""

    ended_counters: Counter[str] = field(default_factory=Counter)
    command_lines: dict[int, list[str]] = field(default_factory=dict)

    def counters_of(self, cell: int) -> Counter[str]:
        metrics = self.http_get(cell, "/metrics")
        samples = re.findall(r"^meridian_cell_(\w+)_total\S* (\d+)$", metrics, re.MULTILINE)
        samples += re.findall(r'^meridian_txn_commits_total\S*protocol="(in_cell)"\S* (\d+)$', metrics, re.MULTILINE)
        return Counter({name: int(value) for name, value in samples})

    def counters(self) -> Counter[str]:
        """Returns the sums of the metrics `meridian_cell_*_total`, and of the commits `in_cell`, over all processes so far."""
        return sum(map(self.counters_of, self.running()), self.ended_counters)

    def stop(self, *cells: int, how: signal.Signals = signal.SIGKILL) -> None:
        for cell in cells:
            if not (pid := self.process_id(cell)):
                raise Failure(f"a cell has ended by itself\n{self.name(cell)}")
            self.command_lines[cell] = Path(f"/proc/{pid}/cmdline").read_text().split("\0")[:-1]
            self.ended_counters += self.counters_of(cell)
        self.kill(*cells, how=how)


class Cells(CountedCluster):
    def __init__(self, home: Path, layout: Layout) -> None:
        zones = layout.zones.split()
        witnesses = [cell for cell, zone in enumerate(zones, 1) if zone[0] == "w"]
        arguments = "--merge-after 1 --scrub-every 2 --changes-max 16 --allow-faults --auto-analyze off"
        super().__init__(home, [zone[0] for zone in zones], arguments, zones, witnesses=witnesses)
        self.layout = layout
        self.decommissioned: list[int] = []

    def restart(self, *cells: int) -> None:
        """Starts only these stopped cells, and does not wait for them: without a majority they never become ready."""
        for cell in cells:
            with (self.home / f"{self.name(cell)}.log").open("a") as log:
                process = subprocess.Popen(
                    self.command_lines[cell], stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0
                )
            (self.home / f"{self.name(cell)}.pid").write_text(f"{process.pid}\n")

    def replace(self, *cells: int) -> None:
        """Starts cells with empty stores in place of these stopped ones."""
        for cell in cells:
            shutil.rmtree(self.home / self.name(cell))
        self.restart(*cells)
        self.await_ready()

    def await_ready(self) -> None:
        def are_ready() -> bool:
            with suppress(OSError):
                return all(self.http_get(cell, "/readyz").startswith("ready") for cell in self.cells)
            return False

        until("all cells are ready", are_ready, poll_s=0.2)

    def store_ids(self) -> dict[int, int]:
        newest = self.ask("select address, max(store_id) from meridian_catalog.cells group by 1")
        return {self.cell_at(address): store_id for address, store_id in newest}

    def await_replicated(self) -> None:
        """Waits until every range has the voters and the witness of the layout."""
        lacking = f"""select range_id, domicile, replicas, state, placement from meridian_catalog.ranges
            where state <> 'ok' or domicile = 'system' and not replica_regions @> array{list(self.regions)}
                or domicile <> 'system' and (cardinality(replicas) - cardinality(non_voters) <> {self.layout.voters}
                    or cardinality(witnesses) <> {len(self.witnesses)})"""
        try:
            until("all ranges are fully replicated", lambda: not self.ask(lacking), HEAL_TIMEOUT_S, poll_s=2)
        except Failure as error:
            error.add_note("\n".join(map(str, self.ask(lacking))))
            raise
