"""The workloads. Their tables have plain keys, and every cell has the same number of clients."""

import itertools
import re
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from limited import COMMAND_S_MAX, LimitedCluster, output_of

from cluster import BINARY, Failure, until

ROWS = 200_000
ROWS_AT_ONCE = 20_000
CLIENTS_FOR_CELL = 8
READ = "select v from items where id = :id;"
UPDATE = "update items set v = v + 1 where id = :id;"
# Longer than any measurement. The scripts end their clients themselves.
CLIENT_S_MAX = 3_600
LOGIN_S_MAX = 90
REPORT = re.compile(r"^progress: ([\d.]+) s, ([\d.]+) tps,.* (\d+) failed", re.MULTILINE)


def fill(cluster: LimitedCluster, rows: int) -> None:
    cluster.psql("create table items (id bigint primary key, v bigint not null, filler text)")
    for first in range(1, rows + 1, ROWS_AT_ONCE):
        last = min(first + ROWS_AT_ONCE - 1, rows)
        cluster.psql(f"insert into items select i, 0, repeat('x', 84) from generate_series({first}, {last}) i")


def cut_evenly(cluster: LimitedCluster, rows: int, ranges: int) -> None:
    if ranges > 1:
        cluster.psql("alter table items split at values " + ", ".join(f"({rows * at // ranges})" for at in range(1, ranges)))


def on_random_row(statements: str, rows: int) -> str:
    """A script for pgbench."""
    return f"\\set id random(1, {rows})\n{statements}\n"


@dataclass
class Pgbench:
    """One that reports each second."""

    process: subprocess.Popen[bytes]
    output: Path

    def reports(self) -> list[tuple[float, float, int]]:
        """Each has its time, the rate, and the transactions that have failed since the last."""
        return [(float(at), float(rate), int(failed)) for at, rate, failed in REPORT.findall(self.output.read_text())]

    def errors(self) -> list[str]:
        """Each has ended a client."""
        return [line for line in self.output.read_text().splitlines() if "error:" in line]

    def has_begun(self) -> bool:
        """The first report comes when all its clients have logged in. In a limited cell that takes long."""
        if self.process.poll() is not None:
            raise Failure(f"pgbench has ended:\n{self.output.read_text()}")
        return bool(self.reports())

    def rate_since(self, began: float) -> float:
        spans = [(at - since, rate) for (since, _, _), (at, rate, _) in itertools.pairwise(self.reports()) if since >= began]
        if not spans:
            raise Failure(f"pgbench reports nothing: {self.errors()[:1]}")
        return sum(length * rate for length, rate in spans) / sum(length for length, _ in spans)


@dataclass
class Clients:
    runs: list[Pgbench]

    def rate(self, seconds: float) -> float:
        """Transactions a second, from now on."""
        began = time.time()
        time.sleep(seconds)
        return sum(run.rate_since(began) for run in self.runs)

    def failures(self) -> int:
        """The statements that have failed so far. Prints the first error."""
        errors = [error for run in self.runs for error in run.errors()]
        if errors:
            print(errors[0])
        return len(errors) + sum(failed for run in self.runs for _, _, failed in run.reports())


@contextmanager
def clients(
    cluster: LimitedCluster, script: str, urls: Sequence[str] = (), each: int = CLIENTS_FOR_CELL, options: Sequence[str] = ()
) -> Iterator[Clients]:
    """So many at each of the `urls`, or else at each cell. They have all logged in."""
    folder = Path(tempfile.mkdtemp(dir=cluster.home))
    (folder / "script.sql").write_text(script)
    command = ["pgbench", "-n", "-M", "prepared", "-f", str(folder / "script.sql"), "-c", str(each), "-T", str(CLIENT_S_MAX)]
    command += ["-P", "1", "--progress-timestamp", *options]

    with ExitStack() as stack:
        runs = []
        for number, url in enumerate(urls or cluster.urls):
            output = folder / f"{number}.txt"
            process = subprocess.Popen([*command, url], stdout=stack.enter_context(output.open("w")), stderr=subprocess.STDOUT)
            stack.callback(process.wait)
            stack.callback(process.terminate)
            runs.append(Pgbench(process, output))

        until("the clients log in", lambda: all(run.has_begun() for run in runs), LOGIN_S_MAX)
        yield Clients(runs)


def tpcc(cluster: LimitedCluster, shrink: int, seconds: int) -> float:
    """Loads the tables unless they exist, and returns the transactions a second. With no `seconds` it only loads."""
    command = [BINARY, "workload", "tpcc", *(f"--url={url}" for url in cluster.urls), "--no-check"]
    command += ["--warehouses=18", f"--shrink={shrink}", f"--clients={len(cluster.urls) * CLIENTS_FOR_CELL // 2}"]
    said = output_of([*command, f"--seconds={seconds}"], seconds + COMMAND_S_MAX)
    return float(re.findall(r"([\d.]+) transactions a second", said)[0]) if seconds else 0.0
