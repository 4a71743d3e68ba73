"""Statements that write rows, into a table or through a view.

Whether one succeeds must not depend on the order of its rows. So where a key is checked row by row, a statement of several rows
gives it either one constant, or values that none of these rows gives up.
"""

from dataclasses import dataclass, field

from .draw import Draw, Features, Window, need
from .model import Column, Table
from .queries import FETCHED_ROWS_MAX, search, searchable
from .script import SEVERAL_ROWS, may, ours, theirs

Values = dict[str, str]
LITERAL_ROWS_MAX = 8
# PostgreSQL 15.20 refuses an upsert that meets a row which its view hides, and 15.18 does not. With this, all do.
MUST_BE_SHOWN = (
    "create function must_be_shown(is_shown bool) returns bool language plpgsql as "
    "$$ begin if not is_shown then raise sqlstate '55000'; end if; return true; end $$"
)


@dataclass
class Target:
    """A table, or a view of it."""

    name: str
    table: Table
    columns: list[Column]
    predicates: list[str] = field(default_factory=list)

    @property
    def is_view(self) -> bool:
        return self.name != self.table.name

    def has(self, names: list[str]) -> bool:
        return set(names) <= {column.name for column in self.columns}


write: Features[[Target], list[str]] = Features()
# Each gives the SET of an update of the rows `t` within a window.
assignment: Features[[Target, Window], Values] = Features()


def whole(table: Table) -> Target:
    return Target(table.name, table, [table.column(name) for name in table.shown])


def draw_target(draw: Draw, table: Table) -> Target:
    views = [view for view in draw.schema.views if view.table == table.name and view.kind == "writable"]
    if not views or draw.chance(0.6):
        return whole(table)
    view = draw.one(views)
    draw.used.append("writable_view")
    return Target(view.name, table, [table.column(name) for name in view.columns], view.predicates)


def parent_id(table: Table, n: str) -> str:
    """Its period is a multiple of those of `tenant` and `land`, so that parent and child agree in these."""
    period = table.column("parent_id").period
    if not table.foreign_key:
        return f"(({n}) % {period})::int"
    key = table.foreign_key
    own = ", ".join([f"({n}) % {period}", *(table.column(name).type.value(n) for name in key.shared)])
    parents = f"select {', '.join(['id', *key.shared])} from {key.parent} where id < {period}"
    return f"case when ({own}) in ({parents}) then (({n}) % {period})::int end"


def row(target: Target, n: str, shift: int = 0) -> Values:
    """The row with the id `n`. Its drawn columns have the values of the number `n + shift`."""
    shifted = f"{n} + {shift}" if shift else n
    values = {column.name: column.value(shifted if column.is_drawn else n) for column in target.columns if column.is_written}
    return values | {"parent_id": parent_id(target.table, n)} | target.table.placing(values["id"], values["land"])


def series(window: Window, values: Values) -> str:
    return f"select {', '.join(values.values())} from generate_series({window.first}, {window.last}) n"


def rows(draw: Draw, target: Target, window: Window, shift: int = 0) -> str:
    """What follows the target of an INSERT."""
    values = row(target, "n", shift)
    if window.size > LITERAL_ROWS_MAX or draw.chance(0.2):
        return f"({', '.join(values)}) {series(window, values)}"
    tuples = [f"({', '.join(row(target, str(n), shift).values())})" for n in range(window.first, window.last + 1)]
    return f"({', '.join(values)}) values {', '.join(tuples)}"


def finish(draw: Draw, target: Target, window: Window, statement: str) -> list[str]:
    if window.size <= FETCHED_ROWS_MAX and draw.chance(0.4):
        statement += f" returning {', '.join(f't.{column.name}' for column in target.columns)}"
    return [f"{SEVERAL_ROWS} {statement}" if window.size > 1 or not target.table.checks_of("id") else statement]


def some_old_rows(draw: Draw, table: Table) -> Window:
    """Rows of which the table may have the first ones."""
    window = draw.old_rows(table)
    first = draw.one([window.first, max(0, table.next_id - window.size // 2)])
    table.next_id = max(table.next_id, first + window.size)
    return Window(first, first + window.size - 1)


def set_list(values: Values) -> str:
    return ", ".join(f"{name} = {value}" for name, value in values.items())


def drawn_columns(target: Target) -> list[Column]:
    return [column for column in target.columns if column.is_drawn]


@assignment(4)
def set_plain_columns(draw: Draw, target: Target, window: Window) -> Values:
    columns = draw.some([column for column in drawn_columns(target) if not target.table.checks_of(column.name)], 3)
    return {column.name: column.value(f"t.id + {draw.number(target.table)}") for column in columns}


@assignment(2)
def set_fresh_key(draw: Draw, target: Target, window: Window) -> Values:
    column = draw.one(column for column in drawn_columns(target) if target.table.checks_of(column.name))
    return {column.name: column.value(f"t.id + {draw.fresh_shift(window)}")}


@assignment(1)
def set_constant(draw: Draw, target: Target, window: Window) -> Values:
    column = draw.one(drawn_columns(target))
    return {column.name: draw.one([column.value(draw.number(target.table)), "null", "default"])}


@assignment(3)
def swap_deferrable_keys(draw: Draw, target: Target, window: Window) -> Values:
    table = target.table
    column = draw.one(c for c in target.columns if (c.is_drawn or c.name == "id") and table.checks_of(c.name) == {"deferrable"})
    value = column.value(f"{window.first + window.last} - t.id")
    table.next_id = max(table.next_id, window.last + 1)
    return {column.name: value} | (table.placing(value, "t.land") if column.name == "id" else {})


@assignment(1.5)
def set_id(draw: Draw, target: Target, window: Window) -> Values:
    need(window.size <= draw.rows_max)
    target.table.next_id = max(target.table.next_id, window.last + 1)
    id = f"t.id + {draw.new_rows(target.table, window.size).first - window.first}"
    return {"id": id} | target.table.placing(id, "t.land")


@assignment(1.5)
def set_land(draw: Draw, target: Target, window: Window) -> Values:
    """It moves rows between regions and partitions."""
    land = draw.one(["'DE'", "'US'", "'FR'", "'CA'"])
    return {"land": land} | target.table.placing("t.id", land)


@assignment(1)
def set_tenant(draw: Draw, target: Target, window: Window) -> Values:
    return {"tenant": str(draw.random.randrange(-1, 7))}


@assignment(1)
def set_parent(draw: Draw, target: Target, window: Window) -> Values:
    return {"parent_id": draw.one([parent_id(target.table, "t.id + 28"), "null", str(draw.random.randrange(30))])}


@write(5)
def insert(draw: Draw, target: Target) -> list[str]:
    window = draw.new_rows(target.table)
    return finish(draw, target, window, f"insert into {target.name} as t {rows(draw, target, window)}")


@write(2)
def insert_with_a_wrong_row(draw: Draw, target: Target) -> list[str]:
    """One value is that of an older row, or NULL, or negative."""
    table = target.table
    old = draw.number(table)
    keys = [(c.name, c.value(old)) for c in drawn_columns(target) if table.checks_of(c.name)]
    name, wrong = draw.one([*keys * 3, ("tenant", "null"), ("tenant", "-1"), ("parent_id", "-1")])

    window = draw.new_rows(table)
    values = row(target, "n")
    values[name] = f"case when n = {draw.random.randint(window.first, window.last)} then {wrong} else {values[name]} end"
    return finish(draw, target, window, f"insert into {target.name} as t ({', '.join(values)}) {series(window, values)}")


@write(2)
def insert_again(draw: Draw, target: Target) -> list[str]:
    window = some_old_rows(draw, target.table)
    values = rows(draw, target, window, draw.one([0, draw.fresh_shift(window)]))
    is_deferrable = any(index.check == "deferrable" for index in target.table.indexes)
    conflict = draw.maybe(" on conflict do nothing", 0.1 if is_deferrable else 0.7)
    lines = finish(draw, target, window, f"insert into {target.name} as t {values}{conflict}")
    # PostgreSQL refuses a deferrable arbiter only when a row gets as far as that index.
    return [may("55000", line) for line in lines] if conflict and is_deferrable else lines


@write(4)
def upsert(draw: Draw, target: Target) -> list[str]:
    index = draw.one(index for index in target.table.indexes if index.arbiter and target.has(index.columns))
    plain = [column.name for column in drawn_columns(target) if not target.table.checks_of(column.name)]

    window = some_old_rows(draw, target.table)
    shift = draw.fresh_shift(window) if "id" in index.columns and not target.table.column(index.columns[0]).is_drawn else 0
    values = {name: f"excluded.{name}" for name in plain} | {"parent_id": "null"}
    condition = draw.maybe("t.id % 3 <> 0")
    if target.is_view:
        is_shown = " and ".join(f"t.{predicate}" for predicate in target.predicates)
        condition = f"{theirs(f'case when must_be_shown({is_shown}) then')} {condition or 'true'} {theirs('end')}"
    action = "nothing" if draw.chance(0.2) else f"update set {set_list(values)}{condition and ' where '}{condition}"
    statement = f"insert into {target.name} as t {rows(draw, target, window, shift)} on conflict {index.arbiter} do {action}"
    lines = finish(draw, target, window, statement)
    # A deferrable key over the same columns is an arbiter too.
    twins = [other for other in target.table.indexes if set(other.columns) == set(index.columns)]
    return [may("55000", line) for line in lines] if any(twin.check == "deferrable" for twin in twins) else lines


def chosen_rows(draw: Draw, target: Target) -> tuple[Window, str]:
    """A condition, and a window that holds all its rows."""
    table = target.table
    window = draw.old_rows(table)
    indexes = [index for index in searchable(table) if target.has(index.columns)]
    if indexes and draw.chance(0.3):
        index = draw.one(indexes)
        return Window(0, table.next_id + 1), search(draw, table, index, "" if index.searches else "{k} = {v}")

    other = draw.one(draw.schema.tables).name
    return window, window.condition() + draw.one(["", "", "", " and t.id % 3 = 0", f" and t.id in (select id from {other})"])


@write(6)
def update(draw: Draw, target: Target) -> list[str]:
    window, condition = chosen_rows(draw, target)
    values = assignment.draw(draw, target, window)
    return finish(draw, target, window, f"update {target.name} t set {set_list(values)} where {condition}")


@write(1)
def returning_old(draw: Draw, target: Target) -> list[str]:
    """PostgreSQL 15 has no name for the old row, so it shows the new values of columns that stay the same."""
    window, changed = draw.old_rows(target.table), set_plain_columns(draw, target, Window(0, 0))
    need(window.size <= FETCHED_ROWS_MAX)
    kept = ", ".join(ours(f"old.{name}") + theirs(f"t.{name}") for name in ("id", "tenant") if target.has([name]))
    update = f"update {target.name} t set {set_list(changed)} where {window.condition()}"
    return [f"{SEVERAL_ROWS} {update} returning t.id, {kept}"]


@write(1)
def update_by_xmin(draw: Draw, target: Target) -> list[str]:
    """Naming xmin gives the table one more generated column for this statement, which everything else must pass over."""
    need(not target.is_view)
    window, condition = chosen_rows(draw, target)
    values = set_list(assignment.draw(draw, target, window))
    return finish(draw, target, window, f"update {target.name} t set {values} where ({condition}) and t.xmin is not null")


@write(2)
def delete(draw: Draw, target: Target) -> list[str]:
    window, condition = chosen_rows(draw, target)
    return finish(draw, target, window, f"delete from {target.name} t where {condition}")


@write(2)
def merge(draw: Draw, target: Target) -> list[str]:
    need(not target.is_view)
    changed = set_plain_columns(draw, target, Window(0, 0))
    window = some_old_rows(draw, target.table)
    values = row(target, "n", draw.fresh_shift(window))
    clauses = [
        draw.maybe("when matched and n % 4 = 0 then delete"),
        f"when matched then update set {set_list(changed)}",
        draw.maybe(f"when not matched then insert ({', '.join(values)}) values ({', '.join(values.values())})", 0.8),
    ]
    source = f"generate_series({window.first}, {window.last}) n"
    return [f"{SEVERAL_ROWS} merge into {target.name} t using {source} on t.id = n {' '.join(clauses)}"]


@write(2)
def copy(draw: Draw, target: Target) -> list[str]:
    need(not target.is_view)
    formats = ["text", "csv", *["binary"] * (not any(column.type.has_own_oid for column in target.columns))]
    values = row(target, "n")
    source = series(draw.new_rows(target.table), values)
    return [f"{SEVERAL_ROWS} \\copy {target.name} ({', '.join(values)}) (format {draw.one(formats)}) from {source}"]


@write(1)
def write_in_with(draw: Draw, target: Target) -> list[str]:
    """Deletes rows, and inserts as many others."""
    need(draw.schema.may_copy_ids(target.table))
    window = draw.old_rows(target.table)
    target.table.next_id = max(target.table.next_id, window.last + 1)
    new = draw.new_rows(target.table, window.size)
    values = row(target, f"n + {new.first - window.first}", draw.fresh_shift(new))
    gone = f"delete from {target.name} t where {window.condition()} returning id::int n"
    again = f"insert into {target.name} ({', '.join(values)}) select {', '.join(values.values())} from gone"
    return [f"{SEVERAL_ROWS} with gone as ({gone}) {again}"]


@write(0.5)
def copy_deleted_rows(draw: Draw, target: Target) -> list[str]:
    window = draw.old_rows(target.table)
    return [f"{SEVERAL_ROWS} copy (delete from {target.name} t where {window.condition()} returning id, mark) to stdout"]


@write(0.5)
def insert_as_replica(draw: Draw, target: Target) -> list[str]:
    """PostgreSQL would not check deferrable keys either, so the rows have fresh ones."""
    need(not target.table.needs_parent)
    window = draw.new_rows(target.table)
    statement = f"{SEVERAL_ROWS} insert into {target.name} {rows(draw, target, window, draw.fresh_shift(window))}"
    return ["set session_replication_role = replica", statement, "reset session_replication_role"]


@write(0.3)
def truncate(draw: Draw, target: Target) -> list[str]:
    name = draw.one([target.table.name, *(part.name for part in target.table.partitions)])
    return [f"truncate {name}{draw.maybe(' cascade')}"]
