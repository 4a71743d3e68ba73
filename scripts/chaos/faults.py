"""The faults and range changes that the database must survive. Each waits until it has had its effect, and leaves all cells running."""

import os
import re
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from random import Random

from cluster import Failure, until

from .cells import HEAL_TIMEOUT_S, Cells
from .clients import SPLIT_POINTS, Clients

# Only cold ranges merge, and the rate at which a range is cold depends on the machine. So the clients' rate halves this often.
COOLING_S = 3
# The placement driver follows a pin only in its next round.
PINNED_S = 2
# The durations of faults lie on both sides of a lease's three seconds.
DURATIONS_S = (0.3, 1.2, 2.5, 4.0, 7.0)
# The clients' rows stay in the memtable for long. A load of this many rows of ballast is written as an SST at once.
BALLAST_ROWS = 1200
BALLAST_VALUE = "repeat(md5(id::text), 32)"
BALLAST_SCHEMA = "create table ballast (id int primary key, value text not null)"
SSTS_OF_VERSIONS = "cell*/state/data/keyspaces/1/tables/*"
DAMAGE_ATTEMPTS_MAX = 5


class Faults:
    def __init__(self, cells: Cells, clients: Clients, random: Random) -> None:
        self.cells, self.clients, self.random = cells, clients, random
        self.ballast_rows = 0

    def basic(self) -> list[Callable[[], None]]:
        moves = [self.move_replicas] if self.cells.layout.replaceable else []
        return [self.kill, self.pause, self.split_and_merge, self.damage_file, *moves]

    def further(self) -> list[Callable[[], None]]:
        witness = [self.recover_from_witness] if self.cells.witnesses else []
        return witness + [
            self.outage,
            self.kill_all,
            self.drain,
            self.inject,
            self.split,
            self.move_leases,
            self.kill_during_merges,
        ]

    def ranges(self) -> list[tuple[int, int, list[int]]]:
        """Returns the id, the leaseholder and the cells with full replicas of each range that stores a table."""
        query = """select distinct range_id, leaseholder, replicas, witnesses from meridian_catalog.table_ranges
            where leaseholder is not null order by 1"""
        cells = {f"s{store_id}": cell for cell, store_id in self.cells.store_ids().items()}
        return [
            (range_id, cells[holder], [cells[store] for store in replicas if store not in witnesses])
            for range_id, holder, replicas, witnesses in self.cells.ask(query)
        ]

    def pick(self, cells: list[int]) -> int:
        """Uses one random number however many cells there are, so that timing does not change the seed's later choices."""
        return cells[int(self.random.random() * len(cells))]

    def leaseholder(self) -> int:
        return self.pick([holder for _, holder, _ in self.ranges()] or list(self.cells.cells))

    def any_cell(self) -> int:
        return self.leaseholder() if self.random.random() < 0.5 else self.pick(list(self.cells.cells))

    @contextmanager
    def stopped(self, *cells: int, how: signal.Signals = signal.SIGKILL) -> Iterator[None]:
        self.cells.stop(*cells, how=how)
        yield
        self.cells.restart(*cells)
        self.cells.await_ready()

    def kill(self) -> None:
        with self.stopped(self.leaseholder()):
            self.clients.await_commits()

    def outage(self) -> None:
        self.cells.await_replicated()
        with self.stopped(*self.random.choice(self.cells.layout.outages)):
            self.clients.await_commits()

    def recover_from_witness(self) -> None:
        """One region returns as the other fails, so only the witness's log has the newest commits."""
        first, second = self.random.sample(self.cells.layout.outages, 2)
        self.cells.await_replicated()
        self.cells.stop(*first)
        self.clients.await_commits()
        with self.stopped(*second):
            self.cells.restart(*first)
            self.clients.await_commits()

    def kill_all(self) -> None:
        with self.stopped(*self.cells.cells):
            pass

    def drain(self) -> None:
        with self.stopped(self.any_cell(), how=signal.SIGTERM):
            pass

    def pause(self) -> None:
        pid = self.cells.running()[self.leaseholder()]
        os.kill(pid, signal.SIGSTOP)
        time.sleep(self.random.choice(DURATIONS_S))
        os.kill(pid, signal.SIGCONT)

    def inject(self) -> None:
        kind = self.random.choice(["cut_off", "slow_disk", "failing_disk", "paused_apply"])
        store_id, seconds = self.cells.store_ids()[self.any_cell()], self.random.choice(DURATIONS_S)
        amount = ", '400 ms'" if kind == "slow_disk" else ""
        self.cells.ask(f"select meridian_inject_fault('{kind}', {store_id}, '{seconds} s'{amount})")
        time.sleep(seconds)

    def split(self) -> None:
        for table, key in self.random.sample(SPLIT_POINTS, 3):
            self.cells.ask(f"alter table {table} split at values ({key}) with expiration now() + interval '2 s'")

    def split_and_merge(self, poll_s: float = 2) -> None:
        before, started = self.cells.counters()["merges"], time.monotonic()
        self.split()

        def have_merged() -> bool:
            self.clients.activity = 0.5 ** ((time.monotonic() - started) / COOLING_S)
            return self.cells.counters()["merges"] > before

        until("ranges merge", have_merged, HEAL_TIMEOUT_S, poll_s)
        self.clients.activity = 1

    def kill_during_merges(self) -> None:
        """The driver orders several merges at once, so others are likely to be under way when the first one ends."""
        victim = self.any_cell()
        self.split()
        self.split_and_merge(poll_s=0.1)
        with self.stopped(victim):
            pass

    def move_leases(self) -> None:
        """Pins leases to one cell after another, until the placement driver has moved one."""
        before, random = self.cells.counters()["leases_transferred"], Random(self.random.random())

        def has_moved() -> bool:
            store_id, ranges = self.cells.store_ids()[random.choice(list(self.cells.cells))], self.ranges()[::2]
            # A range may have been merged away, or have no voter in that cell.
            for range_id, _, _ in ranges:
                with suppress(Failure):
                    self.cells.administer("pin", str(store_id), "--range", str(range_id))
            time.sleep(PINNED_S)
            self.clients.await_commits(50)
            for range_id, _, _ in ranges:
                with suppress(Failure):
                    self.cells.administer("unpin", "--range", str(range_id))
            return self.cells.counters()["leases_transferred"] > before

        until("a lease moves", has_moved, HEAL_TIMEOUT_S)

    def move_replicas(self) -> None:
        replaceable = self.cells.layout.replaceable
        cell = self.pick([cell for _, _, cells in self.ranges() for cell in cells if cell in replaceable] or list(replaceable))
        store_id = self.cells.store_ids()[cell]

        def is_decommissioned() -> bool:
            try:
                self.cells.administer("decommission", str(store_id))
            except Failure as refusal:
                # The registry learns only with a later heartbeat that a cell has recovered from the previous fault.
                if "wait for one to recover" in str(refusal):
                    return False
                raise
            return True

        until("a cell can take the replicas", is_decommissioned, HEAL_TIMEOUT_S, poll_s=1)
        self.cells.decommissioned.append(store_id)
        self.cells.stop(cell)
        self.cells.replace(cell)

    def damage_file(self) -> None:
        """Overwrites some bytes of an SST in a running cell, and waits until the cell is rid of the file."""
        self.cells.await_replicated()
        before, random = self.cells.counters()["files_damaged"], Random(self.random.random())

        # A compaction or a move can delete the file before anything reads the damage.
        for _ in range(DAMAGE_ATTEMPTS_MAX):
            with suppress(FileNotFoundError):
                if files := self.load_ballast():
                    self.overwrite(random.choice(files), random)
            if self.cells.counters()["files_damaged"] > before:
                self.cells.await_replicated()
                return
        raise Failure("no cell has noticed a damaged file")

    def overwrite(self, path: Path, random: Random) -> None:
        with path.open("r+b") as file:
            file.seek(int(path.stat().st_size * random.uniform(0, 0.8)))
            file.write(b"damage")

        # The store can take long to unlink a file that it has dropped.
        log = self.cells.home / f"{path.relative_to(self.cells.home).parts[0]}.log"
        dropped = re.compile(rf"a damaged file is gone.*{re.escape(str(path))}\b")
        until(f"the damaged file {path} is dropped", lambda: not path.exists() or dropped.search(log.read_text()), HEAL_TIMEOUT_S)

    def load_ballast(self) -> list[Path]:
        """Returns the SSTs that the cells have written for the new rows."""
        earlier = set(self.cells.home.glob(SSTS_OF_VERSIONS))
        rows = f"generate_series({self.ballast_rows + 1}, {self.ballast_rows + BALLAST_ROWS}) id"
        self.cells.ask(f"insert into ballast select id, {BALLAST_VALUE} from {rows} on conflict do nothing")
        self.ballast_rows += BALLAST_ROWS
        self.clients.await_commits()
        return sorted(set(self.cells.home.glob(SSTS_OF_VERSIONS)) - earlier)

    def check_ballast(self, database: str) -> None:
        intact = self.cells.value(f"select count(*) from ballast where value = {BALLAST_VALUE}", database)
        if intact != self.ballast_rows:
            raise Failure(f"rows of a damaged file are lost\n{database} has {intact} of {self.ballast_rows}")
