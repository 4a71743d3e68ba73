"""Queries. Their answers are compared without order, unless they end in ORDER BY and LIMIT."""

from .draw import Draw, Features, need
from .model import Index, Table
from .script import HOMES, REGIONS, listed, marker, ours, theirs

query: Features[[Table], list[str]] = Features()

OF_BTREES = ("{k} = {v}", "{k} = {v}", "{k} in ({v}, {w})", "{k} between {v} and {w}", "{k} >= {v}", "{k} < {v}", "{k} is null")
# Larger answers are fetched as one value.
FETCHED_ROWS_MAX = 500


def searchable(table: Table) -> list[Index]:
    return [index for index in table.indexes if index.columns[0] in table.shown]


def search(draw: Draw, table: Table, index: Index, template: str = "") -> str:
    """A condition that the index serves."""
    column, n = table.column(index.columns[0]), draw.number(table)
    first, second = (column.type.value(at % column.period if column.period else at) for at in (n, n + draw.size()))
    prefixes = column.type.prefixes if index.expression == "{v}" else ()
    condition = template or draw.one(index.searches or OF_BTREES + prefixes)
    for place, operand in ("{k}", f"t.{column.name}"), ("{v}", first), ("{w}", second):
        condition = condition.replace(place, index.expression.format(v=operand))
    return f"{condition} and t.{index.predicate}" if index.predicate else condition


def select(table: Table, columns: list[str], source: str) -> str:
    names = [f"t.{name}" for name in columns]
    return listed(names, source) if table.next_id > FETCHED_ROWS_MAX else f"select {', '.join(names)} from {source}"


@query(6)
def by_index(draw: Draw, table: Table) -> list[str]:
    index = draw.one(searchable(table))
    columns = draw.one([table.shown, index.columns])
    return [
        select(table, [name for name in columns if name in table.shown], f"{table.name} t where {search(draw, table, index)}")
    ]


@query(2)
def by_key(draw: Draw, table: Table) -> list[str]:
    index, n = draw.one(index for index in table.indexes if index.check != "none"), draw.number(table)
    need(set(index.columns) <= set(table.shown))
    key = " and ".join(f"{name} = {table.column(name).value(n)}" for name in index.columns)
    lock = draw.one(["", "", " for update", " for no key update", " for share", " for key share"])
    return [f"select {', '.join(table.shown)} from {table.name} where {key}{lock}"]


@query(2)
def in_order(draw: Draw, table: Table) -> list[str]:
    index = draw.one(index for index in searchable(table) if not index.searches)
    names = [name for name in index.columns if name in table.shown and "region" not in name]
    need(names)
    order = ", ".join(name + draw.maybe(" desc") for name in names)
    rows = f"select {', '.join(names)} from {table.name} t where {search(draw, table, index)}"
    return [f"{rows} order by {order} limit {draw.one([1, 7, 200])}"]


@query(1)
def prepared(draw: Draw, table: Table) -> list[str]:
    name, column = draw.name("q"), table.column(draw.one(searchable(table)).columns[0])
    prepare = f"prepare {name} ({column.type.name}) as select count(*), sum(id) from {table.name} where {column.name} = $1"
    return [prepare, *(f"execute {name} ({column.value(draw.number(table))})" for _ in range(2))]


@query(1)
def sql_json(draw: Draw, table: Table) -> list[str]:
    """PostgreSQL 15 gets the older functions. Two statements are never put into a view, which it could not restore."""
    rows, document = f"{table.name} t", "jsonb_build_array(t.id, t.id + 1)"
    value = ours(f"json_value({document}, '$[1]' returning bigint)") + theirs("t.id + 1")
    elements = ours(f"json_table({document}, '$[*]' columns (v text path '$', n for ordinality))")
    elements += theirs(f"jsonb_array_elements_text({document}) with ordinality")
    return [
        f"select count(*), sum(id) from {rows} where ({value}) % 7 = 0",
        f"select sum(j.v::bigint * j.n) from {rows}, {elements} j (v, n) where {draw.old_rows(table).condition()}",
    ]


@query(1)
def aggregate(draw: Draw, table: Table) -> list[str]:
    group = draw.one(["tenant", "land, mark", "tableoid::regclass::text", "rollup (land, tenant)"])
    keys = group.removeprefix("rollup (").removesuffix(")")
    return [f"select {keys}, count(*), count(distinct id), sum(id), max(parent_id) from {table.name} group by {group}"]


@query(6)
def both_stores(draw: Draw, table: Table) -> list[str]:
    """What follows in the transaction reads the copy too."""
    need(table.has_columnar_copy)
    condition = draw.one(["true", draw.old_rows(table).condition(), *(search(draw, table, index) for index in searchable(table))])
    source = f"{table.name} t where {condition}"
    rows = select(table, draw.one([table.shown, draw.some(table.shown, 3)]), source)
    groups = f"select land, tenant, count(*), sum(id), min(mark) from {source} group by 1, 2"
    return [line for store in ("rows", "columns") for line in (ours(f"set local meridian.read_from = '{store}'"), rows, groups)]


@query(2)
def join(draw: Draw, table: Table) -> list[str]:
    other, kind = draw.one(draw.schema.tables), draw.one(["join", "left join"])
    tables = f"{table.name} t {kind} {other.name} o on o.id = t.{draw.one(['id', 'parent_id'])}"
    return [
        f"select t.tenant, count(*), sum(o.id), max(o.mark) from {tables} where {draw.old_rows(table).condition()} group by 1"
    ]


@query(2)
def through_view(draw: Draw, table: Table) -> list[str]:
    view = draw.one(view for view in draw.schema.views if view.table == table.name)
    return [select(table, view.columns, f"{view.name} t where {draw.old_rows(table).condition()}")]


@query(0.5)
def locking_scan(draw: Draw, table: Table) -> list[str]:
    locked = f"select id from {table.name} t where {draw.old_rows(table).condition()} for {draw.one(['update', 'share'])}"
    return [f"select count(*), sum(id) from ({locked}) locked"]


@query(0.5)
def temporary_table(draw: Draw, table: Table) -> list[str]:
    """It lies in the region of its router, so it may hold that region's marker."""
    need(draw.schema.may_copy_ids(table))
    name, mark = draw.name("staged"), marker(REGIONS[draw.router]) if REGIONS[draw.router] in HOMES else "null"
    return [
        f"create temporary table {name} (id bigint, mark text) on commit drop",
        f"insert into {name} select id, {mark} from {table.name} t where {draw.old_rows(table).condition()}",
        f"select count(*), max(s.mark) from {name} s join {table.name} using (id)",
    ]


@query(0.3)
def temporary_view(draw: Draw, table: Table) -> list[str]:
    name, rows = draw.name("passing"), f"select id, mark from {table.name} t where {draw.old_rows(table).condition()}"
    return [f"create temporary view {name} as {rows}", f"select count(*), sum(id), max(mark) from {name}", f"drop view {name}"]


@query(0.5)
def create_table_as(draw: Draw, table: Table) -> list[str]:
    """It leaves the markers out, because it declares an export."""
    name, columns = draw.name("copied"), [column for column in table.shown if column != "mark"]
    rows = f"select {', '.join(columns)} from {table.name} t where {draw.old_rows(table).condition()}"
    exporting = ["set meridian.may_export = on", f"create table {name} as {rows}", "reset meridian.may_export"]
    return [*exporting, listed(columns, name), f"drop table {name}"]


@query(0.5)
def copy_out(draw: Draw, table: Table) -> list[str]:
    rows = f"select {', '.join(table.shown)} from {table.name} t where {draw.old_rows(table, 40).condition()}"
    return [f"copy ({rows}) to stdout (format {draw.one(['text', 'csv'])})"]


@query(4)
def by_distance(draw: Draw, table: Table) -> list[str]:
    column = draw.one(column for column in table.columns if column.type.name == "point")
    return [f"select {column.name} <-> {column.type.value(draw.number(table))} d from {table.name} order by d limit 5"]
