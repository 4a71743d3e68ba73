"""The random choices of one seed, and the lists of features from which it chooses."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from random import Random
from typing import Concatenate, Generic, ParamSpec, TypeVar

from .model import Schema, Table

Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")
Item = TypeVar("Item")

# Each seed multiplies the weight of each feature by one of these. So a few features meet often, and not all rarely.
EMPHASES = [0.1, 1, 1, 4]
# The numbers of rows stay below this.
FIRST_FRESH_NUMBER = 1_000_000
# The names of all features.
FEATURES: set[str] = set()


class Inapplicable(Exception):
    """The feature does not suit this table or database. It comes before the model is changed, and another is drawn."""


def need(condition: object) -> None:
    if not condition:
        raise Inapplicable


@dataclass(frozen=True)
class Window:
    """Ids from the first to the last."""

    first: int
    last: int

    @property
    def size(self) -> int:
        return self.last - self.first + 1

    def condition(self, id: str = "t.id") -> str:
        return f"{id} = {self.first}" if self.size == 1 else f"{id} between {self.first} and {self.last}"


@dataclass
class Draw:
    seed: int
    random: Random
    # The rows of this seed's largest statements.
    rows_max: int
    without: frozenset[str]
    schema: Schema = field(default_factory=Schema)
    # Of the unit that is being drawn: the cell of its router, and its features.
    router: int = 1
    used: list[str] = field(default_factory=list)
    names: int = 0
    next_fresh: int = FIRST_FRESH_NUMBER

    def chance(self, share: float) -> bool:
        return self.random.random() < share

    def one(self, items: Iterable[Item]) -> Item:
        choices = list(items)
        need(choices)
        return self.random.choice(choices)

    def some(self, items: Sequence[Item], count_max: int) -> list[Item]:
        need(items)
        return self.random.sample(items, self.random.randint(1, min(count_max, len(items))))

    def maybe(self, text: str, share: float = 0.5) -> str:
        return text if self.chance(share) else ""

    def name(self, prefix: str) -> str:
        self.names += 1
        return f"{prefix}{self.names}"

    def unordered_name(self, prefix: str) -> str:
        """pg_dump sorts by name, so these objects are restored in another order than they were created in."""
        return self.name(f"{prefix}{self.random.randrange(100, 1000)}")

    def by_weight(self, weights: dict[str, float]) -> list[str]:
        """The features in the order in which to try them."""

        def turn(name: str) -> float:
            return self.random.expovariate(weights[name] * Random(f"{self.seed}/{name}").choice(EMPHASES))

        return [name for name in sorted(weights, key=turn) if name not in self.without]

    def size(self) -> int:
        """How many rows a statement takes."""
        most = min(self.one([1, 1, 1, 8, 8, 500, 500, self.rows_max]), self.rows_max)
        return self.random.randint((most + 1) // 2, most)

    def number(self, table: Table) -> int:
        """The number of a row that the table may have. Often the last statement has met it too."""
        return self.random.choice(table.recent_ids if self.chance(0.5) else range(table.next_id + 1))

    def old_rows(self, table: Table, size: int = 0) -> Window:
        size = size or self.size()
        first = max(0, min(self.number(table), table.next_id - size))
        table.recent_ids = range(first, first + size)
        return Window(first, first + size - 1)

    def new_rows(self, table: Table, size: int = 0) -> Window:
        table.recent_ids = ids = range(table.next_id, table.next_id + (size or self.size()))
        table.next_id = ids.stop
        return Window(ids[0], ids[-1])

    def fresh_shift(self, window: Window) -> int:
        """Added to the window's ids, it gives numbers whose values no row has had."""
        self.next_fresh += window.size
        return self.next_fresh - window.size - window.first


class Features(Generic[Arguments, Result]):
    """Functions that each draw one feature, and have its name. `@features(weight)` adds one."""

    def __init__(self) -> None:
        self.functions: dict[str, Callable[Concatenate[Draw, Arguments], Result]] = {}
        self.weights: dict[str, float] = {}

    def __call__(
        self, weight: float
    ) -> Callable[[Callable[Concatenate[Draw, Arguments], Result]], Callable[Concatenate[Draw, Arguments], Result]]:
        def add(function: Callable[Concatenate[Draw, Arguments], Result]) -> Callable[Concatenate[Draw, Arguments], Result]:
            assert function.__name__ not in FEATURES, f"two features are called {function.__name__}"
            FEATURES.add(function.__name__)
            self.functions[function.__name__], self.weights[function.__name__] = function, weight
            return function

        return add

    def draw(self, draw: Draw, /, *arguments: Arguments.args, **named: Arguments.kwargs) -> Result:
        for name in draw.by_weight(self.weights):
            used = len(draw.used)
            try:
                result = self.functions[name](draw, *arguments, **named)
            except Inapplicable:
                del draw.used[used:]
                continue
            draw.used.append(name)
            return result
        raise Inapplicable
