"""One seed's run: faults, a disaster, its repair, and restores to times before and after the disaster."""

import math
import time
from collections import Counter
from dataclasses import dataclass
from datetime import UTC, datetime
from random import Random

from cluster import Failure, until

from .cells import HEAL_TIMEOUT_S, Cells, Disaster
from .clients import SCHEMA, Clients, read_state
from .faults import BALLAST_SCHEMA, Faults
from .history import History, State

# A commit's timestamp can differ from the wall clock by the cells' maximum clock offset.
CLOCK_OFFSET_S = 0.25
REQUIRED_COUNTERS = ("splits", "merges", "snapshots_sent", "leases_taken_over", "files_damaged")


@dataclass(frozen=True)
class Effort:
    client_period_s: float
    # A round has each kind of fault once. Without any rounds, only the basic faults occur.
    rounds: int


def timestamp(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).isoformat()


class Scenario:
    def __init__(self, cells: Cells, seed: int, effort: Effort) -> None:
        self.cells, self.random, self.effort = cells, Random(seed), effort
        self.started = time.monotonic()
        self.reached = Counter[str]()

    def say(self, step: str) -> None:
        print(f"{datetime.now(UTC):%T} {time.monotonic() - self.started:4.0f} s  {step}")

    def run(self) -> None:
        disaster = self.random.choice(self.cells.layout.disasters)
        self.create_database()
        clients = self.new_clients(read_state(self.cells))
        faults = Faults(self.cells, clients, Random(self.random.random()))

        first_time = time.time()
        self.run_faults(clients, faults)
        clients.history.check(read_state(self.cells))
        faults.check_ballast("app")
        self.compare_replicas()

        # The comparison has shown that every replica has all commits so far.
        replicated_time, store_ids = time.time(), self.cells.store_ids()
        last_time = self.cause(disaster, clients)
        self.repair(disaster, [store_ids[cell] for cell in disaster.lost])
        repaired = self.check_repaired(disaster, clients.history, replicated_time)

        self.say("transactions after the repair")
        later = self.new_clients(repaired)
        with later.running():
            later.await_commits(5)
        later.history.check(read_state(self.cells))
        self.check_restore("after_repair", later.history, self.await_backup())
        self.check_restore("before_disaster", clients.history, last_time)
        for number in range(self.effort.rounds):
            self.check_restore(f"during_faults_{number}", clients.history, self.random.uniform(first_time, last_time))
        faults.check_ballast("after_repair")

        self.compare_replicas()
        self.check_coverage(clients.history)

    def new_clients(self, initial: State) -> Clients:
        return Clients(self.cells, Random(self.random.random()), initial, self.effort.client_period_s)

    def create_database(self) -> None:
        bucket = self.cells.home / "bucket"
        bucket.mkdir()
        for statement in (
            *(f"alter database app {clause}" for clause in self.cells.layout.goal),
            f"{BALLAST_SCHEMA}; {SCHEMA}",
            "alter table accounts split at values (0)",
            f"create backup location main at 'file://{bucket}'",
            "create backup schedule continuous for database app into location main with log_every = '2 s'",
        ):
            self.cells.ask(statement)
        self.cells.await_replicated()
        self.await_backup()

    def run_faults(self, clients: Clients, faults: Faults) -> None:
        deck = (faults.basic() + faults.further()) * self.effort.rounds or faults.basic()
        self.random.shuffle(deck)
        with clients.running():
            for fault in deck:
                clients.await_commits()
                self.say(fault.__name__.replace("_", " "))
                fault()
                self.cells.check_health()
            clients.await_commits()

    def cause(self, disaster: Disaster, clients: Clients) -> float:
        """Returns a time that the backup covers, and before which the lagging cells have missed commits."""
        self.say(str(disaster))
        with clients.running():
            self.cells.stop(*disaster.lagging)
            clients.await_commits(5)
            covered = self.await_backup()
            self.cells.stop(*disaster.lost)
        self.cells.restart(*disaster.lagging)
        return covered

    def repair(self, disaster: Disaster, lost_store_ids: list[int]) -> None:
        self.say("repair")
        command = ["repair", "--lost", ",".join(map(str, lost_store_ids + self.cells.decommissioned)), "--yes"]
        command += ["--accept-loss"] if disaster.lagging else []

        # The manual says to repeat the command. It fails while the survivors are still starting.
        def is_repaired() -> bool:
            try:
                self.cells.administer(*command)
            except Failure as error:
                self.say(str(error).splitlines()[-1])
                return False
            return True

        until("the repair succeeds", is_repaired, poll_s=2)
        self.cells.replace(*disaster.lost)

    def check_repaired(self, disaster: Disaster, history: History, replicated_time: float) -> State:
        state = read_state(self.cells)
        if disaster.lagging:
            history.check_bounds(state, replicated_time)
            self.reached["commits_lost_by_repair"] = len(history.missing_from(state))
        else:
            history.check(state)
        return state

    def await_backup(self) -> float:
        """Waits until a restore can include every commit so far, and returns the time to restore to."""
        now = time.time() + CLOCK_OFFSET_S
        covered = f"select last_restorable from meridian_catalog.backup_status where last_restorable >= '{timestamp(now)}'"
        found: list[tuple[datetime, ...]] = []

        def is_covered() -> bool:
            found.extend(self.cells.ask(covered))
            return bool(found)

        try:
            until("the backup catches up", is_covered, HEAL_TIMEOUT_S, poll_s=2)
        except Failure as error:
            error.add_note(str(self.cells.ask("select held_back_by, error from meridian_catalog.backup_status")))
            raise
        return found[0][0].timestamp()

    def check_restore(self, name: str, history: History, moment: float) -> None:
        self.say(f"restore {name}")
        self.cells.ask(
            f"restore database app from location main as of system time '{timestamp(moment)}' with new_db_name = '{name}'"
        )
        history.check(read_state(self.cells, name), moment - CLOCK_OFFSET_S, moment + CLOCK_OFFSET_S)

    def compare_replicas(self) -> None:
        self.say("compare replicas")
        self.cells.await_replicated()
        self.cells.check_health()
        self.cells.compare_replicas()

    def check_coverage(self, history: History) -> None:
        counters = self.cells.counters()
        self.reached.update({name: counters[name] for name in REQUIRED_COUNTERS})
        if self.effort.rounds:
            self.reached["leases_transferred"] = counters["leases_transferred"]
        self.reached["updates_in_cell"] = counters["in_cell"]
        self.reached["commits"] = len(history.acknowledged_before(math.inf))
        self.say(", ".join(f"{name} {count}" for name, count in self.reached.items()))
        if missed := [name for name, count in self.reached.items() if not count]:
            raise Failure(f"the run has never reached: {', '.join(missed)}")
