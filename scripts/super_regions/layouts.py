"""The smallest clusters that meet the survival goals: five voters in the super region, and three in a region that stands alone."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from backup.bank import DATABASE

HOME, NEIGHBOUR, THIRD, CANDIDATE, OUTSIDER = "frankfurt", "paris", "dublin", "london", "virginia"
MEMBERS = [HOME, NEIGHBOUR, THIRD]
SUPER_REGION = "eu"
ALTER = f"alter database {DATABASE}"


@dataclass(frozen=True)
class Layout:
    # The region of each cell.
    cells: Sequence[str]
    # The statements that create the database.
    definition: Sequence[str]
    witnesses: Sequence[int] = ()

    def client_regions(self) -> list[str]:
        return list(dict.fromkeys(region for cell, region in enumerate(self.cells, 1) if cell not in self.witnesses))


MEMBER_CELLS = [HOME, HOME, NEIGHBOUR, NEIGHBOUR, THIRD]
CONFINED = [
    f"create database {DATABASE} primary region {HOME} regions {NEIGHBOUR}, {THIRD} survive region failure",
    f"{ALTER} add super region {SUPER_REGION} values {', '.join(MEMBERS)} survive region failure",
]
# The outsider comes last, so that it never has a replica, and reports are clean.
ADD_OUTSIDER = f"{ALTER} add region {OUTSIDER}"

DEFAULT = Layout([*MEMBER_CELLS, OUTSIDER], [*CONFINED, ADD_OUTSIDER])
RESTRICTED = Layout(
    MEMBER_CELLS + [OUTSIDER] * 3, [*CONFINED, f"{ALTER} survive zone failure", f"{ALTER} placement restricted", ADD_OUTSIDER]
)
WITNESS = replace(RESTRICTED, witnesses=[MEMBER_CELLS.index(THIRD) + 1])
WITH_CANDIDATE = Layout([*DEFAULT.cells, *[CANDIDATE] * 3], [*DEFAULT.definition, f"{ALTER} add region {CANDIDATE}"])
