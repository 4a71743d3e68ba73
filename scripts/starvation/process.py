"""One process of the cluster, as a target of overloads."""

import os
import subprocess
from functools import partial
from typing import Any

import cluster

# The time of a recovery is measured, so conditions are tested often.
until = partial(cluster.until, seconds=60, poll_s=0.1)


class Process:
    """The router, or a cell that carries one."""

    def __init__(self, cells: cluster.Cluster, number: int) -> None:
        self.name, self.pid = cells.name(number), cells.process_id(number)
        self.url, self.sql_port = cells.url(number), cells.sql_port(number)
        self.log, self.store = cells.home / f"{self.name}.log", cells.home / self.name
        self.get = partial(cells.http_get, number, timeout_s=10)

    def connect(self, **options: Any) -> cluster.Client:
        return cluster.connect(self.url, **options)

    def fsfreeze(self, option: str) -> None:
        assert os.path.ismount(self.store), f"{self.store} is not a file system of its own"
        subprocess.run(["fsfreeze", option, self.store], check=True)
