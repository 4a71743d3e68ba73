"""The measurements of bench-schema.sh. The two servers take turns, and times are medians."""

import argparse
import re
import subprocess
import sys
import itertools
import time
from collections import defaultdict
from contextlib import contextmanager
from pathlib import Path
from statistics import median

import big_index
import psycopg
from cluster import BINARY
from servers import Servers

WAN_MS = 50
TABLE = "create table {t} (id int primary key, a int, b int)"
INDEXES = ["create index on {t} (a)", "create index on {t} (b)"]
# One round, in this order. Each string is a message of its own.
CHANGES = {
    "CREATE TABLE, two indexes": ["; ".join([TABLE, *INDEXES])],
    "ADD COLUMN with a default": ["alter table {t} add column c int not null default 7"],
    "plan and run a query": ["select c from {t} where id = 1"],
    "DROP TABLE": ["drop table {t}"],
    "table and indexes, three commits": [TABLE, *INDEXES],
    "CREATE TEMP TABLE": ["create temp table {t}_temp (id int primary key, a int)"],
    "a block that alters and drops": ["begin", "alter table {t} add d int", "drop table {t}, {t}_temp", "commit"],
}
names = (f"t{number}" for number in itertools.count())


def connect(url):
    return psycopg.connect(url, autocommit=True, prepare_threshold=None)


def timed_ms(action, *arguments):
    started = time.perf_counter()
    action(*arguments)
    return (time.perf_counter() - started) * 1000


def run(client, statements):
    for statement in statements:
        client.execute(statement)


def create_tables(client, count):
    run(client, ["begin", *(TABLE.format(t=next(names)) for _ in range(count)), "commit"])


def one_round(client, times):
    """Adds to each case a list with the milliseconds of its messages."""
    table = next(names)
    for name, statements in CHANGES.items():
        times[name].append([timed_ms(client.execute, statement.format(t=table)) for statement in statements])


def compare(options):
    """Gives PostgreSQL's and Meridian's milliseconds by case. Meridian's rounds go through its three routers in turn."""
    theirs, ours = defaultdict(list), defaultdict(list)
    postgres, routers = connect(options.postgres[0]), [connect(url) for url in options.meridian]
    for number in range(options.rounds):
        router = number % len(routers)
        for client, url, times in (postgres, options.postgres[0], theirs), (routers[router], options.meridian[router], ours):
            one_round(client, times)
            times["log in"].append([timed_ms(lambda: connect(url).close())])

    for client, times in (postgres, theirs), (routers[0], ours):
        run(client, ["create schema thousand", "set search_path = thousand"])
        times["1,000 CREATE TABLE in a block"].append([timed_ms(create_tables, client, 1000)])
        client.execute("drop schema thousand cascade")
    return {name: (median(map(sum, theirs[name])), median(map(sum, ours[name]))) for name in ours}


def dumped_schema(tables: int) -> list[str]:
    """Five statements for each table, in the order of a dump."""
    steps = [
        "create table t{n} (id bigint not null, parent_id bigint, name text, created timestamptz default now())",
        "comment on table t{n} is 'number {n}'",
        "alter table t{n} add primary key (id)",
        "create index on t{n} (parent_id)",
        "alter table t{n} add foreign key (parent_id) references t{parent}",
    ]
    return [step.format(n=n, parent=n // 2) for step in steps for n in range(tables)]


def install(url: str) -> dict[str, float]:
    """Returns the milliseconds for loading an application's schema, and for cloning a test database."""
    with connect(url) as admin:
        run(admin, ["create database loaded", "create database small"])
        with connect(psycopg.conninfo.make_conninfo(url, dbname="loaded")) as client:
            load_ms = timed_ms(run, client, dumped_schema(200))
        with connect(psycopg.conninfo.make_conninfo(url, dbname="small")) as client:
            run(client, dumped_schema(100))
            run(client, [f"insert into t{n} select id, 1, 'name' from generate_series(1, 100) id" for n in range(100)])

        clone_ms = [timed_ms(admin.execute, f"create database clone{n} template small") for n in range(5)]
        run(admin, [f"drop database {name}" for name in ("loaded", "small", *(f"clone{n}" for n in range(5)))])
    return {"a schema of 1,000 statements": load_ms, "a clone of 100 tables, 10,000 rows": median(clone_ms)}


def show(title, figures, before=None):
    print(f"\n{title:36} postgres_ms meridian_ms   rate" + ("  time_to_empty" if before else ""))
    for name, (theirs, ours) in figures.items():
        growth = f"{ours / before[name][1]:15.2f}" if before else ""
        print(f"{name:36} {theirs:11.2f} {ours:11.2f} {theirs / ours:6.2f}{growth}")


def crowd(options):
    """Only Meridian is filled, so PostgreSQL's column shows whether the machine has kept its pace."""
    client = connect(options.meridian[0])
    tables_ms = timed_ms(create_tables, client, options.tables)
    databases_ms = timed_ms(run, client, [f"create database d{number}" for number in range(options.databases)])
    print(f"\nmade {options.tables} tables in {tables_ms / 1000:.1f} s and {options.databases} databases in {databases_ms / 1000:.1f} s")


@contextmanager
def demo(data):
    """Gives a URL for each region."""
    arguments = f"--no-sample --wan-ms {WAN_MS} --listen-sql 127.0.0.1:0 --listen-http 127.0.0.1:0".split()
    with subprocess.Popen([BINARY, "demo", "--data-dir", data, *arguments], stdout=subprocess.PIPE, text=True) as process:
        try:
            greeting = ""
            while "Ctrl-C stops" not in greeting:
                greeting += process.stdout.readline() or sys.exit(f"the demo in {data} does not come up")
            yield re.findall(r"postgresql://[^']*", greeting)
        finally:
            process.kill()


def far(options):
    with demo(options.work / "demo") as urls:
        regions = [(connect(url), defaultdict(list)) for url in urls]
        for client, times in regions:
            for _ in range(5):
                one_round(client, times)

    print(f"\nround trips of {WAN_MS} ms for each message, from each region")
    for name in CHANGES:
        trips = (" + ".join(f"{median(message) / WAN_MS:.1f}" for message in zip(*times[name])) for _, times in regions)
        print(f"{name:36}" + "".join(f"{of_region:>26}" for of_region in trips))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--work", type=Path, required=True)
    parser.add_argument("--postgres", nargs=2, required=True)
    parser.add_argument("--meridian", nargs="+", required=True)
    parser.add_argument("--cases", default="quick,install,far,crowded,index")
    for name, default in ("--rounds", 90), ("--tables", 10_000), ("--databases", 300), ("--rows", 10_000_000):
        parser.add_argument(name, type=int, default=default)
    options = parser.parse_args()

    cases = set(options.cases.split(","))
    if unknown := cases - set(parser.get_default("cases").split(",")):
        parser.error(f"unknown case {min(unknown)}; there are {parser.get_default('cases')}")

    if cases & {"quick", "crowded"}:
        show("an empty cluster", empty := compare(options))
    if "install" in cases:
        theirs, ours = install(options.postgres[0]), install(options.meridian[0])
        show("an application is installed", {name: (theirs[name], ours[name]) for name in ours})
    if "far" in cases:
        far(options)
    if "crowded" in cases:
        crowd(options)
        show("a crowded cluster", compare(options), empty)
    if "index" in cases:
        big_index.compare(options, Servers(options))


main()
