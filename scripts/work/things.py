"""The tables of drawn statements: `things` has an indexed column of each type, and `few` has five values of each kindred type.

A column's values ascend with a *rank* from 0 to ROWS - 1, and each column deals its ranks to the rows in another order. So a
condition can be made selective without a look at the rows.
"""

import datetime
from collections.abc import Callable, Iterator
from dataclasses import dataclass

ROWS = 10_000
GROUPS = 500
FIRST_MOMENT = datetime.datetime.fromisoformat("2017-10-01")
STEP = datetime.timedelta(minutes=30)
# The second changes its clocks at midnight, so that a date can begin at one o'clock.
ZONES = ["Europe/Berlin", "America/Sao_Paulo", "UTC"]
CLOCK_CHANGES = ["2017-10-15 00:00", "2017-10-29 02:00", "2018-02-18 00:00", "2018-03-25 02:00"]
RANKS_OF_CHANGES = [(datetime.datetime.fromisoformat(change) - FIRST_MOMENT) // STEP for change in CLOCK_CHANGES]
FEW_RANKS = [RANKS_OF_CHANGES[0], 2500, 4321, RANKS_OF_CHANGES[3] + 1, 9100]

INTEGERS = ["smallint", "int", "bigint"]
FLOATS = ["real", "float8", "numeric", "int"]
STRINGS = ["text", "varchar", "name", "bpchar"]
MOMENTS = ["date", "timestamp", "timestamptz"]
LAST_DATE = "5874897-12-31"
# Values below and above those of all rows, many of them beyond the narrower types of their family.
EDGES = {
    "smallint": (["-32768"], ["32767"]),
    "int": (["-2147483648", "-32769"], ["2147483647", "32768"]),
    "bigint": (["-9223372036854775808", "-2147483649", "-40000"], ["9223372036854775807", "2147483648", "4294967301"]),
    "numeric": (["-1e30"], ["1e30", "NaN"]),
    "real": (["-Infinity", "-3e38"], ["Infinity", "NaN"]),
    "float8": (["-Infinity", "-1e300"], ["Infinity", "NaN", "1e300"]),
    "date": (["-infinity", "4713-01-01 BC"], ["infinity", LAST_DATE]),
    "timestamp": (["-infinity", "0001-01-01"], ["infinity", "294276-12-30"]),
    "timestamptz": (["-infinity", "0001-01-01"], ["infinity", "294276-12-30"]),
    **dict.fromkeys(STRINGS, ([""], ["z" * 40])),
}


def number(scale: float, first: int = 0) -> Callable[[int, str], str]:
    return lambda rank, type: str(int(first + rank * scale)) if type in INTEGERS else f"{first + rank * scale:.2f}"


def string(rank: int, _: str) -> str:
    return f"k{rank:05}"


def moment(rank: int, type: str) -> str:
    at = FIRST_MOMENT + rank * STEP
    return str(at.date() if type == "date" else at)


@dataclass(frozen=True)
class Column:
    name: str
    type: str
    # Its value in SQL, of the rank `{}`.
    expression: str
    # The types with which it is compared, and the text of a value of such a type that lies at a rank or near it.
    kindred: list[str]
    text: Callable[[int, str], str]


KEY = Column("id", "int", "{}", [*INTEGERS, "numeric"], number(1))
SPELLED = "'k' || lpad(({})::text, 5, '0')"
LATER = "+ ({}) * interval '30 min'"
INDEXED = [
    Column("small", "smallint", "{} - 5000", INTEGERS, number(1, -5000)),
    Column("big", "bigint", "{} * 3", INTEGERS, number(3)),
    Column("amount", "numeric(12, 2)", "{} / 4.0", ["numeric", *INTEGERS], number(0.25)),
    Column("single", "real", "{} / 10.0", FLOATS, number(0.1)),
    Column("twice", "float8", "{} / 10.0", FLOATS, number(0.1)),
    Column("label", "text", SPELLED, STRINGS, string),
    Column("title", "varchar(12)", SPELLED, STRINGS[:2], string),
    Column("padded", "char(8)", SPELLED, ["bpchar", "varchar"], string),
    Column("due", "date", f"timestamp '{FIRST_MOMENT}' {LATER}", MOMENTS, moment),
    Column("seen", "timestamp", f"timestamp '{FIRST_MOMENT}' {LATER}", MOMENTS, moment),
    Column("placed", "timestamptz", f"timestamptz '{FIRST_MOMENT}+00' {LATER}", MOMENTS, moment),
]
COLUMNS = [KEY, *INDEXED]
# They have no factor in common with ROWS.
SHUFFLES = [7, 3001, 7919, 613, 4999, 1237, 8191, 2003, 9973, 383, 5557]
# Name, type and value of the other columns.
OTHERS = [
    ("team", "int not null", f"g % {GROUPS}"),
    ("place", "smallint not null", f"g / {GROUPS}"),
    ("state", "text", "case when g % 700 = 3 then 'new' else 'done' end"),
    ("tags", "int[]", "array[g % 2500]"),
    ("free", "int", "g % 37"),
    ("mark", "int", "0"),
]
OTHER_INDEXES = ["(team, place)", "(big) where state = 'new'", "(upper(label))", "using gin (tags) with (fastupdate = off)"]


@dataclass(frozen=True)
class Layout:
    """How the rows of `things` lie. PostgreSQL is told only of partitions."""

    key: str = ""
    locality: str = ""
    partitions: tuple[str, ...] = ()
    splits: tuple[str, ...] = ()


SPLITS = ("table things split at values (10), (5000), (9990)", "index things@things_big split at values (30), (15000)")
LAYOUTS = {
    "split": Layout(splits=SPLITS),
    "hashed": Layout(key="using hash with (bucket_count = 3)"),
    "partitioned": Layout(partitions=("(minvalue) to (3000)", "(3000) to (7000)", "(7000) to (maxvalue)")),
    # These need a database with the regions eu-west and us-east.
    "abroad": Layout(locality='locality regional by table in "us-east"'),
    "by-row": Layout(locality="locality regional by row"),
}
REGION = "(array['eu-west', 'us-east'])[1 + g % 2]::meridian_internal_region"


def things(layout: Layout) -> Iterator[str]:
    columns = [(KEY.name, KEY.type, "g")]
    for column, shuffle in zip(INDEXED, SHUFFLES, strict=True):
        value = column.expression.format(f"g * {shuffle} % {ROWS}")
        columns.append((column.name, column.type, f"case when (g + {shuffle}) % 1999 <> 0 then {value} end"))
    columns += OTHERS

    elements = ", ".join(f"{name} {type}" for name, type, _ in columns)
    clause = "partition by range (id)" if layout.partitions else layout.locality
    yield f"create table things ({elements}, primary key (id) {layout.key}) {clause}"
    for at, bounds in enumerate(layout.partitions):
        yield f"create table things_{at} partition of things for values from {bounds}"
    yield from (f"create index things_{column.name} on things ({column.name})" for column in INDEXED)
    yield from (f"create index on things {index}" for index in OTHER_INDEXES)
    yield from (f"alter {split}" for split in layout.splits)

    if "by row" in layout.locality:
        columns.append(("meridian_region", "", REGION))
    names, _, values = map(", ".join, zip(*columns, strict=True))
    yield f"insert into things ({names}) select {values} from generate_series(0, {ROWS - 1}) g"


def few() -> Iterator[str]:
    """`small_bigint` is a `bigint` among the values of `things.small`, and `small_bigint_end` one that lies a little higher."""
    pairs = [(column, type) for column in COLUMNS for type in column.kindred]
    elements = (f"{column.name}_{type}{end} {type}" for column, type in pairs for end in ("", "_end"))
    yield f"create table few (n int, {', '.join(elements)})"
    for n, rank in enumerate(FEW_RANKS):
        values = (f"'{column.text(rank + ahead, type)}'" for column, type in pairs for ahead in (0, 6))
        yield f"insert into few values ({n}, {', '.join(values)})"


def statements(layout: Layout) -> list[str]:
    partitions = "".join(f", things_{at}" for at in range(len(layout.partitions)))
    return [*things(layout), *few(), f"analyze things, few{partitions}"]
