"""PostgreSQL's own programs read Meridian's changes: subscribers and pg_recvlogical."""

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from random import Random
from threading import Event

import psycopg

from cluster import LOOPBACK, POLL_S, is_transient, until

from .harness import Database, Scene, case, equal, same_rows

ACCOUNTS = 200
# The history has no key, so a repeated transaction shows as well as a lost one.
BANK = """
create table accounts (id int primary key, balance int not null, seat int unique);
create table history (payer int, payee int, at timestamptz)
"""
ALL_COPIED = "select bool_and(srsubstate = 'r') from pg_subscription_rel"


def open_bank(database: Database) -> None:
    database.run(f"{BANK}; insert into accounts select i, 0, i from generate_series(1, {ACCOUNTS}) i")
    database.run("create publication p for all tables")


@contextmanager
def transfers(database: Database, random: Random, pause_s: float) -> Iterator[None]:
    """Moves money between two accounts, again and again. They also swap their unique seats, which plain updates cannot replay."""
    stop = Event()

    def write() -> None:
        while not stop.is_set():
            try:
                with database.cluster.connect(database.name) as client:
                    while not stop.wait(pause_s):
                        a, b = random.sample(range(1, ACCOUNTS + 1), 2)
                        seats: dict[int, int] = dict(
                            client.execute("select id, seat from accounts where id in (%s, %s)", (a, b)).fetchall()
                        )
                        client.execute(f"""
                            update accounts set seat = null where id = {a};
                            update accounts set seat = {seats[a]}, balance = balance + 1 where id = {b};
                            update accounts set seat = {seats[b]}, balance = balance - 1 where id = {a};
                            insert into history values ({a}, {b}, now())""")
            except psycopg.Error as error:
                # A transfer whose router was killed may commit after the next one has read the seats.
                if not is_transient(error) and error.sqlstate != "23505":
                    raise
                stop.wait(POLL_S)

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            stop.set()
            writer.result()


def watch(source: Database, target: Database, more: int) -> None:
    """Waits until further transfers have arrived, and checks meanwhile that none is torn."""
    wanted = source.cluster.value("select count(*) from history", source.name) + more
    with target.connect() as client:

        def has_arrived() -> bool:
            ((total, seats, arrived),) = client.execute(
                "select sum(balance), count(seat), (select count(*) from history) from accounts"
            )
            equal("the money and the seats", (total, seats), (0, ACCOUNTS))
            return bool(arrived >= wanted)

        until("the subscriber follows", has_arrived, poll_s=0.05)


@case(short=True, versions=(15, 18))
def a_subscriber_copies_under_writes(scene: Scene) -> None:
    """It ends with equal tables, and DROP SUBSCRIPTION leaves no slot."""
    source, target = scene.meridian(), scene.postgres()
    open_bank(source)
    target.run(BANK)
    with transfers(source, scene.random, pause_s=0.1 if scene.short else 0):
        target.run(f"create subscription sub connection '{source.conninfo}' publication p")
        target.wait_for(ALL_COPIED)
        watch(source, target, 2)
    same_rows(source, target, "accounts", "history")
    errors = "select apply_error_count + sync_error_count from pg_stat_subscription_stats where subname = 'sub'"
    equal("the subscriber's errors", target.value(errors), 0)

    target.run("drop subscription sub")
    equal("the slots", source.run("select slot_name from pg_replication_slots"), [])


@case(versions=(15, 18))
def a_subscriber_outlives_its_router(scene: Scene) -> None:
    """Routers are killed during the copy and the stream. Then ranges split, the table is rewritten, and the subscriber crashes."""
    source, target = scene.meridian(), scene.postgres()
    cluster = source.cluster
    open_bank(source)
    target.run(BANK)
    ports = ",".join(str(cluster.sql_port(cell)) for cell in cluster.cells)
    routers = f"{source.conninfo} host={','.join([LOOPBACK] * 3)} port={ports}"

    with transfers(source, scene.random, pause_s=0.02):
        # An uncommitted row with the same key holds the copy in its middle.
        with target.connect() as blocker, blocker.transaction(force_rollback=True):
            blocker.execute(f"insert into accounts values ({ACCOUNTS // 2}, 0)")
            target.run(f"create subscription sub connection '{routers}' publication p")
            target.wait_for("select count(*) > 0 from pg_locks where not granted")
            cluster.kill(1)
        target.wait_for(ALL_COPIED, seconds=120)

        steps: list[Callable[[], object]] = [
            cluster.start,
            lambda: cluster.kill(2),
            cluster.start,
            lambda: source.run("alter table accounts split at values (50), (100), (150)"),
            lambda: source.run("alter table accounts alter balance type numeric"),
        ]
        for step in steps:
            step()
            watch(source, target, 5)
        target.kill()
        target.start()
        watch(source, target, 5)
    same_rows(source, target, "accounts", "history")


@case(versions=(15, 18))
def a_subscriber_takes_filters_partitions_and_binary_values(scene: Scene) -> None:
    """Also covers a role without further privileges, large values, TRUNCATE and REFRESH PUBLICATION."""
    source, target, role = scene.meridian(), scene.postgres(), scene.name("reader")
    for database in source, target:
        database.run("""
            create type mood as enum ('sad', 'glad');
            create table notes (id int primary key, body text, moods mood[], secret text);
            create table later (id int primary key)""")
    target.run("create table parts (id int primary key, n numeric); create view published as table notes")
    source.run(f"""
        create table parts (id int primary key, n numeric) partition by range (id);
        create table low partition of parts for values from (0) to (10);
        create table high partition of parts default;
        create view published as select id, body, moods, null::text from notes where id > 2;
        insert into notes select i, repeat(md5(i::text), 5000), '{{sad}}', 'x' from generate_series(1, 4) i;
        insert into parts values (1, 1.50), (11, 'NaN');
        insert into later values (1);
        create publication p for table notes (id, body, moods) where (id > 2), parts with (publish_via_partition_root);
        create role {role} login replication password 'secret';
        grant select on notes, parts, later to {role}""")
    target.run(f"create subscription sub connection '{source.conninfo} user={role} password=secret' publication p with (binary)")
    target.wait_for(ALL_COPIED)
    for statement in (
        "update notes set moods = '{glad,NULL}'; update parts set id = id + 20",
        "update notes set id = 9 where id = 1; update notes set id = 0 where id = 3",
        "truncate parts; insert into parts values (2, 2)",
    ):
        source.run(statement)
        same_rows(source, target, "published", "parts")

    source.run("alter publication p add table later")
    target.run("alter subscription sub refresh publication")
    target.wait_for(ALL_COPIED)
    source.run("insert into later values (2)")
    same_rows(source, target, "later")


@case(short=True, versions=(15, 18))
def pg_recvlogical_prints_each_change_once(scene: Scene) -> None:
    """It creates a slot, reads it in two runs, and drops it."""
    database = scene.meridian()
    database.run("create table t (id int primary key, v text)")
    program = (scene.program("pg_recvlogical"), "-d", database.url, "--slot", "s", "--no-loop")
    scene.run(*program, "--create-slot")
    scene.run(*program, "--create-slot", "--if-not-exists")
    for statement, line in (
        ("insert into t values (1, 'it''s')", "INSERT: id[integer]:1 v[text]:'it''s'"),
        ("delete from t", "DELETE: id[integer]:1"),
    ):
        database.run(statement)
        end = database.value("select pg_current_wal_lsn()::text")
        printed = scene.run(*program, "--start", "--endpos", end, "-o", "include-xids=0", "-f", "-")
        equal("the output", printed.splitlines(), ["BEGIN", f"table public.t: {line}", "COMMIT"])
    scene.run(*program, "--drop-slot")
