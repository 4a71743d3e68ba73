"""Draws conditions that few rows of `things t` meet."""

from collections.abc import Callable
from random import Random

from .things import COLUMNS, EDGES, GROUPS, INDEXED, INTEGERS, LAST_DATE, MOMENTS, RANKS_OF_CHANGES, ROWS, Column

NEAR = 20


class Draw:
    """Two generators, so that one text can come with other values."""

    def __init__(self, shapes: Random, values: Random) -> None:
        self.shapes, self.values = shapes, values
        self.has_parameters = shapes.random() < 0.5
        # The type and the literal of each parameter.
        self.arguments: list[tuple[str, str]] = []

    def column(self) -> tuple[Column, str]:
        """An indexed column, and a type to compare it with."""
        column = self.shapes.choice(COLUMNS)
        return column, self.shapes.choice(column.kindred)

    def rank(self, column: Column) -> int:
        if column.kindred == MOMENTS and self.values.random() < 0.6:
            return self.values.choice(RANKS_OF_CHANGES) + self.values.randint(-4, 4)
        return self.values.randrange(ROWS - NEAR)

    def value(self, text: str | None, type: str) -> str:
        """A parameter or a constant."""
        literal = "null" if text is None else f"'{text}'"
        if self.has_parameters:
            self.arguments.append((type, literal))
            return f"${len(self.arguments)}"
        if text is not None and type in ("int", "numeric") and text != "NaN":
            return text
        return f"{literal}::{type}"

    def at(self, column: Column, type: str, rank: int) -> str:
        return self.value(column.text(rank, type), type)

    def any_text(self, column: Column, type: str) -> str | None:
        """Mostly that of a row's value."""
        if self.values.random() < 0.15:
            return self.values.choice([None, *EDGES[type][0], *EDGES[type][1]])
        return column.text(self.rank(column), type)

    def integer(self, low: int, high: int) -> str:
        return self.value(str(self.values.randint(low, high)), self.shapes.choice(INTEGERS))

    def pair(self, team: int | None = None) -> str:
        """Values of `(team, place)`."""
        low, high = (0, GROUPS - 1) if team is None else (team, team)
        return f"({self.integer(low, high)}, {self.integer(0, ROWS // GROUPS)})"


def equal(draw: Draw) -> str:
    column, type = draw.column()
    value = draw.value(draw.any_text(column, type), type)
    return draw.shapes.choice(["t.{0} = {1}", "{1} = t.{0}", "not t.{0} <> {1}"]).format(column.name, value)


def listed(draw: Draw) -> str:
    """A list is cast to one type, and no timestamp holds the last date."""
    column, type = draw.column()
    texts = [draw.any_text(column, type) for _ in range(draw.shapes.randint(2, 4))]
    return f"t.{column.name} in ({', '.join(draw.value('infinity' if text == LAST_DATE else text, type) for text in texts)})"


def in_array(draw: Draw) -> str:
    column, type = draw.column()
    texts = [draw.any_text(column, type) for _ in range(draw.values.randint(0, 4))]
    array = ",".join("NULL" if text is None else f'"{text}"' for text in texts)
    return f"t.{column.name} = any ({draw.value(f'{{{array}}}', f'{type}[]')})"


def between(draw: Draw) -> str:
    column, type = draw.column()
    rank = draw.rank(column)
    low = draw.at(column, type, rank)
    high = draw.at(column, draw.shapes.choice([type, *column.kindred]), rank + draw.values.randint(-1, NEAR))
    forms = ["t.{0} between {1} and {2}", "t.{0} >= {1} and t.{0} < {2}", "{1} < t.{0} and {2} >= t.{0}"]
    forms += ["not (t.{0} <= {1} or t.{0} >= {2})", "t.{0} between symmetric {2} and {1}"]
    return draw.shapes.choice(forms).format(column.name, low, high)


def at_an_end(draw: Draw) -> str:
    """The other bound is missing, or lies beyond all rows."""
    column, type = draw.column()
    is_high, steps = draw.shapes.random() < 0.5, draw.values.randrange(NEAR)
    inward, outward = ("<", ">") if is_high else (">", "<")
    bound = draw.at(column, type, ROWS - 1 - steps if is_high else steps)
    near = f"t.{column.name} {outward}{draw.shapes.choice(['', '='])} {bound}"
    if draw.shapes.random() < 0.4:
        return near
    return f"{near} and t.{column.name} {inward} {draw.value(draw.values.choice(EDGES[type][is_high]), type)}"


def beyond(draw: Draw) -> str:
    column, type = draw.column()
    is_high = draw.shapes.random() < 0.5
    return f"t.{column.name} {'>=' if is_high else '<='} {draw.value(draw.values.choice(EDGES[type][is_high]), type)}"


def is_null(draw: Draw) -> str:
    return f"t.{draw.shapes.choice(INDEXED).name} is null"


def prefix(draw: Draw) -> str:
    form, pattern = draw.shapes.choice(
        [("t.{} like {}", "{}%"), ("t.{} like {}", "{}_"), ("t.{} ~ {}", "^{}[2-7]"), ("starts_with(t.{}, {})", "{}")]
    )
    start = f"k{draw.values.randrange(ROWS // 10):04}"
    return form.format(draw.shapes.choice(["label", "title"]), draw.value(pattern.format(start), "text"))


def of_expression(draw: Draw) -> str:
    return f"upper(t.label) = {draw.value(f'K{draw.values.randrange(ROWS):05}', draw.shapes.choice(['text', 'varchar']))}"


def in_team(draw: Draw) -> str:
    second = draw.shapes.choice(["=", "<", ">=", "<>"])
    return f"t.team = {draw.integer(0, GROUPS)} and t.place {second} {draw.integer(0, ROWS // GROUPS)}"


def rows_listed(draw: Draw) -> str:
    return f"(t.team, t.place) in ({', '.join(draw.pair() for _ in range(draw.shapes.randint(1, 3)))})"


def rows_compared(draw: Draw) -> str:
    team, (above, below) = draw.values.randrange(GROUPS), draw.shapes.choice([(">", "<="), (">=", "<")])
    return f"(t.team, t.place) {above} {draw.pair(team)} and (t.team, t.place) {below} {draw.pair(team + 1)}"


def partial(draw: Draw) -> str:
    return f"t.state = {draw.value('new', 'text')}"


def optional(draw: Draw) -> str:
    column, type = draw.column()
    given, absent = draw.at(column, type, draw.rank(column)), draw.value(None, "int")
    return f"({given} is null or t.{column.name} = {given}) and ({absent} is null or t.free = {absent})"


def tagged(draw: Draw) -> str:
    tags = ",".join(str(draw.values.randrange(2500)) for _ in range(draw.values.randint(1, 2)))
    return f"t.tags {draw.shapes.choice(['&&', '@>'])} {draw.value(f'{{{tags}}}', 'int[]')}"


SIMPLE: list[Callable[[Draw], str]] = [
    *[equal, between] * 3,
    *[listed, in_array, at_an_end] * 2,
    *[beyond, is_null, prefix, of_expression, in_team, rows_listed, rows_compared, partial, optional, tagged],
]


def simple(draw: Draw) -> str:
    return f"({draw.shapes.choice(SIMPLE)(draw)})"


def selective(draw: Draw) -> str:
    """Each `{}` of a form is a condition of its own."""
    forms = ["{}"] * 6 + ["{} or {}"] * 2 + ["{} or {} or {}", "{} and t.free <> 5", "{} and not {}"]
    forms += ["({} or {}) and t.free < 30", "{} and t.free > 3 or {}", "not (not {} and not {})"]
    form = draw.shapes.choice(forms)
    return f"({form.format(*(simple(draw) for _ in range(form.count('{}'))))})"


def joined(draw: Draw) -> str:
    """A condition between `t` and `few f`."""

    def equality() -> str:
        column, type = draw.column()
        return f"t.{column.name} = f.{column.name}_{type}"

    column, type = draw.column()
    own, value = f"t.{column.name}", f"f.{column.name}_{type}"
    forms = [equality(), equality(), equality(), f"({equality()} or {equality()})", f"{own} between {value} and {value}_end"]
    forms += [f"{own} in ({value}, {value}_end)", "t.team = f.n and t.place < 3", "t.tags @> array[f.n]"]
    return draw.shapes.choice(forms)
