"""A repair loses commits that the buckets have. No later backup may build on them, and the earlier ones must keep them.

A replication slot that has delivered these commits must be lost.
"""

import socket
import sys
from contextlib import suppress
from datetime import datetime
from pathlib import Path

import psycopg
from chaos.cells import LAYOUTS, Cells

from cluster import LOOPBACK, Failure, until, work_folder

from .location import Job

CONTENTS = "select (select array_agg(v order by id) from t), (select array_agg(id) from u)"
MANUAL = "backup database shop into location manual"
CHANGES = "select count(*) from pg_logical_slot_get_changes('feed', null, null) where data like 'table%'"


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Failure(f"{what}: {found} instead of {wanted}")
    print(f"ok   {what}")


def logged_moment(cells: Cells) -> datetime:
    """Returns the present, once the log has passed it."""
    status = "from meridian_catalog.backup_status where location = 'log'"
    until("the log has begun", lambda: cells.value(f"select last_full {status}"))
    moment: datetime = cells.value("select clock_timestamp()")
    until("the log catches up", lambda: cells.value(f"select last_restorable > '{moment}' and error is null {status}"))
    return moment


def restored(cells: Cells, source: str) -> object:
    Job(cells, f"restore database shop from location {source}", "new_db_name = 'again'").succeed()
    contents = cells.ask(CONTENTS, "again")
    cells.ask("drop database if exists again with (force)")
    return contents


def series_of(cells: Cells, job: Job) -> object:
    return cells.value(f"select series from meridian_catalog.backup_jobs where id = {job.id}")


def interrupted_backup(cells: Cells, work: Path) -> Job:
    """Returns a paused backup that has chosen its moment. A port that refuses connections keeps it from finishing first."""
    (work / "credentials").write_text("aws_access_key_id = test\naws_secret_access_key = test\n")
    with socket.socket() as closed:
        closed.bind((LOOPBACK, 0))
        options = f"endpoint = 'http://{LOOPBACK}:{closed.getsockname()[1]}', credentials_file = '{work}/credentials'"
        cells.ask(f"create or replace backup location slow at 's3://slow' with {options}, bucket_region = 'test'")
        job = Job(cells, "backup database shop into location slow")
        until("the backup chooses its moment", lambda: series_of(cells, job))
        cells.ask(f"pause job {job.id}")
        until(
            "the backup pauses",
            lambda: cells.value(f"select state = 'paused' from meridian_catalog.backup_jobs where id = {job.id}"),
        )
    cells.ask(f"create or replace backup location slow at 'file://{work}/slow'")
    return job


def lose_two_cells(cells: Cells) -> None:
    stores = cells.store_ids()
    cells.stop(1, 2)
    cells.restart(3)

    def is_repaired() -> bool:
        """The command fails while the survivor is starting."""
        with suppress(Failure):
            cells.administer("repair", "--lost", f"{stores[1]},{stores[2]}", "--yes", "--accept-loss")
            return True
        return False

    until("the repair succeeds", is_repaired, poll_s=2)
    cells.replace(1, 2)


def check_repair(cells: Cells, work: Path) -> None:
    cells.ask("create database shop")
    cells.ask("create table t (id int primary key, v int); create table u (id int primary key, mail text unique)", "shop")
    cells.ask("insert into t values (1, 100), (2, 100)", "shop")
    for name in "log", "manual":
        cells.ask(f"create or replace backup location {name} at 'file://{work / name}'")
    cells.ask("create backup schedule s for database shop into location log with log_every = '1 s', full = '@every 24 h'")
    interrupted = interrupted_backup(cells, work)
    drop_old = f"drop backup series '{series_of(cells, interrupted)}' in location"
    Job(cells, f"{drop_old} slow").fail("55006", f"job {interrupted.id}")
    cells.ask("select pg_create_logical_replication_slot('feed', 'test_decoding')", "shop")
    logged_moment(cells)
    cells.await_replicated()

    cells.stop(3)
    cells.ask("update t set v = 10 + 60 * id; insert into u values (1, 'a@example.com') on conflict do nothing", "shop")
    cells.ask(CHANGES, "shop")
    Job(cells, MANUAL).succeed()
    before = logged_moment(cells)
    lose_two_cells(cells)

    cells.ask("update t set v = 101 where id = 1; insert into u values (2, 'a@example.com') on conflict do nothing", "shop")
    live = cells.ask(CONTENTS, "shop")
    expect("the repair loses the commits", live, [([101, 100], [2])])
    Job(cells, f"{MANUAL} as of system time '{before}'").fail("55000", "before a repair")
    detail = cells.ask("restore database shop from location manual with new_db_name = 'old', label = 'old'")[0][-1]
    expect("a restore from the old series says so", "predates a repair" in detail, True)
    expect("an incremental backup becomes a full one", Job(cells, MANUAL, "incremental").succeed().kind, "full")
    cells.ask(f"resume job {interrupted.id}")
    interrupted.succeed()
    logged_moment(cells)

    for name in "log", "manual", "slow":
        expect(f"location {name} restores the repaired database", restored(cells, name), live)
    expect("the old series has the lost commits", restored(cells, f"log as of system time '{before}'"), [([70, 130], [1])])
    Job(cells, f"{drop_old} log").succeed()


def check_slot(cells: Cells) -> None:
    slots = cells.ask("select database, slot_name, wal_status from pg_replication_slots")
    expect("the slot is lost, and the restored database has none", slots, [("shop", "feed", "lost")])
    refusal = ""
    try:
        cells.ask(CHANGES, "shop")
    except psycopg.errors.ObjectNotInPrerequisiteState as error:
        refusal = str(error)
    expect("its consumer learns of the repair", "a repair may have lost commits" in refusal, True)


def check_events(cells: Cells) -> None:
    """The new series works without the old one, and records the end of its database."""
    events = "show backup events for database shop in location log with min_rows = 1"
    with cells.connect("shop") as client, client.transaction():
        client.execute("delete from t where id = 2")
        logged_moment(cells)
    cells.ask("drop database if exists shop with (force)")
    until("the log has both events", lambda: [row[2] for row in cells.ask(events)] == ["delete", "drop database"])

    for (_, _, event, _, _, restore_to, _), values in zip(cells.ask(events), [[101, 100], [101]]):
        expect(f"restore_to precedes the {event}", restored(cells, f"log as of system time '{restore_to}'"), [(values, [2])])


def main() -> None:
    try:
        with work_folder() as work, Cells(work / "cells", LAYOUTS["three"]) as cells:
            check_repair(cells, work)
            check_slot(cells)
            check_events(cells)
            cells.check_health()
    except Failure as failure:
        sys.exit(f"FAIL: {failure}")


main()
