"""A schema with all types, partitions, large values and every kind of replica identity, and random transactions on it."""

from contextlib import suppress
from random import Random
from threading import Event

import psycopg

from .harness import Database

# Awkward values of each type, in its text format.
VALUES = {
    "smallint": ["-32768", "7"],
    "integer": ["2147483647", "0"],
    "bigint": ["-9223372036854775808", "1"],
    "real": ["1.1754944e-38", "NaN", "-0"],
    "double precision": ["0.30000000000000004", "-Infinity", "5e-324"],
    "numeric": ["1.00", "1.0", "NaN", "1e-70"],
    "numeric(8, 3)": ["12345.678", "0"],
    "money": ["-1234567.89", "0"],
    "text": ["", "NULL", "\\N", "\\.", 'tab\t line\n return\r "quote" {a,b} \\ ünï 🐘 '],
    "varchar(5)": ["abc  ", ""],
    "char(5)": ["ab", "abcde"],
    "citext": ["Ada", "ADA"],
    "bytea": ["\\x00ff5c0a", ""],
    "bit(4)": ["1010", "0000"],
    "varbit": ["", "101010101"],
    "date": ["0044-03-15 BC", "infinity", "2024-02-03"],
    "time": ["24:00", "01:02:03.000004"],
    "timetz": ["01:02:03+05:45"],
    "timestamp": ["-infinity", "2024-02-03 04:05:06.789"],
    "timestamptz": ["1900-01-02 00:00+00", "2024-10-27 02:30+02"],
    "interval": ["-1 year -2 days -03:00", "1 mon -1 day 0.000001 s"],
    "json": ['{"a": 1,   "a": "\\n"}', "null"],
    "jsonb": ['{"b": [1.10, null], "a": "\\""}', '"x"'],
    "jsonpath": ["$.a[*] ? (@ > 1)"],
    "xml": ["<a b='c'>d</a>", "plain"],
    "tsvector": ["a:1A 'b c':2", ""],
    "tsquery": ["a & !b <-> c:*"],
    "inet": ["192.0.2.1", "2001:db8::1/64"],
    "cidr": ["192.0.2.0/24"],
    "macaddr": ["08:00:2b:01:02:03"],
    "macaddr8": ["08:00:2b:01:02:03:04:05"],
    "boolean": ["t", "f"],
    "uuid": ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"],
    "point": ["(0.1,-2e30)"],
    "oid": ["4294967295"],
    "name": ["a name"],
    '"char"': ["x", ""],
    "regtype": ["integer"],
    "pg_lsn": ["16/B374D848"],
    "tid": ["(1,2)"],
    "xid8": ["123456789012"],
    "pg_snapshot": ["10:20:10,14"],
    "integer[]": ["{{1,NULL},{3,4}}", "{}", "[0:1]={5,6}"],
    "char(2)[]": ['{ab,"\\"",NULL}'],
    "mood": ["so so", "glad"],
    "mood[]": ['{"so so",glad}'],
    "code": ["abc"],
    "pair": ['(1,"a,""b")', "(,)"],
    "pair[]": ['{"(1,x)",NULL}'],
    "tstzrange": ["empty", "[2024-01-02 00:00+00,)"],
    "int4multirange": ["{[1,3),[5,9)}", "{}"],
}
COLUMNS = ", ".join(f"c{number} {kind}" for number, kind in enumerate(VALUES))
ODD = '"Odd; schema"."it\'s ""odd"""'
TABLES = ["kinds", "keyless", "documents", "events", "notes", "seats", "links", ODD]
SCHEMA = f"""
    create extension citext;
    create type mood as enum ('so so', 'glad');
    create domain code as varchar(3) check (value <> 'no');
    create type pair as (n int, label text);
    create table kinds (id int primary key, {COLUMNS});
    create table keyless (id int, {COLUMNS});
    alter table keyless replica identity full;
    create table documents (id int primary key, n int, body text, attachment bytea, twice int generated always as (2 * n) stored);
    create table events (id int, part int, body text, primary key (id, part)) partition by range (part);
    create table events_low partition of events for values from (0) to (2);
    create table events_rest partition of events default;
    create table notes (id int, part int) partition by list (part);
    create table notes_0 partition of notes for values in (0);
    create table notes_rest partition of notes default;
    alter table notes replica identity full;
    alter table notes_0 replica identity full;
    alter table notes_rest replica identity full;
    create table seats (id int generated always as identity primary key, place int not null unique);
    create table links (a int references seats, b citext, primary key (a, b));
    alter table links replica identity full;
    create schema "Odd; schema";
    create table {ODD} ("select" int not null constraint odd_key unique, "t.c1" int);
    alter table {ODD} replica identity using index odd_key;
"""
KEYS = 12
FIRST_ROWS = f"""
    insert into seats (place) select generate_series(1, {KEYS});
    insert into documents select 1, 1, string_agg(md5(i::text), '') from generate_series(1, 40000) i;
"""
# The source's defaults must not leak into the formats of the copy or the stream.
ODD_FORMATS = ["DateStyle = 'SQL, DMY'", "IntervalStyle = sql_standard", "extra_float_digits = -3", "bytea_output = escape"]


def random_row(random: Random) -> str:
    values = (random.choice([*choices, None]) for choices in VALUES.values())
    return ", ".join("null" if value is None else f"$v${value}$v$" for value in values)


def random_statement(random: Random, emptying: str) -> str:
    a, b, part = random.randint(1, KEYS), random.randint(1, KEYS), random.randrange(4)
    names, row = ", ".join(f"c{number}" for number in range(len(VALUES))), random_row(random)
    large = random.randbytes(random.choice([10, 5_000, 20_000])).hex()
    return random.choice(
        [
            f"insert into kinds values ({a}, {row}), ({a + 1}, {random_row(random)}) on conflict do nothing",
            f"update kinds set ({names}) = ({row}) where id between {a} and {a + part}",
            f"delete from kinds where id = {a}",
            f"insert into keyless values ({part}, {row}), ({part}, {row})",
            f"update keyless set ({names}) = ({row}) where ctid = (select ctid from keyless where id = {part} limit 1)",
            f"delete from keyless where id = {part}",
            f"insert into documents values ({a}, 0, '{large}', '{large}') on conflict (id) do update set attachment = '{large}'",
            f"update documents set n = n + 1 where id <= {a}",
            f"update documents set id = {b} where id = {a} and not exists (select from documents where id = {b})",
            f"delete from documents where id = {a} and length(body) < 100000",
            f"insert into events values ({a}, {part}, '{large}') on conflict (id, part) do update set body = 'short'",
            f"update events set part = {part} where id = {a}",
            f"update events set body = {b} where id <= {a}" if part else f"{emptying} events",
            f"insert into notes values ({a}, {part}), ({a}, {part})",
            f"update notes set part = {part} where id = {a}; delete from notes where id = {b}",
            "; ".join(f"update seats set place = {new} where place = {old}" for old, new in [(a, 0), (b, a), (0, b)]),
            f"insert into links values ({a}, 'Key') on conflict (a, b) do update set b = upper(links.b)",
            f"delete from links where a in ({a}, {b})",
            f'insert into {ODD} values ({a}, {b}) on conflict ("select") do update set "t.c1" = {b}',
            f'update {ODD} set "select" = {b} where "select" = {a}',
        ]
    )


def write(source: Database, random: Random, transactions: int, emptying: str = "truncate") -> None:
    with source.connect() as client:
        for _ in range(transactions):
            with suppress(psycopg.errors.UniqueViolation):
                client.execute("; ".join(random_statement(random, emptying) for _ in range(random.randint(1, 4))))


def keep_writing(source: Database, random: Random, emptying: str, stop: Event) -> None:
    """Also continues after a restart of the source."""
    while not stop.wait(0.4):
        with suppress(psycopg.OperationalError):
            write(source, random, 2, emptying)
