"""Replaying a change stream gives the database as of each commit, whatever happens to its tables, ranges and cells."""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from random import Random

import psycopg

from cluster import Failure, is_transient, until

from .harness import Database, Scene, case, equal, same_rows
from .replica import Replica, present_position, stream

TABLE = "create table t (id int primary key, code int unique, n int, body text)"
ROWS = "insert into t select g, g, 0, 'row' from generate_series(1, 20) g"
PARTITIONED = """create table t (id int primary key, n int) partition by range (id);
    create table low partition of t for values from (0) to (100)"""
VIA_ROOT = "for table t with (publish_via_partition_root)"
ACCOUNTS = 200


def replay(
    scene: Scene, setup: str, *statements: str, publication: str = "for all tables", query: str = "select * from {}"
) -> Replica:
    database, replica = scene.meridian(), Replica(scene.name("replay"))
    database.run(setup)
    replica.subscribe(database, publication)
    with database.connect() as client:
        for statement in statements:
            client.execute(statement)
    replica.catch_up(database)
    replica.compare(database, query)
    return replica


def changes(replica: Replica) -> dict[str, int]:
    return {kind: count for kind, count in replica.kinds.items() if kind in "IUDT"}


@case(short=True)
def rewrites_send_only_the_written_rows(scene: Scene) -> None:
    """Writes before, between and after the rewrites of one transaction arrive, and the converted rows do not."""
    replica = replay(
        scene,
        TABLE,
        ROWS,
        """begin; insert into t values (21, 21, 0); alter table t alter n type bigint; update t set n = 1 where id in (1, 21);
           savepoint s; alter table t alter id type text; delete from t; rollback to s;
           alter table t alter id type bigint; delete from t where id = 2; commit""",
        "alter table t alter n type numeric",
        "update t set n = 1.5 where id = 3",
        "begin; create table u (id int); insert into u values (1), (2); alter table u add primary key (id); commit",
    )
    equal("the changes", changes(replica), {"I": 23, "U": 3, "D": 1})


@case(short=True)
def truncations_swaps_and_large_values(scene: Scene) -> None:
    """Each TRUNCATE arrives, swapped unique values never collide, and an untouched large value stays whole."""
    replica = replay(
        scene,
        f"{TABLE}; create table keyless (id int references t)",
        f"{ROWS}; insert into keyless values (1), (1)",
        f"begin; truncate t cascade; {ROWS}; truncate t, keyless; {ROWS}; commit",
        "update t set body = (select string_agg(md5(g::text), '') from generate_series(1, 300) g) where id = 1",
        "begin; update t set code = -code where id < 3; update t set code = 3 + code where id < 3; commit",
        "update t set n = 7 where id = 1",
        "update t set n = n",
    )
    equal("the changes", changes(replica), {"I": 62, "U": 26, "T": 2})


@case()
def a_statement_that_passes_through_duplicates_can_be_applied(scene: Scene) -> None:
    """PostgreSQL refuses these updates as a publisher, and as a subscriber checks each row."""
    source, target = scene.meridian(), scene.postgres()
    for database in source, target:
        database.run(
            "create table t (id int primary key, code int unique, during int4range, exclude using gist (during with &&))"
        )
    source.run("create publication p for table t")
    target.run(f"create subscription sub connection '{source.conninfo}' publication p with (copy_data = false)")
    source.run("insert into t select g, g, int4range(g, g + 1) from generate_series(1, 4) g")
    for change in "code = code + 1", "code = 7 - code", "id = id + 1", "during = int4range(upper(during), upper(during) + 1)":
        source.run(f"update t set {change}")
        same_rows(source, target, "t")


@case()
def keys_and_types_change(scene: Scene) -> None:
    """The replay follows new and dropped keys, new enum labels, computed columns, and tables that share requests."""
    replay(
        scene,
        f"{TABLE}; alter table t replica identity full; create type mood as enum ('calm')",
        ROWS,
        "alter table t drop constraint t_pkey",
        "update t set n = 1 where id < 5",
        "alter table t add primary key (code)",
        "update t set code = code + 100 where id < 9",
        "alter table t add mood mood",
        "alter type mood add value 'glad'",
        "update t set mood = 'glad' where id = 1",
        """begin; delete from t where id = 2; alter table t add token uuid unique default gen_random_uuid();
           alter table t replica identity default; update t set token = token; commit""",
        "alter table t add number serial",
        "begin; insert into t (id, code) values (50, 50); alter table t alter n type bigint; truncate t; commit",
        ROWS,
        "create materialized view unpublished as select * from t; create temporary table private as select 1",
        *(f"create table copy{number} as select id from t; create index on copy{number} (id)" for number in range(20)),
        *(f"insert into copy{number} values ({number})" for number in range(20)),
    )


@case()
def partitions_filters_and_column_lists(scene: Scene) -> None:
    """Rows that move between partitions or across a filter arrive under the name of the root."""
    replica = replay(
        scene,
        """create table t (id int primary key, n int not null, secret text) partition by range (id);
           create table low partition of t for values from (0) to (100);
           create table high (secret text, n int not null, id int not null); alter table t attach partition high default""",
        "insert into t select g * 15, g, 'x' from generate_series(1, 12) g",
        "update t set id = id + 101 where id < 50",
        "update t set secret = 'y'",
        "begin; update t set n = n + 1; alter table t alter secret type varchar(5); update t set n = n + 1; commit",
        "truncate t",
        "insert into t values (2, 0), (3, 0), (200, 0)",
        publication="for table t (id, n) where (id % 2 = 0) with (publish_via_partition_root)",
        query="select id, n from {} where id % 2 = 0",
    )
    equal("the changes", changes(replica), {"I": 10, "U": 21, "D": 1, "T": 1})


@case()
def rows_that_leave_a_table_before_it_is_attached_are_not_published(scene: Scene) -> None:
    """Their deletion under the name of the root would hit the rows of another partition that have the same keys."""
    replica = replay(
        scene,
        f"{PARTITIONED}; create table high (n int, id int primary key); insert into high (id) values (1), (2)",
        "insert into t values (1), (2)",
        """begin; update high set id = 102 where id = 2; delete from high;
           alter table t attach partition high for values from (100) to (200); insert into t values (103); commit""",
        "delete from t where id = 103",
        publication=VIA_ROOT,
    )
    equal("the changes", changes(replica), {"I": 3, "D": 1})


@case()
def attaching_a_partition_neither_hides_nor_causes_a_truncation(scene: Scene) -> None:
    """Only the partitions that the root had before a commit decide whether that commit has truncated it."""
    replica = replay(
        scene,
        f"{PARTITIONED}; create table high (like t including all); create table next (like t including all)",
        "insert into t values (1), (2)",
        "begin; truncate t; alter table t attach partition high for values from (100) to (200); commit",
        "insert into t values (3)",
        "delete from t",
        "create publication other for table next",
        """begin; drop table low, high; truncate next;
           alter table t attach partition next default; insert into t values (4); commit""",
        publication=VIA_ROOT,
    )
    equal("the changes", changes(replica), {"I": 4, "D": 1, "T": 1})


@case()
def a_truncation_during_a_reshard_arrives_as_one(scene: Scene) -> None:
    """The statement empties its tables row by row then, which the stream does not show."""
    replica = replay(
        scene,
        """create table t (id int primary key); create table keyless (n int);
           create policy module spread from builtin 'hash-buckets' with (buckets = 2)""",
        "insert into t values (1), (2); insert into keyless values (1), (1)",
        "alter table t set shard by spread(id) rest before switch",
        "truncate t, keyless",
        "alter table t reshard complete",
    )
    equal("the changes", changes(replica), {"I": 4, "T": 1})


@case()
def a_cold_router_publishes_the_truncation_of_a_partition(scene: Scene) -> None:
    """The router must load the ancestors of a partition to know that it is published."""
    database, replica = scene.meridian(), Replica("p")
    database.run("""create table t (id int primary key) partition by list (id);
        create table middle partition of t default partition by list (id); create table leaf partition of middle default""")
    replica.subscribe(database, "for table t")
    database.run("insert into t values (1)")
    database.at(3).run("truncate leaf")
    replica.catch_up(database)
    equal("the changes", changes(replica), {"I": 1, "T": 1})


@case()
def a_renamed_publication_keeps_its_changes(scene: Scene) -> None:
    """A slot that lags sends the changes from the time when its publication had another name."""
    database, replica = scene.meridian(), Replica("p")
    database.run(f"{TABLE}; create publication earlier for table t")
    database.run("select pg_create_logical_replication_slot('p', 'pgoutput')")
    for number, (old, new) in enumerate([("earlier", "p"), ("p", "other"), ("other", "p")]):
        database.run(f"insert into t values ({number})")
        database.run(f"alter publication {old} rename to {new}")
    replica.catch_up(database)
    equal("the changes", changes(replica), {"I": 3})


@case()
def open_transactions_do_not_hold_the_stream(scene: Scene) -> None:
    """The stream passes the intents of an open and of a prepared transaction, and sends them when they commit."""
    database, replica = scene.meridian(), Replica("p")
    database.run(TABLE)
    replica.subscribe(database, "for all tables")
    with database.connect() as writer, writer.transaction():
        writer.execute("insert into t select g, g, 0, repeat('x', 2000) from generate_series(1001, 11000) g")
        database.run("begin; insert into t values (100); prepare transaction 'later'")
        database.run(ROWS)
        replica.catch_up(database)
        equal("the changes so far", changes(replica), {"I": 20})
    database.run("commit prepared 'later'")
    replica.catch_up(database)
    replica.compare(database)


@case()
def a_slow_commit_outlasts_the_pushes_of_streams(scene: Scene) -> None:
    """A serializable commit succeeds although streams read several times during each validation of its reads."""
    database = scene.meridian()
    database.run(f"{TABLE}; create table wide as select g as id from generate_series(1, 300000) g")
    replicas, running = [Replica(f"p{number}") for number in range(4)], [True]
    for replica in replicas:
        replica.subscribe(database, "for table t")
    with ThreadPoolExecutor() as pool, database.connect() as writer:
        followers = [pool.submit(replica.follow, database, lambda _: not running) for replica in replicas]
        try:
            with writer.transaction():
                writer.execute(ROWS)
                writer.execute("update wide set id = id + 1")
        finally:
            running.clear()
    for follower in followers:
        follower.result()
    replicas[0].catch_up(database)
    replicas[0].compare(database)


@case()
def a_large_transaction_is_sorted_on_disk(scene: Scene) -> None:
    """A transaction of many times the sorter's memory arrives whole, and a stalled consumer leaves it in a file."""
    database, rows = scene.meridian(private=True), 50_000
    database.run("create table t (id int primary key, body text)")
    Replica("p").subscribe(database, "for all tables")
    database.run(f"insert into t select g, repeat(md5(g::text), 40) from generate_series(1, {rows}) g")

    inserted = 0
    for _, message in stream(database, "p"):
        if message[:1] == b"B":
            equal("most rows are on disk", spilled_bytes(database) > rows * 1000, True)
        inserted += message[:1] == b"I"
        if message[:1] == b"C":
            break
    equal("the rows of the transaction", inserted, rows)
    until("the files are closed", lambda: not spilled_bytes(database))


def spilled_bytes(database: Database) -> int:
    total = 0
    for link in Path(f"/proc/{database.cluster.process_id(1)}/fd").iterdir():
        with suppress(FileNotFoundError):
            total += link.stat().st_size if "/spill/" in str(link.readlink()) else 0
    return total


def is_balanced(replica: Replica) -> None:
    total = sum(int(value) for table in ("accounts", "reserves") for value in replica.column(table, "balance"))
    equal("a transaction is torn: the sum of balances", total, 0)


@dataclass
class Bank:
    """Transfers between two tables, and a consumer. Both go to any cell that runs."""

    database: Database
    replica: Replica
    is_open: bool = True

    def repeat(self, work: Callable[[Database, Random], None], random: Random) -> None:
        while self.is_open:
            try:
                work(self.database.at(random.choice(list(self.database.cluster.running()) or [1])), random)
            except psycopg.Error as error:
                if error.sqlstate and not is_transient(error):
                    raise
                time.sleep(0.2)

    def transfer(self, database: Database, random: Random) -> None:
        with database.connect() as client:
            while self.is_open:
                (a, b), amount = (sorted(random.sample(range(ACCOUNTS), 2)), random.randrange(1, 99))
                client.execute(f"""
                    update accounts set balance = balance - 2 * {amount} where id = {a};
                    update accounts set balance = balance + {amount}, note = repeat('x', {random.choice([1, 1, 5000])}) where id = {b};
                    update reserves set balance = balance + {amount} where id = {a % 10};
                    insert into journal values ({amount})""")
                time.sleep(0.03)

    def consume(self, database: Database, _random: Random) -> None:
        self.replica.follow(database, lambda _: not self.is_open)

    def change(self, statement: str) -> None:
        self.database.cluster.ask(statement, self.database.name)

    def ranges(self) -> int:
        return len(self.database.cluster.ask("show ranges from table accounts", self.database.name))


def run_bank(scene: Scene, database: Database, steps: list[str | Callable[[Bank], object]]) -> Replica:
    """Takes the steps one by one, and waits for new transactions in the stream after each."""
    bank = Bank(database, replica := Replica("p", is_balanced))
    database.run("""create table accounts (id int primary key, balance int, note text);
        create table reserves (id int primary key, balance int); create table journal (amount int)""")
    database.run("create policy module spread from builtin 'hash-buckets' with (buckets = 2)")
    replica.subscribe(database, "for all tables")
    database.run(
        f"insert into accounts select generate_series(0, {ACCOUNTS}), 0; insert into reserves select generate_series(0, 9), 0"
    )

    with ThreadPoolExecutor() as pool:
        tasks = [
            pool.submit(bank.repeat, work, Random(scene.random.random())) for work in (bank.consume, bank.transfer, bank.transfer)
        ]

        def await_transactions(position: int) -> None:
            until(
                "the stream goes on",
                lambda: any(task.done() for task in tasks) or max(list(replica.applied), default=0) > position,
            )
            for task in tasks:
                if task.done():
                    raise task.exception() or Failure("a client has ended")

        try:
            for step in steps:
                bank.change(step) if isinstance(step, str) else step(bank)
                database.wait_for("select pg_current_wal_lsn() is not null")
                await_transactions(present_position(database))
        finally:
            bank.is_open = False
    for task in tasks:
        task.result()

    replica.repeated, applied = 0, len(replica.applied)
    replica.catch_up(database, overlap=applied)
    equal("a second reading repeats every transaction", replica.repeated, applied)
    replica.compare(database)
    return replica


@case()
def replay_under_splits_rewrites_and_reshards(scene: Scene) -> None:
    """No transaction is torn, lost or repeated while ranges split, and tables are rewritten, resharded and truncated."""
    steps: list[str | Callable[[Bank], object]] = [
        "alter table accounts split at values (50), (100), (150)",
        "alter table accounts alter balance type bigint",
        "truncate journal",
        "alter table accounts set shard by spread(id) rest before switch",
        "alter table accounts reshard switch",
        "alter table accounts reshard reverse",
        "alter table accounts reshard complete",
        """insert into reserves values (-1, 5); alter table reserves alter balance type numeric;
           update reserves set balance = 0 where id = -1""",
        "create index on accounts (balance)",
        "alter table accounts drop shard by",
    ]
    replica = run_bank(scene, scene.meridian(), steps)
    equal("deletions and truncations", (replica.kinds["D"], replica.kinds["T"]), (0, 1))


@case()
def replay_under_merges(scene: Scene) -> None:
    """The reads of a stream keep no range from merging, and a second reading of the merged ranges is the same."""
    steps: list[str | Callable[[Bank], object]] = [
        "alter table accounts split at values (100), (1000), (2000), (3000), (4000)",
        "insert into accounts values (1500, 7), (2500, -3), (3500, -4)",
        "alter table accounts unsplit all",
        lambda bank: until("ranges merge", lambda: bank.ranges() < 6),
        "update accounts set balance = -balance where id > 1000",
    ]
    run_bank(scene, scene.meridian(cell_arguments="--merge-after 2"), steps)


@case()
def replay_under_kills(scene: Scene) -> None:
    """The replay holds while each cell in turn is killed with its router during a rewrite, and then all at once."""
    database = scene.meridian(regions=("local",) * 3)

    def kill(*cells: int) -> Callable[[Bank], None]:
        def step(bank: Bank) -> None:
            with ThreadPoolExecutor() as pool:
                rewrite = pool.submit(bank.change, "alter table reserves alter balance type bigint using balance + 0")
                time.sleep(scene.random.random())
                database.cluster.kill(*cells)
                database.start()
                # A retry finds the job of its first attempt still running.
                with suppress(psycopg.errors.ObjectInUse, psycopg.errors.ObjectNotInPrerequisiteState):
                    rewrite.result()

        return step

    split = "alter table accounts split at values (50), (100), (150)"
    run_bank(scene, database, [split, kill(1), kill(2), "truncate journal", kill(3), kill(1, 2, 3)])
