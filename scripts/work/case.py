"""A statement that is checked, and the reasons for which one may read more than in PostgreSQL."""

from dataclasses import dataclass, replace
from enum import Enum

WITHOUT_INDEXES = [f"set local enable_{method} = off" for method in ("indexscan", "indexonlyscan", "bitmapscan")]


class Exemption(Enum):
    """The answer of an exempt statement is compared all the same."""

    GAMBLE = "PostgreSQL bets that an ordered scan soon meets rows that pass the filter, and Meridian may decline the bet"
    GIST = "GiST does not narrow a search (docs/reference/tables.md)"
    WHOLE = "a LIMIT does not stop a full join or a MATERIALIZED WITH query (docs/guides/query-performance.md)"
    COLLATION = "under a locale, a key serves equality but not order (docs/reference/types.md)"


@dataclass(frozen=True)
class Case:
    """It runs in a transaction that is rolled back."""

    name: str
    statement: str
    # With types, the statement is prepared and gets the values.
    types: str = ""
    values: str = ""
    # These run before it, and their work does not count.
    steps: tuple[str, ...] = ()
    # A query that shows what a write has done. Its rows belong to the answer.
    effect: str = ""
    exemption: Exemption | None = None

    def without_indexes(self) -> "Case":
        """The space makes it another prepared statement, so that the first keeps its plans."""
        return replace(self, statement=f"{self.statement} ", steps=(*WITHOUT_INDEXES, *self.steps))

    def __str__(self) -> str:
        run = f"prepare p ({self.types}) as {self.statement}; execute p ({self.values})" if self.types else self.statement
        return "; ".join([*self.steps, run])
