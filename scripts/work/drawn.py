"""Draws selective statements over `things`. A case depends on the seed and its number alone."""

from collections.abc import Callable, Iterable
from random import Random

from . import things
from .case import Case, Exemption
from .check import Checker
from .conditions import Draw, joined, selective
from .things import COLUMNS, GROUPS, LAYOUTS, ROWS, ZONES, Layout

SCHEMA = "drawn"
MARKED = "select id, mark from things where mark <> 0"


def direction(draw: Draw) -> str:
    return draw.shapes.choice(["", " desc"])


def first_rows(draw: Draw) -> str:
    """An order without ties, which an index has at least in part, and a limit."""
    way, name = direction(draw), draw.shapes.choice(COLUMNS).name
    keys = f"t.id{way}" if name == "id" else f"t.{name}{way}, t.id{draw.shapes.choice([way, way, direction(draw)])}"
    offset = f" offset {draw.integer(0, 10)}" if draw.shapes.random() < 0.2 else ""
    return f"order by {keys} limit {draw.integer(1, 20)}{offset}"


def rows(draw: Draw) -> str:
    shown = draw.shapes.choice(["t.id", "t.id, t.free, t.label", "count(*)", "count(*), sum(t.free), max(t.placed)"])
    return f"select {shown} from things t where {selective(draw)}"


def sorted_rows(draw: Draw) -> str:
    return f"select t.id, t.free from things t where {selective(draw)} order by t.free, t.id limit 5"


def locked(draw: Draw) -> str:
    return (
        f"select t.id from things t where {selective(draw)} for {draw.shapes.choice(['update', 'share', 'update skip locked'])}"
    )


def top(draw: Draw) -> str:
    source = draw.shapes.choice(
        [
            "t.id, t.free from things t",
            "t.id, u.free from things t left join things u on u.id = t.big",
            "t.id, u.free from things t join things u on u.id = t.team",
            "t.id, (select count(*) from things u where u.small = t.id) from things t",
            "t.id from (select * from things union all select * from things) t",
        ]
    )
    return f"select {source} {first_rows(draw)}"


def top_under_filter(draw: Draw) -> str:
    return f"select t.id from things t where t.free = {draw.integer(0, 36)} {first_rows(draw)}"


def next_page(draw: Draw) -> str:
    (column, type), way = draw.column(), direction(draw)
    beyond = "<" if way else ">"
    if draw.shapes.random() < 0.4:
        condition, keys = f"(t.team, t.place) {beyond} {draw.pair()}", f"t.team{way}, t.place{way}"
    else:
        condition = f"t.{column.name} {beyond} {draw.at(column, type, draw.rank(column))}"
        keys = f"t.{column.name}{way}, t.id{way}"
    return f"select t.id, t.free from things t where {condition} order by {keys} limit 10"


def first_groups(draw: Draw) -> str:
    name = draw.shapes.choice(["team", "small", "label"])
    return f"select {name}, count(*) from things group by {name} order by {name}{direction(draw)} limit {draw.integer(1, 5)}"


def extreme(draw: Draw) -> str:
    (column, type), function = draw.column(), draw.shapes.choice(["min", "max"])
    if draw.shapes.random() < 0.5:
        return f"select {function}({column.name}), max({draw.shapes.choice(COLUMNS).name}) from things"
    bound = f"{draw.shapes.choice(['<', '>='])} {draw.at(column, type, draw.rank(column))}"
    return f"select {function}({column.name}) from things where {column.name} {bound}"


def exists(draw: Draw) -> str:
    return f"select exists (select from things t where {selective(draw)})"


def join(draw: Draw) -> str:
    forms = ["select f.n, t.id from few f join things t on {}", "select f.n, t.free from few f left join things t on {}"]
    forms += ["select f.n from few f where exists (select from things t where {})"]
    forms += ["select f.n from few f where not exists (select from things t where {})"]
    forms += ["select f.n, (select max(t.free) from things t where {}) from few f"]
    forms += ["select f.n, x.id from few f, lateral (select t.id from things t where {} order by t.free, t.id limit 2) x"]
    return draw.shapes.choice(forms).format(joined(draw))


def join_of_large(draw: Draw) -> str:
    left, right = (draw.shapes.choice(["id", "small", "big"]) for _ in range(2))
    kind = draw.shapes.choice(["join", "left join"])
    return f"select t.id, u.id from things t {kind} things u on u.{right} = t.{left} where {selective(draw)}"


def in_subquery(draw: Draw) -> str:
    column, type = draw.column()
    form = draw.shapes.choice(["in (select {} from few)", "= any (array(select {} from few))", "= (select min({}) from few)"])
    return f"select t.id from things t where t.{column.name} {form.format(f'{column.name}_{type}')}"


def above_set_operation(draw: Draw) -> str:
    operation = draw.shapes.choice(["union all", "union all", "union", "intersect"])
    return f"select t.id from (select * from things {operation} select * from things where free < 20) t where {selective(draw)}"


def above_groups(draw: Draw) -> str:
    source = draw.shapes.choice(
        [
            "select team, sum(free) as n from things group by team",
            "select team, rank() over (partition by team order by free) as n from things",
            "select distinct on (team) team, id as n from things order by team, free, id",
        ]
    )
    values = [draw.integer(0, GROUPS) for _ in range(draw.shapes.randint(1, 2))]
    return f"select team, n from ({source}) x where team in ({', '.join(values)})"


def update(draw: Draw) -> str:
    change = draw.shapes.choice(["mark = 1", "mark = 1, big = t.big + 3, small = t.small + 1"])
    source = f"where {selective(draw)}" if draw.shapes.random() < 0.7 else f"from few f where {joined(draw)}"
    return f"update things t set {change} {source} returning t.id, t.big"


def delete(draw: Draw) -> str:
    kind = draw.shapes.random()
    if kind < 0.2:
        return f"delete from things where id in (select t.id from things t {first_rows(draw)}) returning id"
    source = f"where {selective(draw)}" if kind < 0.8 else f"using few f where {joined(draw)}"
    return f"delete from things t {source} returning t.id"


def merge(draw: Draw) -> str:
    insert = f" when not matched then insert (id, team, place, mark) values ({ROWS} + f.n, 0, 0, -1)"
    actions = "when matched and t.free = 0 then delete when matched then update set mark = 1 + f.n"
    return f"merge into things t using few f on {joined(draw)} {actions}{draw.shapes.choice(['', insert])}"


KINDS: list[Callable[[Draw], str]] = [
    *[rows] * 6,
    *[top, join, update] * 3,
    *[next_page, delete] * 2,
    *[sorted_rows, locked, top_under_filter, first_groups, extreme, exists, join_of_large, in_subquery],
    *[above_set_operation, above_groups, merge],
]
EXEMPT: dict[Callable[[Draw], str], Exemption] = {top_under_filter: Exemption.GAMBLE}


def case(seed: int, number: int) -> Case:
    """Two cases in a row differ in their values alone, so that the second may meet the plan of the first."""
    draw = Draw(Random(f"{seed}/shape/{number // 2}"), Random(f"{seed}/values/{number}"))
    kind = draw.shapes.choice(KINDS)
    statement = kind(draw)
    return Case(
        name=f"{kind.__name__}-{number}",
        statement=statement,
        types=", ".join(type for type, _ in draw.arguments),
        values=", ".join(literal for _, literal in draw.arguments),
        steps=(f"set local timezone = '{draw.values.choice(ZONES)}'",),
        effect=MARKED if kind is merge else "",
        exemption=EXEMPT.get(kind),
    )


def load(checker: Checker, layout: str) -> None:
    checker.postgres.create(SCHEMA, things.statements(Layout(partitions=LAYOUTS[layout].partitions)))
    checker.meridian.create(SCHEMA, things.statements(LAYOUTS[layout]))


def run(checker: Checker, seed: int, numbers: Iterable[int]) -> None:
    checker.enter(SCHEMA)
    checker.check_itself(Case("by-index", "select id from things where big = 15"), ROWS)
    checker.run(case(seed, number) for number in numbers)
