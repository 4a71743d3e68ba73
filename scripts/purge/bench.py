"""Measures the latency of clients during a purge and during the expiry of rows, and the cost of the audit log."""

import argparse
import os
import re
import signal
import subprocess
import time
from collections.abc import Callable
from functools import partial
from statistics import median, quantiles

from cluster import Cluster, Failure, connect, until, work_folder

from .trial import Trial, trial_in

ACCOUNTS = 10_000
PICK = f"\\set id random(1, {ACCOUNTS})\n"
READ = PICK + "select balance from accounts where id = :id;\n"
READ_AND_UPDATE = READ + "update accounts set balance = balance + 1 where id = :id;\n"
ROW_BYTES, LOAD_ROWS = 1000, 10_000
WAIT_S = 6 * 3600
AUDIT_ROUNDS = 5


def pgbench(cluster: Cluster, script: str, options: argparse.Namespace, *arguments: str) -> list[str]:
    file = cluster.home / "pgbench.sql"
    file.write_text(script)
    clients = f"--client={options.clients}"
    return ["pgbench", "--no-vacuum", "--protocol=prepared", clients, f"--file={file}", *arguments, cluster.url(1)]


def measure(cluster: Cluster, options: argparse.Namespace, title: str, activity: Callable[[], object]) -> float:
    """Prints the latencies at a fixed rate while the activity lasts, and returns their p99. They include the time in the queue."""
    log = cluster.home / "latencies"
    arguments = (f"--rate={options.rate}", f"--time={WAIT_S}", "--log", f"--log-prefix={log}")
    started = time.monotonic()
    with subprocess.Popen(pgbench(cluster, READ_AND_UPDATE, options, *arguments), stdout=subprocess.PIPE, text=True) as clients:
        try:
            activity()
        finally:
            # The signal of its own timer makes pgbench end in good order.
            clients.send_signal(signal.SIGALRM)
        summary = clients.communicate()[0]
    if clients.returncode or "number of failed transactions: 0 " not in summary:
        raise Failure(f"statements have failed {title}\n{summary}")

    millis = [int(line.split()[2]) / 1000 for line in log.with_suffix(f".{clients.pid}").read_text().splitlines()]
    p99 = quantiles(millis, n=100)[-1]
    print(
        f"{title:20} {time.monotonic() - started:6.0f} s   p50 {median(millis):7.1f}   p99 {p99:7.1f}   max {max(millis):7.1f} ms"
    )
    return p99


def compare(cluster: Cluster, options: argparse.Namespace, title: str, activity: Callable[[], object]) -> None:
    rest = partial(time.sleep, options.seconds)
    measure(cluster, options, "after the load", rest)
    before = measure(cluster, options, "before", rest)
    during = measure(cluster, options, title, activity)
    # Compactions of the load may still have been running before.
    alone = min(before, measure(cluster, options, "afterwards", rest))
    print(f"p99 is {during / alone:.2f} times its value (aim: 2), and no statement has failed")


def load(cluster: Cluster, table: str, columns: str, rows: int) -> None:
    with connect(cluster.url(1)) as client:
        for first in range(0, rows, LOAD_ROWS):
            last = min(first + LOAD_ROWS, rows) - 1
            client.execute(f"insert into {table} select i, {columns} from generate_series({first}, {last}) i")


def purge(trial: Trial, options: argparse.Namespace) -> None:
    """One row in a hundred is deleted. The measurement begins once the wait for `--collect-after` is skipped."""
    cluster = trial.cluster
    cluster.ask("create extension pgcrypto; create table documents (id int primary key, body bytea)")
    load(cluster, "documents", f"gen_random_bytes({ROW_BYTES})", options.megabytes * 1_000_000 // ROW_BYTES)
    cluster.ask("delete from documents where id % 100 = 0")
    # An automatic ANALYZE that overlaps the purge's start would cause a second round.
    cluster.ask("analyze documents")

    def await_end() -> None:
        cluster.ask(f"resume job {waiting.job_id}")
        until("the purge ends", lambda: cluster.value("select finished from meridian_catalog.purges"), WAIT_S, poll_s=1)

    # A step of the clocks stops all statements for some seconds, so the purge is paused meanwhile.
    trial.start()
    waiting = trial.await_purge("the purge has a horizon", lambda purge: purge.wait_for_age())
    cluster.ask(f"pause job {waiting.job_id}")
    trial.await_purge("the purge is paused", lambda purge: purge.state == "paused")
    trial.skip_wait(waiting)
    compare(cluster, options, "during the purge", await_end)
    trial.complete()


def expiry(trial: Trial, options: argparse.Namespace) -> None:
    cluster = trial.cluster
    cluster.ask("create table sessions (id int primary key, ends timestamptz, token text)")
    load(cluster, "sessions", "now() - interval '1 day', md5(i::text)", options.expired_rows)

    def expire() -> None:
        cluster.ask("alter table sessions set (ttl_expiration_expression = 'ends', ttl_job_cron = '@every 1 s')")
        last = f"select id from sessions where id = {options.expired_rows - 1}"
        until("the rows expire", lambda: cluster.value(last) is None, WAIT_S, poll_s=1)

    compare(cluster, options, "during the expiry", expire)
    until("no expired row is left", lambda: cluster.value("select count(*) from sessions") == 0)


def audit(trial: Trial, options: argparse.Namespace) -> None:
    """The settings take turns, and are compared round by round, so that a slow moment or a lease move distorts one round only."""
    rates: dict[str, list[float]] = {"none": [], "read": []}
    command = pgbench(trial.cluster, READ, options, f"--time={max(options.seconds // AUDIT_ROUNDS, 2)}")
    for _ in range(AUDIT_ROUNDS):
        for classes, its_rates in rates.items():
            printed = subprocess.check_output(command, env=os.environ | {"PGOPTIONS": f"-c pgaudit.log={classes}"}, text=True)
            its_rates.append(float(re.findall(r"^tps = ([\d.]+)", printed, re.MULTILINE)[0]))

    with (trial.cluster.home / "cell1.log").open() as log:
        lines = sum("pgaudit" in line for line in log)
    for classes, its_rates in rates.items():
        print(f"point reads a second with pgaudit.log = {classes}:", *(f"{rate:.0f}" for rate in its_rates))
    kept = median(on / off for off, on in zip(rates["none"], rates["read"], strict=True))
    print(f"the audit log has {lines} lines, and costs {100 * (1 - kept):.1f} % in the median round (aim: 10)")


def main() -> None:
    cases = {case.__name__: case for case in (purge, expiry, audit)}
    parser = argparse.ArgumentParser(prog="bench-erasure.sh", description=__doc__)
    parser.add_argument("--cases", nargs="+", choices=cases, default=list(cases))
    parser.add_argument("--megabytes", type=int, default=5000, help="of rows in the purged database")
    parser.add_argument("--expired-rows", type=int, default=1_000_000)
    parser.add_argument("--seconds", type=int, default=30, help="of each measurement for comparison")
    parser.add_argument("--clients", type=int, default=4)
    parser.add_argument("--rate", type=int, default=200, help="of all clients together, in reads with an update per second")
    options = parser.parse_args()

    for name in options.cases:
        print(f"--- {name}")
        with work_folder() as work, trial_in(work) as trial:
            trial.cluster.ask("create table accounts (id int primary key, balance int)")
            load(trial.cluster, "accounts", "0", ACCOUNTS + 1)
            cases[name](trial, options)


main()
