"""The replication protocol, message by message: formats, positions, snapshots, refusals, and consumers that misbehave."""

import re
import signal
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace

import psycopg

from cluster import BASE_PORT, BINARY, LOOPBACK, Failure, resident_bytes, until

from .consumer import PGOUTPUT_OPTIONS, Consumer, Frame, check_positions
from .harness import TEXT_FORMATS, Database, Scene, case, equal

CREATE_SLOT = "CREATE_REPLICATION_SLOT s LOGICAL pgoutput"
ONE_TABLE = "create table t (id int primary key, v text); create publication p for all tables"

SCHEMA = """
create type mood as enum ('sad', 'glad');
create type pair as (a int, b text);
create domain price as numeric(8, 2);
create table plain (id int primary key, v varchar(9), c char(3), n numeric(6, 2), f float8, b bool, y bytea, at timestamptz,
    i interval, j jsonb, u uuid, a text[], r int4range, twice int generated always as (id * 2) stored);
create table "Own" (id int primary key, m mood, ms mood[], p pair, d price);
create table whole (a int, b text);
alter table whole replica identity full;
create table indexed (id int primary key, code int not null unique, v text);
alter table indexed replica identity using index indexed_code_key;
create publication p for all tables
"""
CHANGES = (
    r"""insert into plain values (1, 'é''', 'a', 1.5, 0.1, true, '\x00ff', '2024-02-29 12:00+01', '1 mon 2 s', '{"a": [1]}',
        'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '{x,NULL,"y z"}', '[1,5]')""",
    "update plain set v = null",
    """insert into "Own" values (1, 'sad', null, '(1,"a b")', 2)""",
    "insert into whole values (1, null)",
    "update whole set b = ''",
    "delete from whole",
    "insert into indexed values (1, 1, 'a')",
    "update indexed set v = 'b'",
    "update indexed set code = 2",
    "delete from indexed",
    "alter table plain drop column c, add column later int",
    "delete from plain",
    'truncate "Own"',
    "insert into whole values (0, 'the end')",
)


@contextmanager
def fails(regex: str) -> Iterator[None]:
    """Expects an error whose SQLSTATE and message match."""
    try:
        yield
    except (psycopg.Error, Failure) as error:
        if not re.search(regex, f"{getattr(error, 'sqlstate', '')} {error}"):
            raise
    else:
        raise Failure(f"nothing has failed with {regex}")


def without_oids(frames: Sequence[Frame]) -> list[bytes]:
    """The distinct descriptions and changes, in order. Both servers may repeat descriptions and group changes as they like."""
    names: dict[bytes, bytes] = {}
    messages = []
    for frame in frames:
        if frame.kind in "RY":
            names[frame.data[1:5]] = b"<%s>" % frame.data[5:].split(b"\0")[1]
        if frame.kind in "RYIUDT":
            at = 6 if frame.kind == "T" else 1
            rest = frame.data[at + 4 :]
            for oid, name in names.items() if frame.kind == "R" else ():
                rest = rest.replace(oid + b"\xff" * 4, name)
            message = frame.data[:at] + names[frame.data[at : at + 4]] + rest
            if frame.kind not in "RY" or message not in messages:
                messages.append(message)
    return messages


@case(short=True)
def pgoutput_has_the_bytes_of_postgres(scene: Scene) -> None:
    """The same changes give the same messages: as text, in binary, and in another encoding."""

    def messages(database: Database) -> Iterator[bytes]:
        database.run(SCHEMA)
        Consumer(scene, database).ask(f"{CREATE_SLOT} NOEXPORT_SNAPSHOT")
        with database.connect() as client:
            for statement in CHANGES:
                client.execute(statement)
        for encoding, binary in ("UTF8", "off"), ("UTF8", "on"), ("LATIN1", "off"):
            consumer = Consumer(scene, database, options=TEXT_FORMATS, client_encoding=encoding)
            consumer.start("s", options=f"{PGOUTPUT_OPTIONS}, binary '{binary}'")
            yield from without_oids(consumer.through(b"the end"))
            consumer.stop()

    for actual, expected in zip(messages(scene.meridian()), messages(scene.postgres()), strict=True):
        equal("a message", actual, expected)


def changes(frames: Sequence[Frame]) -> list[Frame]:
    return [frame for frame in frames if frame.kind in "BIUDC"]


def check_planted_faults(frames: Sequence[Frame]) -> None:
    """Each of these faults makes a real consumer lose or repeat rows, so `check_positions` must notice it."""
    present = frames[-1].end
    faults: list[tuple[str, Callable[[Frame], Frame], str]] = [
        ("C", lambda f: Frame(f.start - 1, f.end - 1, f.data[:10] + f.data[2:10] + f.data[18:]), "does not end after"),
        ("k", lambda f: replace(f, end=present), "announced before"),
        ("I", lambda f: replace(f, end=present), "announced before"),
        ("I", lambda f: replace(f, start=min(f.start, f.start >> 24 << 24 | 2)), "no position of its own"),
    ]
    for kind, plant, complaint in faults:
        with fails(complaint):
            check_positions([plant(frame) if frame.kind == kind else frame for frame in frames])


@case(short=True)
def a_stream_resumes_at_any_position(scene: Scene) -> None:
    """No position is announced early, and a restart repeats exactly the unfinished transactions."""
    database = scene.meridian()
    database.run(ONE_TABLE)
    consumer = Consumer(scene, database)
    consumer.ask(CREATE_SLOT)
    consumer.start("s")
    with database.connect() as client:
        for first in 10, 20, 30:
            client.execute(f"insert into t select i from generate_series({first}, {first} + 3) i")
            consumer.confirm(0)
        client.execute("insert into t values (0, 'the end')")
    frames = consumer.through(b"the end")
    consumer.stop()
    check_positions(frames)
    check_planted_faults(frames)

    sent = changes(frames)
    equal("the messages", "".join(frame.kind for frame in sent), "BIIIIC" * 3 + "BIC")
    end = sent[5].start
    for position, skipped in (sent[2].start, 0), (end - 1, 0), (end, 6), (sent[11].start, 12):
        consumer.start("s", position)
        equal(f"the stream from {position:X}", changes(consumer.through(b"the end")), sent[skipped:])
        consumer.stop()

    consumer.start("s")
    consumer.through(b"the end")
    consumer.confirm(end)
    consumer.stop()
    consumer.start("s")
    equal("the stream after a confirmation", changes(consumer.through(b"the end")), sent[6:])


@case(short=True)
def a_snapshot_ends_where_its_stream_begins(scene: Scene) -> None:
    """Holds for an exported snapshot and for one that the connection uses itself."""
    database = scene.meridian()
    database.run(f"{ONE_TABLE}; insert into t values (1, 'before')")
    exporter, user = Consumer(scene, database), Consumer(scene, database)
    name = exporter.ask(CREATE_SLOT)[2]
    user.ask("begin read only isolation level repeatable read")
    user.ask("CREATE_REPLICATION_SLOT u TEMPORARY LOGICAL pgoutput (SNAPSHOT 'use')")
    database.run("insert into t values (2, 'after')")

    equal("the exported snapshot", database.run(f"begin; set transaction snapshot '{name}'; select v from t"), [("before",)])
    equal("the used snapshot", user.ask("select array_agg(v) from t"), (["before"],))
    user.ask("commit")
    for consumer, slot in (exporter, "s"), (user, "u"):
        consumer.start(slot)
        equal("the changes", [frame.kind for frame in changes(consumer.through(b"after"))], list("BIC"))


@case(short=True)
def wrong_requests_are_refused(scene: Scene) -> None:
    """Covers privileges, transactions, options and malformed feedback. The slot stays usable."""
    database, role = scene.meridian(), scene.name("reader")
    database.run(f"{ONE_TABLE}; create role {role} login password 'secret'")
    database.refuses("IDENTIFY_SYSTEM", "42601")
    with fails("replication=true are not supported"):
        database.connect(replication="true")
    with fails("must be superuser or replication role"):
        Consumer(scene, database, user=role, password="secret")

    database.run(f"alter role {role} replication")
    consumer = Consumer(scene, database, user=role, password="secret", options="-c default_transaction_read_only=on")
    equal("the database", consumer.ask("IDENTIFY_SYSTEM")[3], database.name)
    for before, command in (
        ("begin", CREATE_SLOT),
        ("begin isolation level read committed", f"{CREATE_SLOT} USE_SNAPSHOT"),
        ("begin isolation level repeatable read; select from pg_class limit 1", f"{CREATE_SLOT} USE_SNAPSHOT"),
        ("begin", "START_REPLICATION SLOT s LOGICAL 0/0"),
    ):
        consumer.ask(before)
        with fails("25001"):
            consumer.ask(command)
        with fails("25P02"):
            consumer.ask("IDENTIFY_SYSTEM")
        consumer.ask("rollback")

    consumer.ask(CREATE_SLOT)
    with fails("22023 .* in the future"):
        consumer.start("s", 1 << 63)
    with fails("22023 publication_names"):
        consumer.start("s", options="proto_version '1'")
    with fails("42704"):
        consumer.start("s", options="proto_version '1', publication_names 'missing'")
        consumer.through(b"nothing")
    consumer.start("s")
    with fails("55006"):
        Consumer(scene, database).start("s")
    with fails("08P01"):
        consumer.send(b"r\0")
        consumer.through(b"nothing")

    database.run(f"alter role {role} noreplication")
    with fails("42501"):
        consumer.start("s")


@case()
def an_interrupted_stream_frees_its_slot(scene: Scene) -> None:
    """Silence, a cancel request, a termination and the router's shutdown each end a stream. Timeouts of SQL do not."""
    database = scene.meridian(private=True)
    database.run(ONE_TABLE)
    timeouts = "-c wal_sender_timeout=4s -c statement_timeout=1s -c idle_session_timeout=3s"
    consumer = Consumer(scene, database, options=timeouts)
    consumer.ask(CREATE_SLOT)
    consumer.start("s")
    for _ in range(3):
        consumer.until(lambda frame: frame.wants_reply)
        consumer.confirm(0)
    with fails("08006 .* replication timeout"):
        consumer.through(b"nothing")

    beside = scene.add_database(database)
    senders = "from pg_stat_activity where backend_type = 'walsender' and state = 'active'"
    ends: list[tuple[Callable[[], object], str]] = [
        (lambda: database.run(f"select pg_cancel_backend(pid) {senders}"), "57014"),
        (lambda: database.run(f"select pg_terminate_backend(pid) {senders}"), "57P01"),
        (lambda: database.cluster.kill(1, how=signal.SIGTERM), "57P01"),
    ]
    for end, sqlstate in ends:
        database.wait_for("select not active from pg_replication_slots")
        consumer = Consumer(scene, database)
        consumer.start("s")
        beside.refuses(f"drop database {database.name} with (force)", "55006", "active logical replication slot")
        end()
        with fails(sqlstate):
            consumer.through(b"nothing")


@case()
def a_stalled_consumer_leaves_memory_flat(scene: Scene) -> None:
    """A consumer stops reading in front of a large backlog. Its lag grows, the router does not, and nothing is lost."""
    transactions, rows, value_bytes, growth_bytes_max = 60, 40, 100_000, 80 << 20
    database = scene.meridian(private=True)
    cluster, port = database.cluster, BASE_PORT + 90
    database.run("create table t (v text); create publication p for all tables")

    # A separate router, because the caches of a cell grow with the data.
    router = scene.spawn(
        *(
            BINARY,
            "router",
            "--join",
            cluster.join,
            "--certs",
            cluster.home / "certs/router",
            "--spill-dir",
            cluster.home / "spill",
        ),
        *("--listen-sql", f"{LOOPBACK}:{port}", "--listen-http", f"{LOOPBACK}:{port + 1}"),
    )
    routed = replace(database, port=port)
    routed.wait_for("select true")
    consumer = Consumer(scene, routed, options="-c wal_sender_timeout=0")
    consumer.ask(CREATE_SLOT)
    consumer.start("s")
    consumer.until(lambda frame: frame.kind == "k")
    before = resident_bytes(router.pid)

    with database.connect() as client:
        for _ in range(transactions):
            client.execute(f"insert into t select repeat('x', {value_bytes}) from generate_series(1, {rows})")
    until("the lag is reported", lambda: cluster.counter("meridian_replication_slot_lag_seconds", cells=[1]) > 20)
    stalled = peak = resident_bytes(router.pid)

    received = 0
    while received < transactions * rows:
        received += sum(len(frame.data) > value_bytes for frame in consumer.until(lambda frame: frame.kind == "C"))
        peak = max(peak, resident_bytes(router.pid))
    equal("the rows", received, transactions * rows)
    print(f"the router has {before >> 20} MiB at first, {stalled >> 20} while stalled, and up to {peak >> 20} afterwards")
    if peak - before > growth_bytes_max:
        raise Failure("the router's memory grows with the backlog")


@case()
def an_initial_copy_has_the_rows_of_one_region(scene: Scene) -> None:
    """An imported snapshot, a limited role and a PostgreSQL subscriber all copy what the regional stream continues."""
    database, role = scene.meridian(regions=("a", "b") * 3).at(2), scene.name("reader")
    for statement in (
        f"alter database {database.name} primary region a",
        f"alter database {database.name} add region b",
        "create table t (v text) locality regional by row; create table g (v text) locality global",
        "create table own (v text) locality regional by table in b",
        "insert into t (v, meridian_region) values ('ta', 'a'), ('tb', 'b'); insert into g values ('g')",
        "insert into own values ('own'); create view every as table t union all table g union all table own",
        "create publication p for all tables with (region = 'b'); create publication wide for all tables",
        f"create role {role} login password 'secret'; grant select on every to {role}",
    ):
        database.run(statement)
    query, everything = "select string_agg(v, ' ' order by v) from every", "g own ta tb"
    consumer = Consumer(scene, database)
    imports = f"begin; set transaction snapshot '{consumer.ask(CREATE_SLOT)[2]}'"

    # One session runs all of these, so that a cached plan would show.
    for before, expected in (
        ("begin read only", everything),
        (imports, "own tb"),
        ("begin read only", everything),
        ("set meridian.snapshot_region = a; begin read only", "g ta"),
        ("begin", everything),
        ("set meridian.snapshot_region = '*'; begin read only", everything),
    ):
        consumer.ask(before)
        equal(before, consumer.ask(query), (expected,))
        consumer.ask("commit")
    database.refuses(f"set meridian.snapshot_region = c; begin read only; {query}", "42704")
    for statement in imports, "set meridian.snapshot_region = a":
        with fails("42501"), database.connect(user=role, password="secret") as client:
            client.execute(statement)
    database.run(f"alter role {role} set meridian.snapshot_region = b")
    with database.connect(user=role, password="secret") as client:
        client.execute("begin; set transaction isolation level serializable, read only, deferrable")
        equal("the role's rows", client.execute(query).fetchall(), [("own tb",)])

    wide = "proto_version '1', publication_names 'wide'"
    with fails('55000 .* only publications of region "b"'):
        consumer.start("s", options=wide)
    peek = "pg_logical_slot_peek_binary_changes('s', null, null, 'proto_version', '1', 'publication_names', 'wide')"
    database.refuses(f"select from {peek}", "55000")
    consumer.ask("CREATE_REPLICATION_SLOT unlimited LOGICAL pgoutput")
    consumer.start("unlimited", options=wide)

    subscriber = scene.postgres()
    subscriber.run("create table every (v text);" + "".join(f"create table {t} () inherits (every);" for t in ("t", "g", "own")))
    subscriber.run(f"create subscription sub connection '{database.conninfo}' publication p")
    subscriber.wait_for("select bool_and(srsubstate = 'r') from pg_subscription_rel")
    database.run("insert into t (v, meridian_region) values ('ua', 'a'), ('ub', 'b')")
    subscriber.wait_for(query, "own tb ub")
