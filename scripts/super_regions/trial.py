"""The state and the checks that all cases share."""

import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import psycopg
from backup import markers
from backup.bank import DATABASE, Bank

from cluster import Cluster, Failure, until

from .layouts import NEIGHBOUR, SUPER_REGION

# Between two faults.
TRANSFERS = 30


@dataclass
class Checks:
    """Records failed checks and goes on, so that one run shows all faults."""

    failed: list[str] = field(default_factory=list)

    @contextmanager
    def that(self, claim: str) -> Iterator[None]:
        started = time.monotonic()
        try:
            yield
        except (Failure, psycopg.Error) as error:
            self.failed.append(claim)
            print(f"FAIL {claim}: {type(error).__name__}: {error}")
        else:
            print(f"ok   {claim}, in {time.monotonic() - started:.0f} s")


def expect(actual: object, wanted: object) -> None:
    if actual != wanted:
        raise Failure(f"wanted {wanted!r}, got {actual!r}")


def holds(path: Path, marker: str) -> bool:
    # A compaction may have removed the file.
    with suppress(FileNotFoundError, IsADirectoryError):
        return markers.has(path.read_bytes(), marker)
    return False


@dataclass
class Trial:
    cluster: Cluster
    bank: Bank
    checks: Checks

    def ask(self, statement: str, region: str = NEIGHBOUR) -> list[tuple[Any, ...]]:
        return self.cluster.ask(statement, DATABASE, region)

    def expect_refusal(self, statement: str, region: str, code: str) -> None:
        try:
            self.ask(statement, region)
        except psycopg.Error as error:
            if error.sqlstate != code:
                raise
        else:
            raise Failure(f"{region} accepts: {statement}")

    def cells_in(self, region: str) -> list[int]:
        return [cell for cell, its in self.cluster.cells.items() if its == region]

    def await_placement(self) -> None:
        moving = "select domicile, placement from meridian_catalog.ranges where placement <> 'it lies where it should'"
        try:
            until("all replicas are in place", lambda: not self.ask(moving))
        except Failure as failure:
            raise Failure(f"{failure}: {self.ask(moving)}") from None

    def check_bank(self) -> None:
        """The clients must have stopped."""
        with self.checks.that(f"none of {self.bank.acknowledged()} acknowledged transfers is lost, and the balances add up"):
            second = int(time.time()) + 1
            until("the second has passed", lambda: time.time() > second)
            self.bank.check(self.cluster, DATABASE, second)

    def regions_with(self, marker: str) -> set[str]:
        files = {cell: (self.cluster.home / self.cluster.name(cell)).rglob("*") for cell in self.cluster.cells}
        return {region for cell, region in self.cluster.cells.items() if any(holds(path, marker) for path in files[cell])}

    def expect_stored_in(self, marker: str, regions: Sequence[str]) -> None:
        """The files of exactly these regions hold the marker, and no log does."""
        with suppress(Failure):
            until("all replicas have the row", lambda: self.regions_with(marker) >= set(regions))
        expect(self.regions_with(marker), set(regions))
        expect([log.name for log in self.cluster.logs() if holds(log, marker)], [])

    def await_verdict(self, verdict: str) -> None:
        """Waits until a report gives this verdict, both for the database and for the super region."""
        summary: dict[str, Any] = {}

        def has_verdict() -> bool:
            summary.update(self.ask("select meridian_residency_report()->'summary'")[0][0])
            return summary["verdict"] == verdict and {"name": SUPER_REGION, "verdict": verdict} in summary["super_regions"]

        try:
            until(f"the verdict is {verdict}", has_verdict, poll_s=5)
        except Failure as failure:
            raise Failure(f"{failure}: {summary['super_regions']}, {summary['findings']}") from None
