"""Searches for the super region's markers outside it: in messages, in the outsider's files, and in logs."""

import re
import subprocess
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from backup.markers import has
from purge.markers import search
from super_regions.layouts import MEMBERS, OUTSIDER
from super_regions.trial import expect, holds

from cluster import Failure

from .activities import must_fail
from .cells import Cells

REGION = "|".join([*MEMBERS, OUTSIDER])
# The line before each message. Its length is not used, because a kill can cut a message short.
HEADER = re.compile(rf"(?:{REGION}) ({REGION}) [\w-]+ \d+\n".encode())


class Tap:
    """Reads the file to which the cells append all messages between regions, and frees the disk space of those that it has read."""

    def __init__(self, path: Path, markers: Sequence[str]) -> None:
        self.path, self.markers = path, markers
        self.offset = 0
        # Messages by their destination.
        self.messages = Counter[str]()
        self.destinations: dict[str, set[str]] = {marker: set() for marker in markers}

    def read(self) -> None:
        with self.path.open("rb") as file:
            file.seek(self.offset)
            content = file.read()

        headers = list(HEADER.finditer(content))
        for header, end in zip(headers, [*(it.start() for it in headers[1:]), len(content)], strict=False):
            destination, message = header[1].decode(), content[header.end() : end]
            self.messages[destination] += 1
            for marker in self.markers:
                if has(message, marker):
                    self.destinations[marker].add(destination)

        # The last message may be incomplete, so it is read again.
        if headers and headers[-1].start():
            self.offset += headers[-1].start()
            subprocess.run(["fallocate", "--punch-hole", f"--length={self.offset}", self.path], check=True)

    def check(self) -> None:
        self.read()
        if abroad := [marker for marker, regions in self.destinations.items() if OUTSIDER in regions]:
            raise Failure(f"markers were sent to {OUTSIDER}\n{abroad}")
        if not self.messages[OUTSIDER] or not all(self.destinations.values()):
            raise Failure(f"the tap misses messages\n{self.messages}, {self.destinations}")


def check_abroad(cells: Cells, markers: Sequence[str]) -> None:
    """A purge rewrites the outsider's files and would remove a leak's remains, so this check also runs during the load."""
    if found := search(cells, {marker: marker for marker in markers}, cells.cells_in(OUTSIDER)):
        raise Failure(f"markers are stored in {OUTSIDER}\n{found}")
    expect([log.name for log in cells.logs() for marker in markers if holds(log, marker)], [])


def check_files(cells: Cells, confined: Sequence[str], foreign: Sequence[str]) -> None:
    """The confined markers are in every member and nowhere else. The `foreign` ones belong to rows of the outsider."""
    check_abroad(cells, confined)
    with must_fail("the outsider's own rows", "markers are stored"):
        check_abroad(cells, foreign)
    for region in MEMBERS:
        expect(set(search(cells, {marker: marker for marker in confined}, cells.cells_in(region))), set(confined))
