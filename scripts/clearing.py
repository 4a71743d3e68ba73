"""Cells clear large truncated and dropped tables between others that stay, while a client writes and cells are killed."""

import sys
from contextlib import suppress
from itertools import count
from pathlib import Path

import psycopg

from cluster import Cluster, Failure, connect, until, work_folder

# The least that a cell accepts.
COLLECT_AFTER_S = 600
# The eraser and the cells each look for work about once a minute.
ROUNDS_S = 400
WRITE_EVERY_S = 5
# The eraser deletes up to 4,096 rows one by one.
ROWS = 5000
# The tables in the order of their keys, with the incompressible bytes of a row. Every 50th row also has a large value.
ROW_BYTES = {"first": 16, "dropped": 1000, "undone": 16, "truncated": 1000, "last": 16}
KEPT = ("first", "undone", "truncated", "last")
# The dropped table, both indexes of the truncated one, and a dropped index.
CLEARED_SPANS = 4


def expect(what: str, found: object, expected: object) -> None:
    if found != expected:
        raise Failure(f"{what}\nexpected {expected}, found {found}")
    print(f"ok   {what}", flush=True)


def fill(table: str, row_bytes: int) -> str:
    document = "case when i % 50 = 0 then repeat(md5(random()::text), 200) end"
    return f"insert into {table} select i, i, gen_random_bytes({row_bytes}), {document} from generate_series(1, {ROWS}) i"


def digest(cluster: Cluster, table: str, as_of: str = "", database: str = "app") -> object:
    row = "md5(row(id, n, filler, document)::text)"
    return cluster.value(f"select md5(string_agg({row}, '' order by id)) from {table} {as_of} where id > 0", database)


def table_bytes(cluster: Cluster, cell: int) -> int:
    """The size of a cell's LSM tables."""
    total = 0
    for file in (cluster.home / cluster.name(cell)).glob("**/tables/*"):
        with suppress(FileNotFoundError):
            total += file.stat().st_size
    return total


def load(cluster: Cluster, backups: Path) -> None:
    with connect(cluster.url(1)) as client:
        client.execute("create extension pgcrypto")
        for table, row_bytes in ROW_BYTES.items():
            client.execute(f"create table {table} (id int primary key, n int unique, filler bytea, document text)")
            client.execute(fill(table, row_bytes))
        for table in ("dropped", "truncated"):
            client.execute(f"alter table {table} split at values (1000), (4000)")
        client.execute(f"create backup location vault at 'file://{backups}'")
        # With a short limit, the schedule advances its protected timestamp about once a minute.
        client.execute("create backup schedule log for database app into location vault with hold = '300 s'")
    until("a full backup", lambda: cluster.value("select last_full from meridian_catalog.backup_status"))


def discard(cluster: Cluster) -> None:
    with connect(cluster.url(2)) as client:
        client.execute("drop table dropped")
        client.execute("alter table first drop constraint first_n_key")
        client.execute(f"begin; truncate undone; {fill('undone', 16)}; rollback")
        client.execute(f"begin; truncate truncated; {fill('truncated', 16)}; commit")


def clear_under_faults(cluster: Cluster) -> None:
    """Cell 3 misses the commands that clear the spans, and cell 1 is killed between those and the removal of its files."""
    ids = count(1)

    def write_and_count(message: str) -> list[int]:
        key = -next(ids)
        cluster.ask(f"insert into truncated values ({key}, {key}) on conflict do nothing")
        return [log.read_text().count(message) for log in cluster.logs()]

    def are_cleared() -> bool:
        return sum(write_and_count("a dropped table or index is cleared")) >= CLEARED_SPANS

    def are_removed() -> bool:
        has_removed = all(write_and_count("cleared spans are removed from the store"))
        return has_removed and all(table_bytes(cluster, cell) < ROWS * ROW_BYTES["dropped"] for cell in cluster.cells)

    cluster.kill(3)
    until("the spans are cleared", are_cleared, COLLECT_AFTER_S + ROUNDS_S, WRITE_EVERY_S)
    cluster.kill(1)
    cluster.start()
    until("all cells have freed the space", are_removed, ROUNDS_S, WRITE_EVERY_S)

    cluster.kill_all()
    cluster.start()
    expect("all later rows are there", cluster.value("select count(*) from truncated where id < 0"), next(ids) - 1)


def run(cluster: Cluster, backups: Path) -> None:
    load(cluster, backups)
    before = {table: digest(cluster, table) for table in ROW_BYTES}
    as_of = f"as of system time '{cluster.value('select clock_timestamp()')}'"
    discard(cluster)
    after = {table: before[table] for table in KEPT} | {"truncated": digest(cluster, "truncated")}
    expect("a historical read sees the old rows", digest(cluster, "truncated", as_of), before["truncated"])

    clear_under_faults(cluster)
    expect("the remaining tables are unchanged", {table: digest(cluster, table) for table in KEPT}, after)
    expect("their indexes are intact", [row for table in KEPT for row in cluster.ask(f"check table {table}") if row[4]], [])
    with suppress(psycopg.errors.ObjectNotInPrerequisiteState):
        raise Failure(f"a read of cleared rows is answered\n{digest(cluster, 'truncated', as_of)}")

    cluster.ask(f"restore database app from location vault {as_of} with new_db_name = 'earlier'")
    expect("the backup has the old rows", {table: digest(cluster, table, database="earlier") for table in before}, before)
    cluster.check_health()


def main() -> None:
    arguments = f"--collect-after {COLLECT_AFTER_S}"
    try:
        with work_folder() as work, Cluster(work / "cells", cell_arguments=arguments) as cluster:
            run(cluster, work / "backups")
    except Failure as failure:
        sys.exit(f"FAIL {failure}")


main()
