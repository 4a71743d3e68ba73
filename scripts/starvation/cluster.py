"""The processes that scripts/three-cells.sh has started."""

import http.client
import os
import subprocess
import time

import psycopg

NAMES = ["router", "cell1", "cell2", "cell3"]


def until(what, condition, seconds=60):
    """Waits for a condition, with a bound."""
    end = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < end, f"{what}: not within {seconds} s"
        time.sleep(0.1)


class Process:
    """The router, or a cell that carries one."""

    def __init__(self, directory, base_port, name):
        self.name = name
        self.pid = int((directory / f"{name}.pid").read_text())
        self.log = directory / f"{name}.log"
        self.store = directory / name
        self.password = (directory / "password").read_text().strip()
        self.http_port = base_port + 10 + NAMES.index(name)
        self.sql_port = base_port + 20 + NAMES.index(name)

    def connect(self, **options):
        return psycopg.connect(
            host="127.0.0.1", port=self.sql_port, user="root", password=self.password, dbname="app",
            sslmode="require", connect_timeout=30, autocommit=True, prepare_threshold=None, **options,
        )

    def get(self, path):
        connection = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=10)
        connection.request("GET", path)
        return connection.getresponse().read().decode().strip()

    def fsfreeze(self, option):
        assert os.path.ismount(self.store), f"{self.store} is not a file system of its own"
        subprocess.run(["fsfreeze", option, self.store], check=True)
