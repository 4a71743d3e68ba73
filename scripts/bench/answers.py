"""What a server answers to a query, as the text that it sends, and whether two answers are the same."""

import itertools
import re
import time
from collections import Counter
from dataclasses import dataclass, field

import psycopg


@dataclass
class Answer:
    seconds: float
    columns: list = field(default_factory=list)
    rows: list = field(default_factory=list)
    tag: str = ""
    error: psycopg.Error = None


def ask(client, query):
    started = time.perf_counter()
    try:
        cursor = client.execute(query)
    except psycopg.Error as error:
        return Answer(time.perf_counter() - started, error=error)
    seconds = time.perf_counter() - started

    result, columns = cursor.pgresult, [column.name for column in cursor.description or []]
    rows = [tuple(result.get_value(row, column) for column in range(len(columns))) for row in range(result.ntuples)]
    return Answer(seconds, columns, rows, cursor.statusmessage)


def describe(error):
    return f"{error.sqlstate or 'no answer'}: {str(error).splitlines()[0]}"


def unequal_bags(theirs, ours):
    """Says how two lists of rows differ apart from their order, or gives None."""
    missing, extra = Counter(theirs) - Counter(ours), Counter(ours) - Counter(theirs)
    if not missing and not extra:
        return None
    parts = [f"{rows.total()} {word}, such as {next(iter(rows))}" for word, rows in (("missing", missing), ("extra", extra)) if rows]
    return f"of {len(theirs)} rows {'; '.join(parts)}"


def difference(query, theirs, ours):
    """Says how the answers differ, or gives None. The query's last ORDER BY must name columns of the answer.

    Rows that tie may come in any order, and LIMIT may cut the last of them anywhere.
    """
    if failed := theirs.error or ours.error:
        return describe(failed)
    order = re.search(r"order by([^()]*?)(?:limit\s+(\d+))?[\s;]*$", query, re.I)
    if not order or len(theirs.rows) != len(ours.rows):
        return unequal_bags(theirs.rows, ours.rows)

    keys = [theirs.columns.index(term.split()[0]) for term in order[1].split(",")]

    def ties(answer):
        return [(key, list(rows)) for key, rows in itertools.groupby(answer.rows, lambda row: [row[at] for at in keys])]

    their_ties = ties(theirs)
    for (their_key, their_rows), (our_key, our_rows) in zip(their_ties, ties(ours)):
        if their_key != our_key:
            return f"{our_key} stands where {their_key} should"
        is_cut = order[2] == str(len(theirs.rows)) and their_key == their_ties[-1][0]
        if not is_cut and (found := unequal_bags(their_rows, our_rows)):
            return found
    return None
