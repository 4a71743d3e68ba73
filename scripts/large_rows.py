"""Checks that a row at the size limit survives every job and copy, and that statements work in pages on many large rows."""

import argparse
import subprocess
import sys
import time

import psycopg
from backup.location import LOCATION, Job, create_location, folder_site

from cluster import ROUTER, Client, Cluster, Failure, connect, work_folder

MEMORY_BYTES = 1 << 30
# Its router shares that memory, whereas the separate router has no limit.
CELL = 1
# With its tag and length, a text of this size is exactly at the limit for the large values of a row.
LARGEST_TEXT_BYTES = (64 << 20) - 5
DOCUMENTS, DOCUMENT_BYTES, DOCUMENTS_PER_INSERT = 600, 1_000_000, 50

# Each statement reads or writes the whole row.
JOBS = [
    "alter table t add primary key (id)",
    "alter table t alter n type bigint",
    "alter table t add token uuid default gen_random_uuid()",
    "alter table t add number serial",
    "alter table t add doubled bigint generated always as (2 * n) stored",
    "create index covering on t (n) include (doc)",
    "select bt_index_check('covering', true)",
    "drop index covering",
    "select create_distributed_table('t', 'id')",
    "create table copied as table t",
    "drop table copied",
    "create materialized view kept as table t",
    "refresh materialized view kept",
    "drop materialized view kept",
]


def expect(client: Client, query: str, *expected: object) -> None:
    if (found := client.execute(query).fetchone()) != expected:
        raise Failure(f"{query[:100]}: {found} instead of {expected}")


def expect_too_big(client: Client, statement: str) -> None:
    try:
        client.execute(statement)
    except psycopg.errors.ProgramLimitExceeded as error:
        if 'row is too big for table "t"' not in str(error):
            raise Failure(f"{statement}: {error}") from error
    else:
        raise Failure(f"{statement} should fail")


def expect_largest_row(cluster: Cluster, database: str) -> None:
    """The row is intact, and can still be updated."""
    with connect(cluster.url(ROUTER, database)) as client:
        expect(client, "update t set n = n + 1 where id = 1 returning length(doc), length(note)", LARGEST_TEXT_BYTES, 4000)


def largest_row(cluster: Cluster) -> None:
    with connect(cluster.url(ROUTER)) as client:
        client.execute("create extension amcheck; create table t (id int not null, n int, doc text, extra text)")
        client.execute(f"insert into t values (1, 0, repeat('x', {LARGEST_TEXT_BYTES})), (2, 0, 'small')")
        expect_too_big(client, f"insert into t values (3, 0, repeat('x', {LARGEST_TEXT_BYTES + 1}))")

        client.execute("alter table t add note text default repeat('n', 4000)")
        expect_too_big(client, "alter table t add long_note text default repeat('n', 5000)")
        expect_too_big(client, "alter table t add head text generated always as (left(doc, 5000)) stored")
        expect_largest_row(cluster, "app")
        for statement in JOBS:
            client.execute(statement)
        expect_too_big(client, "update t set extra = repeat('e', 5000) where id = 1")
        expect_largest_row(cluster, "app")

        client.execute("create database cloned template app")
        expect_largest_row(cluster, "cloned")
        client.execute("create database loaded")

    create_location(cluster, [folder_site(cluster.home / "sites", "local")])
    Job(cluster, f"backup database app into location {LOCATION}").succeed()
    Job(cluster, f"restore database app from location {LOCATION}", "new_db_name = 'restored'").succeed()
    expect_largest_row(cluster, "restored")

    dump = subprocess.run(["pg_dump", "--table=t", cluster.url(ROUTER)], check=True, stdout=subprocess.PIPE).stdout
    load = ["psql", "--no-psqlrc", "--set=ON_ERROR_STOP=1", cluster.url(ROUTER, "loaded")]
    subprocess.run(load, input=dump, check=True, stdout=subprocess.DEVNULL)
    expect_largest_row(cluster, "loaded")


def key_lists(cluster: Cluster) -> None:
    """The rows are larger together than a statement's share of the memory."""
    with connect(cluster.url(CELL)) as client:
        client.execute("create table documents (id int primary key, n int, doc text)")
        client.execute("insert into documents select id, 0, 'small' from generate_series(1001, 9000) id")
        for first in range(1, DOCUMENTS, DOCUMENTS_PER_INSERT):
            ids = f"generate_series({first}, {first + DOCUMENTS_PER_INSERT - 1}) id"
            client.execute(f"insert into documents select id, 0, repeat('x', {DOCUMENT_BYTES}) from {ids}")
        client.execute("analyze documents")

        is_listed = f"id in ({', '.join(str(key + 1) for key in range(DOCUMENTS))})"
        expect(client, f"select sum(length(doc)) from documents where {is_listed}", DOCUMENTS * DOCUMENT_BYTES)
        client.execute(f"update documents set n = length(doc) where {is_listed}")
        upsert = "on conflict (id) do update set n = documents.n + length(documents.doc)"
        client.execute(f"insert into documents select id, 1, 'new' from generate_series(1, {DOCUMENTS + 10}) id {upsert}")
        expect(client, "select sum(n) from documents", 2 * DOCUMENTS * DOCUMENT_BYTES + 10)


def json_table(cluster: Cluster) -> None:
    """The rows of one call are larger together than the memory."""
    cluster.ask("create database modern postgres_version 18")
    items = "('[' || repeat('1,', 1999) || '1]')::jsonb, '$[*]'"
    rows = f"json_table({items} passing repeat('x', {DOCUMENT_BYTES}) as v columns (c text path '$v'))"
    with connect(cluster.url(CELL, "modern")) as client:
        expect(client, f"select count(length(c)) from {rows}", 2000)


def main() -> None:
    cases = {case.__name__: case for case in (largest_row, key_lists, json_table)}
    parser = argparse.ArgumentParser(prog="test-large-rows.sh", description=__doc__)
    parser.add_argument("--cases", nargs="+", choices=list(cases), default=list(cases), help="only these")
    options = parser.parse_args()

    try:
        with work_folder() as work, Cluster(work, cell_arguments=f"--memory {MEMORY_BYTES}", has_router=True) as cluster:
            for name in options.cases:
                started = time.monotonic()
                cases[name](cluster)
                cluster.check_health()
                print(f"ok   {name}, in {time.monotonic() - started:.0f} s")
    except Failure as failure:
        sys.exit(f"FAIL: {failure}")


main()
