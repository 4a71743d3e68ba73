r"""The language between the generator and the runner, in which a failure is kept too.

A script consists of units, with an empty line between them. A unit is one transaction, or one command for the runner, and has a
statement on each line. Comments say what is not the same for both servers:

    /*meridian: text*/    only Meridian gets the text
    /*postgres: text*/    only PostgreSQL gets it
    /*may 0A000*/         the manual lets Meridian refuse the statement with this code
    /*several rows*/      two rows may be wrong for different reasons, and either can be met first
    /*once*/              it changes only what Meridian alone has, and a repetition fails
    /*no conflict*/       only a stopped cell excuses a 40001 in this transaction
    /*plain*/             Meridian must give this statement and the next one with /*wrapped*/ the same rows, error and warnings
    /*rival*/             another session runs it, at READ COMMITTED, while the transaction stays open
    /*busy t1 5 9*/       other clients read and write the rows of this table with the ids 5 to 9
    <us-east>             the marker of this region, which is new in each database
    <us-east reversed>    the same marker, spelled backwards

The commands are `\database CLAUSES`, `\backup`, `\restore`, `\dump`, `\columns`, `\markers`, `\freed`, and those of `faults.py`
and `clients.py`. A transaction may begin with `\at CELL`, which chooses its router, and hold `\copy TARGET (OPTIONS) from QUERY`,
whose rows PostgreSQL computes for both. Each further `\at` in a unit begins a transaction that follows at once, before PostgreSQL
has its turn. Such a transaction must change nothing that is compared.
"""

import re
from typing import Literal

Unit = list[str]
Server = Literal["meridian", "postgres"]

# Each of these has three cells, so that its rows outlive one.
HOMES = ["eu-west", "us-east"]
# This one has a single cell. It is a region only of databases that survive the loss of a region.
THIRD_REGION = "ap-south"
# The region of each cell, by its number.
REGIONS = dict(enumerate([*HOMES * 3, THIRD_REGION], 1))
ROLE = "clerk"
# This role has no privilege on any table.
GUEST = "guest"
NO_CONFLICT = "/*no conflict*/"
PLAIN, WRAPPED = "/*plain*/", "/*wrapped*/"
SEVERAL_ROWS = "/*several rows*/"
ONCE = "/*once*/"
RIVAL = "/*rival*/"
# Columns with this prefix hold values that each server draws for itself, so no answer may show them.
OWN_PREFIX = "own_"
# Every table has this column, and only the other clients write it.
VISITS = f"{OWN_PREFIX}visits"


def ours(text: str) -> str:
    return text and f"/*meridian: {text}*/"


def theirs(text: str) -> str:
    return text and f"/*postgres: {text}*/"


def may(code: str, line: str) -> str:
    return f"/*may {code}*/ {line}"


def once(line: str) -> str:
    return f"{ONCE} {line}"


def busy(table: str, ids: range) -> str:
    return f"/*busy {table} {ids[0]} {ids[-1]}*/"


def busy_rows(lines: list[str]) -> tuple[str, range] | None:
    match = re.search(r"/\*busy (\w+) (\d+) (\d+)\*/", "".join(lines))
    return (match[1], range(int(match[2]), int(match[3]) + 1)) if match else None


def marker(region: str) -> str:
    return f"'<{region}>'"


def with_computed_markers(statement: str) -> str:
    """Prepares a statement for a routine's body. The catalog is stored in every region, so only rows may spell out a marker."""
    for home in HOMES:
        statement = statement.replace(marker(home), f"reverse('<{home} reversed>')")
    return statement


def listed(columns: list[str], source: str) -> str:
    """A query that gives many rows as the lines of one value, which is much quicker to fetch."""
    return f"select string_agg(row({', '.join(columns)})::text, chr(10)) from {source}"


def is_listed(query: str) -> bool:
    return query.startswith("select string_agg(row(")


def transactions(unit: Unit) -> list[tuple[int | None, list[str]]]:
    """Splits a unit into its transactions, each with the cell that it names."""
    parts: list[tuple[int | None, list[str]]] = [(None, [])]
    for line in unit:
        if line.startswith("\\at "):
            parts.append((int(line.split()[1]), []))
        else:
            parts[-1][1].append(line)
    return [part for part in parts if part[1]]


def refusals(line: str) -> list[str]:
    return re.findall(r"/\*may (\w+)\*/", line)


def text_for(server: Server, line: str) -> str:
    """What the server gets of a line, which may be nothing."""
    return re.sub(r"/\*.*?\*/", "", re.sub(rf"/\*{server}: (.*?)\*/", r"\1", line)).strip()


def render(units: list[Unit]) -> str:
    return "\n".join("".join(f"{line}\n" for line in unit) for unit in units)


def parse(text: str) -> list[Unit]:
    return [block.strip().splitlines() for block in text.split("\n\n") if block.strip()]
