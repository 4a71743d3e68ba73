"""What a server answers to a statement, and whether two answers are the same."""

import re
from collections import Counter
from dataclasses import dataclass, field

import psycopg

from cluster import Client

from .script import SEVERAL_ROWS

CONNECTION_LOST = "08006"
# What a single row can cause: a wrong value, a violated constraint, check option or policy, or a conflict with a hidden row.
ROW_ERRORS = ("21", "22", "23", "44", "42501", "55000")
# These statements check what others have written.
DEFERRED_CHECKS = ("commit", "prepare transaction")
ROWS_SHOWN_MAX = 3


@dataclass
class Answer:
    tag: str = ""
    # As the server prints them, with `|` between the values.
    rows: list[str] = field(default_factory=list)
    code: str = ""
    message: str = ""

    def __str__(self) -> str:
        return f"{self.code} {self.message}" if self.code else self.tag


def failed(error: psycopg.Error) -> Answer:
    return Answer(code=error.sqlstate or CONNECTION_LOST, message=" ".join(str(error).split())[:400])


def ask(client: Client, statement: str, copied: bytes | None = None) -> Answer:
    try:
        cursor = client.cursor()
        if not statement.startswith("copy "):
            cursor.execute(statement)
        else:
            with cursor.copy(statement) as copy:
                if copied:
                    copy.write(copied)
                lines = b"".join(map(bytes, copy)) if copied is None else b""
            return Answer(f"COPY {cursor.rowcount}", lines.decode().splitlines())
    except psycopg.Error as error:
        return failed(error)

    result = cursor.pgresult
    assert result
    values = ([result.get_value(row, column) for column in range(result.nfields)] for row in range(result.ntuples))
    text = b"\n".join(b"|".join(rb"\N" if value is None else value for value in row) for row in values)
    return Answer(cursor.statusmessage or "", text.decode().splitlines())


def difference(line: str, ours: Answer, theirs: Answer) -> str | None:
    if ours.code != theirs.code:
        has_several = SEVERAL_ROWS in line or line.startswith(DEFERRED_CHECKS)
        if has_several and ours.code.startswith(ROW_ERRORS) and theirs.code.startswith(ROW_ERRORS):
            return None
        return f"{ours.code or 'success'} instead of {theirs.code or 'success'}\nMeridian: {ours}\nPostgreSQL: {theirs}"

    missing, extra = Counter(theirs.rows) - Counter(ours.rows), Counter(ours.rows) - Counter(theirs.rows)
    if missing or extra:
        shown = [
            f"{word}: {row[:400]}"
            for word, rows in (("missing", missing), ("extra", extra))
            for row in sorted(rows)[:ROWS_SHOWN_MAX]
        ]
        return "\n".join(
            ["other rows", f"of {len(theirs.rows)}, {missing.total()} are missing, and {extra.total()} are extra", *shown]
        )
    if ours.rows != theirs.rows and re.search(r"^fetch | order by [^()]* limit \d+$", line):
        return f"another order\nMeridian: {ours.rows[:ROWS_SHOWN_MAX]}\nPostgreSQL: {theirs.rows[:ROWS_SHOWN_MAX]}"
    if ours.tag != theirs.tag:
        return f"another tag\n{ours.tag} instead of {theirs.tag}"
    return None
