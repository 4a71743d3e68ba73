#!/usr/bin/python3
"""Runs random transactions of schema changes, writes and savepoints on PostgreSQL and on Meridian, and compares them.

Each statement must give the same SQLSTATE and rows. After each transaction both must have the same catalog and rows, and CHECK TABLE
must find nothing. A script that differs is shrunk and printed. Both databases get a schema `fuzz`, which is dropped at the end.
"""
import argparse
import random
import re
import sys
import time
from collections import Counter
from dataclasses import dataclass

import psycopg
from psycopg.pq import TransactionStatus

from statements import Statements, first_tables, read_tables

# Most statements that PostgreSQL refuses are left out, so that transactions get long.
SHARE_OF_FAILURES_KEPT = 0.1
SEVERAL_PARTS = re.compile(", (ADD|ALTER|DROP|VALIDATE) | GENERATED ")
OURS = "JOIN pg_namespace n ON n.oid = c.relnamespace WHERE nspname = 'fuzz'"
CATALOG = [
    f"SELECT relname, relkind FROM pg_class c {OURS}",
    "SELECT relname, attname, format_type(atttypid, atttypmod), attnotnull, atthasdef, attgenerated, col_description(c.oid, attnum) "
    f"FROM pg_attribute JOIN pg_class c ON c.oid = attrelid {OURS} AND relkind = 'r' AND attnum > 0 AND NOT attisdropped",
    "SELECT relname, conname, convalidated, CASE WHEN contype <> 'c' THEN pg_get_constraintdef(k.oid) END "
    f"FROM pg_constraint k JOIN pg_class c ON c.oid = conrelid {OURS}",
    "SELECT indexdef FROM pg_indexes WHERE schemaname = 'fuzz'",
]


@dataclass
class Answer:
    state: str
    rows: Counter
    message: str = ""

    def is_about_a_row(self):
        return self.state[:2] in ("22", "23")

    def blames_the_statement(self):
        return self.state[:2] in ("0A", "22", "23", "2B", "42", "55")


@dataclass
class Difference:
    # Shrinking keeps the kind.
    kind: tuple
    text: str


def ask(connection, sql):
    try:
        cursor = connection.execute(sql)
    except psycopg.Error as error:
        if connection.closed:
            raise
        return Answer(error.sqlstate, Counter(), error.diag.message_primary)
    return Answer("00000", Counter(map(repr, cursor.fetchall()) if cursor.description else [cursor.statusmessage]))


def clear(connection):
    connection.execute("ROLLBACK")
    connection.execute("DROP SCHEMA IF EXISTS fuzz CASCADE")


def begin_anew(connection):
    clear(connection)
    connection.execute("CREATE SCHEMA fuzz")


class Author:
    """Writes the script of a seed, and runs it on PostgreSQL meanwhile to know the tables."""

    def __init__(self, postgres, seed):
        self.postgres, self.random, self.script = postgres, random.Random(seed), []

    def write(self, rows, transactions):
        begin_anew(self.postgres)
        for sql in first_tables(rows):
            self.add(sql)
        for _ in range(transactions):
            if self.random.random() < 0.3:
                self.add(self.statement())
            else:
                self.block()
        return self.script

    def add(self, sql):
        self.script.append(sql)
        return ask(self.postgres, sql).state == "00000"

    def statement(self):
        tables = read_tables(self.postgres)
        while True:
            sql = " ".join(Statements(self.random, tables).any().split())
            with self.postgres.transaction(force_rollback=True):
                answer = ask(self.postgres, sql)
            if answer.state == "00000" or self.random.random() < SHARE_OF_FAILURES_KEPT * (3 if answer.is_about_a_row() else 1):
                return sql

    def block(self):
        self.add("BEGIN")
        savepoints = 0
        for _ in range(self.random.randint(2, 16)):
            dice = self.random.random()
            if dice < 0.15:
                savepoints += 1
                self.add(f"SAVEPOINT s{savepoints}")
            elif dice < 0.18:
                self.add(self.random.choice(CATALOG))
            elif dice < 0.2 and savepoints:
                self.add(f"RELEASE s{savepoints}")
                savepoints -= 1
            elif (dice < 0.28 and savepoints) or not self.add(self.statement()):
                if not savepoints:
                    break
                savepoints = self.random.randint(1, savepoints)
                self.add(f"ROLLBACK TO s{savepoints}")
        self.add("COMMIT" if self.random.random() < 0.8 else "ROLLBACK")


@dataclass
class Pair:
    postgres: psycopg.Connection
    meridian: psycopg.Connection

    def compare(self, sql):
        wanted, got = ask(self.postgres, sql), ask(self.meridian, sql)
        if (wanted.state, wanted.rows) == (got.state, got.rows):
            return None
        # Which of several bad rows, actions or clauses is met first is not defined.
        if wanted.is_about_a_row() and got.is_about_a_row():
            return None
        if SEVERAL_PARTS.search(sql) and wanted.blames_the_statement() and got.blames_the_statement():
            return None

        def told(own, other):
            return f"{own.state} {own.message} {' '.join(sorted(own.rows - other.rows)[:4])}"

        return Difference((wanted.state, got.state), f"{sql[:100]}\n--   PostgreSQL: {told(wanted, got)}\n--   Meridian:   {told(got, wanted)}")

    def check_tables(self, names):
        try:
            problems = [row for row in self.meridian.execute(f"CHECK TABLE {', '.join(names)}") if row[4] != 0]
        except psycopg.Error as error:
            problems = [error]
        return Difference(("CHECK TABLE",), f"CHECK TABLE: {problems}") if problems else None

    def compare_all(self):
        names = [table.name for table in read_tables(self.postgres)]
        for sql in CATALOG + [f"SELECT * FROM {name}" for name in names]:
            if difference := self.compare(sql):
                return difference
        return self.check_tables(names) if names else None

    def run(self, script, checked_from):
        """Returns the first difference, and the statements that led to it."""
        begin_anew(self.postgres)
        begin_anew(self.meridian)
        for count, sql in enumerate(script, 1):
            difference = self.compare(sql)
            if not difference and count >= checked_from and self.postgres.info.transaction_status == TransactionStatus.IDLE:
                difference = self.compare_all()
            if difference:
                return difference, script[:count]
        return None, script

    def shrink(self, difference, script, seconds):
        """Leaves out ever shorter runs of statements while the script still differs in the same way."""
        deadline, length = time.monotonic() + seconds, len(script) // 2
        while length:
            end = len(script) - 1
            while end > 0 and time.monotonic() < deadline:
                shorter = script[:max(end - length, 0)] + script[end:]
                found, shorter = self.run(shorter, len(shorter))
                if found and found.kind == difference.kind:
                    difference, script = found, shorter
                end = min(end - length, len(script) - 1)
            length //= 2
        return difference, script


def connect(url):
    connection = psycopg.connect(url, autocommit=True, prepare_threshold=None)
    connection.execute("SET search_path = fuzz")
    connection.execute("SET statement_timeout = '30s'")
    return connection


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("postgres_url")
    parser.add_argument("meridian_url")
    parser.add_argument("--first", type=int, default=1, help="the first seed")
    parser.add_argument("--seeds", type=int, default=100)
    parser.add_argument("--transactions", type=int, default=8, help="for each seed")
    parser.add_argument("--rows", type=int, default=8, help="in each table at the start; big tables are changed by jobs")
    parser.add_argument("--shrink-seconds", type=float, default=30, help="for each seed that differs")
    options = parser.parse_args()

    pair, failures, statements = Pair(connect(options.postgres_url), connect(options.meridian_url)), 0, 0
    for seed in range(options.first, options.first + options.seeds):
        script = Author(pair.postgres, seed).write(options.rows, options.transactions)
        difference, script = pair.run(script, len(first_tables(options.rows)) + 1)
        statements += len(script)
        if difference:
            failures += 1
            difference, script = pair.shrink(difference, script, options.shrink_seconds)
            print(f"-- seed {seed}", *(f"{sql};" for sql in script), f"-- {difference.text}\n", sep="\n", flush=True)

    clear(pair.postgres)
    clear(pair.meridian)
    print(f"{options.seeds} seeds, {statements} statements, {failures} differences")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
