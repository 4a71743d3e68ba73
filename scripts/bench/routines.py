"""The measurements of bench-code.sh. The two servers take turns, their answers must agree, and times are medians."""

import argparse
import re
import select
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from statistics import median, quantiles
from typing import Any

import psycopg

Client = psycopg.Connection[tuple[Any, ...]]

LOADED_AT_ONCE = 50_000
UPDATED_ROWS = 100_000
UPDATE_CLIENTS = 8
NOTIFICATIONS = 500
NOTIFICATION_WAIT_S = 10

LOOP = """create function spin(rounds int) returns bigint language plpgsql as $$
    declare total bigint := 0;
    begin for i in 1..rounds loop total := total + i % 7; end loop; return total; end $$"""
FUNCTIONS = {
    "sql": "language sql immutable as 'select case when n % 2 = 0 then n / 2 else 3 * n + 1 end'",
    "plpgsql": "language plpgsql immutable as 'begin if n % 2 = 0 then return n / 2; end if; return 3 * n + 1; end'",
}
TOUCH = "create function touch() returns trigger language plpgsql as 'begin new.updated_at := now(); return new; end'"
# Twelve words. Each place draws from a larger vocabulary than the one before, so some words are common and most are rare.
WORDS = " || ' ' || ".join(f"'w' || (n * {7919 + 104_729 * place}::bigint % {10 * 3**place + 1}) || 'x'" for place in range(12))
SEARCHES = {
    "search: a rare word": "select count(*) from documents where words @@ to_tsquery('english', 'w54321x')",
    "search: two words, the best ten": """select id from documents, to_tsquery('english', 'w7x & w777x') q
        where words @@ q order by ts_rank(words, q) desc, id limit 10""",
    "search: a prefix": "select count(*) from documents where words @@ to_tsquery('english', 'w54321:*')",
}


@dataclass
class Server:
    urls: list[str]

    def connect(self, router: int = 0) -> Client:
        return psycopg.connect(self.urls[router % len(self.urls)], autocommit=True, prepare_threshold=None)


@dataclass
class Bench:
    # PostgreSQL, then Meridian.
    servers: list[Server]
    rows: int
    rounds: int
    seconds: int

    def run(self, *statements: str) -> None:
        for server in self.servers:
            with server.connect() as client:
                for statement in statements:
                    client.execute(statement)

    def load(self, table: str, values: str, rows: int) -> None:
        lots = ((first, min(rows, first + LOADED_AT_ONCE - 1)) for first in range(1, rows + 1, LOADED_AT_ONCE))
        self.run(*(f"insert into {table} select {values} from generate_series({first}, {last}) n" for first, last in lots))
        self.run(f"analyze {table}")

    def compare(self, name: str, query: str, aim: int) -> None:
        """The first round only warms the servers up."""
        clients = [server.connect() for server in self.servers]
        times: list[list[float]] = [[] for _ in clients]
        for _ in range(self.rounds + 1):
            answers = []
            for client, its_times in zip(clients, times):
                started = time.perf_counter()
                answers.append(client.execute(query).fetchall())
                its_times.append((time.perf_counter() - started) * 1000)
            if answers[0] != answers[1]:
                raise SystemExit(f"{name}: PostgreSQL answers {answers[0]}, and Meridian {answers[1]}")
        for client in clients:
            client.close()

        theirs, ours = (median(its_times[1:]) for its_times in times)
        show(f"{name}, ms", theirs, ours, f"{ours / theirs:.2f} times as long; the aim is {aim}")


def show(name: str, theirs: float, ours: float, remark: str = "") -> None:
    print(f"{name:48} {theirs:10.2f} {ours:10.2f}   {remark}")


def loop(bench: Bench) -> None:
    bench.run(LOOP)
    bench.compare(f"a loop of {bench.rows:,} rounds", f"select spin({bench.rows})", 2)


def function(bench: Bench) -> None:
    bench.run("create table numbers (n int primary key)")
    bench.load("numbers", "n", bench.rows)
    for language, body in FUNCTIONS.items():
        bench.run(f"create function step_{language}(n int) returns int {body}")
        bench.compare(f"a function in {language} over {bench.rows:,} rows", f"select sum(step_{language}(n)) from numbers", 3)


def updates_per_second(server: Server, table: str, seconds: int) -> float:
    script = f"\\set id random(1, {UPDATED_ROWS})\nupdate {table} set n = n + 1 where id = :id;\n"
    command = ["pgbench", "-n", "-M", "prepared", "-c", str(UPDATE_CLIENTS), "-T", str(seconds), "-f", "-", server.urls[0]]
    done = subprocess.run(command, input=script, capture_output=True, text=True, check=False)
    if done.returncode or not (rate := re.search(r"^tps = ([\d.]+)", done.stdout, re.MULTILINE)):
        raise SystemExit(f"pgbench has failed:\n{done.stderr}")
    return float(rate[1])


def trigger(bench: Bench) -> None:
    tables = ["untouched", "touched"]
    for table in tables:
        bench.run(f"create table {table} (id int primary key, n int, updated_at timestamptz)")
        bench.load(table, "n, 0, now()", UPDATED_ROWS)
    bench.run(TOUCH, "create trigger touch before update on touched for each row execute function touch()")

    turns = [(server, table) for server in bench.servers for table in tables]
    rounds = [[updates_per_second(server, table, bench.seconds) for server, table in turns] for _ in range(bench.rounds)]
    their_plain, their_touched, our_plain, our_touched = map(median, zip(*rounds))
    show("updates a second, without a trigger", their_plain, our_plain)
    show("with an updated_at trigger", their_touched, our_touched)
    show("its share of that rate", their_touched / their_plain, our_touched / our_plain, "the aim is 0.85")


def delays_ms(server: Server) -> list[float]:
    """From the sending of NOTIFY until a session at another router has it."""
    delays = []
    with server.connect(0) as sender, server.connect(1) as listener:
        listener.execute("listen bench")
        for _ in range(NOTIFICATIONS):
            started = time.perf_counter()
            sender.execute("notify bench")
            while not listener.pgconn.notifies():
                if not select.select([listener.fileno()], [], [], NOTIFICATION_WAIT_S)[0]:
                    raise SystemExit(f"a notification has not come within {NOTIFICATION_WAIT_S} s")
                listener.pgconn.consume_input()
            delays.append((time.perf_counter() - started) * 1000)
    return delays


def notification(bench: Bench) -> None:
    theirs, ours = (quantiles(delays_ms(server), n=100) for server in bench.servers)
    show("a notification, median ms", theirs[49], ours[49], "the aim is 20")
    show("a notification, 99th percentile ms", theirs[98], ours[98])


def search(bench: Bench) -> None:
    bench.run("create table documents (id int primary key, words tsvector)")
    bench.load("documents", f"n, to_tsvector('english', {WORDS})", bench.rows)
    bench.run("create index on documents using gin (words)", "analyze documents")
    for name, query in SEARCHES.items():
        bench.compare(name, query, 2)


CASES: dict[str, Callable[[Bench], None]] = {case.__name__: case for case in (loop, function, trigger, notification, search)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--postgres", required=True)
    parser.add_argument("--meridian", nargs="+", required=True)
    parser.add_argument("--cases", default=",".join(CASES))
    for name, default in ("--rows", 1_000_000), ("--rounds", 5), ("--seconds", 3):
        parser.add_argument(name, type=int, default=default)
    options = parser.parse_args()

    cases = options.cases.split(",")
    if unknown := set(cases) - set(CASES):
        parser.error(f"unknown case {min(unknown)}; there are {', '.join(CASES)}")

    bench = Bench([Server([options.postgres]), Server(options.meridian)], options.rows, options.rounds, options.seconds)
    print(f"{'':48} {'postgres':>10} {'meridian':>10}")
    for case in cases:
        CASES[case](bench)


main()
