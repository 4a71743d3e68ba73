"""A cluster with one separate router that has every port for clients, and the checks that the cases share."""

import socket
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psycopg
from psycopg import sql

from cluster import BASE_PORT, BINARY, LOOPBACK, ROUTER, Client, Cluster, Failure, connect, until

PASSWORD = "open sesame"
# Keeps the test's own sessions in.
ROOT_RULE = "host all root all scram-sha-256\n"
PROXIED_SQL_PORT, PROXIED_CONSOLE_PORT = BASE_PORT + 35, BASE_PORT + 36
# The only sender that the router believes.
BALANCER = "127.0.0.9"


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Failure(f"{what}\n{found!r} instead of {wanted!r}")


def refused(what: str, action: Callable[[], object], words: str) -> None:
    """The action must fail with these words in its error."""
    try:
        action()
    except psycopg.Error as error:
        if words not in str(error):
            raise Failure(f"{what}\nrefused without {words!r}: {error}") from None
    else:
        raise Failure(f"{what}: it is accepted")


def is_listening(port: int) -> bool:
    with suppress(OSError), socket.create_connection((LOOPBACK, port)):
        return True
    return False


@contextmanager
def process(log: Path, port: int, *command: str | int | Path) -> Iterator[None]:
    """Runs a server until the block ends. It must listen on the port."""
    with log.open("a") as output, subprocess.Popen(list(map(str, command)), stdout=output, stderr=output) as server:
        try:
            until(f"{log.stem} listens", lambda: server.poll() is not None or is_listening(port), poll_s=0.05)
            expect(f"{log.stem} runs", server.poll(), None)
            yield
        finally:
            server.kill()


@dataclass
class Scene:
    """The administrator works at the first cell, and clients log in at the separate router."""

    cluster: Cluster
    admin: Client

    @property
    def home(self) -> Path:
        return self.cluster.home

    @property
    def port(self) -> int:
        return self.cluster.sql_port(ROUTER)

    @property
    def admin_certificate(self) -> dict[str, str]:
        return {"sslcert": f"{self.home}/certs/admin/node.crt", "sslkey": f"{self.home}/certs/admin/node.key"}

    def run(self, statement: str, *literals: str) -> list[tuple[Any, ...]]:
        """Each {} in the statement stands for one of the literals."""
        cursor = self.admin.execute(sql.SQL(statement).format(*map(sql.Literal, literals)))
        return cursor.fetchall() if cursor.description else []

    def set(self, name: str, text: str) -> None:
        self.run(f"alter system set meridian.{name} = {{}}", text)

    def set_rules(self, text: str) -> None:
        self.set("hba", ROOT_RULE + text)

    def reset(self) -> None:
        for name in ("hba", "ident", "client_crl", "client_ca"):
            self.run(f"alter system reset meridian.{name}")
        for (name,) in self.run("select name from meridian_catalog.token_providers"):
            self.run(f"drop token provider {name}")

    def log_in(self, role: str, password: str = PASSWORD, **options: Any) -> Client:
        options = {"host": LOOPBACK, "port": self.port, "dbname": "app", "sslmode": "require"} | options
        return connect("", user=role, password=password, **options)

    def value_as(self, role: str, query: str = "select current_user", password: str = PASSWORD, **options: Any) -> Any:
        with self.log_in(role, password, **options) as client:
            return client.execute(query).fetchall()[0][0]

    def refuses(self, what: str, words: str, role: str, password: str = PASSWORD, **options: Any) -> None:
        refused(what, lambda: self.log_in(role, password, **options).close(), words)

    def logs(self) -> str:
        return "".join(log.read_text() for log in self.home.glob("*.log") if log.stem.startswith(("cell", "router")))


@contextmanager
def scene(home: Path, base_port: int = BASE_PORT) -> Iterator[Scene]:
    with Cluster(home, base_port=base_port, sslmode="require") as cluster, connect(cluster.url(1)) as admin:
        (home / "keys").mkdir()
        command: list[str | int | Path] = [BINARY, "router", "--join", cluster.join, "--certs", home / "certs/router"]
        for flag, port in [
            ("--listen-sql", cluster.sql_port(ROUTER)),
            ("--listen-http", cluster.http_port(ROUTER)),
            ("--listen-sql-proxied", PROXIED_SQL_PORT),
            ("--listen-console-proxied", PROXIED_CONSOLE_PORT),
        ]:
            command += [flag, f"{LOOPBACK}:{port}"]
        command += ["--proxies", BALANCER, "--token-keys", home / "keys", "--log-connections"]

        with process(home / "router.log", cluster.http_port(ROUTER), *command):
            until("the router is ready", lambda: cluster.http_get(ROUTER, "/readyz").startswith("ready"))
            admin.execute("create database eighteen postgres_version 18")
            admin.execute("create role staff; create role admins superuser")
            for role, groups in {"ana": "in role staff", "bob": "", "etl": "", "chief": "in role admins"}.items():
                admin.execute(f"create user {role} password '{PASSWORD}' {groups}")
            yield Scene(cluster, admin)
        cluster.check_health()
