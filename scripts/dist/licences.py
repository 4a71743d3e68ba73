"""Prints the licences and notices of everything that is linked into the binary, for the package versions in Cargo.lock."""

import json
import os
import re
import subprocess
import sys
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
APACHE = CHECKOUT / "LICENSE"

# Third-party material that reaches the binary without being a Cargo package.
EMBEDDED = {
    "The Rust standard library (MIT OR Apache-2.0)": APACHE,
    "The console's JavaScript libraries": CHECKOUT / "services/console/assets/vendor/LICENSES.txt",
    "The data of full-text search": CHECKOUT / "model/text-search/data/README.md",
}

NOTICE_NAME = re.compile(r"\.?(unlicense|licen[cs]e|copying|copyright|notice)", re.IGNORECASE)
# Packages that bundle a C library also ship its tools and tests, which have other licences and are not linked.
UNLINKED_FOLDERS = {"assets", "contrib", "examples", "programs", "test_data", "tests"}
NO_NOTICE_REQUIRED = {"0BSD", "CC0-1.0", "MIT-0"}


@dataclass(frozen=True)
class Package:
    name: str
    version: str
    licence: str
    repository: str
    notices: list[Path]

    def __str__(self) -> str:
        return f"{self.name} {self.version} ({self.licence}) {self.repository}".rstrip()


def cargo(*arguments: str) -> str:
    command = [str(CHECKOUT / "scripts/cargo.sh"), *arguments, "--locked", "--quiet"]
    done = subprocess.run(command, cwd=CHECKOUT, stdout=subprocess.PIPE, encoding="utf-8", check=False)
    if done.returncode != 0:
        sys.exit(f"the licences cannot be listed, because `cargo {arguments[0]}` failed")
    return done.stdout


def find_notices(root: Path) -> list[Path]:
    found: list[Path] = []
    for folder, subfolders, names in os.walk(root):
        subfolders[:] = set(subfolders) - UNLINKED_FOLDERS
        holds_only_notices = Path(folder) != root and NOTICE_NAME.match(Path(folder).name)
        found += (Path(folder, name) for name in names if holds_only_notices or NOTICE_NAME.match(name))
    return sorted(path for path in found if path.suffix != ".rs")


def linked_packages() -> list[Package]:
    # `cargo metadata` alone would also list optional dependencies that no feature turns on.
    tree = cargo("tree", "--package=meridian", "--edges=normal,no-proc-macro", "--prefix=none")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}

    metadata = json.loads(cargo("metadata", "--format-version=1", "--filter-platform=host-tuple"))
    return [
        Package(
            entry["name"],
            entry["version"],
            entry["license"] or "see its text",
            entry["repository"] or "",
            find_notices(Path(entry["manifest_path"]).parent),
        )
        for entry in metadata["packages"]
        if entry["source"] and (entry["name"], f"v{entry['version']}") in linked
    ]


def notices_for(package: Package, packages: list[Package]) -> list[Path]:
    """Returns the package's own notices or, if it was published without any, those of its project."""
    if package.notices or package.licence in NO_NOTICE_REQUIRED:
        return package.notices

    for other in packages:
        if package.repository and other.notices and (other.repository, other.licence) == (package.repository, package.licence):
            return other.notices

    if "Apache-2.0" in package.licence and " AND " not in package.licence:
        return [APACHE]
    sys.exit(f"{package} ships no licence text: use a version that does, or give its text in {Path(__file__).name}")


def main() -> None:
    packages = linked_packages()
    notices = [(str(package), path) for package in packages for path in notices_for(package, packages)]

    owners_by_text: dict[str, set[str]] = defaultdict(set)
    for owner, path in [*EMBEDDED.items(), *notices]:
        owners_by_text[path.read_text(encoding="utf-8", errors="replace").strip()].add(owner)

    lines = ["Meridian is linked with these libraries, unmodified. Their source code is published at the addresses given.", ""]
    lines += sorted(map(str, packages))
    for text, owners in owners_by_text.items():
        lines += ["", "=" * 100, *sorted(owners), "-" * 100, text]
    sys.stdout.buffer.write("\n".join([*lines, ""]).encode())


if __name__ == "__main__":
    main()
