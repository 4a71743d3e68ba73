"""What the generator knows of its database: enough to write statements that mostly succeed. Only PostgreSQL knows the rows.

Each value is a function of a number, written in SQL. So a statement of 50,000 rows is as short as one of a single row, and a
query can name a value that a write has stored.
"""

from dataclasses import dataclass, field
from typing import Literal

from .script import HOMES, OWN_PREFIX, marker, theirs

REGION_TYPE = "meridian_internal_region"


@dataclass(frozen=True)
class Type:
    name: str
    # The value of the number {n}.
    template: str
    # Different numbers give different values, so that the type can be a unique key.
    is_distinct: bool = True
    is_ordered: bool = True
    # Values of different numbers do not overlap by `&&`.
    has_overlap: bool = False
    # An immutable function of the value {v} that keeps distinct values apart.
    expression: str = ""
    # Conditions on the key {k} and the value {v} that a GIN index serves.
    searches: tuple[str, ...] = ()
    # Conditions on the key {k} that a btree serves, beside comparisons.
    prefixes: tuple[str, ...] = ()
    # Both servers hash it alike for partitions.
    has_hash: bool = True
    collation: str = ""
    # Its binary format holds an OID that differs between the servers.
    has_own_oid: bool = False
    # It compares by a collation that is not deterministic.
    is_caseless: bool = False

    @property
    def label(self) -> str:
        return self.collation.strip('"') or self.name

    @property
    def declaration(self) -> str:
        return f"{self.name} collate {self.collation}" if self.collation else self.name

    def value(self, n: str | int) -> str:
        return f"({self.template.replace('{n}', f'({n})')})::{self.name}"


@dataclass
class Column:
    name: str
    type: Type
    clause: str = ""
    # Its values repeat after so many rows, or never.
    period: int = 0
    # One of so many rows has NULL, or none.
    null_period: int = 0
    is_written: bool = True
    # Meridian adds it by itself.
    is_implicit: bool = False

    @property
    def is_drawn(self) -> bool:
        """It is none of the columns that all tables have, and nothing but its type decides its values."""
        return self.name.startswith("c")

    @property
    def is_distinct(self) -> bool:
        return self.is_written and self.type.is_distinct and not self.period

    @property
    def definition(self) -> str:
        text = f"{self.name} {self.type.declaration} {self.clause}".strip()
        return theirs(f", {text}") if self.is_implicit else f", {text}"

    def value(self, n: str | int) -> str:
        value = self.type.value(f"({n}) % {self.period}" if self.period else n)
        return f"case when ({n}) % {self.null_period} <> 1 then {value} end" if self.null_period else value


def by_land(land: str, at_first_home: str, at_second_home: str) -> str:
    return f"case when {land} in ('DE', 'FR') then {at_first_home} else {at_second_home} end"


def region_of(land: str) -> str:
    return by_land(land, *(f"'{home}'::{REGION_TYPE}" for home in HOMES))


@dataclass(frozen=True)
class Locality:
    clause: str = ""
    # A region, or "land" where that column decides, or "anywhere".
    home: str = "anywhere"
    region_column: Column | None = None

    def mark(self, land: str) -> str:
        if self.home == "land":
            return by_land(land, *map(marker, HOMES))
        return marker(self.home) if self.home in HOMES else "'anywhere'"


@dataclass
class Partition:
    name: str
    bound: str
    # Holds for the {id} and {land} of its rows, unless it holds for an earlier partition.
    condition: str
    locality: Locality


@dataclass
class Index:
    name: str
    columns: list[str]
    # The first key as a function of the first column {v}.
    expression: str = "{v}"
    predicate: str = ""
    check: Literal["none", "immediate", "deferrable"] = "none"
    is_constraint: bool = False
    # The first column of a primary key says DESC.
    is_descending: bool = False
    # A primary key has buckets.
    is_hashed: bool = False
    # What follows ON CONFLICT to name it, if it can be the arbiter of DO UPDATE.
    arbiter: str = ""
    # Conditions that it serves, if they are not those of a btree.
    searches: tuple[str, ...] = ()


@dataclass
class ForeignKey:
    name: str
    parent: str
    # Beside `parent_id`, the columns of the key. Both tables give them the same names.
    shared: list[str]


@dataclass
class Table:
    name: str
    columns: list[Column]
    locality: Locality = Locality()
    partitions: list[Partition] = field(default_factory=list)
    # Columns that each unique key must have.
    required: list[str] = field(default_factory=list)
    indexes: list[Index] = field(default_factory=list)
    checks: list[str] = field(default_factory=list)
    triggers: list[str] = field(default_factory=list)
    foreign_key: ForeignKey | None = None
    has_row_security: bool = False
    has_columnar_copy: bool = False
    is_distributed: bool = False
    # It is so by one of Citus's functions, which can be undone.
    is_of_citus: bool = False
    # The module of its own SHARD BY, which is asked about `id`.
    shard_module: str = ""
    # Another table is interleaved in it.
    has_children: bool = False
    # It is interleaved with a foreign key.
    needs_parent: bool = False
    # No row has this id or a greater one.
    next_id: int = 0
    # The ids that the last statement has named.
    recent_ids: range = range(1)

    def column(self, name: str) -> Column:
        return next(column for column in self.columns if column.name == name)

    @property
    def shown(self) -> list[str]:
        return [column.name for column in self.columns if not column.name.startswith(OWN_PREFIX)]

    @property
    def primary_key(self) -> Index | None:
        return next((index for index in self.indexes if index.name.endswith("_pkey")), None)

    def unique_key(self, names: list[str]) -> list[str]:
        return list(dict.fromkeys(names + self.required))

    def checks_of(self, name: str) -> set[str]:
        """When the unique keys and exclusion constraints that have the column are checked."""
        return {index.check for index in self.indexes if name in index.columns and index.check != "none"}

    def placing(self, id: str, land: str) -> dict[str, str]:
        """The values that must follow a row's id and land: the marker of the region where it lives, and that region."""
        arms = [f"when {part.condition.format(id=id, land=land)} then {part.locality.mark(land)}" for part in self.partitions]
        values = {"mark": f"case {' '.join(arms)} end" if arms else self.locality.mark(land)}
        return values | {
            column.name: region_of(land) for column in self.columns if column.type.name == REGION_TYPE and column.is_written
        }


@dataclass
class View:
    name: str
    table: str
    columns: list[str]
    kind: Literal["writable", "read only", "materialized"]
    # Of a writable one: its own, and those of the views below.
    predicates: list[str] = field(default_factory=list)
    has_unique_index: bool = False


@dataclass(frozen=True)
class Reshard:
    table: str
    # The table's `shard_module` afterwards.
    module: str
    # The statements that complete it and that cancel it. The second may be empty.
    forward: str
    back: str


@dataclass
class Schema:
    # Empty in a database without regions.
    primary_region: str = ""
    is_restricted: bool = False
    modules: list[str] = field(default_factory=list)
    tables: list[Table] = field(default_factory=list)
    views: list[View] = field(default_factory=list)
    # Tables that only triggers write. Each has the columns `op` and `id`.
    logs: list[str] = field(default_factory=list)
    # The one that is open.
    reshard: Reshard | None = None
    last_shard_count: int = 2

    def table(self, name: str) -> Table:
        return next(table for table in self.tables if table.name == name)

    def may_copy_ids(self, table: Table) -> bool:
        """Only the integers of a key may cross a border."""
        return not self.is_restricted or table.primary_key is not None
