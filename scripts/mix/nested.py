"""Nested transactions that remove parents, with foreign keys and triggers, at every isolation level.

The other generators rarely bring all of these together, so each seed has this scenario once.
"""

from .draw import Draw, Features
from .routines import MAY_EXPORT
from .script import Unit, listed
from .sessions import LEVELS, another_router, atomic, session

PARENTS = 12
ACTIONS = ["no action", "restrict", "cascade", "set null"]

# Each nests a statement in its transaction. The transaction goes on even if the statement violates a constraint.
nesting: Features[[str], list[str]] = Features()


@nesting(3)
def undone_savepoint(draw: Draw, statement: str) -> list[str]:
    name = draw.name("s")
    return [f"savepoint {name}", statement, f"rollback to {name}", *[f"release {name}"] * draw.chance(0.5)]


@nesting(2)
def handled_violation(draw: Draw, statement: str) -> list[str]:
    failure = draw.maybe("raise check_violation;", 0.3)
    return [f"do $$ begin {statement}; {failure} exception when integrity_constraint_violation then null; end $$"]


@nesting(2)
def undone_handler(draw: Draw, statement: str) -> list[str]:
    return undone_savepoint(draw, *handled_violation(draw, statement))


def definitions(draw: Draw, parent: str, child: str, log: str) -> list[str]:
    """Every second parent has a child, and the triggers write to the log."""
    actions = f"on delete {draw.one(ACTIONS)} on update {draw.one(ACTIONS)}"
    body = f"begin insert into {log} values (tg_table_name || ' ' || tg_op, old.id); return coalesce(new, old); end"
    # A cascade into rows that may not leave their region cannot fire triggers.
    triggered = [parent, *[child] * (draw.chance(0.5) and not draw.schema.is_restricted)]
    return [
        f"create table {parent} (id int primary key, code int unique)",
        f"create table {child} (id int primary key, code int references {parent} (code) {actions})",
        *[f"create index on {child} (code)"] * draw.chance(0.5),
        f"create table {log} (op text, id int)",
        f"insert into {parent} select n, n from generate_series(1, {PARENTS}) n",
        f"insert into {child} select n, n from generate_series(2, {PARENTS}, 2) n",
        f"create function {log}() returns trigger language plpgsql {MAY_EXPORT} as $$ {body} $$",
        *(
            f"create trigger note {draw.one(['before', 'after'])} update or delete on {table} "
            f"for each {draw.one(['row', 'row', 'statement'])} execute function {log}()"
            for table in triggered
        ),
    ]


def nested_removals(draw: Draw) -> list[Unit]:
    """The first unit creates the tables, and the last one drops them."""
    parent, child, log = draw.name("t"), draw.name("t"), draw.name("a")

    def removal() -> str:
        change = draw.one([f"delete from {parent}", f"update {parent} set code = code + {PARENTS}"])
        return f"{change} where id = {draw.random.randint(1, PARENTS)}"

    def transaction(level: str) -> Unit:
        steps = [nesting.draw(draw, removal()) for _ in range(draw.random.randint(1, 3))]
        steps.insert(draw.random.randint(0, len(steps)), undone_savepoint(draw, removal()))
        shown = [listed(["id", "code"], parent), listed(["id", "code"], child), listed(["op", "id"], log)]
        return [*session(draw, level), "begin", *(line for step in steps for line in step), *shown, "commit"]

    return [
        [another_router(draw), *atomic(definitions(draw, parent, child, log))],
        *map(transaction, draw.random.sample(LEVELS, len(LEVELS))),
        [another_router(draw), *atomic([f"drop table {child}, {parent}, {log}", f"drop function {log}"])],
    ]
