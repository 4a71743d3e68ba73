"""Cells as processes of their own, each with a router, as scripts/three-cells.sh starts them."""

import os
import re
import select
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from random import choice
from typing import Any
from urllib.request import urlopen

import psycopg
from psycopg.rows import TupleRow

from .bucket import LOOPBACK, POLL_S, Failure, until

Client = psycopg.Connection[TupleRow]

SCRIPTS = Path(__file__).resolve().parent.parent
CONNECT_TIMEOUT_S = 30
ANSWER_TIMEOUT_S = 120
EXIT_TIMEOUT_S = 60
# Classes of SQLSTATE that a kill or a conflict explains: connections, rolled back transactions, and shutdowns.
PASSING = ("08", "40", "57P")


def passes(error: psycopg.Error) -> bool:
    return error.sqlstate.startswith(PASSING) if error.sqlstate else isinstance(error, psycopg.OperationalError)


class Cluster:
    def __init__(self, binary: Path, home: Path, base_port: int, regions: list[str], cell_arguments: str) -> None:
        self.home, self.base_port = home, base_port
        # The region of each cell. They are numbered from 1.
        self.cells = dict(enumerate(regions, 1))
        self.environment = os.environ | {
            "MERIDIAN": str(binary),
            "BASE_PORT": str(base_port),
            "ROUTER": "none",
            "CELL_REGIONS": " ".join(regions),
            "CELL_ARGS": f"{cell_arguments} {os.environ.get('CELL_ARGS', '')}",
        }

    def start(self) -> None:
        """Starts those that do not run, and waits until all are ready."""
        command = [str(SCRIPTS / "three-cells.sh"), "start", str(self.home)]
        if subprocess.run(command, env=self.environment, check=False, stdout=subprocess.DEVNULL, process_group=0).returncode:
            raise Failure("a cell does not come up")

    def process_id(self, cell: int) -> int | None:
        # The file is empty for a moment while the cell is started again.
        with suppress(OSError, ValueError):
            pid = int((self.home / f"cell{cell}.pid").read_text())
            if f"{self.home}/certs" in Path(f"/proc/{pid}/cmdline").read_text():
                return pid
        return None

    def kill(self, *cells: int) -> None:
        """Returns when the processes have let go of their stores."""
        for pid in filter(None, map(self.process_id, cells)):
            with open(os.pidfd_open(pid)) as process:
                os.kill(pid, signal.SIGKILL)
                if not select.select([process], [], [], EXIT_TIMEOUT_S)[0]:
                    raise Failure(f"process {pid} does not end")

    def url(self, cell: int, database: str) -> str:
        password = (self.home / "password").read_text().strip()
        return f"postgresql://root:{password}@{LOOPBACK}:{self.base_port + 20 + cell}/{database}?sslmode=disable"

    def connect(self, database: str, region: str | None = None) -> Client:
        """To any router that runs, or to one of that region."""
        cells = [cell for cell, its in self.cells.items() if region in (None, its)]
        url = self.url(choice([cell for cell in cells if self.process_id(cell)] or cells), database)
        return psycopg.connect(url, autocommit=True, prepare_threshold=None, connect_timeout=CONNECT_TIMEOUT_S)

    def ask(self, statement: str, database: str = "app", region: str | None = None) -> list[tuple[Any, ...]]:
        """Runs a statement that may be repeated, until a router answers it."""
        end = time.monotonic() + ANSWER_TIMEOUT_S
        while True:
            try:
                with self.connect(database, region) as client:
                    cursor = client.execute(statement)
                    return cursor.fetchall() if cursor.description else []
            except psycopg.Error as error:
                if not passes(error) or time.monotonic() > end:
                    raise
            time.sleep(POLL_S)

    def value(self, query: str, database: str = "app") -> Any:
        """The first column of the first row, if there is one."""
        return next((row[0] for row in self.ask(query, database)), None)

    def metric(self, name: str) -> list[float]:
        """Its values in all processes, under all labels."""
        values: list[float] = []
        for cell in self.cells:
            with urlopen(f"http://{LOOPBACK}:{self.base_port + 10 + cell}/metrics") as page:
                values += map(float, re.findall(rf"^{name}(?:{{.*}})? (\S+)$", page.read().decode(), re.MULTILINE))
        return values

    def memory_bytes(self) -> list[int]:
        """What each process has resident, without mapped files."""
        statuses = (Path(f"/proc/{self.process_id(cell)}/status").read_text() for cell in self.cells)
        return [int(status.partition("RssAnon:")[2].split()[0]) << 10 for status in statuses]

    def logs(self) -> list[Path]:
        return sorted(self.home.glob("*.log"))

    def check_health(self) -> None:
        if ended := [cell for cell in self.cells if not self.process_id(cell)]:
            raise Failure(f"cells have ended by themselves: {ended}")
        for log in self.logs():
            if panic := re.search(r"panicked at.*\n.*", log.read_text()):
                raise Failure(f"{log.name}: {panic[0]}")


@contextmanager
def running(binary: Path, home: Path, base_port: int, regions: list[str], cell_arguments: str = "") -> Iterator[Cluster]:
    cluster = Cluster(binary, home, base_port, regions, cell_arguments)
    try:
        cluster.start()
        live = "select count(*) from meridian_catalog.cells where state = 'live'"
        until("all cells are live", lambda: cluster.value(live) == len(regions))
        yield cluster
    finally:
        cluster.kill(*cluster.cells)
