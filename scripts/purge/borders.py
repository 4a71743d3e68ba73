"""Cases about rows that cross a border: what reaches the files abroad, and what the residency report says of it."""

import os
import random
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

import psycopg
from backup.location import LOCATION, Job, create_location, folder_site

from cluster import Cluster, Failure, until

from .markers import marker, search
from .trial import expect, trial_in

REGIONS = ["eu"] * 3 + ["us"] * 3
CELL_ARGUMENTS = f"--memory {256 << 20}"
COLUMNS = "(year int, country text, secret text)"
EXPORT = "set local meridian.may_export = on"
STEPS_PER_SEQUENCE = 10
REPORT_WAIT_S = 30
# Time for the replicas to follow a change of the database.
PLACEMENT_WAIT_S = 10
# A lacking right, a refused definition, a row that the policy refuses, and an unsupported or untimely change.
REFUSALS = ("42501", "42P16", "23514", "0A000", "55000")
COPIES = {
    "INSERT": "insert into {to} select year, 'US', secret from {source}",
    "UPDATE": "insert into {to} values (1, 'US'); update {to} t set secret = s.secret from {source} s where t.secret is null",
    "MERGE": "merge into {to} using {source} s on false when not matched then insert values (1, 'US', s.secret)",
    "WITH": "with copied as (insert into {to} select year, 'US', secret from {source}) select",
    "CREATE TABLE AS": "create table {new} as select secret from {source}",
    "a temporary table": "create temp table {new} as select secret from {source}",
    "a variable": "do $$ declare s text; begin for s in select secret from {source} loop "
    "insert into {to} values (1, 'US', s); end loop; end $$",
    "INSTEAD OF": "create view {new} as select secret from {source}; create function {new}() returns trigger language plpgsql "
    "as $$ begin insert into {to} values (1, 'US', old.secret); return old; end $$; "
    "create trigger copy instead of delete on {new} for each row execute function {new}(); delete from {new}",
}


def create_database(cluster: Cluster, name: str) -> None:
    cluster.ask(f"create database {name} primary region eu regions us placement restricted")
    cluster.ask("create policy module homes from builtin 'by-country' with (eu = 'DE', otherwise = 'us')", name)
    cluster.ask(f"create table far {COLUMNS} locality regional by table in us", name)


def found_abroad(cluster: Cluster, markers: dict[str, str]) -> set[str]:
    abroad = [cell for cell, region in cluster.cells.items() if region == "us"]
    return set(search(cluster, markers, abroad)) if markers else set()


def await_verdict(cluster: Cluster, database: str, what: str, is_right: Callable[[str], bool]) -> None:
    summary: dict[str, object] = {}

    def ask() -> bool:
        summary.update(cluster.value("select meridian_residency_report()->'summary'", database))
        return is_right(str(summary["verdict"]))

    try:
        until(what, ask, REPORT_WAIT_S, poll_s=1)
    except Failure:
        raise Failure(f"{what}, but it says {summary['verdict']}: {summary['findings']}") from None


@dataclass
class Table:
    """One whose definition says that German rows stay in `eu`."""

    name: str
    has_policy: bool
    is_partitioned: bool
    markers: set[str] = field(default_factory=set)


class Sequence:
    """Random steps in one database. Each returns its kind, or None if it does not apply."""

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.random, self.database = cluster, random.Random(seed), f"seed_{seed}"
        self.markers: dict[str, str] = {}
        # Those that a user has sent abroad on purpose.
        self.released: set[str] = set()
        self.tables: list[Table] = []
        self.targets, self.names = ["far"], (f"t{number}" for number in range(1000))
        self.log: list[str] = []

    def run(self, statements: str) -> bool:
        """Returns whether the statements were accepted."""
        region = self.random.choice(("eu", "us"))
        self.log.append(f"{region}: {statements}")
        try:
            self.cluster.ask(statements, self.database, region)
        except psycopg.Error as error:
            if error.sqlstate not in REFUSALS:
                raise
            self.log[-1] += f" -- {error.sqlstate}"
            return False
        return True

    def insert(self, table: Table, country: str = "DE") -> None:
        """Only a router at home gets to see the marker."""
        text = marker()
        self.markers[text] = text
        self.log.append(f"eu: insert into {table.name} values (1, '{country}', '{text}')")
        try:
            self.cluster.ask(self.log[-1].removeprefix("eu: "), self.database, "eu")
            table.markers.add(text)
        except psycopg.errors.CheckViolation:
            self.log[-1] += " -- 23514"

    def add_table(self, table: Table, *statements: str) -> None:
        if all(self.run(statement) for statement in statements):
            self.tables.append(table)
            self.insert(table)

    def create(self) -> str:
        name = next(self.names)
        clause = self.random.choice(("", "locality regional by table in eu", "residency homes(country)"))
        self.add_table(Table(name, "residency" in clause, False), f"create table {name} {COLUMNS} {clause}")
        return "a new table"

    def place_parent(self) -> str:
        name, has_policy = next(self.names), self.random.random() < 0.5
        self.add_table(
            Table(name, has_policy, True),
            f"create table {name} {COLUMNS} partition by list (year) locality regional by table in us",
            f"create table {name}_1 partition of {name} for values in (1)",
            f"alter table {name} set " + ("residency homes(country)" if has_policy else "locality regional by table in eu"),
        )
        return "a placed partitioned table"

    def replace_partition(self) -> str | None:
        table, new = self.random.choice(self.tables), next(self.names)
        old = self.cluster.value(
            f"select inhrelid::regclass::text from pg_inherits where inhparent = '{table.name}'::regclass", self.database
        )
        if not table.is_partitioned or not self.run(f"alter table {table.name} detach partition {old}"):
            return None
        self.run(f"create table {new} partition of {table.name} for values in (1)")
        self.insert(table)
        return "a new partition"

    def like(self) -> str:
        model, name = self.random.choice(self.tables), next(self.names)
        self.add_table(Table(name, model.has_policy, False), f"create table {name} (like {model.name} including all)")
        return "LIKE"

    def add_target(self) -> str:
        self.targets.append(next(self.names))
        clause = self.random.choice(("locality global", "residency homes(country)"))
        self.run(f"create table {self.targets[-1]} {COLUMNS} {clause}")
        return "a table abroad"

    def misspell(self) -> str:
        self.insert(self.random.choice(self.tables), self.random.choice(("de", "DE ", "DEU", "")))
        return "a misspelt country"

    def alter(self) -> str:
        table, new = self.random.choice(self.tables).name, next(self.names)
        self.run(
            self.random.choice((f"create index on {table} (secret)", f"alter table {table} add {new} int", f"analyze {table}"))
        )
        return "a schema change"

    def copy(self) -> str:
        source, (kind, statements) = self.random.choice(self.tables), self.random.choice(list(COPIES.items()))
        statements = statements.format(source=source.name, to=self.random.choice(self.targets), new=next(self.names))
        if self.random.random() < 0.2:
            self.released |= source.markers
            statements = f"{EXPORT}; {statements}"
        self.run(statements)
        return f"a copy by {kind}"

    def move_rows(self) -> str:
        table = self.random.choice(self.tables)
        if table.has_policy and self.random.random() < 0.5:
            self.released |= table.markers
            self.run(f"update {table.name} set country = 'US'")
        return "a move of rows"

    def move_primary(self) -> str:
        if self.run(f"alter database {self.database} set primary region us"):
            time.sleep(PLACEMENT_WAIT_S)
        return "SET PRIMARY REGION"

    def step(self) -> str | None:
        rare = [self.create, self.place_parent, self.replace_partition, self.like, self.add_target, self.misspell]
        others = [self.alter, self.move_rows, self.move_primary]
        return self.random.choice([*rare, *others, *[self.copy] * 5] if self.tables else [self.create, self.place_parent])()

    def check(self) -> None:
        abroad = found_abroad(self.cluster, self.markers)
        if abroad - self.released:
            raise Failure("a marker is stored abroad, although no export was declared")
        if abroad:
            await_verdict(
                self.cluster, self.database, "the report should tell of a crossing", {"exported", "leaving"}.__contains__
            )
        else:
            await_verdict(self.cluster, self.database, "the report should be clean", "clean".__eq__)


def sequences(work: Path) -> None:
    """After random changes and copies, only declared exports are abroad, and the report agrees. Takes FIRST and SEEDS."""
    first, failed = int(os.environ.get("FIRST", "1")), Counter[str | None]()
    with trial_in(work, REGIONS, CELL_ARGUMENTS) as trial:
        for seed in range(first, first + int(os.environ.get("SEEDS", "8"))):
            sequence = Sequence(trial.cluster, seed)
            create_database(trial.cluster, sequence.database)
            for _ in range(STEPS_PER_SEQUENCE):
                kind = sequence.step()
                try:
                    sequence.check()
                except Failure as failure:
                    print("\n     ".join([f"FAIL seed {seed}, after {kind}: {failure}", *sequence.log]))
                    failed[kind] += 1
                    break
            else:
                refused = sum(" -- " in line for line in sequence.log)
                print(f"ok   seed {seed}: {len(sequence.log)} statements, of which {refused} were refused")
            trial.cluster.ask(f"drop database {sequence.database} with (force)")
    expect("no kind of step leaks", dict(failed), {})


def crossings(work: Path) -> None:
    """A moved row makes the report `leaving`, and an export `exported`, until a purge or an acknowledgement."""
    with trial_in(work, REGIONS, CELL_ARGUMENTS) as trial:
        cluster, markers = trial.cluster, {"moved": marker(), "exported": marker()}

        def step(statements: str, verdict: str, abroad: set[str]) -> None:
            cluster.ask(statements, "bank", "eu")
            if statements.startswith("purge"):
                trial.complete("bank")
            await_verdict(cluster, "bank", f"the report should say {verdict}", verdict.__eq__)
            expect(f"`{verdict}` after {statements[:60]}", found_abroad(cluster, markers), abroad)

        create_database(cluster, "bank")
        cluster.ask(f"create table people {COLUMNS} residency homes(country)", "bank")
        purge = "purge database bank with detached"
        step(f"insert into people values (1, 'US', '{markers['moved']}'), (2, 'DE', '{markers['exported']}')", "clean", {"moved"})
        step("update people set country = 'DE'", "leaving", {"moved"})
        step(purge, "clean", set())
        step(f"{EXPORT}; insert into far select * from people where year = 2", "exported", {"exported"})
        step(purge, "exported", {"exported"})
        step("alter table far set (exports_acknowledged)", "clean", {"exported"})
        step("drop table far", "leaving", {"exported"})
        step(purge, "clean", set())

        cluster.ask(f"create table far {COLUMNS} locality regional by table in us", "bank")
        step(f"insert into far values (1, 'US', '{markers['moved']}')", "clean", {"moved"})
        step("alter table far set locality regional by table in eu", "leaving", {"moved"})
        step(purge, "clean", set())

        cluster.ask(f"create table copied {COLUMNS} locality regional by table in us", "bank")
        step(f"{EXPORT}; insert into copied select * from people", "exported", set(markers))
        create_location(cluster, [folder_site(work / "sites", region) for region in ("eu", "us")])
        Job(cluster, f"backup database bank into location {LOCATION}").succeed()
        Job(cluster, f"restore database bank from location {LOCATION}", "new_db_name = 'restored'").succeed()
        await_verdict(cluster, "restored", "a restore should keep the mark of an export", "exported".__eq__)
