"""Runs a case on one server, for its answer or for the number of rows that it reads."""

import json
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

import psycopg
from psycopg.rows import TupleRow

from .case import Case

Client = psycopg.Connection[TupleRow]
# A node of EXPLAIN (FORMAT JSON).
Node = dict[str, Any]

STATEMENT_TIMEOUT_S = 120
LOAD_TIMEOUT_S = 900
# Of a MERGE into partitions, PostgreSQL 15 puts these members into an array, which is no JSON.
MISPLACED = re.compile(r',\s*"Tuples (Inserted|Updated|Deleted|Skipped)": \d+')
ORDERED = re.compile(r"^fetch | order by [^()]*$")


@dataclass(frozen=True)
class Answer:
    tag: str
    # As the server prints them; sorted, unless the statement has an order.
    rows: list[str]

    def __str__(self) -> str:
        return f"{self.tag}: {'; '.join(self.rows)}"[:400]


class Session:
    def __init__(self, client: Client) -> None:
        self.client = client
        # Statements stay prepared, so that a plan meets other values than those for which it was made.
        self.prepared: dict[tuple[str, str], str] = {}
        client.execute(f"set timezone = 'UTC'; set statement_timeout = '{STATEMENT_TIMEOUT_S}s'")

    def enter(self, schema: str) -> None:
        self.client.execute(f"deallocate all; set search_path = {schema}, public")
        self.prepared = {}

    def create(self, schema: str, statements: Iterable[str]) -> None:
        """Replaces the schema."""
        self.enter(schema)
        self.client.execute(f"set statement_timeout = '{LOAD_TIMEOUT_S}s'")
        for statement in f"drop schema if exists {schema} cascade", f"create schema {schema}", *statements:
            self.client.execute(statement)
        self.client.execute(f"set statement_timeout = '{STATEMENT_TIMEOUT_S}s'")

    @contextmanager
    def begin(self, case: Case) -> Iterator[str]:
        """Gives the statement that runs the case."""
        statement, key = case.statement, (case.types, case.statement)
        if case.types:
            if key not in self.prepared:
                self.client.execute(f"prepare p{len(self.prepared)} ({case.types}) as {statement}")
                self.prepared[key] = f"p{len(self.prepared)}"
            statement = f"execute {self.prepared[key]} ({case.values})"

        try:
            self.client.execute("; ".join(["begin", *case.steps]))
            yield statement
        finally:
            self.client.execute("rollback")

    def rows(self, statement: str) -> Answer:
        cursor = self.client.execute(statement)
        result = cursor.pgresult
        assert result
        values = ([result.get_value(row, column) for column in range(result.nfields)] for row in range(result.ntuples))
        rows = [b"|".join(rb"\N" if value is None else value for value in row).decode() for row in values]
        return Answer(cursor.statusmessage or "", rows)

    def answer(self, case: Case) -> Answer:
        with self.begin(case) as statement:
            answer = self.rows(statement)
            effect = self.rows(case.effect).rows if case.effect else []
        return Answer(answer.tag, (answer.rows if ORDERED.search(case.statement) else sorted(answer.rows)) + sorted(effect))

    def plan(self, case: Case) -> str:
        with self.begin(case) as statement:
            return "\n".join(self.rows(f"explain (analyze, timing off) {statement}").rows)

    def analyzed(self, statement: str) -> Node:
        [text] = self.rows(f"explain (analyze, timing off, format json) {statement}").rows
        [document] = json.loads(MISPLACED.sub("", text))
        assert isinstance(document, dict)
        return document


class Meridian(Session):
    def rows_read(self, case: Case) -> int:
        """An entry and the row that it leads to count as one, as they do in an Index Scan of PostgreSQL."""
        with self.begin(case) as statement:
            told = self.analyzed(statement)["read"]

        sums: Counter[bool] = Counter()
        for count, what, *_ in (part.split() for part in told if part != "nothing"):
            sums[what in ("row", "rows")] += int(count)
        return max(sums.values(), default=0)


class Postgres(Session):
    def __init__(self, client: Client) -> None:
        super().__init__(client)
        client.execute("set jit = off; set max_parallel_workers_per_gather = 0")

    def rows_read(self, case: Case) -> int:
        with self.begin(case) as statement:
            if not statement.startswith("fetch "):
                return scanned(self.analyzed(statement)["Plan"])

            # Its EXPLAIN takes no FETCH.
            before = self.returned_by_scans()
            self.client.execute(statement)
            return self.returned_by_scans() - before

    def returned_by_scans(self) -> int:
        query = (
            "select sum(pg_stat_get_xact_tuples_returned(oid)) from pg_class where relnamespace = current_schema::regnamespace"
        )
        return int(self.rows(query).rows[0])


def scanned(node: Node) -> int:
    """The rows that the scans of tables have met in a plan of PostgreSQL. Its averages are rounded, so a loop counts one at least."""
    own = 0
    if "Relation Name" in node and node["Node Type"] != "ModifyTable":
        met = sum(node.get(name, 0) for name in ("Actual Rows", "Rows Removed by Filter", "Rows Removed by Index Recheck"))
        own = max(met, 1) * node["Actual Loops"]
    return own + sum(scanned(child) for child in node.get("Plans", []))
