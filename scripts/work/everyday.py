"""The statements of everyday.txt, and their tables."""

import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import psycopg

from .case import Case, Exemption
from .check import Checker

SCHEMA = "everyday"
ROLE = "everyday_app"
HERE = Path(__file__).parent
USERS = 10_000
EXEMPT = {
    "top-with-rare-filter": Exemption.GAMBLE,
    "top-under-collation": Exemption.COLLATION,
    "top-full-join": Exemption.WHOLE,
    "top-cte-materialized": Exemption.WHOLE,
    "gist-overlap": Exemption.GIST,
}
# These can say which rows they have changed.
RETURNS = re.compile(r"\b(update \w+( \w+)? set|delete from) ")


def load(checker: Checker) -> None:
    statements = (HERE / "everyday.sql").read_text().split(";\n")[:-1]
    for session in checker.postgres, checker.meridian:
        with suppress(psycopg.errors.DuplicateObject):
            session.client.execute(f"create role {ROLE}")
        session.create(SCHEMA, statements)


def cases() -> Iterator[Case]:
    for line in (HERE / "everyday.txt").read_text().splitlines():
        if not line.startswith("--"):
            name, text, types, values, *_ = [*line.split(" | "), "", ""]
            *steps, statement = text.split(" ;; ")
            returning = " returning *" if RETURNS.search(statement) else ""
            yield Case(name, statement + returning, types, values, tuple(steps), exemption=EXEMPT.get(name))


def run(checker: Checker, only: str = "") -> None:
    """Checks the cases in whose name the regular expression `only` is found."""
    checker.enter(SCHEMA)
    checker.check_itself(Case("by-key", "select email from users where id = 5"), USERS)
    checker.run(case for case in cases() if re.search(only, case.name))
