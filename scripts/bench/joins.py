"""Two tables with one shard key, joined on it and on another column: times, the bytes between cells, and their memory."""

import re
from dataclasses import dataclass
from statistics import median

import answers

DATABASE = "joins"
ROWS_OF_INSERT = 50_000
SHUFFLE_MEMORY = "64MB"
QUERY = "select count(*), sum(length(l.note || r.note)) from lefts l join rights r using ({})"


@dataclass
class Measured:
    seconds: float
    moved_bytes: int
    method: str
    fault: str


def load(server, rows, is_sharded):
    """`other` is unique in each table, and pairs other rows than `id` does."""
    with server.connect() as client:
        client.execute(f"drop database if exists {DATABASE}")
        client.execute(f"create database {DATABASE}")

    with server.in_database(DATABASE).connect() as client:
        if is_sharded:
            client.execute("create policy module buckets from builtin 'hash-buckets'")
        for table, other in ("lefts", "i"), ("rights", f"{rows + 1} - i"):
            client.execute(f"create table {table} (id int primary key, other int, note text) {'shard by buckets(id)' * is_sharded}")
            for first in range(1, rows + 1, ROWS_OF_INSERT):
                last = min(rows, first + ROWS_OF_INSERT - 1)
                client.execute(f"insert into {table} select i, {other}, md5(i::text) from generate_series({first}, {last}) i")
        client.execute("analyze")


class Joins:
    def __init__(self, options, peers):
        self.options, self.peers = options, peers
        self.postgres, self.meridian = (server.in_database(DATABASE) for server in (peers.postgres, peers.meridian))

    def moved_bytes(self):
        return self.peers.cluster.counter("meridian_traffic_bytes_total", where=lambda labels: labels["class"] == "statements")

    def measure(self, column, settings):
        query = QUERY.format(column)
        with self.postgres.connect() as client:
            theirs = answers.ask(client, query)

        with self.meridian.connect() as client:
            for name, value in {"statement_timeout": round(self.options.timeout * 1000), **settings}.items():
                client.execute(f"set {name} = '{value}'")
            plan = "\n".join(line for (line,) in client.execute(f"explain (analyze, distsql) {query}"))
            before = self.moved_bytes()
            ours = [answers.ask(client, query) for _ in range(self.options.rounds)]
            moved_bytes = (self.moved_bytes() - before) // len(ours)

        if self.options.explain:
            print(plan)
        method = "gateway" if "Taken Over" in plan else "+".join(re.findall(r"Distribution: (.*)", plan)) or "gateway"
        fault = next(filter(None, (answers.difference(query, theirs, answer) for answer in ours)), None)
        return Measured(median(answer.seconds for answer in ours), moved_bytes, method, fault)

    def report(self, runs):
        """Prints a line for each run, and gives the number of wrong answers."""
        print(f"{'':34} {'method':10}  seconds  bytes_moved  rss_before_MB  rss_peak_MB  answer")
        faults = 0
        for name, column, settings in runs:
            self.meridian.forget_peak_memory()
            before, found = self.meridian.memory_mb("VmRSS"), self.measure(column, settings)

            figures = f"{found.seconds:8.3f} {found.moved_bytes:12} {before:>14} {self.meridian.memory_mb('VmHWM'):>12}"
            print(f"{name:34} {found.method:10} {figures}  {f'FAULT {found.fault}' if found.fault else 'equal'}")
            faults += bool(found.fault)
        return faults

    def by_column(self):
        return self.report([
            ("on the shard key", "id", {}),
            ("on the shard key, in the router", "id", {"meridian.exchanges": "off"}),
            ("on another column", "other", {}),
            ("on another column, shuffled", "other", {"meridian.exchanges": "shuffle"}),
        ])

    def in_little_memory(self):
        memory = {"meridian.query_memory": SHUFFLE_MEMORY}
        return self.report([
            (f"shuffled with {SHUFFLE_MEMORY}", "other", {**memory, "meridian.exchanges": "shuffle"}),
            (f"in the router with {SHUFFLE_MEMORY}", "other", {**memory, "meridian.exchanges": "off"}),
        ])
