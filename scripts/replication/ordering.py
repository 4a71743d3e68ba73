"""A change stream has every change of a transaction in the order of its statements, as PostgreSQL's has."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from difflib import unified_diff
from random import Random

import psycopg

from cluster import Client, Failure, is_transient

from . import ordering_load as load
from .decoding import PLAIN
from .harness import Database, Scene, case, equal, same_rows
from .subscribers import ALL_COPIED

REGIONS = ("paris", "dublin", "ohio")
LOCALITIES = {
    "accounts": "regional by row",
    "seats": "regional by row",
    "bookings": "regional by table in dublin",
    "outbox": "regional by table in ohio",
    "audit": "regional by table in dublin",
    "totals": "global",
}
# The slots, each with its plug-in and its options.
STREAMS = {
    "text": ("test_decoding", PLAIN),
    "leaves": ("pgoutput", "'proto_version', '1', 'publication_names', 'p'"),
    "roots": ("pgoutput", "'proto_version', '1', 'publication_names', 'filtered'"),
}
FILTERED = "for table parts, accounts (id, n) where (id % 2 = 0) with (publish_via_partition_root, may_export)"
FAULTS_SHOWN = 5
LEVELS = ("serializable", "repeatable read", "read committed")
# The cells whose routers write. They are in different regions, if the cluster has several.
ROUTERS = (1, 2, 3)


def spread(scene: Scene, regions: tuple[str, ...] = ()) -> Database:
    """Returns a database of Meridian with the schema, in several ranges, and in these regions."""
    database = scene.meridian(regions * 3) if regions else scene.meridian()
    if regions:
        name = scene.name("world")
        database.run(f"create database {name} primary region {regions[0]} regions {', '.join(regions[1:])}")
        database = Database(database.server, name, database.port)
    database.run(load.SCHEMA)
    for table, locality in LOCALITIES.items() if regions else ():
        database.run(f"alter table {table} set locality {locality}")
    for table in load.SPLIT_TABLES:
        if not (regions and table in LOCALITIES):
            database.run(f"alter table {table} split at values (3), (6)")
    database.run(load.ROWS)
    database.run("create publication p for all tables with (may_export)")
    return database


@dataclass
class Stream:
    """A slot, whose messages it gives without positions, transaction ids and OIDs."""

    database: Database
    name: str
    # The newest description of each relation.
    relations: dict[bytes, bytes] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.database.run("select pg_create_logical_replication_slot(%s, %s)", self.name, STREAMS[self.name][0])

    def read(self, client: Client) -> list[list[str]]:
        """Returns the changes of each transaction since the last call."""
        plugin, options = STREAMS[self.name]
        sql = f"select data from pg_logical_slot_get_binary_changes('{self.name}', null, null, {options})"
        transactions: list[list[str]] = []
        for (data,) in client.execute(sql):
            if data.startswith(b"B"):
                transactions.append([])
            elif not data.startswith(b"C"):
                transactions[-1] += self.describe(data) if plugin == "pgoutput" else [data.decode()]
        return transactions

    def describe(self, data: bytes) -> list[str]:
        """A server may repeat a description as it likes, so each change gets the one that applies to it."""
        match data[:1]:
            case b"R":
                self.relations[data[1:5]] = data[5:]
                return []
            case b"T":
                tables = [self.relations[data[at : at + 4]] for at in range(6, len(data), 4)]
                return [repr((data[:6], tables))]
            case _:
                return [repr((data[:1], data[5:], self.relations[data[1:5]]))]


def attempt(client: Client, statement: str) -> str:
    """Returns the command's tag with its count of rows, or the SQLSTATE of a violated constraint."""
    try:
        return client.execute(statement).statusmessage or ""
    except psycopg.IntegrityError as error:
        return str(error.sqlstate)


def rehearse(client: Client, random: Random) -> Iterator[tuple[str, str]]:
    """Runs a random transaction on PostgreSQL, and yields its statements with their results.

    Most statements that fail are left out, so that many transactions need no savepoint.
    """
    draw = load.statements(random, load.ORDERED)

    def run(statement: str) -> tuple[str, str]:
        return statement, attempt(client, statement)

    if random.random() < 0.2:
        yield run(draw())
        return

    yield run(f"begin isolation level {random.choice(LEVELS)}")
    depth = 0
    for _ in range(random.choice((2, 4, 8, 16))):
        if (choice := random.random()) < 0.08:
            depth += 1
            yield run(f"savepoint s{depth}")
        elif choice < 0.16 and depth:
            depth = random.randint(1, depth)
            yield run(f"rollback to s{depth}" if choice < 0.13 else f"release s{depth}")
            depth -= choice >= 0.13

        opening = run("savepoint trial")
        # TRUNCATE is refused while a deferred trigger is pending.
        if (statement := draw()).startswith("truncate"):
            yield run("set constraints all immediate")
        step = run(statement)
        if client.info.transaction_status == psycopg.pq.TransactionStatus.INERROR:
            undo = run("rollback to trial")
            yield from (opening, step, undo) if random.random() < 0.3 else ()
        else:
            yield step

    if (choice := random.random()) < 0.1:
        yield run("prepare transaction 'ordering'")
        yield run("commit prepared 'ordering'")
    else:
        yield run("rollback" if choice < 0.15 else "commit")


def compare_streams(scene: Scene, ours: Database, transactions: int) -> None:
    theirs = scene.postgres()
    theirs.run(f"{load.SCHEMA}; {load.ROWS}; create publication p for all tables")
    theirs.run(f"create publication filtered {FILTERED.replace(', may_export', '')}")
    ours.run(f"create publication filtered {FILTERED}")
    streams = [(Stream(theirs, name), Stream(ours, name)) for name in STREAMS]

    # The changes that each stream must have, with their transaction.
    expected: dict[str, list[tuple[list[str], str]]] = {name: [] for name in STREAMS}
    routers = [scene.stack.enter_context(ours.at(cell).connect()) for cell in ROUTERS]
    with theirs.connect() as oracle:
        for _ in range(transactions):
            steps, router = list(rehearse(oracle, scene.random)), scene.random.choice(routers)
            script = "".join(f"{statement};\n" for statement, _ in steps)
            for statement, result in steps:
                equal(f"the result of {statement} in\n{script}", attempt(router, statement), result)
            for stream, _ in streams:
                expected[stream.name] += [(changes, script) for changes in stream.read(oracle)]
    same_rows(theirs, ours, *load.TABLES, seconds=0)

    faults = []
    for _, stream in streams:
        actual = iter(stream.read(routers[0]))
        for changes, script in [*expected[stream.name], ([], "the end\n")]:
            if (found := next(actual, [])) != changes:
                difference = unified_diff(changes, found, "PostgreSQL", "Meridian", lineterm="")
                faults.append("\n".join([f"the stream {stream.name} differs at", script, *difference]))
    if faults:
        raise Failure("\n\n".join([f"{len(faults)} transactions differ", *faults[:FAULTS_SHOWN]]))


@case(versions=(15, 18))
def random_transactions_give_the_streams_of_postgres(scene: Scene) -> None:
    """Covers savepoints, triggers, cascades, changed keys, upserts, partitions, exclusion constraints and TRUNCATE."""
    compare_streams(scene, spread(scene), 150)


@case()
def random_transactions_keep_their_order_across_regions(scene: Scene) -> None:
    """The same, with rows in three regions, and through the router of each."""
    compare_streams(scene, spread(scene, REGIONS), 120)


def write(database: Database, seed: int, transactions: int) -> int:
    """Runs serializable transactions, and returns how many have committed."""
    random, committed = Random(seed), 0
    draw = load.statements(random, load.ORDERED + load.UNORDERED)
    with database.connect(options="-c default_transaction_isolation=serializable") as client:
        for _ in range(transactions):
            script = [(draw(), random.random() < 0.1) for _ in range(random.choice((1, 3, 6)))]
            try:
                client.execute("begin")
                for statement, is_undone in script:
                    try:
                        client.execute(f"savepoint s; {statement}; {'rollback to s' if is_undone else 'release s'}")
                    except (psycopg.IntegrityError, psycopg.errors.ObjectInUse):
                        client.execute("rollback to s")
                client.execute("commit")
                committed += 1
            except psycopg.Error as error:
                if not is_transient(error):
                    raise
                client.execute("rollback")
    return committed


def follow(scene: Scene, source: Database, writers: int, transactions: int) -> None:
    target = scene.postgres()
    target.run(f"{load.SCHEMA}; create unique index on seats (place)")
    target.run(f"create subscription sub connection '{source.conninfo}' publication p with (disable_on_error)")
    target.wait_for(ALL_COPIED)

    with ThreadPoolExecutor(writers) as pool:
        tasks = [pool.submit(write, source.at(cell), scene.random.getrandbits(32), transactions) for cell in ROUTERS[:writers]]
    equal("every writer has committed", all(task.result() for task in tasks), True)

    source.run("insert into audit values ('the end', 0)")
    is_enabled = (
        "(select subenabled from pg_subscription s, pg_database d where d.oid = subdbid and datname = current_database())"
    )
    target.wait_for(f"select exists (select from audit where what = 'the end') or not {is_enabled}", seconds=120)
    if not target.value(f"select {is_enabled}"):
        raise Failure("the subscriber has stopped\n" + "\n".join(target.log().splitlines()[-8:]))
    same_rows(source, target, *load.TABLES, seconds=0)


@case(versions=(15, 18))
def a_subscriber_with_a_further_unique_index_never_stops(scene: Scene) -> None:
    """One writer's statements also shift and swap the keys of many rows."""
    follow(scene, spread(scene), 1, 200)


@case(versions=(15, 18))
def a_subscriber_never_stops_under_concurrent_writers(scene: Scene) -> None:
    """Writers at different routers take over each other's unique values."""
    follow(scene, spread(scene), len(ROUTERS), 100)


@case()
def a_subscriber_never_stops_across_regions(scene: Scene) -> None:
    """The same, with a writer in each of three regions."""
    follow(scene, spread(scene, REGIONS), len(ROUTERS), 60)
