"""Slots deliver every change or say that they are lost, whatever happens to their sessions, consumers and routers."""

import json
import re
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from psycopg.pq import ExecStatus

from cluster import BINARY, Client, until

from .harness import Database, Process, Scene, case, equal

TABLE = "create table t (id int primary key, v text)"
GET = "select data from pg_logical_slot_get_changes('s', null, null)"
RETENTION_S = 20
# The least that a cell accepts, and the time within which it then collects a range that is written.
COLLECT_AFTER_S, COLLECTION_S = 600, 300


def create(database: Database, name: str = "s", plugin: str = "test_decoding", retention_s: int = 86_400) -> None:
    database.run(f"set meridian.slot_retention = {retention_s}; select pg_create_logical_replication_slot('{name}', '{plugin}')")


def inserted(changes: object) -> list[int]:
    return [int(number) for number in re.findall(r"public\.t: INSERT: id\[integer\]:(\d+)", str(changes))]


def gauge(database: Database, name: str, slot: str = "s") -> float | None:
    return max(database.cluster.metric(f"meridian_replication_slot_{name}", lambda labels: labels["slot"] == slot), default=None)


def receive(scene: Scene, database: Database) -> Process:
    options = ["--slot=s", "--start", "--no-loop", "--file=-", "--status-interval=1", "--fsync-interval=1"]
    return scene.spawn(scene.program("pg_recvlogical"), "--dbname", database.url, *options)


def stream_without_confirming(scene: Scene, database: Database, slot: str, publication: str) -> Client:
    client = scene.stack.enter_context(closing(database.connect(replication="database", options="-c wal_sender_timeout=0")))
    command = f"START_REPLICATION SLOT {slot} LOGICAL 0/0 (proto_version '1', publication_names '{publication}')"
    equal("the stream starts", client.pgconn.exec_(command.encode()).status, ExecStatus.COPY_BOTH)
    return client


def message_kinds(database: Database, slot: str, publication: str) -> str:
    peek = "select data from pg_logical_slot_peek_binary_changes(%s, null, null, 'proto_version', '1', 'publication_names', %s)"
    return "".join(chr(data[0]) for (data,) in database.run(peek, slot, publication))


@case(short=True)
def older_transactions_commit_after_a_new_position(scene: Scene) -> None:
    """A transaction that is open while a slot is created or advanced is not skipped."""
    database = scene.meridian()
    database.run(TABLE)
    database.run("insert into t values (0)")
    # The first slot of this plug-in would wait for the writer.
    create(database, "first")
    calls = "pg_create_logical_replication_slot('s', 'test_decoding')", "pg_replication_slot_advance('s', pg_current_wal_lsn())"
    for number, call in enumerate(calls, 1):
        with database.connect() as writer, writer.transaction():
            writer.execute(f"insert into t values ({number})")
            database.run(f"select {call}")
        equal(call, inserted(database.run(GET)), [number])


@case(short=True)
def a_retried_statement_keeps_its_changes(scene: Scene) -> None:
    """A statement that has consumed changes, and then runs into a conflict, stores them on its retry."""
    database = scene.meridian()
    database.run(f"{TABLE}; create table log (data text); create table hot as select 0 as n")
    create(database)
    database.run("insert into t values (1)")
    consume = f"""do $$ declare seen int := (select n from hot); begin
        insert into log {GET}; perform pg_advisory_xact_lock(1); update hot set n = seen + 1; end $$"""
    with ThreadPoolExecutor() as pool, database.connect() as rival:
        rival.execute("select pg_advisory_lock(1)")
        consumer = pool.submit(database.run, consume)
        database.wait_for("select count(*) from pg_locks where not granted", 1)
        rival.execute("update hot set n = 10")
        rival.execute("select pg_advisory_unlock(1)")
        consumer.result()
    equal("the statement was retried", database.value("select n from hot"), 11)
    equal("the stored changes", inserted(database.run("select data from log")), [1])


@case()
def the_position_of_a_snapshot_precedes_later_commits(scene: Scene) -> None:
    """A consumer that copies tables in a read-only transaction can stream from its pg_current_wal_lsn()."""
    database = scene.meridian()
    database.run(TABLE)
    create(database)
    with database.connect() as reader:
        reader.execute("begin isolation level serializable, read only, deferrable; select * from t")
        database.run("insert into t values (1)")
        [(position,)] = reader.execute("select pg_current_wal_lsn()::text").fetchall()
    equal("the changes after the snapshot", inserted(database.run(f"{GET} where lsn > '{position}'")), [1])


@case(short=True)
def slots_end_with_their_session_or_database(scene: Scene) -> None:
    """A temporary slot belongs to its session, and any slot to its database."""
    database, other = scene.meridian(), scene.meridian()
    with database.connect() as owner:
        owner.execute("select pg_create_logical_replication_slot('s', 'test_decoding', true)")
        for statement in GET, "select pg_drop_replication_slot('s')":
            database.refuses(statement, "55006", f"active for PID {owner.info.backend_pid}")
        owner.execute(GET)
    database.wait_for("select count(*) from pg_replication_slots", 0)

    create(other)
    database.refuses(GET, "55000", "not created in this database")
    database.run(f"drop database {other.name} with (force)")
    equal("slots of the dropped database", database.run("select * from pg_replication_slots"), [])
    create(database)


@case()
def slots_need_the_replication_attribute(scene: Scene) -> None:
    """The attribute REPLICATION is needed for each call, and is not inherited."""
    database, role = scene.meridian(), scene.name("reader")
    database.run(f"create role {role} replication; create role {role}_member in role {role}")
    database.run(f"set role {role}; select pg_create_logical_replication_slot('s', 'test_decoding'); {GET}")
    database.refuses(f"set role {role}_member; {GET}", "42501")
    database.run(f"alter role {role} noreplication")
    database.refuses(f"set role {role}; {GET}", "42501")


@case()
def a_slot_survives_its_router(scene: Scene) -> None:
    """After a kill, another router resumes at the confirmed position, and removes the temporary slots."""
    first = scene.meridian()
    second = first.at(2)
    first.run(TABLE)
    create(first)
    owner = scene.stack.enter_context(closing(first.connect()))
    owner.execute("select pg_create_logical_replication_slot('short_lived', 'pgoutput', true)")
    first.wait_for("select bool_and(state = 'ok' and cardinality(replicas) = 3) from meridian_catalog.ranges", seconds=120)

    consumer = receive(scene, first)
    second.run("insert into t values (1)")
    position = second.value("select pg_current_wal_lsn()::text")
    second.wait_for(f"select confirmed_flush_lsn >= '{position}' from pg_replication_slots where slot_name = 's'")
    second.refuses(GET, "55006", "is active")
    second.refuses("select pg_drop_replication_slot('s')", "55006")

    consumer.send_signal(signal.SIGSTOP)
    second.run("insert into t values (2)")
    position = second.value("select pg_current_wal_lsn()::text")
    second.wait_for(f"select sent_lsn >= '{position}' and flush_lsn < '{position}' from pg_stat_replication")
    first.cluster.kill(1)
    second.cluster.ask("insert into t values (3) on conflict do nothing", second.name)

    second.wait_for("select not active from pg_replication_slots where slot_name = 's'")
    successor = receive(scene, second)
    until("the successor gets the last row", lambda: 3 in inserted(successor.output()))
    equal("the rows of both consumers", (inserted(consumer.output()), inserted(successor.output())), ([1], [2, 3]))
    second.wait_for("select array_agg(slot_name::text) from pg_replication_slots", ["s"])


@case()
def a_quiet_slot_lasts_and_a_stalled_one_is_lost(scene: Scene) -> None:
    """Two consumers confirm nothing. Only the one that was sent a change falls behind, raises the alerts and loses its slot."""
    database = scene.meridian()
    database.run(f"{TABLE}; create table u (id int primary key)")
    database.run("create publication busy for table t; create publication calm for table u")
    create(database, "quiet", "pgoutput", RETENTION_S)
    quiet = stream_without_confirming(scene, database, "quiet", "calm")
    restart = "select restart_lsn::text, wal_status from pg_replication_slots where slot_name = %s"
    at_first = database.run(restart, "quiet")

    create(database, "s", "pgoutput", RETENTION_S)
    stalled = stream_without_confirming(scene, database, "s", "busy")
    database.run("insert into t values (1)")
    until("the lag grows", lambda: (gauge(database, "lag_seconds") or 0) > RETENTION_S / 2)
    equal("the retention", gauge(database, "retention_seconds"), RETENTION_S)
    until("the slot is lost", lambda: gauge(database, "lost"))
    equal("the lost slot", database.run(restart, "s"), [(None, "lost")])

    while stalled.pgconn.get_copy_data(0)[0] > 0:
        pass
    end = stalled.pgconn.get_result()
    equal("the consumer is told", end is not None and b"The slot is lost" in end.error_message, True)
    for statement in GET, "select pg_replication_slot_advance('s', pg_current_wal_lsn())":
        database.refuses(statement, "55000", "behind than its retention")
    database.run("select pg_drop_replication_slot('s')")
    until("the gauges of the dropped slot vanish", lambda: gauge(database, "lost") is None)

    equal("the quiet slot", database.run(restart, "quiet"), at_first)
    quiet.close()
    database.wait_for("select not active from pg_replication_slots")
    database.run("insert into u values (1)")
    equal("its next change", message_kinds(database, "quiet", "calm"), "BRIC")
    equal("the earlier change of another publication", message_kinds(database, "quiet", "busy"), "BRIC")


@case()
def slots_have_a_region_and_appear_in_the_report(scene: Scene) -> None:
    """Only its region serves a slot, and the residency report lists it."""
    eu = scene.meridian(regions=("eu", "us") * 3)
    us = eu.at(2)
    for change in "set primary region eu", "add region us":
        eu.run(f"alter database {eu.name} {change}")
    eu.run(f"{TABLE}; create publication everywhere for table t with (may_export)")

    def report() -> tuple[int, list[tuple[object, ...]]]:
        file, ca = scene.work / "report.json", eu.cluster.home / "certs/admin/ca.crt"
        made = eu.value("select meridian_residency_report()")
        file.write_text(json.dumps(made))
        said = scene.run(BINARY, "residency", "verify", file, "--ca", ca, status=1)
        equal("the verdict on a genuine report", "is genuine" in said and "verdict: unrestricted" in said, True)
        return made["format"], [tuple(slot.values()) for slot in made["subject"].get("slots", [])]

    create(scene.add_database(eu), "of_another_database")
    equal("the report without slots", report(), (3, []))
    create(eu)
    create(us, "abroad", "pgoutput")
    us.refuses(GET, "55000", 'belongs to region "eu"')
    message_kinds(us, "abroad", "everywhere")
    listed = [("abroad", "pgoutput", "us", ["everywhere"], True, False), ("s", "test_decoding", "eu", [], False, False)]
    equal("the report with slots", report(), (3, listed))

    eu.run("alter table t set locality global")
    us.run("insert into t values (1)")
    equal("a commit with a future timestamp", inserted(eu.run(GET)), [1])

    eu.run(f"alter database {eu.name} placement restricted")
    eu.refuses(f"create materialized view copied as {GET}", "42501", "must stay in their region")
    us.run("select pg_drop_replication_slot('s')")


@case(on_request=True)
def a_slot_protects_its_history(scene: Scene) -> None:
    """Garbage collection spares the versions that a slot needs, and those of no other database. It takes a quarter of an hour."""
    database = scene.meridian(cell_arguments=f"--collect-after {COLLECT_AFTER_S}")
    control = scene.add_database(database)
    create(database)
    for each in database, control:
        for statement in TABLE, "insert into t values (1)":
            each.run(statement)
    before = control.value("select clock_timestamp()")

    end = time.monotonic() + COLLECT_AFTER_S + COLLECTION_S
    while time.monotonic() < end:
        for each in database, control:
            each.run("update t set v = now()")
        time.sleep(30)
    control.refuses(f"select * from t as of system time '{before}'", "55000", "are gone")
    equal("the oldest change", inserted(database.run(GET)), [1])
