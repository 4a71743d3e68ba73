"""Compares the answers of a case, and the rows that the two servers read for it."""

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass
from textwrap import indent

import psycopg

from .case import Case
from .session import Meridian, Postgres

# Meridian fails if it reads FACTOR times PostgreSQL's rows and SLACK more.
FACTOR = 10
SLACK = 100
# Beyond this, the bound would let a scan of half a table pass.
SELECTIVE_ROWS_MAX = 500
# A prepared statement may get a plan for all values after five executions.
EXECUTIONS = 6


class Wrong(Exception):
    """Says what is wrong with a case."""


@dataclass(frozen=True)
class Work:
    """Rows read."""

    ours: int
    theirs: int

    def is_too_much(self) -> bool:
        return self.ours >= FACTOR * self.theirs + SLACK

    def __str__(self) -> str:
        return f"reads {self.ours} rows, PostgreSQL {self.theirs}"


class Checker:
    def __init__(self, postgres: Postgres, meridian: Meridian) -> None:
        self.postgres, self.meridian = postgres, meridian
        self.counts: Counter[str] = Counter()
        self.failed: list[str] = []
        self.shows_all = False

    def enter(self, schema: str) -> None:
        self.postgres.enter(schema)
        self.meridian.enter(schema)

    def run(self, cases: Iterable[Case]) -> None:
        for case in cases:
            try:
                self.judge(case, self.work(case))
            except (Wrong, psycopg.Error) as error:
                if self.postgres.client.closed or self.meridian.client.closed:
                    raise
                self.failed.append(case.name)
                print(f"FAIL {case.name}: {str(error).strip()}\n    {case}")

    def work(self, case: Case) -> Work:
        """The more of the first and the last execution. Those between them give the answers."""
        first = Work(theirs=self.postgres.rows_read(case), ours=self.meridian.rows_read(case))
        self.compare_answers(case)
        if not case.types:
            return first
        return Work(max(first.ours, self.meridian.rows_read(case)), max(first.theirs, self.postgres.rows_read(case)))

    def compare_answers(self, case: Case) -> None:
        executions = EXECUTIONS if case.types else 1
        ours = [self.meridian.answer(case) for _ in range(executions)]
        theirs = [self.postgres.answer(case) for _ in range(executions)]

        plain = self.meridian.answer(case.without_indexes())
        for answer in ours:
            if answer != plain:
                raise Wrong(f"an index changes the answer\n    with: {answer}\n    without: {plain}")

        # In an hour that clocks skip, PostgreSQL's own indexes can disagree with its comparisons.
        if plain != theirs[0] and plain != self.postgres.answer(case.without_indexes()):
            raise Wrong(f"another answer\n    Meridian: {plain}\n    PostgreSQL: {theirs[0]}")
        self.counts["equal answers"] += 1
        self.counts["of them with rows"] += bool(plain.rows)

    def judge(self, case: Case, work: Work) -> None:
        if work.is_too_much() and case.exemption:
            self.counts["exempt"] += 1
            print(f"exempt {case.name}: {work}: {case.exemption.value}")
        elif work.is_too_much():
            raise Wrong(f"{work}\n{indent(self.meridian.plan(case), ' ' * 6)}")
        else:
            self.counts["within the bound" if work.theirs <= SELECTIVE_ROWS_MAX else "not selective in PostgreSQL"] += 1
            if self.shows_all:
                print(f"ok {case.name}: {work}")

    def check_itself(self, case: Case, table_rows: int) -> None:
        """`case` finds a row by its key. Without indexes it must be seen to read its whole table, or no other check means much."""
        whole = case.without_indexes()
        work = Work(self.meridian.rows_read(whole), self.postgres.rows_read(whole))
        if work != Work(table_rows, table_rows):
            self.failed.append(case.name)
            print(f"FAIL {case.name}: without indexes it {work}, but the table has {table_rows}")

    def summary(self) -> str:
        counts = ", ".join(f"{name}: {count}" for name, count in {"failures": len(self.failed), **self.counts}.items())
        return counts + (f"\nthese fail: {' '.join(self.failed)}" if self.failed else "")
