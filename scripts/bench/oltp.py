"""Workloads of many statements: sysbench's OLTP tests and `meridian workload tpcc`. The servers take three turns."""

import re
import subprocess
from argparse import Namespace
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from random import randrange
from typing import Protocol
from urllib.parse import urlsplit

from cluster import BINARY

TURNS = 3
# Those that add or remove rows come last.
SYSBENCH_TESTS = [
    "oltp_point_select",
    "oltp_read_only",
    "select_random_points",
    "select_random_ranges",
    "oltp_update_non_index",
    "oltp_update_index",
    "oltp_write_only",
    "oltp_read_write",
    "oltp_insert",
]
SYSBENCH_ROWS_PER_SCALE = 10_000
HEADING = "case                              clients  server          per_s  cpu_us/txn  retries  rate_ratio"


class Server(Protocol):
    name: str
    urls: list[str]

    def cpu_s(self) -> float: ...
    def await_rest(self) -> None: ...


@dataclass(frozen=True)
class Turn:
    transactions: int
    rate: float
    retries: int


def outputs(server: Server, commands: list[list[str]]) -> str:
    """Runs the commands at once."""
    runs = [subprocess.Popen(command, stdout=subprocess.PIPE, text=True) for command in commands]
    printed = "".join(run.communicate()[0] for run in runs)
    if any(run.returncode for run in runs):
        raise SystemExit(f"{printed}{commands[0][0]} has failed against {server.name}")
    return printed


def total(pattern: str, printed: str) -> float:
    found = re.findall(pattern, printed, re.MULTILINE)
    if not found:
        raise SystemExit(f"{printed}nothing here matches {pattern}")
    return sum(map(float, found))


def clients(options: Namespace) -> int:
    """These cases are many, so they take only the middle one of --clients."""
    return int(options.clients[len(options.clients) // 2])


def turn_seconds(options: Namespace) -> int:
    return max(int(options.seconds) // TURNS, 1)


def compare(options: Namespace, servers: Sequence[Server], case: str, drive: Callable[[Server], Turn]) -> None:
    """Prints a line for each server, with the ratio of its rate to that of the first."""
    turns: list[list[Turn]] = [[] for _ in servers]
    cpu_s = [0.0 for _ in servers]
    for _ in range(TURNS):
        for at, server in enumerate(servers):
            before = server.cpu_s()
            turns[at].append(drive(server))
            cpu_s[at] += server.cpu_s() - before

    rates = [sum(turn.rate for turn in own) / TURNS for own in turns]
    for at, server in enumerate(servers):
        cpu_us = cpu_s[at] * 1e6 / max(sum(turn.transactions for turn in turns[at]), 1)
        retries = sum(turn.retries for turn in turns[at])
        ratio = f" {rates[at] / rates[0]:11.2f}" if at and rates[0] else ""
        print(f"{case:33} {clients(options):7}  {server.name:11} {rates[at]:9.0f} {cpu_us:11.0f} {retries:8}{ratio}")


def sysbench_command(options: Namespace, url: str, *arguments: str) -> list[str]:
    """Its own seed would be the second of its start, and so the same at all listeners."""
    parts = urlsplit(url)
    server = {
        "host": parts.hostname,
        "port": parts.port,
        "user": parts.username,
        "password": parts.password,
        "db": parts.path[1:],
    }
    table = [f"--table-size={options.scale * SYSBENCH_ROWS_PER_SCALE}", f"--rand-seed={randrange(1, 2**31)}"]
    return ["sysbench", "--db-driver=pgsql", *(f"--pgsql-{name}={value}" for name, value in server.items()), *table, *arguments]


def load_sysbench(options: Namespace, server: Server) -> None:
    outputs(server, [sysbench_command(options, server.urls[0], SYSBENCH_TESTS[0], "prepare")])


def sysbench_turn(options: Namespace, test: str, server: Server) -> Turn:
    shares = [(clients(options) + listener) // len(server.urls) for listener in range(len(server.urls))]
    commands = [
        sysbench_command(options, url, f"--threads={share}", f"--time={turn_seconds(options)}", test, "run")
        for share, url in zip(shares, server.urls, strict=True)
        if share
    ]
    printed = outputs(server, commands)
    transactions, retries = total(r"transactions: +(\d+)", printed), total(r"ignored errors: +(\d+)", printed)
    return Turn(int(transactions), total(r"transactions: +\d+ +\(([\d.]+) per sec", printed), int(retries))


def sysbench(options: Namespace, servers: Sequence[Server]) -> None:
    """As it comes: one table, prepared statements, and each server's default level of isolation."""
    for server in servers:
        load_sysbench(options, server)
        outputs(server, [["psql", "-X", "-q", "-c", "analyze sbtest1", server.urls[0]]])
        server.await_rest()

    print(f"\n{HEADING}")
    for test in SYSBENCH_TESTS:
        compare(options, servers, f"sysbench {test}", partial(sysbench_turn, options, test))


def run_tpcc(options: Namespace, server: Server, arguments: str) -> str:
    database = [*(f"--url={url}" for url in server.urls), f"--warehouses={options.warehouses}", f"--shrink={options.shrink}"]
    return outputs(server, [[BINARY, "workload", "tpcc", *database, *arguments.split()]])


def tpcc_turn(options: Namespace, how: str, server: Server) -> Turn:
    printed = run_tpcc(options, server, f"{how} --no-check --clients {clients(options)} --seconds {turn_seconds(options)}")
    transactions, retries = total(r"^[a-z-]+ +(\d+) +\d+ ", printed), total(r"^[a-z-]+ +\d+ +(\d+) ", printed)
    return Turn(int(transactions), total(r"^([\d.]+) transactions a second", printed), int(retries))


def tpcc(options: Namespace, servers: Sequence[Server]) -> None:
    """Both servers run at the same level, and must be consistent at the end."""
    print()
    for server in servers:
        print(f"tpcc, {server.name}: {run_tpcc(options, server, '--seconds 0 --no-check').strip()}")
        server.await_rest()

    print(HEADING)
    for level in "read-committed", "serializable":
        for name, values in ("", ""), (", text", "--values-in-text"):
            compare(options, servers, f"tpcc {level}{name}", partial(tpcc_turn, options, f"--isolation {level} {values}"))

    for server in servers:
        print(f"tpcc, {server.name}: {run_tpcc(options, server, '--seconds 0').strip()}")
