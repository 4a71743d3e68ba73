#!/usr/bin/env python3
"""INSERTs whose checks share a call answer as if each ran alone. `pipelines.py URL OTHER_URL` also passes on PostgreSQL 15.

A transcript has `b` for BindComplete, `d` for a row, `c` for CommandComplete, `s` for PortalSuspended, the SQLSTATE of an error in
brackets, and the status letter of ReadyForQuery.
"""

import os
import select
import struct
import sys
import time
from collections.abc import Iterable
from typing import Any

import psycopg

WAIT_SECONDS_MAX = 60
LEVELS = ["read committed", "repeatable read", "serializable"]
SCHEMA = """
    CREATE SCHEMA pipelines;
    CREATE TABLE parent (k int PRIMARY KEY);
    CREATE TABLE child (k int PRIMARY KEY CHECK (k >= 0), p int REFERENCES parent, v text);
    CREATE TABLE tree (k int PRIMARY KEY, p int REFERENCES tree);
    CREATE TABLE late (k int PRIMARY KEY, p int REFERENCES parent INITIALLY DEFERRED);
    CREATE TABLE numbered (k int UNIQUE, p int, id serial PRIMARY KEY);
    CREATE SEQUENCE untouched;
    INSERT INTO parent VALUES (1), (2);
    INSERT INTO child VALUES (0, 1)"""
INSERT = "INSERT INTO child VALUES ($1, $2)"


def check(what: str, got: object, wanted: object) -> None:
    if got != wanted:
        sys.exit(f"{what}: wanted {wanted!r}, got {got!r}")


def message(kind: bytes, body: bytes = b"") -> bytes:
    return kind + struct.pack("!i", len(body) + 4) + body


SYNC, FLUSH = message(b"S"), message(b"H")


def parse(sql: str, name: str = "") -> bytes:
    return message(b"P", f"{name}\0{sql}\0\0\0".encode())


def execute(values: Iterable[object] = (), name: str = "", rows_max: int = 0) -> bytes:
    texts = [str(value).encode() for value in values]
    parameters = struct.pack("!hh", 0, len(texts)) + b"".join(struct.pack("!i", len(text)) + text for text in texts)
    bind = message(b"B", f"\0{name}\0".encode() + parameters + b"\0\0")
    return bind + message(b"D", b"P\0") + message(b"E", struct.pack("!bi", 0, rows_max))


def statement(sql: str) -> bytes:
    return parse(sql) + execute()


def batch(*rows: object, sql: str = INSERT, rows_max: int = 0) -> bytes:
    """A row is a key and its parent, or only a key whose parent is 1."""
    return parse(sql) + b"".join(execute(row if isinstance(row, tuple) else (row, 1), rows_max=rows_max) for row in rows)


class Client:
    """A connection of psycopg, whose socket also takes raw messages."""

    def __init__(self, url: str) -> None:
        self.connection = psycopg.connect(url, autocommit=True, sslmode="disable", options="-c search_path=pipelines")
        self.socket = self.connection.fileno()

    def run(self, sql: str) -> Any:
        cursor = self.connection.execute(sql.encode(), prepare=False)
        return cursor.fetchall()[0][0] if cursor.description else None

    def send(self, messages: bytes) -> None:
        while messages:
            select.select([], [self.socket], [], WAIT_SECONDS_MAX)
            messages = messages[os.write(self.socket, messages) :]

    def read(self, size: int) -> bytes:
        data = b""
        while len(data) < size:
            check("an answer in time", select.select([self.socket], [], [], WAIT_SECONDS_MAX)[0], [self.socket])
            data += os.read(self.socket, size - len(data)) or sys.exit("the server has closed the connection")
        return data

    def expect(self, what: str, messages: bytes, wanted: str) -> None:
        self.send(messages)
        got = ""
        while got != wanted and wanted.startswith(got):
            kind, size = struct.unpack("!ci", self.read(5))
            body = self.read(size - 4)
            if kind == b"E":
                got += next(f"[{field[1:].decode()}]" for field in body.split(b"\0") if field.startswith(b"C"))
            else:
                got += body.decode() if kind == b"Z" else {b"2": "b", b"D": "d", b"C": "c", b"s": "s"}.get(kind, "")
        check(what, got, wanted)

    def take_keys(self) -> Any:
        return self.run("WITH gone AS (DELETE FROM child WHERE k > 0 RETURNING k) SELECT array_agg(k ORDER BY k) FROM gone")

    def await_wait_of(self, other: "Client") -> None:
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        while not self.run(f"SELECT cardinality(pg_blocking_pids({other.connection.info.backend_pid})) > 0"):
            check("a wait in time", time.monotonic() < deadline, True)


def the_first_failure_counts(a: Client, _: Client) -> None:
    second_is_duplicate = {
        "of a stored row": batch(1, 0, 3),
        "within the pipeline": batch(1, 1, 3),
        "at the end": batch(1, 0),
        "as JDBC sends it": batch(1, 0, 3, rows_max=1),
        "with a Parse for each row": batch(1) + batch(0) + batch(3),
        "without a parent": batch(1, (0, 9), 3),
        "before an orphan": batch(1, 0, (3, 9)),
        "before a failed CHECK": batch(1, 0, -1),
        "before a bad parameter": batch(1, 0, "x"),
        "before a syntax error": batch(1, 0) + parse("INSRT"),
        "before a named Parse": batch(1, 0) + parse("SELECT 1", "skipped"),
        "before a simple query": batch(1, 0) + message(b"Q", b"SELECT 1\0"),
        "before COMMIT": batch(1, 0) + statement("COMMIT"),
        "before an upsert": batch(1, 0) + batch(0, sql=INSERT + " ON CONFLICT DO NOTHING"),
        "before a lasting effect": batch(1, 0) + statement("INSERT INTO child VALUES (setval('untouched', 7))"),
        "before a full buffer": batch(1, 0) + statement("INSERT INTO child VALUES (3, 1, repeat('x', 3000000))"),
    }
    for what, messages in second_is_duplicate.items():
        a.expect(f"a duplicate {what}", messages + SYNC, "bcb[23505]I")
    check("the sequence", a.run("SELECT last_value FROM untouched"), 1)
    a.expect("the skipped Parse", execute(name="skipped") + SYNC, "[26000]I")

    a.expect("an orphan before a duplicate", batch(1, (2, 9), 0) + SYNC, "bcb[23503]I")
    a.expect("a failed CHECK", batch(1, 2, -1, 0) + SYNC, "bcbcb[23514]I")
    a.expect("a late parent", batch(1, (2, 9)) + statement("INSERT INTO parent VALUES (9)") + SYNC, "bcb[23503]I")
    a.expect("a late parent in a tree", batch(1, (2, 3), 3, sql="INSERT INTO tree VALUES ($1, $2)") + SYNC, "bcb[23503]I")
    a.expect("a deferred key", batch(1, (2, 9), 3, sql="INSERT INTO late VALUES ($1, $2)") + SYNC, "bcbcbc[23503]I")
    a.expect("a deleted parent", statement("DELETE FROM parent WHERE k = 2") + batch(1, (2, 2)) + SYNC, "bcbcb[23503]I")
    a.expect("a long pipeline", batch(*range(1, 131), 7, 200) + SYNC, "bc" * 130 + "b[23505]I")
    check("the rows of failed pipelines", a.take_keys(), None)

    before = a.run("SELECT nextval('numbered_id_seq')")
    a.expect("a serial", batch(1, 1, 2, 3, sql="INSERT INTO numbered VALUES ($1, $2)") + SYNC, "bcb[23505]I")
    check("currval", a.run("SELECT currval('numbered_id_seq')"), before + 2)


def output_leaves_only_after_its_checks(a: Client, _: Client) -> None:
    a.expect("RETURNING", batch(1, 0, 3, sql=INSERT + " RETURNING k") + SYNC, "bdcb[23505]I")
    a.expect("long rows", batch(1, 0, 3, sql=INSERT + " RETURNING repeat('x', 40000)") + SYNC, "bdcb[23505]I")
    a.expect("a limit on rows", batch(1) + batch(2, 0, sql=INSERT + " RETURNING k", rows_max=1) + SYNC, "bcbdsb[23505]I")
    a.expect("Flush", batch(1, 2) + FLUSH, "bcbc")
    a.expect("a failure before Flush", batch(3, 2, 4) + FLUSH, "bcb[23505]")
    a.expect("the rest is skipped", batch(5) + SYNC, "I")
    a.expect("a silent client", batch(1, 0), "bcb[23505]")
    a.expect("the next pipeline", SYNC + batch(1, 2) + statement("TABLE child") + batch(3, 4) + SYNC, "IbcbcbdddcbcbcI")
    a.expect("a full buffer", batch(5, 6, 7, sql="INSERT INTO child VALUES ($1, $2, repeat('x', 1100000))") + SYNC, "bcbcbcI")
    check("the rows", a.take_keys(), [1, 2, 3, 4, 5, 6, 7])


def a_savepoint_keeps_earlier_rows(a: Client, _: Client) -> None:
    begin, savepoint, back = statement("BEGIN"), statement("SAVEPOINT s"), statement("ROLLBACK TO s")
    a.expect("a failure before it", begin + batch(1, 0) + savepoint + SYNC + back + SYNC, "bcbcb[23505]Eb[3B001]E")
    a.expect("the rollback", statement("ROLLBACK") + SYNC, "bcI")
    a.expect("a failure after it", begin + batch(1, 2) + savepoint + batch(3, 2, 4) + back + SYNC, "bc" * 5 + "b[23505]E")
    a.expect("the rest", back + batch(4, 5) + statement("COMMIT") + SYNC, "bcbcbcbcI")
    check("the rows", a.take_keys(), [1, 2, 4, 5])


def a_rival_delays_only_the_statement_that_meets_it(a: Client, b: Client) -> None:
    b.run("BEGIN; INSERT INTO child VALUES (3, 1); DELETE FROM parent WHERE k = 2")
    a.expect("a duplicate before the rival's key", batch(1, 0, 3) + SYNC, "bcb[23505]I")
    a.run("SET lock_timeout = '200ms'")
    a.expect("a timeout at a key", batch(11, 12, 3, 0) + SYNC, "bcbcb[55P03]I")
    a.expect("a timeout at a parent", batch(21, (22, 2), 0) + SYNC, "bcb[55P03]I")
    a.run("RESET lock_timeout")

    # The shared call also meets the rival, for a moment. No wait may show until the first statement is complete.
    for key in range(100, 110):
        a.send(batch(key, 3, 32) + SYNC)
        b.await_wait_of(a)
        a.connection.cancel()
        a.expect("a cancel request", b"", "bcb[57014]I")

    # The rival would deadlock if the pipeline had locked a later key.
    a.send(batch(41, 3, 42) + SYNC)
    b.await_wait_of(a)
    b.run("INSERT INTO child VALUES (42, 1); ROLLBACK")
    a.expect("the rival rolls back", b"", "bcbcbcI")

    b.run("BEGIN; INSERT INTO child VALUES (52, 1)")
    a.send(batch(51, 52, 53) + SYNC)
    b.await_wait_of(a)
    b.run("COMMIT")
    a.expect("the rival commits", b"", "bcb[23505]I")
    check("the rows", a.take_keys(), [3, 41, 42, 52])


def many_rows(keys: Iterable[int], parent: int) -> bytes:
    return statement("INSERT INTO child VALUES " + ", ".join(f"({key}, {parent})" for key in keys))


def shared_checks_keep_their_locks(a: Client, b: Client) -> None:
    b.run("SET lock_timeout = '20ms'")
    for inserts, count in (batch((1, 2)), 1), (batch(2, (1, 2)), 2), (many_rows(range(1, 41), 2), 1):
        a.expect("the inserts", statement("BEGIN") + inserts + SYNC, "bc" + "bc" * count + "T")
        b.expect("the key", batch(1) + SYNC, "b[55P03]I")
        b.expect("the parent", statement("DELETE FROM parent WHERE k = 2") + SYNC, "b[55P03]I")
        a.expect("the commit", statement("COMMIT") + SYNC, "bcI")
        check("the first row", a.take_keys()[0], 1)
    b.run("RESET lock_timeout")


def a_duplicate_precedes_an_orphan_in_one_statement(a: Client, _: Client) -> None:
    for count in 1, 20, 300:
        keys = range(1, count + 1)
        for rows, state in ([*keys, 0], 23505), ([*keys, 1], 23505), ([*keys], 23503):
            a.expect(f"{count} rows", many_rows(rows, 9) + FLUSH + SYNC, f"b[{state}]I")


def psycopg_reports_the_first_failure(a: Client, _: Client) -> None:
    insert, cursor = "INSERT INTO child VALUES (%s, 1) RETURNING k", a.connection.cursor()
    cursor.executemany(insert, [[k] for k in range(1, 11)])
    check("executemany", cursor.rowcount, 10)

    detail = None
    try:
        with a.connection.pipeline():
            for key in 11, 12, 7, 3:
                a.connection.execute(insert, [key])
    except psycopg.errors.UniqueViolation as error:
        detail = error.diag.message_detail
    check("the failure", detail, "Key (k)=(7) already exists.")
    check("the rows", a.take_keys(), list(range(1, 11)))


def main(url: str, other_url: str) -> None:
    a, b = Client(url), Client(other_url)
    a.run(SCHEMA)
    for level in LEVELS:
        a.run(f"SET default_transaction_isolation = '{level}'")
        for test in (
            the_first_failure_counts,
            output_leaves_only_after_its_checks,
            a_savepoint_keeps_earlier_rows,
            a_rival_delays_only_the_statement_that_meets_it,
            shared_checks_keep_their_locks,
            a_duplicate_precedes_an_orphan_in_one_statement,
            psycopg_reports_the_first_failure,
        ):
            print(test.__name__, level, flush=True)
            test(a, b)
    a.run("DROP SCHEMA pipelines CASCADE")


if __name__ == "__main__":
    main(*sys.argv[1:])
