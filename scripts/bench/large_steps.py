"""The steps of large.py: statements on a table with random keys and on large documents, and recovery of both."""

import shutil
from collections.abc import Sequence
from dataclasses import dataclass

from backup.location import LOCATION

from cluster import Cluster, until

BATCH_ROWS = 50_000
ACCOUNTS = 100_000
# Multiplying by this prime scatters consecutive numbers.
STRIDE = 7919
START = "timestamptz '2026-01-01 00:00+00'"
DOCUMENTS = 1000
DOCUMENT_BATCH_ROWS = 100
REPLACED_CELL = 3
LOAD = ("load-first", "load-middle", "load-last")

SCHEMA = [
    "create table events (id uuid primary key, account int, at timestamptz, kind int, body text)",
    "create index on events (account, at)",
    "create table documents (id int primary key, title text, views int, body text)",
    "create table balances (id int primary key, branch int, amount int, filler char(84))",
    "create table bystander (id int primary key, n int)",
    "insert into bystander values (1, 0)",
]
CHECKSUMS = [
    f"select count(*), sum(hashtext(concat_ws(',', {columns}))) from {table}"
    for table, columns in [("events", "id, account, at, kind, body"), ("documents", "id, title, views, body")]
]


@dataclass(frozen=True)
class Step:
    name: str
    description: str
    statements: Sequence[str] = ()
    # All steps that must have succeeded before this one.
    needs: Sequence[str] = LOAD
    # Such a step changes no row of `app`.
    meridian_only: bool = False
    # After the step, this database must hold the rows that `app` held before it.
    verified_database: str | None = None


REPLACE = Step("replace", "replace a cell whose disk is lost", meridian_only=True, verified_database="app")
# A truncated table keeps its versions for reads of the past, so this step covers them too.
COMPARE = Step("compare", "compare all replicas; it always runs", needs=(), meridian_only=True)


def insert_events(after: int, last: int) -> list[str]:
    return [
        f"""insert into events
            select md5(n::text)::uuid, n::bigint * {STRIDE} % {ACCOUNTS}, {START} + n * interval '1 s', n % 10,
                   md5('a' || n) || md5('b' || n) || md5('c' || n) || md5('d' || n)
            from generate_series({done + 1}, {min(done + BATCH_ROWS, last)}) n"""
        for done in range(after, last, BATCH_ROWS)
    ]


def event_steps(rows: int) -> list[Step]:
    tenth = rows // 10
    reads = [f"select * from events where id = md5('{n * STRIDE % rows + 1}')::uuid" for n in range(3000)]
    pages = [f"select * from events where account = {n * 97} order by at desc limit 20" for n in range(1000)]
    count = ["select count(*) from events"]
    analyzed = (*LOAD, "analyze")
    return [
        Step("load-first", "load the first tenth", insert_events(0, tenth), needs=()),
        Step("load-middle", "load eight tenths", insert_events(tenth, rows - tenth), needs=LOAD[:1]),
        Step("load-last", "load the last tenth", insert_events(rows - tenth, rows), needs=LOAD[:2]),
        Step("analyze", "collect statistics", ["analyze events"]),
        Step("count", "count all rows", count),
        Step("group", "aggregate into ten groups", ["select kind, count(*), max(at) from events group by 1 order by 1"]),
        Step("reads", "3,000 reads by primary key", reads),
        Step("pages", "1,000 pages of 20 rows by a secondary index", pages, needs=analyzed),
        Step("index", "build an index", ["create index on events (at)"]),
        Step("update", "update every tenth row", ["update events set kind = 11 where kind = 1"]),
        Step(
            "delete",
            "delete the oldest tenth",
            [f"delete from events where at <= {START} + {tenth} * interval '1 s'"],
            needs=(*analyzed, "index"),
        ),
        Step("recount", "count all rows again", count),
    ]


def scan_steps(rows: int) -> list[Step]:
    """The keys ascend, because random ones would make PostgreSQL's backward scan jump between pages. No row passes the filter."""
    inserts = [
        f"insert into balances select n, n % 10, 0, '' from generate_series({done + 1}, {min(done + BATCH_ROWS, rows)}) n"
        for done in range(0, rows, BATCH_ROWS)
    ]
    scan = "select id from balances where amount + branch < 0"
    return [
        Step("balances", "load a tenth as many rows with ascending keys", [*inserts, "analyze balances"], needs=()),
        Step("scan", "filter them five times", [scan] * 5, needs=["balances"]),
        Step("scan-back", "the same by descending key", [f"{scan} order by id desc limit 1"] * 5, needs=["balances"]),
    ]


def document_steps() -> list[Step]:
    inserts = [
        f"""insert into documents
            select n, 't' || n, 0, (select string_agg(md5(n || '-' || part), '') from generate_series(1, 3000) part)
            from generate_series({done + 1}, {done + DOCUMENT_BATCH_ROWS}) n"""
        for done in range(0, DOCUMENTS, DOCUMENT_BATCH_ROWS)
    ]
    titles = ["select id, title from documents order by title limit 20"] * 10
    updates = [f"update documents set views = views + 1 where id = {n + 1}" for n in range(DOCUMENTS)]
    return [
        Step("documents", "load 1,000 documents of 96 kB", inserts, needs=()),
        Step("titles", "list their titles ten times", titles, needs=["documents"]),
        Step("counters", "increment a counter in each document's row", updates, needs=["documents"]),
    ]


def all_steps(rows: int) -> list[Step]:
    return [
        *event_steps(rows),
        *scan_steps(rows // 10),
        *document_steps(),
        REPLACE,
        Step("backup", "back up into a folder", [f"backup database app into location {LOCATION}"], meridian_only=True),
        Step(
            "restore",
            "restore as a second database",
            [f"restore database app from location {LOCATION} with new_db_name = 'restored'"],
            needs=(*LOAD, "backup"),
            meridian_only=True,
            verified_database="restored",
        ),
        Step("truncate", "empty the large table", ["truncate events", "select id from events limit 1"]),
        COMPARE,
    ]


def replace_cell(cluster: Cluster, timeout_s: int) -> None:
    """Follows "Replace a dead disk" in docs/operations/troubleshooting.md, until every range has three replicas again."""
    store = cluster.value(f"select store_id from meridian_catalog.cells where zone = 'zone-{REPLACED_CELL}'")
    incomplete = f"""select count(*) from meridian_catalog.ranges
        where state <> 'ok' or cardinality(replicas) <> 3 or 's{store}' = any(replicas)"""

    def is_replicated() -> bool:
        cluster.check_running()
        return not cluster.value(incomplete)

    cluster.kill(REPLACED_CELL)
    shutil.rmtree(cluster.home / cluster.name(REPLACED_CELL))
    # Otherwise `start` would hide that the kernel has killed another cell.
    cluster.check_running(but=REPLACED_CELL)
    cluster.start()

    cluster.administer("decommission", str(store), timeout_s=timeout_s)
    until("all ranges have three replicas", is_replicated, timeout_s)
