"""Runs `meridian migrate` for the cases, kills it at each of its statements, and writes to both databases meanwhile."""

import re
import socket
import threading
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import partial

import psycopg

from cluster import BINARY, LOOPBACK, Failure, until

from .harness import Database, Process, Scene, equal

RUNS_MAX = 100
CHANGES = re.compile(rb"\b(CREATE|ALTER|DROP|INSERT|UPDATE|COMMIT|REFRESH|setval)\b|_slot\(|_SLOT|pg_terminate_backend")
# Positions, process ids and tokens differ from run to run.
VARYING = re.compile(rb"[0-9A-F]+/[0-9A-F]+|[0-9a-f-]{16,}|\d+|true|false")
LEDGER = """
    create table totals (id int primary key, entries int not null);
    create table entries (id bigserial primary key, token text not null unique, total int not null references totals);
    insert into totals values (0, 0), (1, 0);
"""


@dataclass
class Move:
    scene: Scene
    source: Database
    target: Database

    @property
    def env(self) -> dict[str, str]:
        return {"MERIDIAN_FROM": self.source.url, "MERIDIAN_TO": self.target.url}

    def match_version(self) -> None:
        """Gives the target the version of the scene's PostgreSQL."""
        replace(self.target, name="postgres").run(f"alter database {self.target.name} postgres_version {self.scene.version}")

    def run(self, *arguments: str, says: str = "", status: int = 0) -> str:
        output = self.scene.run(BINARY, "migrate", *arguments, status=status, env=self.env)
        if self.source.password in output or self.target.password in output or "SCRAM-SHA-256$" in output:
            raise Failure(f"migrate {arguments[0]} prints a password")
        if not re.search(says, output, re.DOTALL):
            raise Failure(f"migrate {arguments[0]} does not say {says!r}\n{output}")
        return output

    def fails(self, *arguments: str, says: str) -> str:
        return self.run(*arguments, says=says, status=1)

    def intercept(self, arguments: list[str], on_query: Callable[[Process, Database, bytes], None]) -> Process:
        """Runs a command to its end. `on_query` sees each of its queries just before the server does."""
        started = threading.Event()

        def pass_on(database: Database, query: bytes) -> None:
            started.wait()
            on_query(process, database, query)

        with (
            proxy(self.source, partial(pass_on, self.source)) as source,
            proxy(self.target, partial(pass_on, self.target)) as target,
        ):
            env = {"MERIDIAN_FROM": source, "MERIDIAN_TO": target, "MERIDIAN_SOURCE_CONNECTION": self.source.url}
            if "--way-back" in arguments or "out" in arguments:
                arguments = [*arguments, "--way-back-connection", (self.source if "--back" in arguments else self.target).url]
            process = self.scene.spawn(BINARY, "migrate", *arguments, env=env)
            started.set()
            process.wait(120)
        return process

    def run_with_kills(self, *arguments: str) -> None:
        """Repeats a command until it ends, and kills it whenever it sends a change that no earlier run has sent."""
        seen: set[tuple[str, bytes]] = set()

        def kill_if_new(process: Process, database: Database, query: bytes) -> None:
            if CHANGES.search(query) and (key := (database.name, VARYING.sub(b"", query))) not in seen:
                seen.add(key)
                process.kill()

        for kills in range(RUNS_MAX):
            process = self.intercept(list(arguments), kill_if_new)
            if process.returncode == 0 and kills > 0:
                return
            if process.returncode >= 0:
                raise Failure(f"migrate {arguments} exits with {process.returncode} after {kills} kills\n{process.output()}")
        raise Failure(f"migrate {arguments} does not end in {RUNS_MAX} runs")


@contextmanager
def proxy(database: Database, on_query: Callable[[bytes], None]) -> Iterator[str]:
    """Forwards unencrypted connections to a database, and yields its own URL."""

    def answer(server: socket.socket, client: socket.socket) -> None:
        with suppress(OSError):
            while data := server.recv(1 << 16):
                client.sendall(data)
        with suppress(OSError):
            client.shutdown(socket.SHUT_RDWR)

    def serve(client: socket.socket) -> None:
        with (
            suppress(OSError),
            client,
            client.makefile("rb") as reader,
            socket.create_connection((LOOPBACK, database.port)) as server,
        ):
            for end in (client, server):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=answer, args=(server, client), daemon=True).start()
            with suppress(OSError):
                # The start-up packet has no type.
                header = reader.read(4)
                while header:
                    body = reader.read(int.from_bytes(header[-4:]) - 4)
                    if header.startswith(b"Q"):
                        on_query(body)
                    server.sendall(header + body)
                    header = reader.read(5)
            server.shutdown(socket.SHUT_RDWR)

    def accept() -> None:
        with suppress(OSError):
            while True:
                threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()

    with socket.create_server((LOOPBACK, 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        try:
            yield f"{replace(database, port=listener.getsockname()[1]).url}?sslmode=disable"
        finally:
            listener.shutdown(socket.SHUT_RDWR)


@contextmanager
def running(*loops: Callable[[threading.Event], None]) -> Iterator[None]:
    """Runs each loop in a thread, and sets their event at the end."""
    stop = threading.Event()
    with ThreadPoolExecutor(len(loops)) as pool:
        futures = [pool.submit(loop, stop) for loop in loops]
        try:
            yield
        finally:
            stop.set()
        for future in futures:
            future.result()


@dataclass
class Ledger:
    """Superusers who write to `LEDGER` wherever they can: they reconnect, ask for READ WRITE, and commit asynchronously."""

    acknowledged: list[tuple[str, int, str]] = field(default_factory=list)
    duplicates: int = 0

    def writers(self, *databases: Database) -> list[Callable[[threading.Event], None]]:
        return [partial(self.write, database, total) for database in databases for total in (0, 1)]

    def write(self, database: Database, total: int, stop: threading.Event) -> None:
        while not stop.wait(0.02):
            with suppress(psycopg.Error), database.connect() as client:
                client.execute("set synchronous_commit = off")
                while not stop.wait(0.02 if total else 0.1):
                    token = uuid.uuid4().hex
                    client.execute("begin read write")
                    try:
                        [(key,)] = client.execute(
                            "insert into entries (token, total) values (%s, %s) returning id", (token, total)
                        )
                        client.execute("update totals set entries = entries + 1 where id = %s", (total,))
                        # One writer nearly always has an open transaction that is past the triggers.
                        stop.wait(0.3 * total)
                        client.execute("commit")
                        self.acknowledged.append((database.name, key, token))
                    except psycopg.Error as error:
                        self.duplicates += isinstance(error, psycopg.errors.UniqueViolation)
                        client.execute("rollback")
                        stop.wait(0.1)

    def await_writes(self, database: Database) -> None:
        """Waits for some writes, which must all be in this database."""
        before = len(self.acknowledged)
        until(f"{database.name} takes writes", lambda: len(self.acknowledged) >= before + 10, 60, 0.05)
        equal("the databases that take writes", {name for name, _, _ in self.acknowledged[before:]}, {database.name})

    def check(self, database: Database) -> None:
        stored = set(database.run("select id, token from entries"))
        equal("lost writes", [write for write in self.acknowledged if write[1:] not in stored], [])
        equal("the total of entries", database.value("select sum(entries) from totals"), len(stored))
        equal("keys that a sequence has repeated", self.duplicates, 0)
