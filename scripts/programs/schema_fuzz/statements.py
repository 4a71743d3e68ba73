"""Random statements over the tables that a session sees. Most of them are valid, and no result depends on the order of rows."""
from dataclasses import dataclass, field

TABLE_NAMES = ["t0", "t1", "t2", "t3"]
COLUMN_NAMES = ["id", "a", "b", "c", "d", "e", "f"]
# Every type takes a whole number as its text.
TYPES = ["int", "int", "bigint", "smallint", "text", "varchar(8)", "varchar(3)", "numeric"]
ACTIONS = ["", "", "ON DELETE CASCADE", "ON DELETE SET NULL", "ON UPDATE CASCADE"]


@dataclass
class Table:
    name: str
    columns: list = field(default_factory=list)
    constraints: list = field(default_factory=list)
    indexes: list = field(default_factory=list)


def read_tables(connection):
    tables = {}
    for table, kind, name in connection.execute("""
        SELECT relname, kind, name FROM pg_class JOIN (
          SELECT attrelid, 'columns', attname FROM pg_attribute WHERE attnum > 0 AND NOT attisdropped
          UNION ALL SELECT conrelid, 'constraints', conname FROM pg_constraint
          UNION ALL SELECT indrelid, 'indexes', indexrelid::regclass::name FROM pg_index
        ) part (id, kind, name) ON id = oid
        WHERE relkind = 'r' AND relnamespace = current_schema::regnamespace ORDER BY 1, 2, 3"""):
        getattr(tables.setdefault(table, Table(table)), kind).append(name)
    return list(tables.values())


def first_tables(rows):
    numbers = f"FROM generate_series(1, {rows}) n"
    return [
        "CREATE TABLE t0 (id int PRIMARY KEY, a int, b text UNIQUE)",
        f"INSERT INTO t0 SELECT n, nullif(n % 4, 0), n * 2 {numbers}",
        "CREATE TABLE t1 (id int PRIMARY KEY, a int REFERENCES t0, b varchar(8))",
        f"INSERT INTO t1 SELECT n, n % 3 + 1, n {numbers}",
        "CREATE TABLE t2 (id int, a bigint, b text)",
        f"INSERT INTO t2 SELECT n, n + 1, n % 5 {numbers}",
    ]


class Statements:
    """Makes statements about one of `tables`."""

    def __init__(self, random, tables):
        self.random, self.tables = random, tables or [Table("t0", ["id"])]
        self.table = random.choice(self.tables)

    def any(self):
        kinds = {self.alter: 40, self.write: 25, self.read: 8, self.index: 12, self.rename: 6, self.whole_table: 6, self.other: 3}
        return self.random.choices(list(kinds), kinds.values())[0]()

    def one(self, *choices):
        return self.random.choice(choices or ["missing"])

    def column(self):
        return self.one(*self.table.columns)

    def columns(self):
        return ", ".join(dict.fromkeys(self.column() for _ in range(self.one(1, 1, 2))))

    def number(self):
        return self.random.randint(1, self.one(6, 20, 20, 9000))

    def value(self):
        return "NULL" if self.random.random() < 0.1 else f"'{self.number()}'"

    def condition(self):
        column = self.column()
        return self.one(f"{column} = '{self.number()}'", f"{column} < '{self.one(2, 3, 5)}'", f"{column} IS NULL")

    def reference(self):
        parent = self.one(*self.tables)
        key = self.one("", f"({self.one(*parent.columns)})")
        return f"REFERENCES {parent.name} {key} {self.one(*ACTIONS)}"

    def definition(self, name):
        default = f"DEFAULT '{self.number()}'"
        rule = self.one(
            "", "", "", default, f"NOT NULL {default}", "NOT NULL", "UNIQUE", self.reference(),
            f"{default} {self.reference()}", f"{default} CHECK ({name}::int <> 3)",
            f"GENERATED ALWAYS AS ({self.column()}::int + 1) STORED")
        return f"{name} {self.one(*TYPES)} {rule}"

    def type_change(self):
        column, to = self.column(), self.one(*TYPES)
        source = self.one(column, column, self.column())
        using = self.one("", f"USING {source}::{to}", f"USING {source}::int {self.one('+ 1', '* 2', '% 7', '+ 0')}")
        return f"ALTER {column} TYPE {to} {using}"

    def action(self):
        column, constraint = self.column(), self.one(*self.table.constraints)
        cascade, not_valid = self.one("", "CASCADE"), self.one("", "", "NOT VALID")
        return self.one(
            *[self.type_change()] * 4,
            *[f"ADD {self.definition(self.one(*COLUMN_NAMES))}"] * 5,
            *[f"DROP CONSTRAINT {constraint} {cascade}"] * 2,
            *[f"ADD PRIMARY KEY ({self.columns()})"] * 2,
            *[f"ADD FOREIGN KEY ({column}) {self.reference()} {not_valid}"] * 2,
            f"DROP {column} {cascade}",
            f"ADD UNIQUE ({self.columns()})",
            f"ADD {self.one('UNIQUE', 'PRIMARY KEY')} USING INDEX {self.one(*self.table.indexes)}",
            f"ADD CHECK ({column}::int <> {self.number()}) {not_valid}",
            f"VALIDATE CONSTRAINT {constraint}",
            f"ALTER {column} {self.one('SET', 'SET', 'DROP')} NOT NULL",
            f"ALTER {column} {self.one('DROP DEFAULT', 'DROP EXPRESSION', f'SET DEFAULT {self.number()}')}")

    def alter(self):
        return f"ALTER TABLE {self.table.name} " + ", ".join(self.action() for _ in range(self.one(1, 1, 1, 1, 2)))

    def write(self):
        table, column = self.table.name, self.column()
        given = [name for name in self.table.columns if name == column or self.random.random() < 0.8]
        insert = f"INSERT INTO {table} ({', '.join(given)}) VALUES ({', '.join(self.value() for _ in given)})"
        return self.one(
            insert, insert, f"{insert} ON CONFLICT DO NOTHING",
            f"UPDATE {table} SET {column} = {self.value()} WHERE {self.condition()}",
            f"UPDATE {table} SET {column} = {self.column()}::int WHERE {column} IS NULL",
            f"DELETE FROM {table} WHERE {self.condition()}")

    def read(self):
        return f"SELECT {self.one('*', self.columns())} FROM {self.table.name} WHERE {self.one('true', self.condition())}"

    def index(self):
        name, include = f"i{self.random.randint(0, 9)}", self.one("", "", f"INCLUDE ({self.column()})")
        create = f"CREATE {self.one('', 'UNIQUE')} INDEX {name} ON {self.table.name} ({self.columns()}) {include}"
        return self.one(create, create, f"DROP INDEX {self.one(*self.table.indexes)}")

    def rename(self):
        alter, name = f"ALTER TABLE {self.table.name} RENAME", f"i{self.random.randint(0, 9)}"
        return self.one(
            f"{alter} TO {self.one(*TABLE_NAMES)}",
            *[f"{alter} {self.column()} TO {self.one(*COLUMN_NAMES)}"] * 2,
            f"{alter} CONSTRAINT {self.one(*self.table.constraints)} TO {name}",
            f"ALTER INDEX {self.one(*self.table.indexes)} RENAME TO {name}")

    def whole_table(self):
        table, new, cascade = self.table.name, self.one(*TABLE_NAMES), self.one("", "CASCADE")
        return self.one(
            *[f"CREATE TABLE {new} (id int {self.one('', 'PRIMARY KEY')}, a int, {self.definition('b')})"] * 2,
            *[f"CREATE TABLE {new} AS SELECT * FROM {table}"] * 2,
            f"TRUNCATE {table} {cascade}",
            f"DROP TABLE {table} {cascade}")

    def other(self):
        table = self.table.name
        return self.one(
            f"COMMENT ON COLUMN {table}.{self.column()} IS {self.value()}",
            f"GRANT SELECT ON {table} TO PUBLIC",
            f"CREATE SEQUENCE s{self.one(0, 1)} OWNED BY {table}.{self.column()}",
            f"DROP SEQUENCE s{self.one(0, 1)}",
            "CREATE TYPE digit AS ENUM ('1', '2')",
            "DROP TYPE digit")
