#!/usr/bin/env python3
"""Follows a page of the manual as a reader does, and fails if psql prints anything but what the page shows.

    MERIDIAN=bin/meridian scripts/programs/tutorial.py docs/start/tutorial.md
    MERIDIAN=bin/meridian scripts/programs/tutorial.py docs/start/coming-from.md

The page is the only source. Its fenced blocks are taken in order:

    sh      `make demo ARGS="..."` starts the demo with these options, but in a temporary directory and on free ports.
            Statements that name its --data-dir get that directory too.
    sql     The first line, `-- in REGION`, names the psql that gets the block. Each region keeps one psql for the whole page.
            With `-- in REGION, until the output settles` the block is repeated until it prints what the page shows.
    text    What the block before it prints, errors and notices included. A block without one must print nothing.

Times and byte counts are not compared. Any other block is an error, so no example escapes the test.
"""

import argparse
import difflib
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

DEFAULT_BINARY = Path(__file__).resolve().parents[2] / "bin" / "meridian"
FENCED = re.compile(r"^```(?P<language>\w*)\n(?P<body>.*?)^```\n", re.MULTILINE | re.DOTALL)
START_DEMO = re.compile(r'make demo ARGS="(?P<options>[^"]*)"\n')
IN_REGION = re.compile(r"-- in (?P<region>[\w-]+)(?P<settles>, until the output settles)?\n")
ROUTER = re.compile(r"^ +(?P<region>[\w-]+) +psql '(?P<url>[^']+)'$", re.MULTILINE)
MEASURED = re.compile(r"\d+(\.\d+)? (?=ms\b|bytes\b)")
END_OF_OUTPUT = "-- end of the block --"

START_SECONDS_MAX = 120
SETTLE_SECONDS_MAX = 60
POLL_SECONDS = 0.25


class StepError(Exception):
    """A step cannot be run, or prints something else than the page shows."""


@dataclass
class Step:
    """A block to run, and the output that the page shows for it."""

    line: int
    language: str
    body: str
    shown: str = ""


def steps_of(page: str) -> list[Step]:
    """Pairs each block of the page with the text block after it."""
    steps: list[Step] = []
    for block in FENCED.finditer(page):
        if block["language"] == "text" and steps and not steps[-1].shown:
            steps[-1].shown = block["body"]
        else:
            steps.append(Step(page.count("\n", 0, block.start()) + 1, block["language"], block["body"]))
    return steps


def comparable(output: str) -> list[str]:
    """The lines of an output without measured numbers, and without the padding and rules whose width follows them."""
    lines = (MEASURED.sub("N ", " ".join(line.split())) for line in output.splitlines())
    return [line for line in lines if line.strip("-+")]


@contextmanager
def killed_at_exit(process: subprocess.Popen[str]) -> Iterator[subprocess.Popen[str]]:
    with process:
        try:
            yield process
        finally:
            process.kill()


class Reader:
    """One demo, and a psql for each of its regions. `cleanup` ends them."""

    def __init__(self, binary: Path, cleanup: ExitStack) -> None:
        self.binary = binary
        self.cleanup = cleanup
        self.directory = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="meridian-tutorial-")))
        self.data_dir_shown = ""
        self.terminals: dict[str, subprocess.Popen[str]] = {}

    def follow(self, step: Step) -> None:
        """Runs a step and compares its output."""
        header = IN_REGION.match(step.body)
        deadline = time.monotonic() + (SETTLE_SECONDS_MAX if header and header["settles"] else 0)
        while comparable(printed := self.run(step)) != comparable(step.shown):
            if time.monotonic() >= deadline:
                difference = difflib.unified_diff(step.shown.splitlines(), printed.splitlines(), "shown", "printed", lineterm="")
                raise StepError("the output differs\n" + "\n".join(difference))
            time.sleep(POLL_SECONDS)

    def run(self, step: Step) -> str:
        """Runs a step and returns what it prints."""
        if step.language == "sh" and (command := START_DEMO.fullmatch(step.body)):
            self.start_demo(shlex.split(command["options"]))
            return ""
        if step.language == "sql" and (header := IN_REGION.match(step.body)):
            return self.paste(
                header["region"], step.body.replace(f"file://{self.data_dir_shown}/", f"file://{self.directory}/data/")
            )
        raise StepError(f"this block is no step that {Path(__file__).name} knows")

    def start_demo(self, options: list[str]) -> None:
        if "--data-dir" not in options[:-1]:
            raise StepError("the demo needs a --data-dir")
        at = options.index("--data-dir") + 1
        self.data_dir_shown, options[at] = options[at], str(self.directory / "data")
        addresses = ["--listen-sql", "127.0.0.1:0", "--listen-http", "127.0.0.1:0"]

        log = self.directory / "demo.log"
        with log.open("w") as output:
            demo = subprocess.Popen([self.binary, "demo", *options, *addresses], stdout=output, stderr=output, text=True)
        self.cleanup.enter_context(killed_at_exit(demo))

        deadline = time.monotonic() + START_SECONDS_MAX
        while "Ctrl-C stops" not in (greeting := log.read_text()):
            if demo.poll() is not None or time.monotonic() >= deadline:
                raise StepError(f"the demo did not start\n{greeting}")
            time.sleep(POLL_SECONDS)

        for router in ROUTER.finditer(greeting):
            command = ["psql", "--no-psqlrc", "--quiet", "--no-password", router["url"]]
            psql = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
            self.terminals[router["region"]] = self.cleanup.enter_context(killed_at_exit(psql))

    def paste(self, region: str, statements: str) -> str:
        psql = self.terminals.get(region)
        if psql is None:
            raise StepError(f"no demo runs with a region {region}")
        assert psql.stdin and psql.stdout
        psql.stdin.write(f"{statements}\\echo '{END_OF_OUTPUT}'\n")
        psql.stdin.flush()

        printed = ""
        for line in psql.stdout:
            if line.rstrip() == END_OF_OUTPUT:
                return printed.rstrip()
            printed += line.rstrip() + "\n"
        raise StepError(f"psql has ended\n{printed}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("page", type=Path, help="the Markdown file to follow")
    arguments = parser.parse_args()
    binary = Path(os.environ.get("MERIDIAN") or DEFAULT_BINARY).resolve()
    if not binary.is_file():
        parser.error(f"{binary} is not a file: set MERIDIAN to the binary to run")
    if not arguments.page.is_file():
        parser.error(f"{arguments.page} is not a file")

    # By default SIGTERM skips the clean-up, so a test runner's timeout would leave the demo running.
    signal.signal(signal.SIGTERM, lambda number, _frame: sys.exit(128 + number))

    steps = steps_of(arguments.page.read_text())
    if not any(step.shown for step in steps):
        sys.exit(f"{arguments.page} shows no output to compare")
    with ExitStack() as cleanup:
        reader = Reader(binary, cleanup)
        for step in steps:
            try:
                reader.follow(step)
            except StepError as error:
                sys.exit(f"{arguments.page}:{step.line}: {error}")
    print(f"{len(steps)} steps print what the page shows")


if __name__ == "__main__":
    main()
