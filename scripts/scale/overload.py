"""What three limited cells do with more than they can carry. The cases share a cluster, until one of them ends early.

level      reads and updates by ever more clients: the rate against the best one, and the leases that were lost
timeouts   a crowd with a statement_timeout: what is served, refused at once, or cancelled late
beside     the p99 of point reads beside an index build, a backup and a COPY, and the time that these take
"""

import argparse
import random
import subprocess
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial

import cases
import loads
from limited import LimitedCluster, running

from cluster import Failure

CELLS = 3
LEVEL_MIN = 0.8
CROWD = 150
LOGINS_AT_ONCE = 8
SHORT_DEFAULTS = {"cases": ["level", "beside"], "clients": [2, 8, 32, 128], "seconds": 6, "settle": 25, "rows": 50_000}

# What psql says of each. The first that fits counts.
OUTCOMES = {
    "served": "UPDATE 1",
    "refused at once": "is overloaded",
    "cancelled late": "ERROR:  57014",
    "of unknown outcome": "ERROR:  40003",
}
WAITING = "select count(*) from pg_stat_activity where wait_event_type = 'Admission'"


def leases_lost(cluster: LimitedCluster) -> float:
    """Those that a cell has taken without being given them."""
    return cluster.counter("meridian_cell_leases_taken_over_total")


def level(cluster: LimitedCluster, options: argparse.Namespace) -> bool:
    print(f"{'load':8} {'clients':>7} {'a second':>9} {'of best':>8} {'waits':>9} {'leases lost':>12} {'failed':>7}")
    holds = True
    for name, text in [("read", loads.READ), ("update", loads.UPDATE)]:
        best = 0.0
        for each in options.clients:
            lost_before, waits_before = leases_lost(cluster), cluster.counter("meridian_admission_waits_total")
            with loads.clients(cluster, loads.on_random_row(text, options.rows), each=each) as clients:
                rate, failed = clients.rate(options.seconds), clients.failures()

            best = max(best, rate)
            lost, waits = leases_lost(cluster) - lost_before, cluster.counter("meridian_admission_waits_total") - waits_before
            print(f"{name:8} {each * CELLS:7} {rate:9.0f} {rate / best:8.2f} {waits:9.0f} {lost:12.0f} {failed:7}")
            holds = holds and rate >= LEVEL_MIN * best and lost <= 0 and not failed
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
                raise Failure(f"a client has lost its session:\n{said}")
            said += line
        return said

    def update_until(self, end: float, rows: int) -> Counter[str]:
        outcomes: Counter[str] = Counter()
        while time.time() < end:
            said = self.ask(loads.UPDATE.replace(":id", str(random.randint(1, rows))))
            outcome = next((name for name, text in OUTCOMES.items() if text in said), None)
            if outcome is None:
                raise Failure(f"a statement has failed:\n{said}")

            outcomes[outcome] += 1
            if outcome != "served":
                time.sleep(random.uniform(0, 2 * self.pause_s))
        self.psql.communicate()
        return outcomes


def timeouts(cluster: LimitedCluster, options: argparse.Namespace) -> bool:
    with ThreadPoolExecutor(CROWD) as threads:
        before = int(cluster.psql("select sum(v) from items")[0][0])
        with ThreadPoolExecutor(LOGINS_AT_ONCE) as logins:
            crowd = list(logins.map(lambda _: Hasty(cluster.urls[0], options.timeout_ms), range(CROWD)))

        end = time.time() + options.seconds
        runs = [threads.submit(client.update_until, end, options.rows) for client in crowd]
        time.sleep(options.seconds / 2)
        waiting = int(cluster.psql(WAITING)[0][0])
        outcomes = sum((run.result() for run in runs), Counter())
        written = int(cluster.psql("select sum(v) from items")[0][0]) - before

    rates = ", ".join(f"{outcomes[name] / options.seconds:.0f} {name}" for name in OUTCOMES)
    print(f"{CROWD} clients at one cell with {options.timeout_ms} ms, a second: {rates}")
    print(f"{waiting} were seen waiting; {written} updates have happened, and {outcomes['served']} were acknowledged")
    return outcomes["served"] <= written <= outcomes["served"] + outcomes["of unknown outcome"]


def reads_beside(cluster: LimitedCluster, script: str, rate: float, sql: str) -> str:
    """The seconds that `sql` takes, and the p99 of point reads meanwhile in milliseconds."""
    logged = ["-R", f"{rate:.0f}", "-l", f"--log-prefix={cluster.home / 'reads'}"]
    with loads.clients(cluster, script, cluster.urls[1:2], options=logged) as clients:
        began = time.time()
        cluster.psql(sql)
        ended = time.time()

        # pgbench writes its log in blocks.
        time.sleep(2)
        if clients.failures():
            raise Failure("a read has failed")

    # Of each line: client, number, microseconds, script, and the time of its end. A read counts if it was due meanwhile.
    lines = (line.split() for line in (cluster.home / f"reads.{clients.runs[0].process.pid}").read_text().splitlines()[:-1])
    reads = ((int(line[4]) + int(line[5]) / 1e6, int(line[2]) / 1e6) for line in lines)
    times = sorted(took for end, took in reads if began <= end - took <= ended)
    return f"{ended - began:8.1f} {times[len(times) * 99 // 100] * 1_000:8.1f} {len(times):7}"


def beside(cluster: LimitedCluster, options: argparse.Namespace) -> bool:
    # Half of what the clients of one cell get while all cells are full.
    script = loads.on_random_row(loads.READ, options.rows)
    with loads.clients(cluster, script) as clients:
        rate = clients.rate(options.seconds) / CELLS / 2

    (cluster.home / "backups").mkdir()
    cluster.psql("create table copied (id bigint primary key)")
    cluster.psql(f"create backup location bench at 'file://{cluster.home}/backups'")
    works = {
        "nothing": f"select pg_sleep({options.seconds})",
        "index build": "create index on items (filler, v)",
        "backup": "backup database app into location bench",
        "COPY": f"\\copy copied from program 'seq {options.rows}'",
    }

    print(f"{rate:.0f} point reads a second\n{'beside':12} {'seconds':>8} {'p99, ms':>8} {'reads':>7}")
    holds = True
    for name, sql in works.items():
        try:
            print(f"{name:12} {reads_beside(cluster, script, rate, sql)}")
        except cases.FAILURES as error:
            print(f"{name:12} {type(error).__name__}: {error}")
            holds = False
    return holds


class Bench:
    """Starts a cluster when a case needs one."""

    def __init__(self, stack: ExitStack, options: argparse.Namespace) -> None:
        self.stack, self.options = stack, options
        self.cluster: LimitedCluster | None = None

    def start(self) -> LimitedCluster:
        cluster = self.stack.enter_context(running(CELLS))
        loads.fill(cluster, self.options.rows)
        cluster.limit(self.options.percent)
        with loads.clients(cluster, loads.on_random_row(f"{loads.READ}\n{loads.UPDATE}", self.options.rows)):
            time.sleep(self.options.settle)
        return cluster

    def run(self, case: Callable[[LimitedCluster, argparse.Namespace], bool]) -> bool:
        try:
            self.cluster = self.cluster or self.start()
            return case(self.cluster, self.options)
        except cases.FAILURES:
            if self.cluster:
                self.cluster.show_logs()
            self.cluster = None
            self.stack.close()
            raise


def main() -> None:
    known = {"level": level, "timeouts": timeouts, "beside": beside}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    option = parser.add_argument
    option("--short", action="store_true", help="without `timeouts`, with fewer clients, less time and a smaller table")
    option("--cases", nargs="+", choices=list(known), default=list(known))
    option("--percent", type=int, default=30, help="of a core, for each cell")
    option("--clients", type=int, nargs="+", default=[2, 8, 32, 128, 256], help="at each cell, ascending")
    option("--seconds", type=int, default=30, help="of each measurement; at least 3")
    option("--settle", type=int, default=60, help="seconds of load before a cluster is measured")
    option("--rows", type=int, default=loads.ROWS, help="of the table, and of the COPY")
    option("--timeout-ms", type=int, default=250, help="the statement_timeout of the crowd")
    if parser.parse_args().short:
        parser.set_defaults(**SHORT_DEFAULTS)
    options = parser.parse_args()

    with ExitStack() as stack:
        bench = Bench(stack, options)
        cases.run({name: partial(bench.run, known[name]) for name in options.cases})


if __name__ == "__main__":
    main()
