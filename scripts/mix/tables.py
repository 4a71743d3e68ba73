"""Databases and their tables: localities, partitions, primary keys and distribution."""

from dataclasses import dataclass, field, replace

from .datatypes import BIGINT, INT, draw_column
from .draw import Draw, Features, need
from .model import REGION_TYPE, Column, Index, Locality, Partition, Table, Type, region_of
from .script import HOMES, OWN_PREFIX, THIRD_REGION, VISITS, may, ours, theirs

TENANT = Type("int", "{n} % 7", is_distinct=False)
LAND = Type("text", "(array['DE', 'US', 'FR', 'CA'])[1 + {n} % 4]", is_distinct=False)
# Its values come from `Table.placing`. Conditions get others, since a statement may carry its constants anywhere.
MARK = Type("text", "chr(65 + {n}::int % 26)", is_distinct=False)
REGION = Type(REGION_TYPE, f"(array{HOMES})[1 + {{n}} % 2]", is_distinct=False)

# Of partial indexes and of views.
PREDICATES = ["tenant <> 3", "tenant < 2", "land = 'US'"]

# Each router compiles a policy module, so a database gets one only when a table needs it.
MODULES = {
    "by_hash": "'hash'",
    "by_bucket": "'hash-buckets'",
    "by_tenant": "'tenant'",
    "by_land": f"'by-country' with ('{HOMES[0]}' = 'DE FR', otherwise = '{HOMES[1]}')",
}
SHARD_MODULES = ["by_hash", "by_bucket", "by_tenant"]


@dataclass
class Definition:
    """The parts of a CREATE TABLE."""

    table: Table
    constraint: str = ""
    can_have_key: bool = True
    clauses: list[str] = field(default_factory=list)
    # Statements that follow in its transaction.
    then: list[str] = field(default_factory=list)


# Each gives the clauses of CREATE DATABASE.
database: Features[[], str] = Features()
locality: Features[[], Locality] = Features()
layout: Features[[Definition], None] = Features()
key: Features[[Definition], None] = Features()


def if_placement_allows(draw: Draw, line: str) -> str:
    """Whether a refusal was due is not decided here: if one is missing, the markers tell."""
    return may("42P16", line) if draw.schema.is_restricted else line


def regions(draw: Draw, *more: str) -> str:
    draw.schema.primary_region = primary = draw.one(HOMES)
    others = ", ".join(f'"{region}"' for region in [*HOMES, *more] if region != primary)
    return f'primary region "{primary}" regions {others}'


@database(2)
def no_regions(draw: Draw) -> str:
    return ""


@database(2)
def survive_zone_failure(draw: Draw) -> str:
    return regions(draw)


@database(1)
def survive_region_failure(draw: Draw) -> str:
    return f"{regions(draw, THIRD_REGION)} survive region failure"


@database(8)
def placement_restricted(draw: Draw) -> str:
    draw.schema.is_restricted = True
    return f"{regions(draw)} placement restricted"


@locality(2)
def default_locality(draw: Draw) -> Locality:
    return Locality("", draw.schema.primary_region)


@locality(4)
def regional_by_table(draw: Draw) -> Locality:
    need(draw.schema.primary_region)
    home = draw.one(HOMES)
    return Locality(f'locality regional by table in "{home}"', home)


# Each commit that writes such a table takes 0.6 s.
@locality(1)
def global_table(draw: Draw) -> Locality:
    need(draw.schema.primary_region)
    return Locality("locality global")


@locality(1.5)
def regional_by_row(draw: Draw) -> Locality:
    need(draw.schema.primary_region)
    return Locality("locality regional by row", "land", Column("meridian_region", REGION, "not null", is_implicit=True))


def computed_region(name: str) -> Column:
    return Column(name, REGION, f"not null generated always as ({region_of('land')}) stored", is_written=False)


@locality(1.5)
def computed_region_column(draw: Draw) -> Locality:
    need(draw.schema.primary_region)
    return Locality("locality regional by row as region", "land", computed_region("region"))


@locality(2.5)
def residency(draw: Draw) -> Locality:
    need(draw.schema.is_restricted)
    return Locality("residency by_land(land)", "land", replace(computed_region("meridian_region"), is_implicit=True))


def add_region_column(draw: Draw, table: Table, column: Column | None) -> None:
    if column and column not in table.columns:
        table.columns.append(column)
        table.required += [column.name] * draw.schema.is_restricted


@layout(6)
def unpartitioned(draw: Draw, definition: Definition) -> None:
    table = definition.table
    table.locality = locality.draw(draw)
    add_region_column(draw, table, table.locality.region_column)


def partition_locality(draw: Draw) -> Locality:
    """A column that Meridian adds to a partition is not its parent's, so no key could have it and no INSERT could name it."""
    drawn = locality.draw(draw)
    return computed_region_column(draw) if drawn.region_column and drawn.region_column.is_implicit else drawn


def create_partition(table: Table, part: Partition) -> str:
    return f"create table {part.name} partition of {table.name} {part.bound} {ours(part.locality.clause)}"


def partition(draw: Draw, definition: Definition, method: str, keys: list[str], bounds: dict[str, str]) -> None:
    """`bounds` has the condition of each. Partitions with the same condition cannot be told apart, and get the same locality."""
    table = definition.table
    localities = {condition: partition_locality(draw) for condition in bounds.values()}
    for bound, condition in bounds.items():
        table.partitions.append(Partition(draw.name(f"{table.name}_p"), bound, condition, localities[condition]))
        add_region_column(draw, table, localities[condition].region_column)

    table.required += [name for name in keys if name in table.shown]
    definition.can_have_key = set(keys) <= set(table.shown)
    definition.clauses.append(f"partition by {method} ({', '.join(keys)})")
    definition.then += [create_partition(table, part) for part in table.partitions]


@layout(1)
def list_partitions(draw: Draw, definition: Definition) -> None:
    bounds = {f"for values in {lands}": f"{{land}} in {lands}" for lands in ("('DE', 'CA')", "('US')")}
    partition(draw, definition, "list", ["land"], bounds | {draw.one(["default", "for values in ('FR')"]): "true"})


@layout(1)
def range_partitions(draw: Draw, definition: Definition) -> None:
    low, high = 10, 11 + draw.random.randrange(draw.rows_max)
    bounds = {
        f"for values from (minvalue) to ({low})": f"{{id}} < {low}",
        f"for values from ({low}) to ({high})": f"{{id}} < {high}",
    }
    partition(
        draw, definition, "range", ["id"], bounds | {draw.one(["default", f"for values from ({high}) to (maxvalue)"]): "true"}
    )


@layout(0.7)
def hash_partitions(draw: Draw, definition: Definition) -> None:
    drawn = [[c.name] for c in definition.table.columns if c.is_drawn and c.type.is_ordered and c.type.has_hash]
    bounds = {f"for values with (modulus 3, remainder {remainder})": "true" for remainder in range(3)}
    partition(draw, definition, "hash", draw.one([["id"], ["tenant", "id"], *drawn]), bounds)


@layout(0.5)
def partitions_by_any_type(draw: Draw, definition: Definition) -> None:
    column = draw.one(column for column in definition.table.columns if column.is_drawn and column.type.is_ordered)
    value = column.type.value(draw.random.randrange(draw.rows_max))
    if draw.chance(0.5):
        method, keys, bound = "list", [column.name], f"for values in ({value}, null)"
    else:
        method, keys, bound = "range", [column.name, "id"], f"for values from (minvalue, minvalue) to ({value}, 20)"
    partition(draw, definition, method, keys, {bound: "true", "default": "true"})


@layout(0.3)
def partitions_by_expression(draw: Draw, definition: Definition) -> None:
    partition(draw, definition, "list", ["(id % 3)"], {"for values in (0)": "({id}) % 3 = 0", "default": "true"})


@layout(0.5)
def subpartitions(draw: Draw, definition: Definition) -> None:
    table = definition.table
    range_partitions(draw, definition)
    last = table.partitions[-1]
    last.locality = default_locality(draw)
    definition.then[-1] = f"{create_partition(table, last)} partition by list (tenant)"
    for bound in "for values in (0, 1, 2)", "default":
        definition.then.append(f"create table {draw.name(last.name + '_p')} partition of {last.name} {bound}")
    table.required.append("tenant")


def set_key(definition: Definition, names: list[str], first: str = "", after: str = "") -> Index:
    """`first` follows the first column, and `after` the list."""
    table = definition.table
    names = table.unique_key(names)
    for name in names:
        table.column(name).null_period = 0

    index = Index(f"{table.name}_pkey", names, check="immediate", is_constraint=True, arbiter=f"({', '.join(names)})")
    table.indexes.append(index)
    definition.constraint = f", primary key ({', '.join([f'{names[0]} {first}'.strip(), *names[1:]])}) {after}"
    return index


def key_columns(draw: Draw, table: Table) -> list[str]:
    drawn = [[column.name] for column in table.columns if column.is_drawn and column.is_distinct]
    return draw.one([["id"], ["id"], ["tenant", "id"], *drawn[:2]])


def has_caseless_column(table: Table, names: list[str]) -> bool:
    return any(table.column(name).type.is_caseless for name in table.unique_key(names))


@key(4)
def primary_key(draw: Draw, definition: Definition) -> None:
    set_key(definition, key_columns(draw, definition.table))


@key(1)
def descending_key(draw: Draw, definition: Definition) -> None:
    names = key_columns(draw, definition.table)
    need(not has_caseless_column(definition.table, names))
    set_key(definition, names, ours("desc")).is_descending = True


@key(1)
def no_key(draw: Draw, definition: Definition) -> None:
    """Rows lie under a hidden row id."""


@key(1.5)
def deferrable_primary_key(draw: Draw, definition: Definition) -> None:
    index = set_key(definition, key_columns(draw, definition.table), after=f"deferrable {draw.maybe('initially deferred')}")
    index.check, index.arbiter = "deferrable", ""


@key(1)
def generated_key(draw: Draw, definition: Definition) -> None:
    name, clause = draw.one(
        [("uuid", "default gen_random_uuid()"), ("bigserial", ""), ("bigint", "generated always as identity (cache 50)")]
    )
    definition.table.columns.append(Column(f"{OWN_PREFIX}key", Type(name, ""), clause, is_written=False))
    set_key(definition, [f"{OWN_PREFIX}key"]).arbiter = ""


@key(1.5)
def hashed_key(draw: Draw, definition: Definition) -> None:
    table = definition.table
    names = key_columns(draw, table)
    need(not has_caseless_column(table, names))
    if draw.chance(0.5):
        set_key(definition, names, after=ours("using hash with (bucket_count = 3)")).is_hashed = True
    else:
        set_key(definition, names, ours("hash")).is_hashed = True
        definition.clauses.append(ours(draw.maybe("split into 3 tablets")))


@key(2.5)
def shard_by(draw: Draw, definition: Definition) -> None:
    need(not definition.table.partitions)
    set_key(definition, draw.one([["id"], ["tenant", "id"]]))
    definition.table.shard_module = draw.one(SHARD_MODULES)
    definition.clauses.append(ours(f"shard by {definition.table.shard_module}(id)"))
    definition.table.is_distributed = True


@key(2)
def distributed_table(draw: Draw, definition: Definition) -> None:
    table, column = definition.table, draw.one(["tenant", "id"])
    need(not table.partitions)
    table.required.append(column)
    table.is_distributed = table.is_of_citus = True
    set_key(definition, ["id"])
    definition.then.append(ours(f"select create_distributed_table('{table.name}', '{column}', shard_count => 2)"))


# Few tables can be its parent.
@layout(40)
def interleaved_table(draw: Draw, definition: Definition) -> None:
    table = definition.table
    parent, parent_key = draw.one(
        (other, index)
        for other in draw.schema.tables
        if not other.partitions and not other.locality.region_column and not other.is_distributed
        if (index := other.primary_key) and index.check == "immediate" and set(index.columns) <= {"id", "tenant"}
    )

    table.column("id").type, table.locality = parent.column("id").type, replace(parent.locality, clause="")
    table.is_distributed = parent.has_children = True
    set_key(definition, [*parent_key.columns, "land"], ours("desc" * parent_key.is_descending))
    # Only the first table has a row for each id of the others.
    table.needs_parent = parent is draw.schema.tables[0] and draw.chance(0.5)
    if table.needs_parent:
        definition.constraint += theirs(
            f", foreign key ({', '.join(parent_key.columns)}) references {parent.name} on delete cascade"
        )
        definition.clauses.append(ours(f"interleave in parent {parent.name} on delete cascade"))
    else:
        definition.clauses.append(ours(f"interleave in {parent.name}"))


def create_table(draw: Draw) -> list[str]:
    columns = [
        Column("id", draw.one([INT, BIGINT]), "not null"),
        Column("tenant", TENANT, "not null"),
        Column("land", LAND, "not null"),
        Column("mark", MARK),
        Column("parent_id", INT, period=28),
        Column(VISITS, INT, "default 0", is_written=False),
        *(draw_column(draw) for _ in range(draw.random.randint(2, 5))),
    ]
    table = Table(draw.name("t"), columns)
    definition = Definition(table)
    layout.draw(draw, definition)
    if definition.can_have_key and not table.primary_key:
        key.draw(draw, definition)
    draw.schema.tables.append(table)

    elements = "".join(column.definition for column in table.columns).removeprefix(", ") + definition.constraint
    create = " ".join([f"create table {table.name} ({elements})", ours(table.locality.clause), *definition.clauses])
    lines = [create, *definition.then]
    modules = [name for name in MODULES if name not in draw.schema.modules and f" {name}(" in " ".join(lines)]
    draw.schema.modules += modules
    return [ours(f"create policy module {name} from builtin {MODULES[name]}") for name in modules] + lines
