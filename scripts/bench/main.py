"""The measurements of bench.sh."""

import argparse
import time
from pathlib import Path

import bulk
import equal_terms
import oltp
import short
from servers import Servers

CASES = ["select1", "read", "text", "update", "tpcb", "cut", "spread", "sysbench", "tpcc", "everyday", "bulk", "digest", "idle"]
IDLE_RANGES = 1000
IDLE_AFTER_S = 90
IDLE_FOR_S = 60


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--work", type=Path, required=True)
    parser.add_argument("--postgres", nargs=2, required=True)
    parser.add_argument("--cases", type=lambda text: text.split(","), default=CASES)
    parser.add_argument("--workloads", type=lambda text: text.split(","), default=list(equal_terms.WORKLOADS))
    parser.add_argument("--clients", type=lambda text: list(map(int, text.split(","))), default=[1, 8, 32])
    for name, default in ("--seconds", 9), ("--scale", 10), ("--settle", 30), ("--rounds", 3), ("--warehouses", 2), ("--shrink", 1):
        parser.add_argument(name, type=int, default=default)

    options = parser.parse_args()
    if unknown := set(options.cases) - set(CASES):
        parser.error(f"unknown case {min(unknown)}; there are {', '.join(CASES)}")
    if unknown := set(options.workloads) - set(equal_terms.WORKLOADS):
        parser.error(f"unknown workload {min(unknown)}; there are {', '.join(equal_terms.WORKLOADS)}")
    return options


def load_and_settle(options, servers):
    """The placement driver gets its time with the tables in use."""
    bulk.load_pgbench(servers.quorum, options.scale)
    bulk.show(*(bulk.load_pgbench(server, options.scale) for server in (servers.postgres, servers.meridian)))

    end = time.monotonic() + options.settle
    while time.monotonic() < end:
        servers.use_tables()
    servers.await_rest()


def short_transactions(options, servers, case):
    if case in ("cut", "spread"):
        servers.cut_apart()
    if case == "spread":
        servers.pin_apart()
        short.warm_up(options, [servers.quorum, servers.meridian])

    leases = servers.leases()
    print(f"\nleases: {leases}\n{short.HEADING}")
    for clients in options.clients:
        peer = servers.postgres if case in ("select1", "read", "text") else servers.quorum
        if (case, clients) == ("read", 8):
            with servers.leases_in_place():
                short.compare(options, [peer, servers.meridian, *servers.listeners()], case, clients)
        else:
            short.compare(options, [peer, servers.meridian], case, clients)
    if (now := servers.leases()) != leases:
        print(f"leases at the end: {now}")

    if case == "spread":
        servers.unpin()


def idle(servers):
    """Each database has a range of its own."""
    with servers.meridian.connect() as client:
        for number in range(IDLE_RANGES):
            client.execute(f"create database idle{number}")
    [(ranges,)] = servers.ask("select count(*) from meridian_catalog.ranges")

    time.sleep(IDLE_AFTER_S)
    before = servers.meridian.cpu_s()
    time.sleep(IDLE_FOR_S)
    print(f"\nthree idle cells with {ranges} ranges take {(servers.meridian.cpu_s() - before) / IDLE_FOR_S:.2%} of a core")


def main():
    options = parse_options()
    servers = Servers(options)
    if set(options.cases) - {"select1", "sysbench", "tpcc", "everyday", "bulk", "idle"}:
        load_and_settle(options, servers)

    for case in options.cases:
        match case:
            case "sysbench":
                oltp.sysbench(options, [servers.quorum, servers.meridian])
            case "tpcc":
                oltp.tpcc(options, [servers.quorum, servers.meridian])
            case "everyday":
                equal_terms.compare(options, servers)
            case "bulk":
                bulk.compare(options, servers)
            case "digest":
                bulk.digest(options, servers)
            case "idle":
                idle(servers)
            case _:
                short_transactions(options, servers, case)


if __name__ == "__main__":
    main()
