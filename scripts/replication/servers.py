"""The two kinds of server that the cases start, and a database on either."""

import os
import re
import select
import signal
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from typing import Any, Self

import psycopg

from cluster import EXIT_TIMEOUT_S, LOOPBACK, Client, Cluster, Failure, connect, is_transient, run_script, until

POLL_S = 0.2
# postgres.sh listens this far above its base port.
POSTGRES_PORT_OFFSET = 31
LOGICAL_REPLICATION = ("wal_level=logical", "max_replication_slots=20", "max_wal_senders=20", "wal_retrieve_retry_interval=500")


@cache
def programs(version: int) -> Path:
    """Returns the folder of PostgreSQL's programs, which are installed if they are missing."""
    return Path(run_script("postgres-programs.sh", str(version)))


@dataclass
class Postgres:
    """A PostgreSQL server. Its methods are named as those of `Cluster`."""

    home: Path
    port: int
    version: int
    settings: tuple[str, ...] = ()
    kind: str = "test"

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.control("stop")

    @property
    def data(self) -> Path:
        return self.home / self.kind

    def control(self, task: str, *options: str) -> None:
        base_port = str(self.port - POSTGRES_PORT_OFFSET)
        run_script("postgres.sh", task, self.home, *options, BASE_PORT=base_port, POSTGRES_BIN=str(programs(self.version)))

    def start(self) -> None:
        # Meridian knows the case of all letters, whatever the locale is.
        self.control(self.kind, "--lc-ctype=C.UTF-8", *LOGICAL_REPLICATION, *self.settings)

    def process_ids(self) -> list[int]:
        """Returns the postmaster and its children."""
        with suppress(OSError):
            pid = (self.data / "postmaster.pid").read_text().split()[0]
            if str(self.data) in Path(f"/proc/{pid}/cmdline").read_text():
                return [int(pid), *(int(stat.parent.name) for stat in Path("/proc").glob("[0-9]*/stat") if parent(stat) == pid)]
        return []

    def kill_all(self) -> None:
        # A stopped postmaster starts no further child, and reaps none whose id could then be reused.
        for postmaster in self.process_ids()[:1]:
            os.kill(postmaster, signal.SIGSTOP)
        with ExitStack() as stack:
            processes = [stack.enter_context(open(os.pidfd_open(pid))) for pid in self.process_ids()]
            for process in reversed(processes):
                signal.pidfd_send_signal(process.fileno(), signal.SIGKILL)
            if not all(select.select([process], [], [], EXIT_TIMEOUT_S)[0] for process in processes):
                raise Failure("PostgreSQL does not end")
        (self.data / "postmaster.pid").unlink(missing_ok=True)

    def logs(self) -> list[Path]:
        return sorted(self.home.glob("*.log"))


def parent(stat: Path) -> str | None:
    with suppress(OSError):
        return stat.read_text().rpartition(") ")[2].split()[1]
    return None


@dataclass
class Database:
    """A database of PostgreSQL or Meridian, as its superuser sees it."""

    server: Postgres | Cluster
    name: str
    port: int

    @property
    def cluster(self) -> Cluster:
        assert isinstance(self.server, Cluster), "this is not a database of Meridian"
        return self.server

    def at(self, cell: int) -> Self:
        """Returns the same database, through another cell's router."""
        return replace(self, port=self.cluster.sql_port(cell))

    @property
    def password(self) -> str:
        return (self.server.home / "password").read_text().strip()

    @property
    def url(self) -> str:
        return f"postgresql://root:{self.password}@{LOOPBACK}:{self.port}/{self.name}"

    @property
    def conninfo(self) -> str:
        return f"host={LOOPBACK} port={self.port} dbname={self.name} user=root password={self.password}"

    def connect(self, **options: Any) -> Client:
        return connect(self.url, **options)

    def run(self, sql: str, *parameters: object) -> list[tuple[Any, ...]]:
        """Runs statements in a new session, and returns the rows of the last one."""
        with self.connect() as client:
            cursor = client.execute(sql, parameters or None)
            while cursor.nextset():
                pass
            return cursor.fetchall() if cursor.description else []

    def value(self, sql: str, *parameters: object) -> Any:
        return next((row[0] for row in self.run(sql, *parameters)), None)

    def refuses(self, sql: str, sqlstate: str, regex: str = "") -> psycopg.Error:
        try:
            self.run(sql)
        except psycopg.Error as error:
            if error.sqlstate == sqlstate and re.search(regex, str(error)):
                return error
            raise Failure(f"{sql}: expected {sqlstate} {regex}\ngot {error.sqlstate} {error}") from error
        raise Failure(f"{sql}: it was not refused")

    def wait_for(self, sql: str, expected: object = True, seconds: float = 60) -> None:
        """Waits until a query gives the value, also across restarts of the server."""
        last: object = None

        def holds() -> bool:
            nonlocal last
            try:
                last = self.value(sql)
            except psycopg.Error as error:
                if not is_transient(error):
                    raise
                last = error
            return last == expected

        try:
            until(f"{sql} gives {expected!r}", holds, seconds, POLL_S)
        except Failure as failure:
            raise Failure(f"{failure}\nit gives {last!r}") from None

    def kill(self) -> None:
        self.server.kill_all()

    def start(self) -> None:
        self.server.start()

    def log(self) -> str:
        return "\n".join(log.read_text(errors="replace") for log in self.server.logs())
