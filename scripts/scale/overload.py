"""What three limited cells do with more than they can carry. Each case has a new cluster.

level      reads and updates by ever more clients: the rate against the best one, and the leases that were lost
timeouts   a crowd with a statement_timeout: what is served, refused at once, or cancelled late
beside     the p99 of point reads beside an index build, a backup and a COPY, and the time that these take
"""

import argparse
import os
import random
import signal
import subprocess
import sys
import time
from contextlib import ExitStack
from http.client import HTTPConnection

import loads
from limited import Cluster, running

CELLS = 3
LEVEL_MIN = 0.8
CROWD = 150
# Longer than any of the background work.
READ_S_MAX = 3_600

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
    return metric("meridian_cell_leases_acquired_total") - metric("meridian_cell_leases_transferred_total")


def pgbench(cluster: Cluster, url: str, *options: str) -> subprocess.Popen[str]:
    command = ["pgbench", "-n", "-M", "prepared", "-f", str(cluster.directory / "statement.sql"), *options, url]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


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
                arguments = ["-c", str(clients), "-T", str(options.seconds)]
                rate = loads.finish([pgbench(cluster, url, *arguments) for url in cluster.urls])

                best = max(best, rate)
                lost, waits = leases_lost() - lost_before, metric("meridian_admission_waits_total") - waits_before
                print(f"{name:8} {clients * CELLS:7} {rate:9.0f} {rate / best:8.2f} {waits:9.0f} {lost:12.0f}")
                holds = holds and rate >= LEVEL_MIN * best and lost <= 0
    return holds


def timeouts(options: argparse.Namespace) -> bool:
    with running(CELLS) as cluster, ExitStack() as crowd:
        prepare(cluster, loads.UPDATE, options)
        before = int(cluster.ask("select sum(v) from items")[0][0])
        logs = [cluster.directory / f"client{number}.out" for number in range(CROWD)]
        for log in logs:
            ids = (random.randint(1, options.rows) for _ in range(options.seconds * 200))
            statements = "".join(loads.UPDATE.replace(":id", str(row)) + "\n" for row in ids)
            log.with_suffix(".sql").write_text(f"set statement_timeout = {options.timeout_ms};\n{statements}")

        for log in logs:
            command = ["psql", "-X", "-v", "VERBOSITY=verbose", "-f", str(log.with_suffix(".sql")), cluster.urls[0]]
            client = subprocess.Popen(command, stdout=crowd.enter_context(log.open("w")), stderr=subprocess.STDOUT)
            crowd.callback(client.wait)
            crowd.callback(client.terminate)
        time.sleep(options.seconds)
        waiting = int(cluster.ask(WAITING)[0][0])
        crowd.close()

        said = "".join(log.read_text() for log in logs)
        served, cancelled, unknown = said.count("UPDATE 1"), said.count("ERROR:  57014"), said.count("ERROR:  40003")
        refused = said.count("is overloaded")
        written = int(cluster.ask("select sum(v) from items")[0][0]) - before

    print(f"{CROWD} clients with {options.timeout_ms} ms: {served} served; {cancelled} cancelled, {refused} of them at once")
    print(f"{waiting} were seen waiting; {written} updates have happened, and the outcome of {unknown} was unknown")
    # Each client was ended with one statement under way.
    return served <= written <= served + unknown + CROWD


def reads_beside(cluster: Cluster, rate: float, sql: str) -> tuple[float, float]:
    """The seconds that `sql` takes, and the p99 of point reads meanwhile in milliseconds."""
    logged = ["-l", f"--log-prefix={cluster.directory / 'reads'}"]
    reader = pgbench(cluster, cluster.urls[1], "-c", "8", "-T", str(READ_S_MAX), "-R", f"{rate:.0f}", *logged)
    try:
        time.sleep(3)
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
    parser.add_argument("--timeout-ms", type=int, default=100, help="the statement_timeout of the crowd")
    options = parser.parse_args()

    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    missed = [name for name in options.cases if not cases[name](options)]
    if missed:
        raise SystemExit(f"these cases have missed their aims: {', '.join(missed)}")


if __name__ == "__main__":
    main()
