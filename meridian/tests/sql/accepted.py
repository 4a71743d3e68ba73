"""Reads the list of statements that may return other rows than in PostgreSQL. scripts/regress-differences.txt describes its format."""

import collections
import hashlib
import pathlib
import re
import typing

ANY_SCRIPT = "*"


class Entry(typing.NamedTuple):
    """Names statements of a script, by a pattern or else by their ids."""

    section: str
    script: str
    pattern: str | None
    ids: list[str]

    def covers(self, script: str, statement_id: str, words: str) -> bool:
        if self.script not in (script, ANY_SCRIPT):
            return False
        return bool(re.search(self.pattern, words)) if self.pattern else statement_id in self.ids


def read(file: pathlib.Path) -> list[Entry]:
    entries, section = [], ""
    for line in file.read_text().splitlines():
        if heading := re.fullmatch(r"\[(\w+)\]", line):
            section = heading[1]
        elif line and not line.startswith("#"):
            script, rest = line.split(maxsplit=1)
            pattern = re.fullmatch(r"/(.+)/", rest)
            entries.append(Entry(section, script, pattern[1] if pattern else None, rest.split()))
    return entries


def section_of(entries: list[Entry], script: str, statement_id: str, words: str) -> str | None:
    """The section that lists the statement. An id takes precedence over a pattern."""
    covering = [entry for entry in entries if entry.covers(script, statement_id, words)]
    return min(covering, key=lambda entry: entry.pattern is not None).section if covering else None


def ids_of(texts: list[str]) -> list[str]:
    """An id for each statement of a script. Unlike a line number, it survives the additions of a minor release."""
    seen: collections.Counter[str] = collections.Counter()
    ids = []
    for text in texts:
        seen[text] += 1
        digest = hashlib.sha256(text.encode()).hexdigest()[:5]
        ids.append(digest if seen[text] == 1 else f"{digest}.{seen[text]}")
    return ids
