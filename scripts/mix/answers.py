"""What a server answers to a statement, and whether two answers are the same."""

import os
import re
import socket
from collections import Counter
from dataclasses import dataclass, field, replace
from threading import Timer

import psycopg

from cluster import Client, Failure

from .script import SEVERAL_ROWS

CONNECTION_LOST = "08006"
SERIALIZATION_FAILURE, DEADLOCK, CANCELED = "40001", "40P01", "57014"
# Only a fault excuses these.
INTERRUPTIONS = (CONNECTION_LOST, "40003", "57P01", "57P03")
# A statement that ignores its timeout for so long loses its connection.
TIMEOUT_GRACE_S = 30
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
    # The SQLSTATE of each warning.
    warnings: set[str] = field(default_factory=set)

    def __str__(self) -> str:
        return f"{self.code} {self.message}" if self.code else self.tag


class Interrupted(Exception):
    """An attempt has no outcome."""

    def __init__(self, answer: Answer) -> None:
        self.answer = answer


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


def ask_in_time(client: Client, statement: str, timeout_s: int, copied: bytes | None = None) -> Answer:
    """Asks a session that has this `statement_timeout`, and collects the warnings. A statement that does not end is a `Failure`."""
    warnings: set[str] = set()
    is_abandoned = False

    def note(notice: psycopg.errors.Diagnostic) -> None:
        if notice.severity == "WARNING":
            warnings.add(notice.sqlstate or "")

    def abandon() -> None:
        nonlocal is_abandoned
        is_abandoned = True
        with socket.socket(fileno=os.dup(client.fileno())) as connection:
            connection.shutdown(socket.SHUT_RDWR)

    watchdog = Timer(timeout_s + TIMEOUT_GRACE_S, abandon)
    watchdog.start()
    client.add_notice_handler(note)
    try:
        answer = ask(client, statement, copied)
    finally:
        watchdog.cancel()
        client.remove_notice_handler(note)

    if is_abandoned or answer.code == CANCELED:
        raise Failure(f"a statement does not end\nafter {timeout_s} s: {answer}\nin: {statement}")
    answer.warnings = warnings
    return answer


def wrapper_difference(line: str, wrapped: Answer, plain: Answer) -> str | None:
    """Compares two answers of Meridian. A wrapper may change the command tag."""
    if found := difference(line, wrapped, replace(plain, tag=wrapped.tag)):
        return found.replace("Meridian:", "wrapped:").replace("PostgreSQL:", "plain:")
    if wrapped.warnings != plain.warnings:
        return f"other warnings\n{sorted(wrapped.warnings)} instead of {sorted(plain.warnings)}"
    return None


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
