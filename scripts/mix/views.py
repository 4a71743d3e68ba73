"""Views of each kind, over a table or over another view of it."""

from .draw import Draw, Features
from .model import Table, View
from .tables import PREDICATES, if_placement_allows
from .wrappers import Wrapping, wrap_query

view_kind: Features[[Table], list[str]] = Features()


def source(draw: Draw, table: Table, *kinds: str) -> tuple[str, list[str]]:
    """The table or a view of it, and some of its columns."""
    views = [(view.name, view.columns) for view in draw.schema.views if view.table == table.name and view.kind in kinds]
    name, columns = draw.one([(table.name, table.shown), *views])
    return name, [
        column for column in columns if not table.column(column).is_drawn or draw.chance(0.5) or table.checks_of(column)
    ]


@view_kind(3)
def writable_view(draw: Draw, table: Table) -> list[str]:
    below, columns = source(draw, table, "writable")
    predicates = [draw.one(PREDICATES), *(it for view in draw.schema.views if view.name == below for it in view.predicates)]
    draw.schema.views.append(view := View(draw.name("v"), table.name, columns, "writable", predicates))
    options = draw.one(["", "", " with (security_barrier)", " with (security_invoker)"])
    check = draw.one(["", "", "", " with local check option", " with cascaded check option"])
    return [f"create view {view.name}{options} as select {', '.join(columns)} from {below} where {predicates[0]}{check}"]


def view_query(draw: Draw, table: Table) -> tuple[str, list[str]]:
    below, columns = source(draw, table, "writable", "read only")
    names, other = ", ".join(f"t.{name}" for name in columns), draw.one(draw.schema.tables).name
    return draw.one(
        [
            (f"select {names} from {below} t", columns),
            (f"select {names} from {below} t where exists (select from {other} o where o.id = t.id + 1)", columns),
            (
                f"select min(id) id, tenant, land, max(mark) mark from {below} group by tenant, land",
                ["id", "tenant", "land", "mark"],
            ),
        ]
    )


@view_kind(1)
def read_only_view(draw: Draw, table: Table) -> list[str]:
    query, columns = view_query(draw, table)
    draw.schema.views.append(view := View(draw.name("v"), table.name, columns, "read only"))
    return [f"create view {view.name} as {query}"]


@view_kind(0.5)
def recursive_view(draw: Draw, table: Table) -> list[str]:
    """The first rows, and their parents."""
    columns = ["id", "tenant", "land", "mark", "parent_id"]
    draw.schema.views.append(view := View(draw.name("v"), table.name, columns, "read only"))
    rows = f"select {', '.join(f't.{name}' for name in columns)} from {table.name} t"
    query = f"{rows} where id between 20 and 60 union {rows} join {view.name} child on t.id = child.parent_id"
    return [f"create recursive view {view.name} ({', '.join(columns)}) as {query}"]


@view_kind(2)
def materialized_wrapper(draw: Draw, table: Table) -> list[str]:
    """Its names are qualified, because a restore refreshes it without a search path."""
    wrapping = Wrapping("public")
    rows = f"select id || ' ' || mark as line from public.{table.name} where id < 500 and {draw.one(PREDICATES)}"
    query = (
        f"select split_part(line, ' ', 1)::bigint id, split_part(line, ' ', 2) mark from ({wrap_query(draw, wrapping, rows)}) w"
    )
    draw.schema.views.append(view := View(draw.name("m"), table.name, ["id", "mark"], "materialized"))
    create = f"create materialized view {view.name} as {query}"
    lines = draw.one([[create], [f"{create} with no data", f"refresh materialized view {view.name}"]])
    return [*wrapping.definitions, *(if_placement_allows(draw, line) for line in lines)]


@view_kind(3)
def materialized_view(draw: Draw, table: Table) -> list[str]:
    query, columns = view_query(draw, table)
    draw.schema.views.append(view := View(draw.name("m"), table.name, columns, "materialized", has_unique_index=draw.chance(0.3)))
    index = f"create {'unique ' * view.has_unique_index}index {draw.name('i')} on {view.name} (id)"
    return [if_placement_allows(draw, f"create materialized view {view.name} as {query}"), index]
