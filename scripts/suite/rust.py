"""Builds the Rust tests, and lists them so that each runs as a process of its own."""

import json
import re
import subprocess
import tomllib
from dataclasses import dataclass
from pathlib import Path

from suite import tiers
from suite.schedule import Lane, Test

CARGO = "scripts/cargo.sh"


@dataclass
class Crate:
    name: str
    folder: Path
    integration_tests: list[str]

    def cargo_arguments(self) -> list[str]:
        # The binary's package selects the features of the whole workspace, so no library is compiled a second time.
        unit_tests = "--bins" if self.name == "meridian" else "--lib"
        return [
            f"--package={self.name}",
            "--package=meridian",
            unit_tests,
            *(f"--test={name}" for name in self.integration_tests),
        ]

    def has_doc_examples(self) -> bool:
        """Saves a run of rustdoc, which compiles a crate's front end again only to find that it has no example."""
        for path in self.folder.glob("src/**/*.rs"):
            opening_fences = re.findall(r"^\s*//[/!] *```(.*)", path.read_text(encoding="utf-8"), re.MULTILINE)[::2]
            if any(language != "text" for language in opening_fences):
                return True
        return False


def crates() -> dict[str, Crate]:
    found: dict[str, Crate] = {}
    for member in tomllib.loads(Path("Cargo.toml").read_text())["workspace"]["members"]:
        manifest = tomllib.loads(Path(member, "Cargo.toml").read_text())
        name = manifest["package"]["name"]
        found[name] = Crate(name, Path(member), [test["name"] for test in manifest.get("test", [])])
    return found


def doc_tests(among: list[Crate]) -> list[Test]:
    command = [CARGO, "test", "--quiet", "--doc", "--package=meridian"]
    return [
        Test("doc examples", crate.name, [*command, f"--package={crate.name}"]) for crate in among if crate.has_doc_examples()
    ]


def list_names(executable: str, arguments: list[str]) -> set[str]:
    listing = subprocess.check_output([executable, "--list", "--format=terse", *arguments], text=True)
    return {line.removesuffix(": test") for line in listing.splitlines()}


def build_tests(cargo_arguments: list[str], words: list[str]) -> list[Test]:
    """Returns the tests that are not ignored and, if words are given, have one of them in their name."""
    command = [CARGO, "test", "--no-run", "--message-format=json-render-diagnostics", *cargo_arguments]
    messages = map(json.loads, subprocess.check_output(command, text=True).splitlines())
    environment = tomllib.loads(Path(".cargo/config.toml").read_text())["env"]

    tests: list[Test] = []
    for message in messages:
        if not (message.get("executable") and message["profile"]["test"]):
            continue
        executable, step, folder = message["executable"], message["target"]["name"], Path(message["manifest_path"]).parent
        lane = Lane.BACKGROUND if step in tiers.BACKGROUND else Lane.FOREGROUND
        for name in sorted(list_names(executable, words) - list_names(executable, ["--ignored"])):
            tests.append(Test(step, name, [executable, "--exact", "--nocapture", name], folder, lane, environment, " 1 passed;"))
    return tests
