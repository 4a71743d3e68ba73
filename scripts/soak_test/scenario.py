"""One run: periods of one fault each under all workloads, and then the final checks."""

import re
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from random import Random

import psycopg
from backup import markers
from backup.bank import DATABASE, Bank
from backup.location import await_restorable, status
from purge.trial import Trial
from replication.servers import Postgres
from super_regions.layouts import DEFAULT, HOME, MEMBERS, NEIGHBOUR, OUTSIDER, SUPER_REGION
from super_regions.trial import Checks, expect

from cluster import TRANSIENT, Client, until

from . import border, copies
from .activities import Activities, must_fail, say
from .cells import SPARED, Cells
from .faults import Fault, Faults
from .memory import Memory, fill_caches
from .orders import Orders, compare_stores
from .retention import Purges, Sessions

# A period lasts longer if some workload has not advanced by then.
PERIOD_S = 90
FAULT_DURATIONS_S = (2, 5, 12, 25)
PROGRESS_TIMEOUT_S = 300
# With these pauses, an unoptimised build needs about one core.
TRANSFER_PAUSE_S, SESSION_PAUSE_S, CHANGE_PAUSE_S, REPORT_PAUSE_S = 2, 1, 20, 15
# A shorter run ends before memory has settled, and before a purge has waited for `--collect-after`.
STEADY_MINUTES_MIN = 45
# Besides the transient errors: another schema change or purge is running.
EXPECTED_SQLSTATES = (*TRANSIENT, "55006")


class Scenario:
    def __init__(self, cells: Cells, postgres: Postgres, work: Path, seed: int, checks: Checks) -> None:
        self.cells, self.checks, self.random = cells, checks, Random(seed)
        self.faults, self.activities = Faults(cells, Random(seed)), Activities()

        say("the bank, order entry and expiry")
        self.bank = Bank(cells, seed, DEFAULT.client_regions(), DEFAULT.definition)
        self.orders = Orders(cells, work / "orders.log")
        self.sessions = Sessions(cells, Random(seed))
        self.purges = Purges(Trial(cells, work / "clock-ahead"))

        say("the subscriber and the backup schedule")
        self.subscriber = copies.Subscriber(cells, postgres)
        self.sites = copies.start_backups(cells, work / "sites")
        await_restorable(cells, DATABASE, int(time.time()))

        # The outsider's client updates accounts in all regions, so its own statements may fetch their markers, but no others.
        owners, notes = zip(*(self.bank.markers[region] for region in MEMBERS), strict=True)
        self.confined = [*owners, *notes, self.sessions.marker]
        self.tap = border.Tap(work / "tap", [*notes, self.sessions.marker])
        fill_caches(cells)
        self.orders.warm_up()
        self.memory = Memory(cells)

    def run(self, minutes: float) -> None:
        with self.activities:
            self.start_activities()
            end = time.monotonic() + 60 * minutes
            for number, fault in enumerate(self.faults.sequence(), 1):
                with self.checks.that(
                    f"period {number}: transfers commit during its fault, and every workload advances after it"
                ):
                    self.run_period(fault, min(end, time.monotonic() + PERIOD_S))
                # The first two periods have a kill and a partition.
                if number >= 2 and time.monotonic() >= end:
                    break

        say("the final checks")
        self.check_load(minutes)
        self.check_data()
        self.check_cells()
        self.check_files()

    def start_activities(self) -> None:
        bank, start, stop = self.bank, self.activities.start, self.activities.stop

        def start_client(name: str, region: str, action: Callable[[Client], None], pause_s: float) -> None:
            start(name, partial(bank.repeat, region, action, pause_s, stop), 1)

        for region in bank.regions:
            start_client(f"transfers in {region}", region, partial(bank.transfer, region), TRANSFER_PAUSE_S)
        start_client("schema changes", HOME, bank.change_schema, CHANGE_PAUSE_S)
        start_client("sessions", NEIGHBOUR, self.sessions.insert, SESSION_PAUSE_S)
        start_client("reports", NEIGHBOUR, compare_stores, REPORT_PAUSE_S)
        start("order entry", partial(self.orders.enter, stop), 1)
        start("purges", self.purges.advance, 10)

        start("memory", self.memory.sample, 2)
        start("tap", self.tap.read, 5)
        start("search abroad", partial(border.check_abroad, self.cells, self.confined), 180)

    def progress(self) -> dict[str, Callable[[], float]]:
        """Returns a growing number for each workload."""
        return {
            **{f"transfers in {region}": partial(self.transfers_in, region) for region in self.bank.regions},
            "orders": self.orders.entered,
            "schema changes": lambda: self.bank.changes,
            "expired rows": self.sessions.expired,
            "columnar rows": lambda: self.cells.counters()["columnar_rows_read"],
            "subscriber": self.subscriber.transfers,
            "backup": lambda: status(self.cells, DATABASE).seconds().stop,
        }

    def transfers_in(self, region: str) -> int:
        return int(self.cells.value(f"select count(*) from transfers where meridian_region = '{region}'", DATABASE))

    def run_period(self, fault: Fault, end: float) -> None:
        duration_s = self.random.choice(FAULT_DURATIONS_S)
        self.await_replicated()
        with fault as name:
            say(f"{name}, for at least {duration_s} s")
            time.sleep(duration_s)
            self.bank.await_transfers(3)

        measures = self.progress()
        before = {name: measure() for name, measure in measures.items()}
        time.sleep(max(0, end - time.monotonic()))

        def advance(name: str) -> float:
            return max(0, measures[name]() - before[name])

        advances: dict[str, float] = {}

        def have_advanced() -> bool:
            advances.update({name: advance(name) for name in measures if not advances.get(name)})
            return all(advances.values())

        try:
            until("every workload advances", have_advanced, PROGRESS_TIMEOUT_S, poll_s=3)
        finally:
            say(f"     {', '.join(f'{name} +{count}' for name, count in advances.items())}; {self.memory.latest()}")
        self.cells.check_health()

    def await_replicated(self) -> None:
        lacking = "select count(*) from meridian_catalog.ranges where state <> 'ok'"
        until("all ranges are fully replicated", lambda: self.cells.value(lacking) == 0, PROGRESS_TIMEOUT_S, poll_s=2)

    def check_load(self, minutes: float) -> None:
        that = self.checks.that
        with that("clients have met only errors that a fault explains, and rows and columns gave the same reports"):
            self.activities.check()
            self.check_sqlstates()
            with suppress(psycopg.errors.DivisionByZero):
                copies.database_of(self.cells, DATABASE).run("select 1 / 0")
            with must_fail("a division by zero", "22012"):
                self.check_sqlstates()

        self.memory.show()
        if minutes < STEADY_MINUTES_MIN:
            print(f"skip level memory and a whole purge under load need a run of {STEADY_MINUTES_MIN} minutes")
            return
        with that("memory is level"):
            self.memory.check()
        with that(f"{len(self.purges.purged)} purges have completed under load"):
            expect(bool(self.purges.purged), True)

    def check_sqlstates(self) -> None:
        """Order entry starts again after any failed request, so its routers must say which errors they have sent."""
        pages = "\n".join(self.cells.http_get(cell, "/metrics") for cell in SPARED)
        sqlstates = re.findall(r'^meridian_sql_errors_total\S*sqlstate="(\w+)"', pages, re.MULTILINE)
        expect([code for code in sqlstates if not code.startswith(EXPECTED_SQLSTATES)], [])

    def check_data(self) -> None:
        cells, bank, that = self.cells, self.bank, self.checks.that
        with that(f"{len(self.sessions.brief)} rows have expired, and {len(self.sessions.lasting)} others have stayed"):
            self.sessions.check()

        second = int(time.time()) + 1
        until("the second has passed", lambda: time.time() > second)
        with that(f"the ledger has all {bank.acknowledged()} acknowledged transfers, after {bank.changes} schema changes"):
            bank.check(cells, DATABASE, second)
        with that("order entry is consistent, and so are its indexes"):
            self.orders.check(DATABASE)
            expect([row for row in cells.ask("check table tpcc.customer, tpcc.orders", DATABASE) if row[4]], [])
        with that("the subscriber equals the database"):
            self.subscriber.check()
        with that("a restore equals the database"):
            copies.restore(cells, second)
            copies.check_restored(cells)
            bank.check(cells, copies.RESTORED, second)

        with that("the checks notice a transfer and an order line that are deleted from the restore"):
            lost = next(number for number, transfer in bank.transfers.items() if transfer.acknowledged_at)
            cells.ask(f"delete from transfers where id = {lost}", copies.RESTORED)
            cells.ask("delete from tpcc.order_line where (ol_w_id, ol_d_id, ol_o_id, ol_number) = (1, 1, 1, 1)", copies.RESTORED)
            with must_fail("a lost transfer", "are missing"):
                bank.check(cells, copies.RESTORED, second)
            with must_fail("a lost order line", "not consistent"):
                self.orders.check(copies.RESTORED)

    def check_cells(self) -> None:
        cells, that = self.cells, self.checks.that
        with that("the replicas agree, and no cell has failed an assertion"):
            self.await_replicated()
            before = cells.counters()["ranges_compared"]
            cells.compare_replicas()
            counters = cells.counters()
            print(f"     {counters['ranges_compared'] - before} ranges compared now, and {before} during the load")
            expect(counters["ranges_compared"] > before and counters["leases_taken_over"] > 0, True)
            expect([name for name in ("replica_differences", "assertions_failed", "files_damaged") if counters[name]], [])
            cells.check_health()

        with that(f"no message has taken a marker to {OUTSIDER}"):
            self.tap.check()
            cells.ask("select token from sessions", DATABASE, OUTSIDER)
            with must_fail("a query from abroad", "markers were sent"):
                self.tap.check()
        with that("each backup site holds its own markers, and no others"):
            markers.check(self.sites, {SUPER_REGION: self.confined, OUTSIDER: self.bank.markers[OUTSIDER]})
        with that(f"no marker is in {OUTSIDER} before the last purge"):
            border.check_abroad(cells, self.confined)

        # This comes last, because it steps the clocks.
        with that("the last purge completes"):
            self.purges.finish()
            cells.check_health()

    def check_files(self) -> None:
        self.cells.kill_all()
        with self.checks.that(f"markers are in the files of all members, and not in {OUTSIDER} or a log"):
            border.check_files(self.cells, self.confined, self.bank.markers[OUTSIDER])
        with self.checks.that(f"no file holds the expired markers of {len(self.purges.purged)} purges"):
            self.purges.check_files()
