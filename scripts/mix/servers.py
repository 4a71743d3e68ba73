"""Seven cells as processes of their own, each with a router, and one PostgreSQL."""

import errno
import os
import select
import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from urllib.request import urlopen

import psycopg
from psycopg.rows import TupleRow

from .script import HOMES, ROLE, THIRD_REGION

Client = psycopg.Connection[TupleRow]

SCRIPTS = Path(__file__).resolve().parent.parent
# Cells are numbered from 1, as in three-cells.sh.
REGIONS = dict(enumerate([*HOMES * 3, THIRD_REGION], 1))
SPLIT_BYTES = 300_000
MERGE_AFTER_S = 2
LOCATION = "folders"
CONNECT_TIMEOUT_S = 30
EXIT_TIMEOUT_S = 60
POSTGRES_SETTINGS = ["max_prepared_transactions = 4", "fsync = off", "jit = off", "timezone = 'UTC'", "shared_buffers = '256MB'"]


class Failure(Exception):
    """Meridian has done something wrong. The first line says what, in words that stay the same while a script is reduced."""


def without_holes(path: Path) -> bytes:
    """A journal is mostly one hole of 64 MiB."""
    parts: list[bytes] = []
    end = 0
    with path.open("rb") as file:
        while True:
            try:
                start = os.lseek(file.fileno(), end, os.SEEK_DATA)
                end = os.lseek(file.fileno(), start, os.SEEK_HOLE)
            except OSError as error:
                if error.errno != errno.ENXIO:
                    raise
                return b"".join(parts)
            parts.append(os.pread(file.fileno(), end - start, start))


class Servers:
    def __init__(self, binary: Path, work: Path, base_port: int) -> None:
        self.binary, self.base_port = binary.resolve(), base_port
        self.cells, self.postgres_home, self.backups = work / "cells", work / "postgres", work / "backups"
        self.environment = os.environ | {
            "MERIDIAN": str(self.binary),
            "BASE_PORT": str(base_port),
            "ROUTER": "none",
            "CELL_REGIONS": " ".join(REGIONS.values()),
            "CELL_ARGS": f"--split-bytes {SPLIT_BYTES} --merge-after {MERGE_AFTER_S} {os.environ.get('CELL_ARGS', '')}",
        }

    def script(self, name: str, task: str, folder: Path) -> None:
        subprocess.run(
            [SCRIPTS / name, task, folder], env=self.environment, check=True, stdout=subprocess.DEVNULL, process_group=0
        )

    def start(self) -> None:
        """Both begin empty."""
        self.stop()
        for folder in self.cells, self.postgres_home, self.backups:
            shutil.rmtree(folder, ignore_errors=True)
        self.start_cells()

        self.postgres_home.mkdir()
        shutil.copy(self.cells / "password", self.postgres_home)
        for end in "crt", "key":
            shutil.copy(self.cells / f"certs/cell1/node.{end}", self.postgres_home / f"server.{end}")
        self.script("bench-postgres.sh", "alone", self.postgres_home)
        with self.postgres("postgres") as client:
            for setting in POSTGRES_SETTINGS:
                client.execute(f"alter system set {setting}")
        for task in "stop", "alone":
            self.script("bench-postgres.sh", task, self.postgres_home)

        for client in self.postgres("postgres"), self.meridian(1, "app"):
            with client:
                client.execute(f"create role {ROLE}")

        with self.meridian(1, "app") as client:
            for region in sorted(set(REGIONS.values())):
                (self.backups / region).mkdir(parents=True)
                client.execute(f"create backup location {LOCATION} for region '{region}' at 'file://{self.backups / region}'")

    def start_cells(self) -> None:
        """Starts those that do not run, and waits until all are ready."""
        try:
            self.script("three-cells.sh", "start", self.cells)
        except subprocess.CalledProcessError as error:
            raise Failure("a cell does not come up") from error

    def stop(self) -> None:
        for cell in REGIONS:
            self.end(cell, signal.SIGKILL)
        if self.postgres_home.exists():
            self.script("bench-postgres.sh", "stop", self.postgres_home)

    def process_id(self, cell: int) -> int | None:
        # The file is empty for a moment while the cell is started again.
        with suppress(OSError, ValueError):
            pid = int((self.cells / f"cell{cell}.pid").read_text())
            if f"{self.cells}/certs" in Path(f"/proc/{pid}/cmdline").read_text():
                return pid
        return None

    def end(self, cell: int, how: signal.Signals) -> None:
        """Returns when the process has let go of its store."""
        if pid := self.process_id(cell):
            with open(os.pidfd_open(pid)) as process:
                os.kill(pid, how)
                if not select.select([process], [], [], EXIT_TIMEOUT_S)[0]:
                    raise Failure(f"a cell does not end\ncell{cell}, {EXIT_TIMEOUT_S} s after {how.name}")

    def url(self, port: int, database: str) -> str:
        password = (self.cells / "password").read_text().strip()
        return f"postgresql://root:{password}@127.0.0.1:{self.base_port + port}/{database}?sslmode=disable"

    def connect(self, port: int, database: str) -> Client:
        return psycopg.connect(
            self.url(port, database), autocommit=True, prepare_threshold=None, connect_timeout=CONNECT_TIMEOUT_S
        )

    def meridian(self, cell: int, database: str) -> Client:
        return self.connect(20 + cell, database)

    def postgres(self, database: str) -> Client:
        return self.connect(31, database)

    def counter(self, name: str) -> int:
        """The sum of a metric over the cells, which must all run."""
        total = 0.0
        for cell in REGIONS:
            with urlopen(f"http://127.0.0.1:{self.base_port + 10 + cell}/metrics") as page:
                total += sum(float(line.split()[-1]) for line in page.read().decode().splitlines() if line.startswith(name))
        return int(total)

    def administer(self, *task: str) -> bool:
        cells = ",".join(f"127.0.0.1:{self.base_port + cell}" for cell in REGIONS)
        command = [str(self.binary), "cell", *task, "--join", cells, "--certs", str(self.cells / "certs/admin")]
        return subprocess.run(command, capture_output=True, check=False).returncode == 0

    def files(self, since: float) -> Iterator[tuple[Path, str | None, bytes]]:
        """What the cells have written since then, with its region. A log has none, because logs are gathered."""
        for cell, region in REGIONS.items():
            log = self.cells / f"cell{cell}.log"
            yield log, None, log.read_bytes()
            for folder, _, names in os.walk(self.cells / f"cell{cell}"):
                for path in (Path(folder, name) for name in names):
                    # A compaction may have removed it.
                    with suppress(FileNotFoundError):
                        if path.stat().st_mtime >= since:
                            yield path, region, without_holes(path)
