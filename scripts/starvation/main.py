"""Runs overloads under load, and measures how soon the cluster answers after each."""

import argparse
import pathlib
import signal
import time

import overloads
import psycopg
from cluster import ROUTER, Cluster
from ledger import ACCOUNTS, Ledger
from process import Process, until

RECOVERY_S_MAX = 10
# Longer than a lease, so that all leases end.
SHORT = {"slow_processor": 6, "frozen_disk": 6, "cancels": 2, "crowd": 2}
# An overload and its checks may take this much longer than planned; then the test ends, wherever it hangs.
SLACK_S = 240


def answers(process, ledger):
    """Whether a new client can log in, lock every account and commit a write."""
    try:
        with process.connect() as connection:
            for account in range(ACCOUNTS):
                connection.execute(f"select n from accounts where id = {account} for update")
            return ledger.write(connection)
    except psycopg.Error:
        return False


def run(name, seconds, processes, ledger):
    """Says whether the cluster came back in time."""
    signal.alarm(seconds + SLACK_S)
    before = len(ledger.acknowledged)
    with ledger.writers(processes * 2, 0.1):
        until("the load runs", lambda: len(ledger.acknowledged) > before + 20)
        remark = overloads.ALL[name](processes, ledger, seconds)

        ended = time.monotonic()
        overloads.for_each(processes, lambda p: until(f"{p.name} answers", lambda: answers(p, ledger)))
        answered = time.monotonic() - ended
        until("all are ready", lambda: all(p.get("/readyz") == "ready" for p in processes))
        ready = time.monotonic() - ended
    ledger.check()

    in_time = answered <= RECOVERY_S_MAX
    print(
        f"{'ok  ' if in_time else 'FAIL'} {name} for {seconds} s: all routers answer after {answered:.1f} s,",
        f"all are ready after {ready:.1f} s; none of {len(ledger.acknowledged)} commits is lost"
        + (f"; {remark}" if remark else ""),
        flush=True,
    )
    return in_time


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dir", type=pathlib.Path, required=True)
    parser.add_argument("--short", action="store_true", help="four overloads of a few seconds")
    parser.add_argument("--seconds", type=int, default=40, help="of each overload")
    parser.add_argument("overload", nargs="*", help=", ".join(overloads.ALL))
    options = parser.parse_args()
    if unknown := set(options.overload) - set(overloads.ALL):
        parser.error(f"no overload {unknown.pop()}; there are {', '.join(overloads.ALL)}")

    cluster = Cluster(options.dir, sslmode="require")
    processes = [Process(cluster, number) for number in (ROUTER, *cluster.cells)]
    ledger = Ledger(processes[0])
    plan = SHORT.items() if options.short else [(name, options.seconds) for name in options.overload or overloads.ALL]
    in_time = [run(name, seconds, processes, ledger) for name, seconds in plan]
    raise SystemExit(0 if all(in_time) else 1)


main()
