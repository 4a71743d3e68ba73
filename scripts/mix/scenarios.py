"""Features that take several transactions at different routers. Each has schemas of its own, and drops them at its end."""

import re
from dataclasses import dataclass

from .datatypes import draw_type
from .draw import Draw, Features, need
from .model import Table
from .queries import query, search, searchable
from .routines import MAY_EXPORT
from .script import GUEST, HOMES, NO_CONFLICT, PLAIN, ROLE, SEVERAL_ROWS, WRAPPED, Unit, busy, listed, marker, ours, theirs
from .sessions import another_router, atomic, session
from .tables import if_placement_allows
from .wrappers import Expression, Wrapping, as_lines, wrap_expression, wrap_query, wrap_write
from .writes import draw_target, write

scenario: Features[[Table], list[Unit]] = Features()

DRAWS_MAX = 10


def new_wrapping(draw: Draw) -> Wrapping:
    name = draw.name("n")
    return Wrapping(name, definitions=[f"create schema {name}", f"grant usage on schema {name} to public"])


def around(draw: Draw, table: Table, wrapping: Wrapping, *transactions: list[str]) -> list[Unit]:
    """Defines the wrappers, runs the transactions, and drops the wrappers."""
    assert not any(marker(home) in line for home in HOMES for line in wrapping.definitions), "the catalog would hold a marker"
    return [
        [another_router(draw), *atomic(wrapping.definitions)],
        *([*session(draw), busy(table.name, table.recent_ids), *lines] for lines in transactions),
        [another_router(draw), f"drop schema {wrapping.schema} cascade"],
    ]


def caller(draw: Draw, table: Table, wrapping: Wrapping) -> list[str]:
    """Statements that may switch to a role under row-level security, or to one without privileges."""
    role = draw.one(["", "", "", "", GUEST, *[ROLE] * (6 if table.has_row_security else 1)])
    wrapping.has_other_caller = bool(role)
    return [f"set local role {role}; set local app.tenant = {draw.random.randrange(7)}"] if role else []


def both(settings: list[str], plain: str, wrapped: str, *then: str) -> list[str]:
    undone = ["savepoint plain", f"{PLAIN} {plain}", "rollback to plain"]
    return ["begin", *settings, *undone, f"{WRAPPED} {wrapped}", *then, "commit"]


def any_query(draw: Draw, table: Table) -> str:
    """A query that needs no other statement."""
    used = list(draw.used)
    for _ in range(DRAWS_MAX):
        [line, *more] = query.draw(draw, table)
        if not more and line.startswith("select"):
            return as_lines(line)
        draw.used[:] = used
    return as_lines(f"select count(*) from {table.name}")


def wrap_any_query(draw: Draw, table: Table, wrapping: Wrapping) -> tuple[str, str]:
    plain = any_query(draw, table)
    if re.search(r" for (update|share|no key|key)", plain):
        wrapping.volatility = "volatile"
    return plain, wrap_query(draw, wrapping, plain)


@scenario(3)
def wrapped_query(draw: Draw, table: Table) -> list[Unit]:
    wrapping = new_wrapping(draw)
    settings = caller(draw, table, wrapping)
    return around(draw, table, wrapping, both(settings, *wrap_any_query(draw, table, wrapping)))


@scenario(2)
def wrapped_expression(draw: Draw, table: Table) -> list[Unit]:
    """A search condition, a value of any type, or a division that fails for one row."""
    window, type = draw.old_rows(table, 40), draw_type(draw)
    conditions = [(search(draw, table, index), "boolean") for index in searchable(table)]
    text, result = draw.one([*conditions[-2:], (type.value("t.id"), type.name), (f"9 / (t.id - {window.last})", "bigint")])
    columns = [table.column(name) for name in re.findall(r"\bt\.(\w+)", text)]
    # A parameter does not inherit its argument's collation.
    need(not any(column.type.collation for column in columns))

    wrapping = new_wrapping(draw)
    settings = caller(draw, table, wrapping)
    expression = Expression(re.sub(r"\bt\.", "", text), result, {column.name: column.type.name for column in columns})
    rows = f"from {table.name} t where {window.condition()}"
    plain, wrapped = (
        f"select id {rows} and {value}" if result == "boolean" else f"select id, {value} {rows}"
        for value in (text, wrap_expression(draw, wrapping, expression))
    )
    return around(draw, table, wrapping, both(settings, plain, wrapped))


@scenario(3)
def wrapped_write(draw: Draw, table: Table) -> list[Unit]:
    [line, *more] = write.draw(draw, draw_target(draw, table))
    need(not more and not any(word in line for word in ("copy ", "/*may ")))
    plain = re.sub(r" returning t\.[^()]*$", "", line.removeprefix(SEVERAL_ROWS).strip())

    wrapping = new_wrapping(draw)
    wrapping.volatility = "volatile"
    settings = caller(draw, table, wrapping)
    wrapped = wrap_write(draw, wrapping, plain)
    written = listed(table.shown, f"{table.name} where id between {table.recent_ids[0]} and {table.recent_ids[-1]}")
    return around(draw, table, wrapping, both(settings, f"{SEVERAL_ROWS} {plain}", f"{SEVERAL_ROWS} {wrapped}", written))


@scenario(3)
def wrapped_copy(draw: Draw, table: Table) -> list[Unit]:
    """Stores the rows of a query. The query reads every region of the table, so a wrapper cannot make it harmless."""
    need(not draw.schema.reshard)
    wrapping, kind = new_wrapping(draw), draw.one(["materialized view", "materialized view", "table"])
    # CREATE TABLE AS takes rows abroad with only a warning, so it gets no marker.
    plain = as_lines(f"select id, {'land' if kind == 'table' else 'mark'} from {table.name} where id % 101 < 9")
    name = f"{wrapping.schema}.{draw.name('m')}"
    first, second = (
        if_placement_allows(draw, f"create {kind} {name} as {rows}") for rows in (plain, wrap_query(draw, wrapping, plain))
    )
    again = f"create table {name}0 as {plain}" if kind == "table" else f"refresh materialized view {name}"
    return around(draw, table, wrapping, both([], first, second), [f"{NO_CONFLICT} {again}"], [f"table {name}"])


@scenario(1)
def failing_change(draw: Draw, table: Table) -> list[Unit]:
    """The error quotes a marker. The client may see it, but no log and no record of a job may keep it."""
    need(not draw.schema.reshard)
    wrapping, name = new_wrapping(draw), draw.name("i")
    wrapping.volatility = "immutable"
    code = draw.one(["P0001", "22023", "23514", "42601", "0A000"])
    complaint = draw.one(["message = mark", "detail = mark", "hint = mark"])
    body = f"language plpgsql as $$ begin raise sqlstate '{code}' using {complaint}; end $$"
    refusal = wrapping.function(draw, "(mark text) returns int strict", body)
    value = wrap_expression(
        draw, wrapping, Expression(draw.one([f"{refusal}(mark)"] * 3 + ["mark::int"]), "int", {"mark": "text"})
    )
    changes = [
        f"create index {name} on {table.name} ({value})",
        f"alter table {table.name} add constraint {name} check ({value} > 0)",
        f"alter table {table.name} add {name} int generated always as ({value}) stored",
    ]
    # The change may reject the other clients' writes with the same error, so the table is not busy.
    define, drop = around(draw, table, wrapping)
    return [define, [another_router(draw), draw.one(changes)], drop]


@scenario(2)
def vector_search(draw: Draw, table: Table) -> list[Unit]:
    """Searches a vector index after writes. Its vectors are short, so answers are exact. PostgreSQL lacks the extension."""
    need(not draw.schema.reshard)
    key, n = "(array[id % 40, id / 40]::real[]::vector(2))", draw.number(table)
    distance = ours(f"({key} <+> '[{n % 40},{n // 40}]')") + theirs(
        f"(abs(id % 40 - {n % 40}) + abs(id / 40 - {n // 40}))::float8"
    )
    index = f"{draw.name('i')} on {table.name} using hnsw ({draw.maybe('tenant, ', 0.3)}{key} vector_l1_ops)"
    units = [
        [another_router(draw), ours(line)]
        for line in ("create extension if not exists vector", f"create index if not exists {index}")
    ]

    for _ in range(3):
        written = write.draw(draw, draw_target(draw, table))
        conditions = ["true", "tenant = 3", "id % 50 = 1", *(search(draw, table, index) for index in searchable(table)[-1:])]
        rows = f"select {distance} from {table.name} t where {draw.one(conditions)}"
        nearest = f"{rows} order by 1 limit {draw.one([1, 7, 200])}"
        units.append([*session(draw), busy(table.name, table.recent_ids), *atomic([*written, nearest])])
    return [*units, [another_router(draw), ours("drop extension if exists vector cascade")]]


@scenario(3)
def inherited_rows(draw: Draw, table: Table) -> list[Unit]:
    """A trigger creates a child for each group of rows. Other routers then read, change and alter them through the parent."""
    need(draw.schema.may_copy_ids(table))
    wrapping, groups = new_wrapping(draw), draw.one([2, 3, 7])
    schema = wrapping.schema
    parent, window = f"{schema}.parent", draw.old_rows(table, 40)
    route = (
        f"declare child text := '{schema}.child' || new.part; begin if to_regclass(child) is null then "
        f"execute format('create table %s (own int default 1, check (part = %s){draw.maybe(', primary key (id, part)')}) "
        f"inherits ({parent})', child, new.part); end if; "
        "execute format('insert into %s select ($1).*', child) using new; return null; end"
    )
    wrapping.definitions += [
        f"create table {parent} (id bigint not null, part int, v int default 0)",
        f"create function {schema}.route() returns trigger language plpgsql {MAY_EXPORT} as $$ {route} $$",
        f"create trigger route before insert on {parent} for each row execute function {schema}.route()",
    ]

    part = draw.random.randrange(groups)
    fill = f"insert into {parent} select distinct id, abs(id) % {groups} from {table.name} t where {window.condition()}"
    changes = [
        f"update {parent} set v = v + 1 where part = {part}",
        f"update {parent} p set v = o.part from {parent} o where o.id = p.id + 1",
        f"delete from {parent} where part <> {part} and id % 3 = 0",
        f"alter table {parent} add w int default 5, add check (v >= 0)",
        f"alter table {parent} alter v type bigint",
        f"truncate only {parent}",
    ]
    shown = listed(["tableoid::regclass::text", "id", "v"], f"{parent}{draw.maybe(f' where part >= {part}')}")
    later = [[another_router(draw), change, another_router(draw), shown] for change in draw.some(changes, 3)]
    define, drop = around(draw, table, wrapping)
    return [define, [another_router(draw), shown, another_router(draw), fill], *later, drop]


@dataclass(frozen=True)
class Named:
    """A kind of object that is found through the search path."""

    kind: str
    # It follows CREATE, the kind and the name.
    definition: str
    # A statement that names the object `x`, and returns the {n} of its definition.
    use: str


NAMED = [
    Named("table", "as select {n} as n", "select n from x"),
    Named("table", "(n int default {n})", "insert into x default values returning n"),
    Named("view", "as select {n} as n", "select n from x"),
    Named("sequence", "start {n}000000", "select nextval('x') / 1000000"),
    Named("type", "as enum ('{n}')", "select enum_first(null::x)::text"),
    Named("domain", "as varchar({n})", "select length('abc'::x)"),
    Named("function", "(int) returns int return {n}", "select x(1)"),
    Named("function", "({argument}) returns int language plpgsql as 'begin return {n}; end'", "select x(1)"),
]


@scenario(4)
def changed_name(draw: Draw, table: Table) -> list[Unit]:
    """One router changes what a name means, and others use the name at once. One of them has used it before."""
    named, wrapping, front, aside = draw.one(NAMED), new_wrapping(draw), draw.name("n"), draw.name("n")
    kind, path = named.kind, f"set search_path = {front}, {wrapping.schema}"

    def create(name: str) -> str:
        return f"create {kind} {name} {named.definition.format(n=2, argument='int')}"

    new_front, elsewhere = f"create schema {front}", [f"create schema {aside}", create(f"{aside}.x")]
    before, change = draw.one(
        [
            ([], [new_front, create(f"{front}.x")]),
            ([new_front], [create(f"{front}.x")]),
            ([new_front, create(f"{front}.y")], [f"alter {kind} {front}.y rename to x"]),
            ([new_front, *elsewhere], [f"alter {kind} {aside}.x set schema {front}"]),
            (elsewhere, [f"alter schema {aside} rename to {front}"]),
            ([new_front, create(f"{front}.x")], [f"drop {kind} {front}.x"]),
        ]
    )

    use = named.use
    if draw.chance(0.8):
        wrapping.definitions += [path, f"create {kind} {wrapping.schema}.x {named.definition.format(n=1, argument='numeric')}"]
        if use.startswith("select") and draw.chance(0.3):
            wrapping.volatility = "volatile"
            use = wrap_query(draw, wrapping, as_lines(use))
    uses = [path, *draw.one([[use], [use], ["begin", use, "commit"], [f"prepare q as {use}", "execute q"]])]

    definer, user, newcomer = (another_router(draw) for _ in range(3))
    return [
        [definer, *atomic([*wrapping.definitions, *before]), user, *uses],
        [definer, *atomic(change), user, *uses, newcomer, *uses],
        [another_router(draw), f"drop schema if exists {front}, {aside}, {wrapping.schema} cascade"],
    ]


def lasting_wrappers(draw: Draw) -> Unit:
    """Leaves views over a query of each table, plain and wrapped, whose rows a restored dump must reproduce."""
    wrapping = new_wrapping(draw)
    for table in draw.schema.tables:
        for rows in wrap_any_query(draw, table, wrapping):
            wrapping.view(draw, rows)
    return atomic(wrapping.definitions)
