"""The servers of the Python tests and benchmarks: cells as processes of their own, each with a router, and PostgreSQL beside them.

three-cells.sh and postgres.sh start the processes. MERIDIAN and BASE_PORT come from `exec_python` in lib.sh, which reserves the ports.
"""

import os
import re
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path
from random import choice
from typing import Any, Self

import psycopg
from psycopg.rows import TupleRow

Client = psycopg.Connection[TupleRow]

SCRIPTS = Path(__file__).resolve().parent
BINARY = os.environ["MERIDIAN"]
BASE_PORT = int(os.environ["BASE_PORT"])
# For a second cluster beside the first one and its PostgreSQL.
SECOND_BASE_PORT = BASE_PORT + 40
LOOPBACK = "127.0.0.1"
# Cells are numbered from 1. This is the number of the separate router, if the caller has started one.
ROUTER = 0
# Most conditions need a new session, and its log-in takes a router's time.
POLL_S = 0.5
CONNECT_TIMEOUT_S = 30
ANSWER_TIMEOUT_S = 120
EXIT_TIMEOUT_S = 60
LOG_LINES_SHOWN = 15
# The exit statuses of `meridian cell compare`.
EXIT_REPLICAS_DIFFER, EXIT_REPLICAS_MISSING = 3, 4
# Classes of SQLSTATE that a kill or a conflict explains: connections, rolled back transactions, and shutdowns.
TRANSIENT = ("08", "40", "57P")


class Failure(Exception):
    """A check has failed. The first line is the same each time that it fails, which `mix` relies on to reduce a script."""


def until(what: str, condition: Callable[[], object], seconds: float = 120, poll_s: float = POLL_S) -> None:
    """Waits for a condition, with a bound."""
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            raise Failure(f"{what}: not within {seconds:.0f} s")
        time.sleep(poll_s)


def is_transient(error: psycopg.Error) -> bool:
    return error.sqlstate.startswith(TRANSIENT) if error.sqlstate else isinstance(error, psycopg.OperationalError)


def connect(url: str, **options: Any) -> Client:
    return psycopg.connect(url, autocommit=True, prepare_threshold=None, connect_timeout=CONNECT_TIMEOUT_S, **options)


@contextmanager
def work_folder(kept: Path | None = None) -> Iterator[Path]:
    """Gives the kept folder, or a private one that is removed at the end, after SIGTERM too."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    work = kept.resolve() if kept else Path(tempfile.mkdtemp(prefix="meridian-"))
    work.mkdir(parents=True, exist_ok=True)
    # Started by root, PostgreSQL runs as a user of its own.
    if os.getuid() == 0 and not work.stat().st_mode & 0o001:
        with suppress(LookupError):
            shutil.chown(work, group="postgres")
            work.chmod(work.stat().st_mode | 0o010)
    try:
        yield work
    finally:
        if not kept:
            shutil.rmtree(work)


def run_script(name: str, *arguments: str | Path, **settings: str) -> str:
    """Gives its output. Its servers get a process group of their own, so that Ctrl-C leaves their end to the caller."""
    return subprocess.check_output([SCRIPTS / name, *arguments], env=os.environ | settings, text=True, process_group=0).strip()


def resident_bytes(pid: int | None) -> int:
    """The resident memory of a process, without mapped files."""
    return int(Path(f"/proc/{pid}/status").read_text().partition("RssAnon:")[2].split()[0]) << 10


def start_postgres(kind: str, home: Path, *options: str, base_port: int = BASE_PORT) -> str:
    """Gives its URL. postgres.sh explains kinds and options."""
    return run_script("postgres.sh", kind, home, *options, BASE_PORT=str(base_port))


def stop_postgres(home: Path) -> None:
    run_script("postgres.sh", "stop", home)


@dataclass
class Cluster:
    """The cells in a folder, which may run already. `with` starts them, and in the end compares their replicas and kills them."""

    home: Path
    # One entry for each cell, as in `zones` and `classes`.
    regions: Sequence[str] = ("local",) * 3
    cell_arguments: str = ""
    zones: Sequence[str] = ()
    classes: Sequence[str] = ()
    base_port: int = BASE_PORT
    sslmode: str = "disable"
    # The numbers of the cells that are witnesses.
    witnesses: Sequence[int] = ()
    # Whether to start a separate router, with the number ROUTER.
    has_router: bool = False

    def __enter__(self) -> Self:
        try:
            self.start()
            live = "select count(*) from meridian_catalog.cells where state = 'live'"
            until("all cells are live", lambda: self.value(live) == len(self.cells))
        except BaseException as error:
            self.__exit__(type(error), error)
            raise
        return self

    def __exit__(self, _kind: object, error: BaseException | None, *_: object) -> None:
        try:
            if not error and 2 * len(self.running()) > len(self.cells):
                self.compare_replicas()
        finally:
            self.kill_all()
            if isinstance(sys.exception() or error, Exception):
                self.show_logs()

    @property
    def cells(self) -> dict[int, str]:
        """The region of each cell, by its number."""
        return dict(enumerate(self.regions, 1))

    def start(self) -> None:
        """Starts the cells that do not run, and waits until all are ready."""
        settings = {
            "BASE_PORT": str(self.base_port),
            "ROUTER": "" if self.has_router else "none",
            "CELL_REGIONS": " ".join(self.regions),
            "CELL_ZONES": " ".join(self.zones),
            "CELL_CLASSES": " ".join(self.classes),
            "CELL_WITNESSES": " ".join(map(str, self.witnesses)),
            "CELL_ARGS": f"{self.cell_arguments} {os.environ.get('CELL_ARGS', '')}",
        }
        try:
            run_script("three-cells.sh", "start", self.home, **settings)
        except subprocess.CalledProcessError as error:
            raise Failure("a cell does not come up") from error

    def name(self, cell: int) -> str:
        return "router" if cell == ROUTER else f"cell{cell}"

    def process_id(self, cell: int) -> int | None:
        # The file is empty for a moment while the cell is started again.
        with suppress(OSError, ValueError):
            pid = int((self.home / f"{self.name(cell)}.pid").read_text())
            if f"{self.home}/certs" in Path(f"/proc/{pid}/cmdline").read_text():
                return pid
        return None

    def running(self) -> dict[int, int]:
        """The process id of each cell that runs."""
        return {cell: pid for cell in self.cells if (pid := self.process_id(cell))}

    def kill(self, *cells: int, how: signal.Signals = signal.SIGKILL) -> None:
        """Returns when the processes have released their stores and ports."""
        for cell in cells:
            if pid := self.process_id(cell):
                with suppress(ProcessLookupError), open(os.pidfd_open(pid)) as process:
                    os.kill(pid, how)
                    if not select.select([process], [], [], EXIT_TIMEOUT_S)[0]:
                        raise Failure(f"a cell does not end\n{self.name(cell)}, {EXIT_TIMEOUT_S} s after {how.name}")

    def kill_all(self) -> None:
        self.kill(*self.cells, *[ROUTER] * self.has_router)

    @property
    def join(self) -> str:
        return ",".join(f"{LOOPBACK}:{self.base_port + cell}" for cell in self.cells)

    def cell_at(self, address: str) -> int:
        """The number of the cell with that address in `meridian_catalog.cells`."""
        return int(address.rpartition(":")[2]) - self.base_port

    def http_port(self, cell: int) -> int:
        return self.base_port + 10 + cell

    def sql_port(self, cell: int) -> int:
        return self.base_port + 20 + cell

    def url(self, cell: int, database: str = "app") -> str:
        password = (self.home / "password").read_text().strip()
        return f"postgresql://root:{password}@{LOOPBACK}:{self.sql_port(cell)}/{database}?sslmode={self.sslmode}"

    @property
    def urls(self) -> list[str]:
        return [self.url(cell) for cell in self.cells]

    def connect(self, database: str, region: str | None = None) -> Client:
        """Connects to any cell that runs, or to one of that region."""
        cells = [cell for cell, its in self.cells.items() if region in (None, its)]
        return connect(self.url(choice([cell for cell in cells if self.process_id(cell)] or cells), database))

    def ask(self, statement: str, database: str = "app", region: str | None = None) -> list[tuple[Any, ...]]:
        """Runs a statement that may be repeated, until a router answers it."""
        end = time.monotonic() + ANSWER_TIMEOUT_S
        while True:
            try:
                with self.connect(database, region) as client:
                    cursor = client.execute(statement)
                    return cursor.fetchall() if cursor.description else []
            except psycopg.Error as error:
                if not is_transient(error) or time.monotonic() > end:
                    raise
            time.sleep(POLL_S)

    def value(self, query: str, database: str = "app") -> Any:
        """The first column of the first row, if there is one."""
        return next((row[0] for row in self.ask(query, database)), None)

    def administer(self, *task: str, timeout_s: int = ANSWER_TIMEOUT_S) -> str:
        """Runs `meridian cell TASK` with the admin certificate, and returns its output."""
        command = [
            "timeout",
            str(timeout_s),
            BINARY,
            "cell",
            *task,
            "--join",
            self.join,
            "--certs",
            f"{self.home}/certs/admin",
        ]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode:
            raise Failure(f"meridian cell {task[0]} has failed\n{done.stderr.strip()}")
        return done.stdout

    def compare_replicas(self) -> None:
        """Fails if the replicas of a range differ. Some may be missing only while a cell is down."""
        command = [BINARY, "cell", "compare", "--join", self.join, "--certs", f"{self.home}/certs/admin"]
        end = 0.0
        while (done := subprocess.run(command, capture_output=True, text=True, check=False)).returncode:
            # The first attempt does not count, because it takes minutes on large stores.
            end = end or time.monotonic() + ANSWER_TIMEOUT_S
            if done.returncode == EXIT_REPLICAS_DIFFER:
                raise Failure(f"replicas differ\n{done.stdout}")
            if done.returncode == EXIT_REPLICAS_MISSING and len(self.running()) < len(self.cells):
                return
            # A benchmark may run a release that lacks the command.
            if "'compare'" in done.stderr and "Usage:" in done.stderr:
                return
            if time.monotonic() > end:
                raise Failure(f"the replicas cannot be compared\n{done.stdout}{done.stderr}")
            time.sleep(POLL_S)

    def http_get(self, cell: int, path: str, timeout_s: float = 60) -> str:
        """Gives the body, whatever the status."""
        with closing(HTTPConnection(LOOPBACK, self.http_port(cell), timeout=timeout_s)) as connection:
            connection.request("GET", path)
            return connection.getresponse().read().decode().strip()

    def metric(
        self, name: str, where: Callable[[dict[str, str]], bool] = lambda _: True, cells: Iterable[int] = ()
    ) -> list[float]:
        """The values whose labels pass `where`, in these cells or in all. The cells must run."""
        pages = "\n".join(self.http_get(cell, "/metrics") for cell in cells or self.cells)
        samples = re.findall(rf"^{name}(?:{{(.*)}})? (\S+)$", pages, re.MULTILINE)
        return [float(value) for labels, value in samples if where(dict(re.findall(r'(\w+)="([^"]*)"', labels)))]

    def counter(self, name: str, **selection: Any) -> int:
        """The sum of `metric`."""
        return int(sum(self.metric(name, **selection)))

    def cpu_s(self) -> list[float]:
        """The processor time of each cell so far."""
        stats = (Path(f"/proc/{self.process_id(cell)}/stat").read_text().rpartition(") ")[2].split() for cell in self.cells)
        return [(int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK") for fields in stats]

    def memory_bytes(self) -> list[int]:
        return [resident_bytes(self.process_id(cell)) for cell in self.cells]

    def logs(self) -> list[Path]:
        return sorted(self.home.glob("*.log"))

    def show_logs(self) -> None:
        for log in self.logs():
            print(f"--- the end of {log}", *log.read_text(errors="replace").splitlines()[-LOG_LINES_SHOWN:], sep="\n")

    def check_running(self, but: int | None = None) -> None:
        if ended := [self.name(cell) for cell in self.cells if cell != but and not self.process_id(cell)]:
            raise Failure(f"a cell has ended by itself\n{', '.join(ended)}")

    def check_health(self) -> None:
        self.check_running()
        for log in self.logs():
            if panic := re.search(r"panicked at.*\n.*", log.read_text()):
                raise Failure(f"{log.name}: {panic[0]}")
