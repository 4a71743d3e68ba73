"""The workloads. Their tables have plain keys, and every cell has the same number of clients. A statement that fails ends the run."""

import os
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from limited import Cluster

ROWS = 200_000
ROWS_AT_ONCE = 20_000
CLIENTS_FOR_CELL = 8
READ = "select v from items where id = :id;"
UPDATE = "update items set v = v + 1 where id = :id;"


class Load(Protocol):
    def prepare(self, cluster: Cluster) -> None: ...

    def rate(self, cluster: Cluster, seconds: int) -> float:
        """Transactions a second."""


@dataclass
class Statement:
    """One statement on a random row."""

    text: str
    rows: int = ROWS

    def prepare(self, cluster: Cluster) -> None:
        cluster.ask("create table items (id bigint primary key, v bigint not null, filler text)")
        for first in range(1, self.rows + 1, ROWS_AT_ONCE):
            last = min(first + ROWS_AT_ONCE - 1, self.rows)
            cluster.ask(f"insert into items select i, 0, repeat('x', 84) from generate_series({first}, {last}) i")
        self.write_script(cluster)

    def write_script(self, cluster: Cluster) -> Path:
        """For pgbench. One that is starting may read it just now, so it is replaced as a whole."""
        draft = cluster.directory / "statement.new"
        draft.write_text(f"\\set id random(1, {self.rows})\n{self.text}\n")
        return draft.replace(cluster.directory / "statement.sql")

    def begin(self, cluster: Cluster, urls: list[str], seconds: int) -> list[subprocess.Popen[str]]:
        script = str(self.write_script(cluster))
        command = ["pgbench", "-n", "-M", "prepared", "-c", str(CLIENTS_FOR_CELL), "-T", str(seconds), "-f", script]
        return [subprocess.Popen([*command, url], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) for url in urls]

    def rate(self, cluster: Cluster, seconds: int) -> float:
        return finish(self.begin(cluster, cluster.urls, seconds))


def finish(clients: list[subprocess.Popen[str]]) -> float:
    """Waits for runs of pgbench, and adds up their rates."""
    total = 0.0
    for client in clients:
        said, _ = client.communicate()
        found = re.search(r"^tps = ([\d.]+)", said, re.MULTILINE)
        if client.returncode != 0 or not found or re.search(r"number of failed transactions: [1-9]", said):
            raise SystemExit(f"a statement has failed:\n{said}")
        total += float(found[1])
    return total


def cut_evenly(cluster: Cluster, rows: int, ranges: int) -> None:
    cluster.ask(f"alter table items split at select i * {rows} / {ranges} from generate_series(1, {ranges - 1}) i")


class Tpcc:
    SIZE = ("--warehouses", "18", "--shrink", "20")

    def prepare(self, cluster: Cluster) -> None:
        self.run(cluster, 0)

    def rate(self, cluster: Cluster, seconds: int) -> float:
        said = self.run(cluster, seconds)
        return float(re.findall(r"([\d.]+) transactions a second", said)[0])

    def run(self, cluster: Cluster, seconds: int) -> str:
        clients = str(len(cluster.urls) * CLIENTS_FOR_CELL // 2)
        urls = [f"--url={url}" for url in cluster.urls]
        command = [os.environ["MERIDIAN"], "workload", "tpcc", *urls, *self.SIZE, "--clients", clients, "--seconds", str(seconds)]
        return subprocess.run([*command, "--no-check"], check=True, stdout=subprocess.PIPE, text=True).stdout
