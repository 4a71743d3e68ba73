"""Schema changes: indexes, constraints, columns and row security. They run on empty tables and on full ones.

Each function changes the model and gives the statements, which run in one transaction. If that fails, the model is put back.
"""

from .datatypes import BIGINT, BY_LABEL, draw_column, draw_type
from .draw import Draw, Features, need
from .model import Column, ForeignKey, Index, Locality, Table
from .script import OWN_PREFIX, ROLE, once, ours
from .tables import PREDICATES, create_partition, global_table, if_placement_allows, regional_by_row, regional_by_table
from .views import view_kind

change: Features[[Table], list[str]] = Features()


def is_plain(table: Table) -> bool:
    """It has no partitions, and nothing but its primary key says where a row lies within its region."""
    return not table.partitions and not table.is_distributed


def can_be_distributed(table: Table) -> bool:
    return is_plain(table) and not table.has_children and not any(index.is_hashed for index in table.indexes)


def ordered_columns(table: Table) -> list[Column]:
    return [table.column(name) for name in table.shown if table.column(name).type.is_ordered]


def unique_columns(draw: Draw, table: Table) -> list[str]:
    column = draw.one(column for column in ordered_columns(table) if column.is_drawn or column.name == "id")
    return table.unique_key([column.name] if column.is_distinct else [column.name, "id"])


def create_index(table: Table, index: Index, keys: str) -> list[str]:
    table.indexes.append(index)
    unique = "unique " * (index.check != "none")
    return [f"create {unique}index {index.name} on {table.name} {keys}" + (index.predicate and f" where {index.predicate}")]


def add_constraint(table: Table, index: Index, text: str) -> list[str]:
    index.is_constraint = True
    table.indexes.append(index)
    return [f"alter table {table.name} add constraint {index.name} {text}"]


@change(3)
def btree_index(draw: Draw, table: Table) -> list[str]:
    names = [column.name for column in draw.some(ordered_columns(table), 3)]
    keys = ", ".join(name + draw.one(["", "", " desc", " nulls first", " desc nulls last"]) for name in names)
    index = Index(draw.name("i"), names, predicate=draw.maybe(draw.one(PREDICATES), 0.3))
    return create_index(table, index, f"({keys}){draw.maybe(' include (mark)', 0.3)}")


@change(1)
def hashed_index(draw: Draw, table: Table) -> list[str]:
    name = draw.one(column.name for column in ordered_columns(table) if not column.type.is_caseless)
    return create_index(table, Index(draw.name("i"), [name]), f"({name}) {ours('using hash with (bucket_count = 3)')}")


@change(1)
def other_index_method(draw: Draw, table: Table) -> list[str]:
    ranges = [(column.name, method) for column in table.columns if column.type.has_overlap for method in ("gist", "spgist")]
    name, method = draw.one([("id", "brin"), ("mark", "hash"), ("tenant", "gist"), ("mark", "spgist"), *ranges])
    return create_index(table, Index(draw.name("i"), [name]), f"using {method} ({name})")


@change(2)
def expression_index(draw: Draw, table: Table) -> list[str]:
    column = draw.one(column for column in ordered_columns(table) if column.type.expression)
    index = Index(draw.name("i"), [column.name], column.type.expression)
    keys = [column.type.expression.format(v=column.name)]
    if column.is_distinct and draw.chance(0.5):
        keys += table.required
        index.columns, index.check, index.arbiter = [column.name, *table.required], "immediate", f"({', '.join(keys)})"
    return create_index(table, index, f"({', '.join(keys)})")


@change(3)
def gin_index(draw: Draw, table: Table) -> list[str]:
    column = draw.one(column for column in table.columns if column.type.searches)
    index = Index(draw.name("i"), [column.name], predicate=draw.maybe(draw.one(PREDICATES), 0.2), searches=column.type.searches)
    operator_class = draw.maybe(" jsonb_path_ops") if column.type.name == "jsonb" else ""
    more = [other.name for other in table.columns if other.type.searches and other is not column][:1]
    index.columns += more
    return create_index(table, index, f"using gin ({', '.join([column.name + operator_class, *more])})")


@change(2)
def unique_index(draw: Draw, table: Table) -> list[str]:
    names, predicate = unique_columns(draw, table), draw.maybe(draw.one(PREDICATES))
    keys = f"({', '.join(names)})"
    index = Index(
        draw.name("i"), names, predicate=predicate, check="immediate", arbiter=keys + (predicate and f" where {predicate}")
    )
    return create_index(table, index, keys + draw.maybe(" include (mark)", 0.3))


@change(2)
def unique_constraint(draw: Draw, table: Table) -> list[str]:
    names = unique_columns(draw, table)
    nulls = "" if table.column(names[0]).null_period else draw.maybe("nulls not distinct ", 0.3)
    index = Index(draw.name("u"), names, check="immediate", arbiter=f"({', '.join(names)})")
    return add_constraint(table, index, f"unique {nulls}{index.arbiter}")


@change(2)
def deferrable_unique(draw: Draw, table: Table) -> list[str]:
    index = Index(draw.name("u"), unique_columns(draw, table), check="deferrable")
    return add_constraint(table, index, f"unique ({', '.join(index.columns)}) deferrable{draw.maybe(' initially deferred')}")


@change(2)
def exclusion_constraint(draw: Draw, table: Table) -> list[str]:
    need(not table.partitions)
    names = unique_columns(draw, table)
    method, operators = "btree", ["="] * len(names)
    if ranges := [column.name for column in table.columns if column.type.has_overlap and column.is_distinct]:
        names = table.unique_key([draw.one(ranges), *["tenant"] * draw.chance(0.5)])
        method, operators = "gist", ["&&"] + ["="] * (len(names) - 1)

    timing = draw.one(["", "", " deferrable", " deferrable initially deferred"])
    index = Index(
        draw.name("x"), names, predicate=draw.maybe(draw.one(PREDICATES), 0.3), check="deferrable" if timing else "immediate"
    )
    elements = ", ".join(f"{name} with {operator}" for name, operator in zip(names, operators))
    return add_constraint(
        table, index, f"exclude using {method} ({elements}){index.predicate and f' where ({index.predicate})'}{timing}"
    )


@change(0.5)
def exclusion_of_unequal_values(draw: Draw, table: Table) -> list[str]:
    """It is deferrable, because Meridian checks it when the statement ends in any case."""
    need(not table.partitions)
    names = table.unique_key(["id"])
    index = Index(draw.name("x"), [*names, "parent_id"], check="deferrable")
    elements = "".join(f"{name} with =, " for name in names)
    return add_constraint(table, index, f"exclude using gist ({elements}parent_id with <>) deferrable")


@change(1)
def check_constraint(draw: Draw, table: Table) -> list[str]:
    name, condition = draw.name("k"), draw.one(["tenant >= 0", "tenant >= 0 and length(land) = 2", f"id <> {draw.number(table)}"])
    table.checks.append(name)
    add = f"alter table {table.name} add constraint {name} check ({condition})"
    return draw.one([[add], [f"{add} not valid"], [f"{add} not valid", f"alter table {table.name} validate constraint {name}"]])


@change(4)
def foreign_key(draw: Draw, table: Table) -> list[str]:
    """Each table has one parent at most, and that is older: the outcome of several paths depends on the order of the actions."""
    need(not table.foreign_key and not table.needs_parent)
    need(not (draw.schema.is_restricted and table.triggers))
    common = {"id", "tenant", "land", "region", "meridian_region"} & set(table.shown)
    parent, index = draw.one(
        (other, index)
        for other in draw.schema.tables[: draw.schema.tables.index(table)]
        for index in other.indexes
        if index.is_constraint and index.arbiter and "id" in index.columns and set(index.columns) <= common
    )
    shared = [name for name in index.columns if name != "id"]
    table.foreign_key = ForeignKey(draw.name("f"), parent.name, shared)

    # An action that changed a child's land would move it without changing its marker.
    checks, clearing = ["no action", "restrict"], ["set null", "set default"] * (not shared)
    on_update = draw.one([*checks, *clearing, *["cascade"] * 3 * (set(shared) <= {"tenant"})])
    has_region = bool({"region", "meridian_region"} & set(shared))
    on_delete = draw.one([*checks, *clearing, "cascade", "cascade", *["set null (parent_id)"] * (not has_region)])
    match = "" if shared else draw.maybe("match full ", 0.2)
    return add_foreign_key(draw, table, f"{match}on update {on_update} on delete {on_delete}")


@change(1)
def foreign_key_to_itself(draw: Draw, table: Table) -> list[str]:
    """It has no action, whose outcome would depend on the order of the rows."""
    need(not table.foreign_key and not table.needs_parent)
    need(any(index.is_constraint and index.arbiter and index.columns == ["id"] for index in table.indexes))
    table.foreign_key = ForeignKey(draw.name("f"), table.name, [])
    return add_foreign_key(draw, table, "match simple")


def add_foreign_key(draw: Draw, table: Table, actions: str) -> list[str]:
    key = table.foreign_key
    assert key
    timing = draw.one(["", "", " deferrable", " deferrable initially deferred"])
    add = (
        f"alter table {table.name} add constraint {key.name} foreign key ({', '.join(['parent_id', *key.shared])}) "
        f"references {key.parent} ({', '.join(['id', *key.shared])}) {actions}{timing}"
    )
    cleaning = [f"update {table.name} set parent_id = null where parent_id is not null"] * draw.chance(0.8)
    if table.partitions or draw.chance(0.7):
        return [*cleaning, if_placement_allows(draw, add)]
    return [*cleaning, if_placement_allows(draw, f"{add} not valid"), f"alter table {table.name} validate constraint {key.name}"]


@change(1.5)
def drop_foreign_key(draw: Draw, table: Table) -> list[str]:
    key, table.foreign_key = draw.one(key for key in [table.foreign_key] if key), None
    return [f"alter table {table.name} drop constraint {key.name}"]


@change(1)
def drop_index(draw: Draw, table: Table) -> list[str]:
    index = draw.one(index for index in table.indexes if index is not table.primary_key)
    # Unlike in PostgreSQL, a foreign key outlives its index if another one has the same columns.
    need(sum(set(other.columns) == set(index.columns) for other in table.indexes) == 1)
    table.indexes.remove(index)
    return [f"alter table {table.name} drop constraint {index.name}" if index.is_constraint else f"drop index {index.name}"]


@change(2)
def drop_check(draw: Draw, table: Table) -> list[str]:
    need(table.checks)
    return [f"alter table {table.name} drop constraint {table.checks.pop()}"]


@change(0.5)
def reindex(draw: Draw, table: Table) -> list[str]:
    need(not table.partitions)
    return [f"reindex table {table.name}"]


@change(1)
def add_column(draw: Draw, table: Table) -> list[str]:
    table.columns.append(column := draw_column(draw))
    return [f"alter table {table.name} add {column.definition.removeprefix(', ')}"]


@change(1)
def generated_column(draw: Draw, table: Table) -> list[str]:
    clause = "generated always as (id * 2 + tenant) stored"
    table.columns.append(column := Column(draw.name("g"), BIGINT, clause, is_written=False))
    return [f"alter table {table.name} add {column.definition.removeprefix(', ')}"]


@change(0.7)
def stored_literal(draw: Draw, table: Table) -> list[str]:
    """Sessions have different time zones, and all must read it as the one that wrote it."""
    name, literal = draw.name("s"), "'2001-02-03 04:05'"
    clause = f"default {literal} check ({name} = {literal})"
    table.columns.append(column := Column(name, BY_LABEL["timestamptz"], clause, is_written=False))
    return [f"alter table {table.name} add {column.definition.removeprefix(', ')}"]


@change(0.3)
def volatile_default(draw: Draw, table: Table) -> list[str]:
    return [f"alter table {table.name} add {draw.name(OWN_PREFIX)} uuid not null default gen_random_uuid()"]


def changeable_column(draw: Draw, table: Table) -> Column:
    key = table.primary_key.columns if table.primary_key else []
    in_views = [name for view in draw.schema.views for name in view.columns]
    return draw.one(column for column in table.columns if column.is_drawn and column.name not in key + in_views)


@change(0.7)
def drop_column(draw: Draw, table: Table) -> list[str]:
    table.columns.remove(column := changeable_column(draw, table))
    table.indexes = [index for index in table.indexes if column.name not in index.columns]
    return [f"alter table {table.name} drop {column.name}"]


@change(1.5)
def change_type(draw: Draw, table: Table) -> list[str]:
    column, type = changeable_column(draw, table), draw_type(draw)
    for index in table.indexes:
        if column.name in index.columns:
            need(index.expression == "{v}" and not index.searches and not column.type.has_overlap)
            need(type.is_distinct and not type.is_caseless)

    column.type = type
    action = f"alter {column.name} drop default, alter {column.name} type {type.declaration} using {column.value('id')}"
    return [f"alter table {table.name} {action}"]


@change(0.5)
def set_not_null(draw: Draw, table: Table) -> list[str]:
    column = changeable_column(draw, table)
    column.null_period = 0
    return [f"alter table {table.name} alter {column.name} set not null"]


@change(4)
def set_locality(draw: Draw, table: Table) -> list[str]:
    """Rows with a marker stay where they are."""
    need(is_plain(table) and not table.locality.region_column)
    need(not draw.schema.is_restricted or table.locality.home == "anywhere")
    by_row = [] if draw.schema.is_restricted else [regional_by_row]
    table.locality = draw.one([regional_by_table, global_table, *by_row])(draw)
    return [if_placement_allows(draw, ours(f"alter table {table.name} set {table.locality.clause}"))]


@change(3)
def add_primary_key(draw: Draw, table: Table) -> list[str]:
    need(not table.primary_key and not table.is_distributed)
    names = table.unique_key(["id"])
    index = Index(f"{table.name}_pkey", names, check="immediate", arbiter=f"({', '.join(names)})")
    return add_constraint(table, index, f"primary key {index.arbiter}")


@change(0.5)
def drop_primary_key(draw: Draw, table: Table) -> list[str]:
    need(not table.is_distributed)
    table.indexes.remove(index := draw.one(index for index in table.indexes if index is table.primary_key))
    return [f"alter table {table.name} drop constraint {index.name}"]


@change(1)
def distribute(draw: Draw, table: Table) -> list[str]:
    keys = [index for index in table.indexes if index.check != "none"]
    need(can_be_distributed(table))
    need(all("id" in index.columns and index.expression == "{v}" for index in keys))
    table.required.append("id")
    table.is_distributed = table.is_of_citus = True
    return [once(ours(f"select create_distributed_table('{table.name}', 'id')"))]


@change(2)
def undistribute(draw: Draw, table: Table) -> list[str]:
    need(table.is_of_citus)
    table.is_distributed = table.is_of_citus = False
    return [once(ours(f"select undistribute_table('{table.name}')"))]


@change(3)
def reference_table(draw: Draw, table: Table) -> list[str]:
    need(can_be_distributed(table) and not table.locality.region_column and not draw.schema.is_restricted)
    table.locality, table.is_distributed, table.is_of_citus = Locality(), True, True
    return [once(ours(f"select create_reference_table('{table.name}')"))]


@change(1)
def cluster(draw: Draw, table: Table) -> list[str]:
    need(table.primary_key and not table.partitions)
    return [f"cluster {table.name} using {table.name}_pkey"]


@change(1)
def detach_and_attach(draw: Draw, table: Table) -> list[str]:
    part = draw.one(table.partitions)
    attach = f"alter table {table.name} attach partition {part.name} {part.bound}"
    return [f"alter table {table.name} detach partition {part.name}", if_placement_allows(draw, attach)]


@change(0.5)
def replace_partition(draw: Draw, table: Table) -> list[str]:
    part = draw.one(part for part in table.partitions if part.condition != "true")
    part.locality = regional_by_table(draw)
    return [f"drop table {part.name}", if_placement_allows(draw, create_partition(table, part))]


@change(1.5)
def row_security(draw: Draw, table: Table) -> list[str]:
    kind = draw.maybe("as restrictive ") if table.has_row_security else ""
    table.has_row_security = True
    condition = draw.one(
        ["tenant <> 5", "tenant <> current_setting('app.tenant')::int", "tenant in (select generate_series(0, 5))"]
    )
    policy = (
        f"create policy {draw.name('r')} on {table.name} {kind}to {ROLE} using ({condition}){draw.maybe(' with check (true)')}"
    )
    return [f"alter table {table.name} enable row level security", policy]


@change(3)
def create_view(draw: Draw, table: Table) -> list[str]:
    return view_kind.draw(draw, table)


@change(3)
def refresh(draw: Draw, table: Table) -> list[str]:
    view = draw.one(view for view in draw.schema.views if view.kind == "materialized")
    if draw.chance(0.2):
        again = f"refresh materialized view {view.name}"
        return [f"{again} with no data", if_placement_allows(draw, again)]
    return [if_placement_allows(draw, f"refresh materialized view {'concurrently ' * view.has_unique_index}{view.name}")]


@change(0.5)
def drop_view(draw: Draw, table: Table) -> list[str]:
    draw.schema.views.remove(view := draw.one(draw.schema.views))
    return [f"drop {'materialized ' * (view.kind == 'materialized')}view {view.name}"]


@change(1)
def analyze(draw: Draw, table: Table) -> list[str]:
    return [f"analyze {table.name}"]


@change(3)
def columnar_copy(draw: Draw, table: Table) -> list[str]:
    """Gives the table one, or takes it away."""
    need(not table.has_columnar_copy or draw.chance(0.3))
    table.has_columnar_copy = not table.has_columnar_copy
    return [ours(f"alter table {table.name} set {draw.one(['columnar', 'tiflash'])} replica {int(table.has_columnar_copy)}")]


@change(2)
def publication(draw: Draw, table: Table) -> list[str]:
    """A published table is truncated and rewritten by other means. Without updates and deletions, it needs no replica identity."""
    return [f"create publication {draw.name('b')} for table {table.name} with (publish = 'insert, truncate')"]


@change(2)
def split_at(draw: Draw, table: Table) -> list[str]:
    index = draw.one(index for index in table.indexes if index.expression == "{v}" and not index.searches)
    need(not table.partitions and not table.is_distributed and index.columns[0] in table.shown)
    need(not index.is_hashed or len(index.columns) == 1)
    values = ", ".join(f"({table.column(index.columns[0]).type.value(draw.number(table))})" for _ in range(2))
    alter = f"alter index {table.name}@{index.name}"
    # A split that is released again merges within the seed.
    release = [ours(f"{alter} unsplit at values {values}")] if draw.chance(0.5) else []
    return [ours(f"{alter} split at values {values}"), *release]
