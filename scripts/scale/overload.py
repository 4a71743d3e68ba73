"""What three limited cells do with more than they can carry. Each case has a new cluster.

level      reads and updates by ever more clients: the rate against the best one, and the leases that were lost
timeouts   a crowd with a statement_timeout: what is served, refused at once, or cancelled late
beside     the p99 of point reads beside an index build, a backup and a COPY, and the time that these take
"""

import argparse
import itertools
import os
import random
import re
import signal
import subprocess
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from http.client import HTTPConnection

import loads
from limited import Cluster, running

CELLS = 3
LEVEL_MIN = 0.8
CROWD = 150
LOGINS_AT_ONCE = 8
# Longer than any measurement. The script ends its clients itself.
CLIENT_S_MAX = 3_600

# What psql says of each. The first that fits counts.
OUTCOMES = {
    "served": "UPDATE 1",
    "refused at once": "is overloaded",
    "cancelled late": "ERROR:  57014",
    "of unknown outcome": "ERROR:  40003",
}
WAITING = "select count(*) from pg_stat_activity where wait_event_type = 'Admission'"


def metric(name: str) -> float:
    """The sum over all cells and labels."""
    total = 0.0
    for number in range(1, CELLS + 1):
        connection = HTTPConnection("127.0.0.1", int(os.environ["BASE_PORT"]) + 10 + number, timeout=60)
        connection.request("GET", "/metrics")
        lines = connection.getresponse().read().decode().splitlines()
        total += sum(float(line.split()[-1]) for line in lines if line.startswith((f"{name} ", f"{name}{{")))
    return total


def leases_lost() -> float:
    """Those that a cell has taken without being given them."""
    return metric("meridian_cell_leases_taken_over_total")


def pgbench(cluster: Cluster, url: str, *options: str) -> subprocess.Popen[str]:
    command = ["pgbench", "-n", "-M", "prepared", "-f", str(cluster.directory / "statement.sql"), *options, url]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def await_progress(client: subprocess.Popen[str]) -> None:
    """Returns at the first report of a pgbench, which comes when all its clients have logged in. In a limited cell that takes long."""
    assert client.stdout
    said = ""
    while not (line := client.stdout.readline()).startswith("progress:"):
        if not line:
            raise SystemExit(f"the clients did not begin:\n{said}")
        said += line


def rate_of(cluster: Cluster, clients: int, seconds: int) -> float:
    """With so many clients at each cell, from the moment at which all work."""
    arguments = ["-c", str(clients), "-j", "2", "-T", str(CLIENT_S_MAX), "-P", "1", "--progress-timestamp"]
    with ExitStack() as stack:
        runs = [pgbench(cluster, url, *arguments) for url in cluster.urls]
        for run in runs:
            stack.callback(run.wait)
            stack.callback(run.terminate)
        for run in runs:
            await_progress(run)
        began = time.time()
        time.sleep(seconds)

    total = 0.0
    for said in (run.stdout.read() for run in runs if run.stdout):
        reports = [(float(at), float(rate)) for at, rate in re.findall(r"progress: ([\d.]+) s, ([\d.]+) tps", said)]
        spans = [(at - since, rate) for (since, _), (at, rate) in itertools.pairwise(reports) if since >= began]
        if not spans or re.search(r"error|[1-9]\d* failed", said):
            raise SystemExit(f"a statement has failed:\n{said}")
        total += sum(length * rate for length, rate in spans) / sum(length for length, _ in spans)
    return total


def prepare(cluster: Cluster, text: str, options: argparse.Namespace) -> float:
    """Fills and limits the cluster, lets it settle, and returns its rate."""
    load = loads.Statement(text, options.rows)
    load.prepare(cluster)
    cluster.limit(options.percent)
    return load.rate(cluster, options.settle)


def level(options: argparse.Namespace) -> bool:
    print(f"{'load':8} {'clients':>7} {'a second':>9} {'of best':>8} {'waits':>9} {'leases lost':>12}")
    holds = True
    for name, text in [("read", loads.READ), ("update", loads.UPDATE)]:
        with running(CELLS) as cluster:
            prepare(cluster, text, options)
            best = 0.0
            for clients in options.clients:
                lost_before, waits_before = leases_lost(), metric("meridian_admission_waits_total")
                rate = rate_of(cluster, clients, options.seconds)

                best = max(best, rate)
                lost, waits = leases_lost() - lost_before, metric("meridian_admission_waits_total") - waits_before
                print(f"{name:8} {clients * CELLS:7} {rate:9.0f} {rate / best:8.2f} {waits:9.0f} {lost:12.0f}")
                holds = holds and rate >= LEVEL_MIN * best and lost <= 0
    return holds


class Hasty:
    """A client with a statement_timeout, which pauses after an error."""

    def __init__(self, url: str, timeout_ms: int) -> None:
        command = ["psql", "-X", "-v", "VERBOSITY=verbose", url]
        pipe = subprocess.PIPE
        self.psql = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, text=True)
        self.pause_s = timeout_ms / 1_000
        self.ask(f"set statement_timeout = {timeout_ms};")

    def ask(self, sql: str) -> str:
        assert self.psql.stdout
        print(f"{sql}\n\\echo .", file=self.psql.stdin, flush=True)
        said = ""
        while (line := self.psql.stdout.readline()) != ".\n":
            if not line:
                raise SystemExit(f"a client has lost its session:\n{said}")
            said += line
        return said

    def update_until(self, end: float, rows: int) -> Counter[str]:
        outcomes: Counter[str] = Counter()
        while time.time() < end:
            said = self.ask(loads.UPDATE.replace(":id", str(random.randint(1, rows))))
            outcome = next((name for name, text in OUTCOMES.items() if text in said), None)
            if outcome is None:
                raise SystemExit(f"a statement has failed:\n{said}")

            outcomes[outcome] += 1
            if outcome != "served":
                time.sleep(random.uniform(0, 2 * self.pause_s))
        self.psql.communicate()
        return outcomes


def timeouts(options: argparse.Namespace) -> bool:
    with running(CELLS) as cluster, ThreadPoolExecutor(CROWD) as threads:
        prepare(cluster, loads.UPDATE, options)
        before = int(cluster.ask("select sum(v) from items")[0][0])
        with ThreadPoolExecutor(LOGINS_AT_ONCE) as logins:
            crowd = list(logins.map(lambda _: Hasty(cluster.urls[0], options.timeout_ms), range(CROWD)))

        end = time.time() + options.seconds
        runs = [threads.submit(client.update_until, end, options.rows) for client in crowd]
        time.sleep(options.seconds / 2)
        waiting = int(cluster.ask(WAITING)[0][0])
        outcomes = sum((run.result() for run in runs), Counter())
        written = int(cluster.ask("select sum(v) from items")[0][0]) - before

    rates = ", ".join(f"{outcomes[name] / options.seconds:.0f} {name}" for name in OUTCOMES)
    print(f"{CROWD} clients at one cell with {options.timeout_ms} ms, a second: {rates}")
    print(f"{waiting} were seen waiting; {written} updates have happened, and {outcomes['served']} were acknowledged")
    return outcomes["served"] <= written <= outcomes["served"] + outcomes["of unknown outcome"]


def reads_beside(cluster: Cluster, rate: float, sql: str) -> tuple[float, float]:
    """The seconds that `sql` takes, and the p99 of point reads meanwhile in milliseconds."""
    logged = ["-P", "1", "-l", f"--log-prefix={cluster.directory / 'reads'}"]
    reader = pgbench(cluster, cluster.urls[1], "-c", "8", "-T", str(CLIENT_S_MAX), "-R", f"{rate:.0f}", *logged)
    try:
        await_progress(reader)
        began = time.time()
        cluster.ask(sql)
        ended = time.time()

        # pgbench writes its log in blocks.
        time.sleep(3)
        if reader.poll() is not None:
            raise SystemExit(f"a read has failed:\n{reader.communicate()[0]}")
    finally:
        reader.terminate()
        reader.wait()

    # Of each line: client, number, microseconds, script, and the time of its end.
    lines = [line.split() for line in (cluster.directory / f"reads.{reader.pid}").read_text().splitlines()[:-1]]
    times = sorted(int(line[2]) for line in lines if began <= int(line[4]) + int(line[5]) / 1e6 <= ended)
    return ended - began, times[len(times) * 99 // 100] / 1_000


def beside(options: argparse.Namespace) -> bool:
    with running(CELLS) as cluster:
        # Half of what the clients of one cell get while all cells are full.
        rate = prepare(cluster, loads.READ, options) / CELLS / 2
        cluster.ask("create table copied (id bigint primary key)")
        cluster.ask(f"create backup location bench at 'file://{cluster.directory}/backups'")
        works = {
            "nothing": f"select pg_sleep({options.seconds})",
            "index build": "create index on items (filler, v)",
            "backup": "backup database app into location bench",
            "COPY": f"\\copy copied from program 'seq {options.rows}'",
        }

        print(f"{rate:.0f} point reads a second\n{'beside':12} {'seconds':>8} {'p99, ms':>8}")
        for name, sql in works.items():
            seconds, p99 = reads_beside(cluster, rate, sql)
            print(f"{name:12} {seconds:8.1f} {p99:8.1f}")
    return True


def main() -> None:
    cases = {"level": level, "timeouts": timeouts, "beside": beside}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--cases", nargs="+", choices=list(cases), default=list(cases))
    parser.add_argument("--percent", type=int, default=30, help="of a core, for each cell")
    parser.add_argument("--clients", type=int, nargs="+", default=[2, 8, 32, 128, 256], help="at each cell, ascending")
    parser.add_argument("--seconds", type=int, default=30, help="of each measurement")
    parser.add_argument("--settle", type=int, default=60, help="seconds of load before a cluster is measured")
    parser.add_argument("--rows", type=int, default=loads.ROWS, help="of the table, and of the COPY")
    parser.add_argument("--timeout-ms", type=int, default=250, help="the statement_timeout of the crowd")
    options = parser.parse_args()

    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    missed = [name for name in options.cases if not cases[name](options)]
    if missed:
        raise SystemExit(f"these cases have missed their aims: {', '.join(missed)}")


if __name__ == "__main__":
    main()
