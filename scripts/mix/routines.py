"""Functions, DO and triggers. Each feature makes the routines that it needs.

Triggers write into tables of their own, and what they leave there does not depend on the order of the rows.
"""

from collections.abc import Sequence

from .changes import change, create_index
from .datatypes import BIGINT
from .draw import Draw, need
from .model import Column, Index, Table
from .queries import query
from .script import SEVERAL_ROWS, ours
from .wrappers import Expression, Wrapping, wrap_expression
from .writes import Target, write

# In PostgreSQL, the time of a trigger that counts grows with the square of a statement's rows.
TRIGGERED_ROWS_MAX = 3_000
MAY_EXPORT = ours("set meridian.may_export = on")


# Only indexes and generated columns run these without a session.
EXTENDED_BODIES = [
    "language plpgsql as $$ begin return (select sum(v) from unnest(array[n, n, n, 1]) v); end $$",
    "language plpgsql as $$ begin return case when n < 0 then 2 - SELF(-n) else n * 3 + 1 end; end $$",
    "language sql as 'with recursive r (k) as (select 0 union all select k + 1 from r where k < 3) select max(k) * n + 1 from r'",
]


def pure_function(draw: Draw, more_bodies: Sequence[str] = ()) -> tuple[str, list[str]]:
    """The name of a function that keeps numbers apart, and the definitions of it and of the functions that it calls."""
    name = f"public.{draw.unordered_name('f')}"
    body = draw.one(
        [
            "language sql as 'select n * 3 + 1'",
            "language sql return n * 3 + 1",
            "language plpgsql as $$ declare sum bigint := 1; begin for i in 1..3 loop sum := sum + n; end loop; return sum; end $$",
            *more_bodies,
        ]
    ).replace("SELF", name)
    create = f"create function {name}(n bigint) returns bigint immutable{draw.maybe(' strict')} {body}"
    wrapping = Wrapping("public", "immutable", definitions=[create])
    if draw.chance(0.6):
        name = wrap_expression(draw, wrapping, Expression(f"{name}(n)", "bigint", {"n": "bigint"})).removesuffix("(n)")
    return name, wrapping.definitions


@change(1)
def function_of_row_type(draw: Draw, table: Table) -> list[str]:
    """pg_dump puts the table before this function, and so before some of the functions that the table needs."""
    return [f"create function {draw.unordered_name('f')}(t {table.name}) returns bigint language sql as 'select t.id'"]


@change(1)
def index_by_function(draw: Draw, table: Table) -> list[str]:
    name, create = pure_function(draw, EXTENDED_BODIES)
    return [*create, *create_index(table, Index(draw.name("i"), ["id"], f"{name}({{v}})"), f"({name}(id))")]


@change(0.7)
def check_by_function(draw: Draw, table: Table) -> list[str]:
    (name, create), check = pure_function(draw), draw.name("k")
    table.checks.append(check)
    return [*create, f"alter table {table.name} add constraint {check} check ({name}(tenant) > 0)"]


@change(0.7)
def generated_by_function(draw: Draw, table: Table) -> list[str]:
    name, create = pure_function(draw, EXTENDED_BODIES)
    table.columns.append(column := Column(draw.name("g"), BIGINT, f"generated always as ({name}(id)) stored", is_written=False))
    return [*create, f"alter table {table.name} add {column.definition.removeprefix(', ')}"]


def add_trigger(draw: Draw, table: Table, head: str, body: str, options: str = MAY_EXPORT) -> list[str]:
    """`head` is CREATE TRIGGER up to EXECUTE, with places for the {name} and the {table}."""
    need(draw.rows_max <= TRIGGERED_ROWS_MAX)
    # A cascade into rows that may not leave their region cannot fire triggers.
    need(not draw.schema.is_restricted or not (table.foreign_key or table.needs_parent))

    function, name = draw.name("f"), draw.name("r")
    table.triggers.append(name)
    return [
        f"create function {function}() returns trigger language plpgsql {options} as $$ begin {body} end $$",
        f"{head.format(name=name, table=table.name)} execute function {function}()",
    ]


def with_log(draw: Draw, name: str, definition: str, lines: list[str]) -> list[str]:
    draw.schema.logs.append(name)
    return [f"create table {name} {definition}", *lines]


@change(1.5)
def before_trigger(draw: Draw, table: Table) -> list[str]:
    """It skips rows only without partitions, where no UPDATE is an INSERT too."""
    column = Column(draw.name("b"), BIGINT, is_written=False)
    skip = "" if table.partitions else draw.maybe("if tg_op = 'INSERT' and new.id % 11 = 3 then return null; end if; ")
    body = f"{skip}new.{column.name} := new.id * 2 + new.tenant; return new;"
    lines = add_trigger(draw, table, "create trigger {name} before insert or update on {table} for each row", body, "")
    table.columns.append(column)
    return [f"alter table {table.name} add {column.definition.removeprefix(', ')}", *lines]


@change(2)
def audit_trigger(draw: Draw, table: Table) -> list[str]:
    head = draw.one(
        [
            "create trigger {name} after insert or update or delete on {table} for each row",
            "create trigger {name} after update of tenant, land on {table} for each row",
            "create trigger {name} after update on {table} for each row when (old.id <> new.id or old.land <> new.land)",
            "create constraint trigger {name} after insert or delete on {table} initially deferred for each row",
        ]
    )
    log = draw.name("a")
    body = f"insert into {log} values (tg_op, coalesce(new.id, old.id), old.tenant); return null;"
    return with_log(draw, log, "(op text, id bigint, tenant int)", add_trigger(draw, table, head, body))


@change(2)
def audit_trigger_at_home(draw: Draw, table: Table) -> list[str]:
    """It copies the markers, which must stay in the region of their rows."""
    need(draw.schema.is_restricted and not table.partitions and table.locality.home != "anywhere")
    log, head = draw.name("a"), "create trigger {name} after insert or delete on {table} for each row"
    body = (
        f"insert into {log} (op, id, mark) values (tg_op, coalesce(new.id, old.id), coalesce(new.mark, old.mark)); return null;"
    )
    definition = f"(op text, id bigint, mark text) {ours('locality regional by row')}"
    return with_log(draw, log, definition, add_trigger(draw, table, head, body, ""))


@change(1)
def counting_trigger(draw: Draw, table: Table) -> list[str]:
    log, head = draw.name("a"), "create trigger {name} after insert or delete on {table} for each row"
    body = f"update {log} set id = id + case tg_op when 'INSERT' then 1 else -1 end where op = 'count'; return null;"
    lines = add_trigger(draw, table, head, body)
    return with_log(draw, log, "(op text primary key, id bigint)", [f"insert into {log} values ('count', 0)", *lines])


@change(1)
def transition_table(draw: Draw, table: Table) -> list[str]:
    """PostgreSQL 15 leaves a row that moves to another partition out of some of these."""
    need(not table.partitions)
    event, age = draw.one([("insert", "new"), ("update", "new"), ("update", "old"), ("delete", "old")])
    head = f"create trigger {{name}} after {event} on {{table}} referencing {age} table as changed for each statement"
    log = draw.name("a")
    body = f"insert into {log} select tg_op, id from changed; return null;"
    return with_log(draw, log, "(op text, id bigint)", add_trigger(draw, table, head, body))


@change(0.7)
def drop_or_switch_trigger(draw: Draw, table: Table) -> list[str]:
    name = draw.one(table.triggers)
    if draw.chance(0.5):
        return [f"alter table {table.name} {draw.one(['enable', 'disable'])} trigger {name}"]
    table.triggers.remove(name)
    return [f"drop trigger {name} on {table.name}"]


@query(3)
def read_log(draw: Draw, table: Table) -> list[str]:
    return [f"select op, count(*), sum(id) from {draw.one(draw.schema.logs)} group by op"]


def can_create(draw: Draw) -> bool:
    """A role with row security may create nothing in `public`."""
    return not any(table.has_row_security for table in draw.schema.tables)


def temporary_or_lasting(draw: Draw) -> str:
    return ("" if can_create(draw) and draw.chance(0.7) else "pg_temp.") + draw.name("f")


@query(1)
def function_that_reads(draw: Draw, table: Table) -> list[str]:
    name, rows = temporary_or_lasting(draw), f"select count(*) from {table.name} where id = n"
    body = draw.one([f"language sql as '{rows}'", f"language plpgsql as $$ begin return ({rows}); end $$"])
    window = draw.old_rows(table, 40)
    return [
        f"create or replace function {name}(n bigint) returns bigint {draw.one(['stable', 'volatile'])} {body}",
        f"select t.id, {name}(t.parent_id) from {table.name} t where {window.condition()} and {name}(t.id + 1) > 0",
        f"drop function {name}",
    ]


@query(1)
def function_of_rows(draw: Draw, table: Table) -> list[str]:
    name, window = temporary_or_lasting(draw), draw.old_rows(table)
    rows = f"select * from {table.name} where id between low and high"
    body = draw.one(
        [
            f"language sql as '{rows}'",
            f"language plpgsql as $$ begin return query {rows}; end $$",
            f"language plpgsql as $$ declare r {table.name}; begin for r in {rows} loop return next r; end loop; end $$",
        ]
    )
    return [
        f"create or replace function {name}(low bigint, high bigint) returns setof {table.name} stable {body}",
        f"select tenant, count(*), sum(id), max(mark) from {name}({window.first}, high => {window.last}) group by tenant",
        f"drop function {name}",
    ]


@write(2)
def write_in_block(draw: Draw, target: Target) -> list[str]:
    """Any other write, as a statement of DO. A handler takes all errors, because either of two wrong rows may be met first."""
    # The other write changes the model before it is known to suit, which only leaves some ids unused.
    [line, *more] = write.draw(draw, target)
    need(not more and not any(word in line for word in ("returning", "copy ", "$", "/*may ")))

    statement = line.removeprefix(SEVERAL_ROWS).strip()
    if draw.chance(0.3):
        statement = f"execute $statement${statement}$statement$"
    handler = draw.maybe(" exception when deadlock_detected then raise; when others then null;")
    return [f"{SEVERAL_ROWS} do $$ begin {statement};{handler} end $$"]
