"""A strict consumer of pgoutput that keeps its tables in memory, and compares its past states with AS OF SYSTEM TIME.

A real subscriber ignores an update of a missing row. This one fails for that, and for every other change that does not fit.
"""

import select
import struct
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from io import BytesIO

import psycopg
from psycopg.pq import ExecStatus

from cluster import Failure

from .harness import TEXT_FORMATS, Database, equal

POSTGRES_EPOCH = datetime(2000, 1, 1, tzinfo=UTC)
SILENCE_MAX_S = 120
# A column with this name is unique in every table.
UNIQUE = "code"

# The names and texts of the columns that are not NULL.
Row = frozenset[tuple[str, bytes]]


class Reader(BytesIO):
    def number(self, length: int) -> int:
        return int.from_bytes(self.read(length))

    def text(self) -> str:
        return b"".join(iter(lambda: self.read(1), b"\0")).decode()

    def row(self, columns: list[str]) -> Row:
        equal("the number of columns", self.number(2), len(columns))
        return frozenset((name, self.read(self.number(4))) for name in columns if self.read(1) != b"n")


@dataclass
class Table:
    name: str = ""
    columns: list[str] = field(default_factory=list)
    key: set[str] = field(default_factory=set)
    by_key: defaultdict[Row, list[Row]] = field(default_factory=lambda: defaultdict(list))
    unique_values: set[bytes] = field(default_factory=set)
    digest: int = 0

    def rows(self) -> list[Row]:
        return [row for rows in self.by_key.values() for row in rows]

    def key_of(self, row: Row) -> Row:
        return frozenset(pair for pair in row if pair[0] in self.key)

    def describe(self, message: Reader) -> None:
        _schema, self.name, _identity = message.text(), message.text(), message.read(1)
        columns = [(message.number(1), message.text(), message.read(8)) for _ in range(message.number(2))]
        self.columns, self.key = ([name for _, name, _ in columns], {name for is_key, name, _ in columns if is_key})
        for row in self.truncate():
            self.insert(row)

    def truncate(self) -> list[Row]:
        rows = self.rows()
        self.by_key, self.unique_values, self.digest = defaultdict(list), set(), 0
        return rows

    def insert(self, row: Row) -> None:
        if value := dict(row).get(UNIQUE):
            equal(f"a unique value of {self.name} is taken twice", value in self.unique_values, False)
            self.unique_values.add(value)
        self.by_key[self.key_of(row)].append(row)
        self.digest += hash(row)

    def delete(self, identity: Row) -> None:
        if not (self.key and (rows := self.by_key[self.key_of(identity)])):
            raise Failure(f"a change names a row that {self.name} lacks\n{str(dict(identity))[:200]}")
        row = rows.pop()
        self.unique_values.discard(dict(row).get(UNIQUE, b""))
        self.digest -= hash(row)


@dataclass
class Replica:
    """Its slot has the name of its publication."""

    publication: str
    # Runs after each transaction.
    invariant: Callable[["Replica"], None] = lambda _: None
    tables: defaultdict[int, Table] = field(default_factory=lambda: defaultdict(Table))
    kinds: Counter[str] = field(default_factory=Counter)
    # The digests of the tables after each transaction.
    states: dict[datetime, dict[str, int]] = field(default_factory=dict)
    # The hash of each transaction's rows and positions, by the position of its end.
    applied: dict[int, int] = field(default_factory=dict)
    repeated: int = 0

    def subscribe(self, database: Database, definition: str) -> None:
        database.run(f"create publication {self.publication} {definition}")
        database.run("select pg_create_logical_replication_slot(%s, 'pgoutput')", self.publication)

    def column(self, table: str, name: str) -> list[bytes]:
        return [dict(row)[name] for own in self.tables.values() if own.name == table for row in own.rows()]

    def follow(self, database: Database, is_done: Callable[[int], bool], overlap: int = 20) -> None:
        """Streams until `is_done` accepts a position. It asks again for the last transactions, which must be the same."""
        position = max(list(self.applied)[: -overlap or None], default=0)
        transaction: list[tuple[int, bytes]] = []
        for lsn, message in stream(database, self.publication, position):
            if not message:
                if not transaction and is_done(lsn):
                    return
            elif message[:1] != b"C":
                transaction.append((lsn, message))
            else:
                _commit, end, micros = struct.unpack_from(">QQq", message, 2)
                self.commit(transaction, end, POSTGRES_EPOCH + timedelta(microseconds=micros))
                transaction = []

    def catch_up(self, database: Database, overlap: int = 0) -> None:
        end = present_position(database)
        self.follow(database, lambda position: position >= end, overlap)

    def commit(self, transaction: list[tuple[int, bytes]], end: int, at: datetime) -> None:
        fingerprint = hash(tuple(pair for pair in transaction if pair[1][:1] in b"IUDT"))
        if end <= next(reversed(self.applied), 0):
            equal("a repeated transaction is the same", fingerprint, self.applied.get(end))
            self.repeated += 1
            # The stream does not describe these tables again.
            for _, message in transaction:
                if message[:1] == b"R":
                    self.apply(Reader(message))
            return

        for _, message in transaction:
            self.apply(Reader(message))
        self.applied[end], self.states[at] = (fingerprint, {table.name: table.digest for table in self.tables.values()})
        self.invariant(self)

    def apply(self, message: Reader) -> None:
        kind = message.read(1).decode()
        self.kinds[kind] += 1
        if kind == "R":
            self.tables[message.number(4)].describe(message)
        elif kind == "T":
            count, _options = message.number(4), message.read(1)
            for _ in range(count):
                self.tables[message.number(4)].truncate()
        elif kind in "IUD":
            table = self.tables[message.number(4)]
            rows = [message.row(table.columns) for _tag in iter(lambda: message.read(1), b"")]
            if kind != "I":
                table.delete(rows[0])
            if kind != "D":
                table.insert(rows[-1])

    def compare(self, database: Database, query: str = "select * from {}", states_max: int = 60) -> None:
        """Compares its last state with the present, and evenly spaced earlier ones with the database as of their commits."""
        times = list(self.states)
        equal("transactions have arrived", bool(times), True)
        chosen = [(f"as of system time '{at}'", self.states[at]) for at in times[:: len(times) // states_max + 1]]
        with database.connect(options=TEXT_FORMATS) as client:
            for moment, digests in [*chosen, ("", self.states[times[-1]])]:
                client.execute(f"begin {moment}")
                for name, digest in digests.items():
                    equal(
                        f"the replay of {name} differs\n{moment}",
                        digest,
                        sum(map(hash, texts(client.execute(query.format(name))))),
                    )
                client.execute("commit")


def texts(cursor: psycopg.Cursor[tuple[object, ...]]) -> Iterator[Row]:
    assert cursor.pgresult
    names, result = ([column.name for column in cursor.description or []], cursor.pgresult)
    for row in range(result.ntuples):
        yield frozenset((name, value) for at, name in enumerate(names) if (value := result.get_value(row, at)) is not None)


def present_position(database: Database) -> int:
    high, low = database.value("select pg_current_wal_lsn()::text").split("/")
    return int(high, 16) << 32 | int(low, 16)


def stream(database: Database, name: str, position: int = 0) -> Iterator[tuple[int, bytes]]:
    """Yields positions with their messages, which are empty for keep-alives. It confirms nothing."""
    database.wait_for(f"select not active from pg_replication_slots where slot_name = '{name}'")
    with closing(database.connect(replication="database", options=f"{TEXT_FORMATS} -c wal_sender_timeout=0")) as client:
        start = f"{position >> 32:X}/{position & 0xFFFF_FFFF:X}"
        command = f"START_REPLICATION SLOT {name} LOGICAL {start} (proto_version '1', publication_names '{name}')"
        if (started := client.pgconn.exec_(command.encode())).status != ExecStatus.COPY_BOTH:
            raise psycopg.errors.error_from_result(started)

        progress, furthest = time.monotonic(), 0
        while (received := client.pgconn.get_copy_data(1))[0] >= 0:
            if frame := bytes(received[1]):
                lsn = int.from_bytes(frame[1:9])
                yield lsn, frame[25:]
                if lsn > furthest:
                    progress, furthest = time.monotonic(), lsn
                continue
            if time.monotonic() - progress > SILENCE_MAX_S:
                raise Failure("the stream stands still")
            select.select([client.pgconn.socket], [], [], 1)
            client.pgconn.consume_input()

        ended = client.pgconn.get_result()
        raise (psycopg.errors.error_from_result(ended) if ended else psycopg.OperationalError("the stream has ended"))
