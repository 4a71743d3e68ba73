"""A cluster whose clocks can skip the wait for `--collect-after`, and the purges that run on it."""

import os
import re
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, fields, replace
from datetime import datetime
from pathlib import Path
from typing import Any
from unittest.mock import patch

from cluster import BINARY, LOOPBACK, Cluster, Failure, until

# The least that a cell accepts.
COLLECT_AFTER_S = 600
CLOCK_STEP_S = COLLECT_AFTER_S + 60
STEP_TIMEOUT_S = 300
REST_S = 4
# The protected timestamp of a pass outlasts it by an hour.
PASS_HOLD_S = 3660


def expect(what: str, found: object, expected: object) -> None:
    if found != expected:
        raise Failure(f"{what}\nexpected {expected}, found {found}")
    print(f"ok   {what}")


@dataclass(frozen=True)
class Purge:
    """A row of `meridian_catalog.purges`."""

    job_id: int
    state: str
    step: str | None
    started: datetime
    finished: datetime | None
    purged_before: datetime | None
    held_back_by: str | None
    incomplete_because: list[str] | None
    attestation: str | None

    def names(self, pattern: str) -> bool:
        """Whether the purge is incomplete for a reason that matches."""
        return self.state == "incomplete" and any(re.search(pattern, reason) for reason in self.incomplete_because or [])

    def wait_for_age(self) -> str | None:
        """The part of `held_back_by` that says until when old versions are kept."""
        wait = re.search("--collect-after[^;]*", self.held_back_by or "")
        return wait[0] if wait else None


class Trial:
    def __init__(self, cluster: Cluster, clock_file: Path) -> None:
        self.cluster, self.clock_file = cluster, clock_file
        self.ahead_s = 0
        self.skipped_waits: set[str] = set()

    def step_clocks(self, seconds: int = CLOCK_STEP_S) -> None:
        """Each process follows once most cells have the new time."""
        self.ahead_s += seconds
        self.clock_file.write_text(str(self.ahead_s))
        later = time.time() + self.ahead_s
        until("the clocks have stepped", lambda: self.cluster.value("select now()").timestamp() >= later)

    def newest(self, database: str = "app") -> Purge | None:
        columns = ", ".join(field.name for field in fields(Purge))
        query = f"select {columns} from meridian_catalog.purges where database = '{database}' order by job_id desc limit 1"
        return next((Purge(*row) for row in self.cluster.ask(query)), None)

    def is_resting(self) -> bool:
        """Whether the newest record stays the same for longer than the job takes to ask the cells again."""
        before = self.newest()
        time.sleep(REST_S)
        return self.newest() == before

    def start(self, database: str = "app") -> None:
        self.cluster.ask(f"purge database {database} with detached")

    def skip_wait(self, purge: Purge) -> None:
        """Steps the clocks once for each horizon, and only after the purge has chosen it."""
        if (wait := purge.wait_for_age()) and wait not in self.skipped_waits:
            self.skipped_waits.add(wait)
            self.step_clocks()
        # A pass that a step has overtaken, such as an automatic ANALYZE, counts as long and protects its timestamp.
        if "a job that reads a whole table" in (purge.held_back_by or "") and self.ahead_s < PASS_HOLD_S:
            self.step_clocks(PASS_HOLD_S)

    def await_purge(self, what: str, condition: Callable[[Purge], object], database: str = "app") -> Purge:
        """Fails at once if the purge ends without meeting the condition."""
        end, step = time.monotonic() + STEP_TIMEOUT_S, None
        while not ((purge := self.newest(database)) and condition(purge)):
            if time.monotonic() > end or (purge and purge.finished):
                errors = self.cluster.ask("select error from meridian_catalog.jobs where error is not null")
                raise Failure(f"{what}: it has not happened\n{purge and replace(purge, attestation=None)} {errors}")
            if purge and purge.step != step:
                end, step = time.monotonic() + STEP_TIMEOUT_S, purge.step
            if purge:
                self.skip_wait(purge)
            time.sleep(0.2)
        return purge

    def await_named(self, cell: int) -> Purge:
        """Waits until a cell that is down makes the purge incomplete."""
        cells = self.cluster.ask("select address, store_id from meridian_catalog.cells")
        (store,) = (store for address, store in cells if self.cluster.cell_at(address) == cell)
        return self.await_purge("the silent cell is named", lambda purge: purge.names(rf"cell s?{store}\b"))

    def await_end(self, database: str = "app") -> Purge:
        return self.await_purge("the purge ends", lambda purge: purge.finished, database)

    def complete(self, database: str = "app") -> Purge:
        """Waits for the running purge, which must be complete and have a genuine attestation."""
        purge = self.await_end(database)
        outcome = (purge.state, purge.incomplete_because or [], purge.purged_before)
        expect("the purge is complete", outcome, ("complete", [], purge.started))
        expect("its attestation is accepted offline", self.refusal(purge.attestation), None)
        return purge

    def purge_cell(self, cell: int) -> None:
        """Runs `meridian cell purge`, which returns when the cell has replaced its files."""
        address, certs = f"{LOOPBACK}:{self.cluster.base_port + cell}", self.cluster.home / "certs/admin"
        command: list[Any] = [BINARY, "cell", "purge", address, "--certs", certs]
        done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=STEP_TIMEOUT_S)
        if done.returncode:
            raise Failure(f"meridian cell purge has failed\n{done.stderr.strip()}")

    def refusal(self, attestation: str | None) -> str | None:
        """Returns the output of `meridian residency verify`, unless that accepts the document."""
        command: list[Any] = [BINARY, "residency", "verify", "/dev/stdin", "--ca", self.cluster.home / "certs/ca/ca.crt"]
        done = subprocess.run(command, input=attestation or "", capture_output=True, text=True, check=False)
        return done.stdout + done.stderr if done.returncode else None


@contextmanager
def trial_in(
    work: Path, regions: Sequence[str] = ("local",) * 3, arguments: str = "", left_out: str = "", has_router: bool = False
) -> Iterator[Trial]:
    """`left_out` names the steps that its purges skip."""
    clock_file = work / "clock-ahead"
    settings = {"MERIDIAN_CLOCK_AHEAD_FILE": str(clock_file)} | ({"MERIDIAN_PURGE_SKIP": left_out} if left_out else {})
    # A step of the clocks must not make a cell that is down count as lost.
    arguments += f" --collect-after {COLLECT_AFTER_S} --lost-after 86400"
    with patch.dict(os.environ, settings), Cluster(work, regions, arguments, has_router=has_router) as cluster:
        yield Trial(cluster, clock_file)
        cluster.check_health()
