"""The registry of cases, and the scene that gives a case its databases and runs its programs.

Each case gets new databases. The servers with default settings serve one case after the other, until a case fails.
"""

import os
import signal
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from random import Random

import psycopg
from psycopg.sql import SQL, Identifier

from cluster import BASE_PORT, Cluster, Failure, until

from .servers import POLL_S, Database, Postgres, programs

__all__ = ["Database", "Process", "Scene", "case", "equal", "same_rows"]

# The rest of the block of ports is left to the cases.
PORTS = range(BASE_PORT + 1, BASE_PORT + 90)
THREE_CELLS = ("local",) * 3
TEXT_FORMATS = "-c DateStyle=ISO,MDY -c IntervalStyle=postgres -c TimeZone=UTC -c extra_float_digits=3 -c bytea_output=hex"
SHOWN_CHARS_MAX = 1000
NUMBERS = count(1)

Check = Callable[["Scene"], None]


@dataclass
class Case:
    check: Check
    short: bool
    versions: Sequence[int]
    on_request: bool

    @property
    def names(self) -> tuple[str, str]:
        """The names of its file and its function."""
        return self.check.__module__.rpartition(".")[2], self.check.__name__


CASES: list[Case] = []


def case(*, short: bool = False, versions: Sequence[int] = (15,), on_request: bool = False) -> Callable[[Check], Check]:
    """Registers a case, which runs once for each version of PostgreSQL. `short` adds it to `make test`."""

    def register(check: Check) -> Check:
        CASES.append(Case(check, short, versions, on_request))
        return check

    return register


class Process(subprocess.Popen[bytes]):
    """A program that writes its output and its errors into one file."""

    def __init__(self, command: Sequence[str | Path], env: Mapping[str, str], log: Path) -> None:
        self.log = log
        with log.open("wb") as file:
            super().__init__(command, env=env, stdin=subprocess.DEVNULL, stdout=file, stderr=file, process_group=0)

    def output(self) -> str:
        return self.log.read_text(errors="replace")

    def end(self) -> None:
        """Kills the program with its children."""
        if self.poll() is None:
            os.killpg(self.pid, signal.SIGKILL)
        self.wait()


@dataclass
class Servers:
    """Starts servers on free ports. Each ends with the stack that it was given, and the shared ones with `stack`."""

    work: Path
    stack: ExitStack
    free_ports: set[int] = field(default_factory=lambda: set(PORTS))
    shared: dict[str, Database] = field(default_factory=dict)

    def reserve(self, offsets: Sequence[int], stack: ExitStack) -> int:
        """Returns a base port that has free ports at these offsets."""
        for base in range(BASE_PORT, PORTS.stop):
            if (ports := {base + offset for offset in offsets}) <= self.free_ports:
                self.free_ports -= ports
                stack.callback(self.free_ports.update, ports)
                return base
        raise Failure("the case has too many servers for one block of ports")

    def postgres(self, stack: ExitStack, version: int, settings: tuple[str, ...], kind: str = "test") -> Database:
        server = Postgres(self.work / f"postgres{next(NUMBERS)}", self.reserve([0], stack), version, settings, kind)
        return Database(stack.enter_context(server), "postgres", server.port)

    def meridian(self, stack: ExitStack, regions: Sequence[str], cell_arguments: str) -> Database:
        base_port = self.reserve([kind + cell for kind in (1, 11, 21) for cell in range(len(regions))], stack)
        cluster = Cluster(self.work / f"meridian{next(NUMBERS)}", regions, cell_arguments, base_port=base_port)
        return Database(stack.enter_context(cluster), "postgres", cluster.sql_port(1))

    def share(self, key: str, start: Callable[[ExitStack], Database]) -> Database:
        if key not in self.shared:
            self.shared[key] = start(self.stack)
            self.stack.callback(self.shared.pop, key)
        return self.shared[key]


@dataclass
class Scene:
    servers: Servers
    # The case's own servers and programs end with this.
    stack: ExitStack
    work: Path
    version: int
    short: bool
    random: Random
    databases: list[Database] = field(default_factory=list)

    def name(self, prefix: str) -> str:
        """Returns a name that no other case has, as a role needs on a shared server."""
        return f"{prefix}_{next(NUMBERS)}"

    def postgres(self, *settings: str, version: int | None = None, private: bool = False) -> Database:
        def start(stack: ExitStack) -> Database:
            return self.servers.postgres(stack, version or self.version, settings)

        is_own = private or settings
        return self.add_database(start(self.stack) if is_own else self.servers.share(str(version or self.version), start))

    def meridian(self, regions: Sequence[str] = THREE_CELLS, cell_arguments: str = "", private: bool = False) -> Database:
        def start(stack: ExitStack) -> Database:
            return self.servers.meridian(stack, regions, cell_arguments)

        is_own = private or cell_arguments or regions != THREE_CELLS
        return self.add_database(start(self.stack) if is_own else self.servers.share("meridian", start))

    def add_database(self, beside: Database) -> Database:
        """Creates a database on the server of another."""
        database = Database(beside.server, self.name("db"), beside.port)
        beside.run(f"create database {database.name}")
        self.databases.append(database)
        return database

    def program(self, name: str) -> str:
        return str(programs(self.version) / name)

    def spawn(self, *command: str | Path, env: Mapping[str, str] | None = None) -> Process:
        variables = {**os.environ, "PATH": f"{programs(self.version)}:{os.environ['PATH']}", **(env or {})}
        process = Process(command, variables, self.work / f"{self.name(Path(command[0]).name)}.out")
        self.stack.callback(process.end)
        return process

    def run(
        self, *command: str | Path, status: int | None = 0, env: Mapping[str, str] | None = None, timeout_s: float = 120
    ) -> str:
        """Runs a program to its end, and returns its output and errors. With a `status` of None, any exit status will do."""
        process, name = self.spawn(*command, env=env), Path(command[0]).name
        try:
            actual = process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            raise Failure(f"{name} does not end within {timeout_s} s\n{process.output()}") from None
        if status not in (None, actual):
            raise Failure(f"{name} exits with {actual} instead of {status}\n{process.output()}")
        return process.output()

    def clean_up(self) -> None:
        """Checks the logs, and leaves the shared servers running without subscriptions and slots."""
        for database in self.databases:
            if "panicked at" in database.log():
                raise Failure("a cell has panicked")

        used = [admin for admin in self.servers.shared.values() if any(admin.server is one.server for one in self.databases)]
        for admin in used:
            admin.start()
            existing = {name for (name,) in admin.run("select datname from pg_database")}
            for database in self.databases:
                if database.server is admin.server and database.name in existing:
                    drop_subscriptions(database)
        for admin in used:
            drop_slots(admin)


def drop_subscriptions(database: Database) -> None:
    """Leaves their slots, because the publisher may have ended."""
    own = "select subname from pg_subscription s join pg_database d on d.oid = s.subdbid where datname = current_database()"
    with database.connect(options="-c default_transaction_read_only=off") as client:
        for (name,) in client.execute(own).fetchall():
            for statement in (
                "alter subscription {} disable",
                "alter subscription {} set (slot_name = none)",
                "drop subscription {}",
            ):
                client.execute(SQL(statement).format(Identifier(name)))


def drop_slots(admin: Database) -> None:
    def are_gone() -> bool:
        slots = admin.run("select slot_name, active_pid from pg_replication_slots")
        for name, pid in slots:
            if pid:
                admin.run("select pg_terminate_backend(%s::int)", pid)
            with suppress(psycopg.errors.ObjectInUse, psycopg.errors.UndefinedObject):
                admin.run("select pg_drop_replication_slot(%s)", name)
        return not slots

    until("the case's slots are dropped", are_gone, 60, POLL_S)


def equal(what: str, actual: object, expected: object) -> None:
    if actual != expected:
        raise Failure(f"{what}\nexpected {expected!r}\n     got {actual!r}")


def same_rows(a: Database, b: Database, *tables: str, seconds: float = 60) -> None:
    """Waits until each table has the same rows in both databases, compared as text."""
    end = time.monotonic() + seconds
    with a.connect(options=TEXT_FORMATS) as first, b.connect(options=TEXT_FORMATS) as second:
        for table in tables:
            query = f"select whole_row::text from {table} whole_row"
            while (in_a := Counter(first.execute(query).fetchall())) != (in_b := Counter(second.execute(query).fetchall())):
                if time.monotonic() > end:
                    sides = {a.name: in_a - in_b, b.name: in_b - in_a}
                    lines = (f"{rows.total()} only in {name}: {sorted(rows)}"[:SHOWN_CHARS_MAX] for name, rows in sides.items())
                    raise Failure("\n".join([f"the rows of {table} differ", *lines]))
                time.sleep(POLL_S)
