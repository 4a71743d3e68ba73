"""The tables that the queries read. Values repeat, are often NULL, and meet across tables, so that joins and groups are not empty."""

import datetime
from dataclasses import dataclass
from typing import Callable

REGIONS = ["eu-west", "us-east", "ap-south"]
WORDS = ["", "a", "ab", "ab ", "abc", "b", "B", "ba", "cab", "é", "z_%", "zz"]
FIRST_DAY = datetime.date(1999, 12, 1)


def day(random):
    return FIRST_DAY + datetime.timedelta(days=random.randrange(40) * 3)


@dataclass(frozen=True)
class Column:
    name: str
    type: str
    # Columns of one kind can be compared.
    kind: str
    distinct: int
    # Gives the text of a value.
    draw: Callable
    nulls: float = 0.15


COLUMNS = [
    Column("k", "int", "int", 300, lambda random: int(random.random() ** 1.5 * 300), 0.05),
    Column("g", "smallint", "int", 8, lambda random: random.randrange(-2, 6)),
    Column("l", "bigint", "int", 50, lambda random: random.choice([1, 1, 1, 1, -1, 10**9]) * random.randrange(40)),
    Column("n", "numeric(9,2)", "numeric", 150, lambda random: random.randrange(-40, 160) / 4 + random.choice([0, 0, 0, 0.01])),
    Column("u", "numeric", "numeric", 30, lambda random: f"{random.randrange(-3, 12)}{random.choice(['', '.0', '.500', '.5', 'e19'])}"),
    Column("f", "float8", "float", 40, lambda random: random.randrange(-10, 30) / 4),
    Column("c", "char(4)", "char", 10, lambda random: random.choice(WORDS)),
    Column("w", "char(6)", "char", 10, lambda random: random.choice(WORDS), 0),
    Column("s", "text", "text", 60, lambda random: random.choice(WORDS) + random.choice(WORDS[:6])),
    Column("v", "varchar(8)", "text", 12, lambda random: random.choice(WORDS), 0.5),
    Column("d", "date", "date", 40, day),
    Column("t", "timestamp", "timestamp", 80, lambda random: f"{day(random)} {random.choice(['00:00', '13:30:00.5'])}"),
    Column("b", "boolean", "bool", 2, lambda random: random.choice(["true", "false"])),
]
BY_NAME = {column.name: column for column in COLUMNS}


@dataclass(frozen=True)
class Table:
    """Besides its columns it has a unique `id`, and a `pad` that no query reads."""

    name: str
    rows: int
    letters: str
    key: str = "id"
    indexes: tuple = ()
    # What only Meridian is told.
    locality: str = ""
    columnar_copies: int = 1

    @property
    def columns(self):
        return [BY_NAME[letter] for letter in self.letters]

    @property
    def names(self):
        return ", ".join(["id", *self.letters])

    def is_by_row(self):
        return "by row" in self.locality

    def statements(self, is_meridian):
        columns = [f"{column.name} {column.type}{'' if column.nulls else ' not null'}" for column in self.columns]
        key = [f"primary key ({self.key})"] if self.key else []
        yield f"create table {self.name} ({', '.join(['id int not null', *columns, 'pad text', *key])}) {self.locality * is_meridian}"
        for index in self.indexes:
            yield f"create index on {self.name} {index}"
        if is_meridian and self.columnar_copies:
            yield f"alter table {self.name} set columnar replica {self.columnar_copies}"

    def row(self, random, id):
        """The values as literals."""
        return [str(id), *("null" if random.random() < column.nulls else f"'{column.draw(random)}'" for column in self.columns)]

    def insert(self, rows, is_meridian):
        names = self.names
        if is_meridian and self.is_by_row():
            names, rows = f"{names}, meridian_region", [[*row, f"'{REGIONS[int(row[0]) % 3]}'"] for row in rows]
        return f"insert into {self.name} ({names}) values " + ", ".join(f"({', '.join(row)})" for row in rows)


def tables(large_rows):
    return [
        Table("large", large_rows, "kglnufcwsvdtb", indexes=("(k)", "(d desc, g)", "(c, n) include (s)"), columnar_copies=2),
        Table("pairs", large_rows // 4, "kgnwsdb", key="w, id", indexes=("(g, k)", "(n)")),
        Table("spread", large_rows // 5, "kglncsdb", indexes=("(k)", "(s)"), locality="locality regional by row"),
        Table("abroad", 150, "kgnufcvdt", indexes=("(u)", "(t)"), locality=f'locality regional by table in "{REGIONS[1]}"'),
        Table("keyless", 60, "kglnfwsvdb", key=""),
        Table("small", 12, "kgnucsdtb", columnar_copies=0),
        Table("empty", 0, "kgncsd"),
    ]
