"""Puts the features together: the script of one seed."""

from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from copy import deepcopy
from itertools import cycle, islice
from random import Random

from . import routines  # noqa: F401 (it adds its features)
from .changes import change, columnar_copy
from .datatypes import DEFINITIONS
from .draw import Draw, Features, Inapplicable, need
from .model import REGION_TYPE, Table
from .nested import nested_removals
from .queries import query, search, searchable
from .reshards import beginning, move
from .scenarios import lasting_wrappers, scenario
from .script import HOMES, ROLE, SEVERAL_ROWS, Unit, busy, listed, ours, theirs
from .sessions import atomic, session
from .steps import locks_and_calls
from .tables import create_table, database, if_placement_allows
from .views import view_kind
from .writes import MUST_BE_SHOWN, draw_target, rows, whole, write

# The rows of a seed's largest statements, and the commands of `faults.py`. Both take turns, so that a short run has them all.
SCALES = [40, 600, 3_000, 600, 50_000, 3_000]
FAULTS = ["move_leases", "kill", "move_leases", "move_leases", "move_leases", "empty_caches", "move_leases"]
# How often a turn of resharding begins one. An open one keeps other schema changes away.
RESHARD_SHARE = 0.3
# How often a query at another router follows a transaction at once.
FOLLOWED_SHARE = 0.4

# Each gives the statements of a transaction.
transaction: Features[[Table], list[str]] = Features()


def statements(draw: Draw, table: Table, count_max: int) -> list[str]:
    """Writes, mostly of one table, and queries that meet them."""
    lines = []
    for _ in range(draw.random.randint(1, count_max)):
        table = table if draw.chance(0.8) else draw.one(draw.schema.tables)
        lines += write.draw(draw, draw_target(draw, table))
        lines += query.draw(draw, table) if draw.chance(0.6) else []
    return lines


def undone(draw: Draw, table: Table, lines: Callable[[Table], list[str]]) -> list[str]:
    """The statements, between a savepoint and the rollback to it."""
    schema, draw.schema = draw.schema, deepcopy(draw.schema)
    name = draw.name("s")
    try:
        return [f"savepoint {name}", *lines(draw.schema.table(table.name)), f"rollback to {name}"]
    finally:
        draw.schema = schema


@transaction(6)
def single_write(draw: Draw, table: Table) -> list[str]:
    return atomic(write.draw(draw, draw_target(draw, table)))


@transaction(4)
def single_query(draw: Draw, table: Table) -> list[str]:
    return atomic(query.draw(draw, table))


@transaction(3)
def single_change(draw: Draw, table: Table) -> list[str]:
    need(not draw.schema.reshard)
    return atomic(change.draw(draw, table))


@transaction(0.5)
def read_the_past(draw: Draw, table: Table) -> list[str]:
    """The last commit has returned before."""
    source = f"{table.name} t {ours('as of system time now()')} where {search(draw, table, draw.one(searchable(table)))}"
    return [listed(table.shown, source)]


@transaction(4)
def block(draw: Draw, table: Table) -> list[str]:
    deferred = ["set constraints all deferred"] * draw.chance(0.3)
    return ["begin", *deferred, *statements(draw, table, 3), draw.one(["commit"] * 5 + ["rollback"])]


@transaction(2)
def savepoints(draw: Draw, table: Table) -> list[str]:
    before = statements(draw, table, 1)
    between = undone(draw, table, lambda copy: statements(draw, copy, 2))
    return ["begin", *before, *between, *query.draw(draw, table), *statements(draw, table, 1), "commit"]


@transaction(2)
def change_among_writes(draw: Draw, table: Table) -> list[str]:
    def changed(table: Table) -> list[str]:
        return change.draw(draw, table) + statements(draw, table, 1)

    need(not draw.schema.reshard)

    # A table with deferred checks cannot be altered, and the servers do not defer the same ones.
    before = ["begin", "set constraints all immediate", *statements(draw, table, 1)]
    return [*before, *(undone(draw, table, changed) if draw.chance(0.3) else changed(table)), "commit"]


@transaction(1)
def cursor(draw: Draw, table: Table) -> list[str]:
    """It does not see the writes that follow it."""
    declare = f"declare ids cursor for select id from {table.name} t where {draw.old_rows(table).condition()} order by id"
    writes = write.draw(draw, whole(table))
    # Only PostgreSQL refuses that beside a cursor.
    need(not writes[0].startswith("truncate"))
    return ["begin", declare, "fetch 3 from ids", *writes, "fetch 500 from ids", "commit"]


@transaction(1)
def two_phase_commit(draw: Draw, table: Table) -> list[str]:
    name = draw.name("p")
    lines = write.draw(draw, draw_target(draw, table))
    return ["begin", *lines, f"prepare transaction '{name}'", f"{draw.one(['commit', 'commit', 'rollback'])} prepared '{name}'"]


@transaction(0.5)
def notifying_write(draw: Draw, table: Table) -> list[str]:
    """Nobody listens, but the commit has a further row, and lies at the present."""
    return ["begin", *write.draw(draw, draw_target(draw, table)), "select pg_notify('mix', 'written')", "commit"]


@transaction(1)
def block_that_commits(draw: Draw, table: Table) -> list[str]:
    """It rolls one deletion back and commits another, so that an interruption leaves all or nothing."""
    first, second = (f"delete from {table.name} t where {draw.old_rows(table, 3).condition()}" for _ in range(2))
    return [f"{SEVERAL_ROWS} do $$ begin {first}; rollback; {second}; commit; end $$"]


@transaction(3)
def as_bound_role(draw: Draw, table: Table) -> list[str]:
    need(table.has_row_security)
    return [
        "begin",
        f"set local role {ROLE}",
        f"set local app.tenant = {draw.random.randrange(7)}",
        *statements(draw, table, 2),
        "commit",
    ]


class Generator:
    """Draws each unit when the last has run, because the model follows only those that commit."""

    def __init__(self, seed: int, rows_max: int, without: frozenset[str], run: Callable[[Unit], bool]) -> None:
        self.draw = Draw(seed, Random(seed), min(SCALES[seed % len(SCALES)], rows_max), without)
        self.faults = islice(cycle(FAULTS), seed * 3 % len(FAULTS), None)
        self.run = run
        # How often each feature was part of a unit that took effect.
        self.used: Counter[str] = Counter()

    def unit(self, lines: Callable[[], Unit]) -> None:
        draw = self.draw
        schema, draw.used = deepcopy(draw.schema), []
        if self.run(lines()):
            self.used.update(draw.used)
        else:
            draw.schema = schema

    def any_table(self) -> Table:
        return self.draw.one(self.draw.schema.tables)

    def create(self) -> None:
        draw = self.draw
        self.unit(lambda: [f"\\database {database.draw(draw)}"])
        labels = sorted(HOMES, key=lambda home: home != draw.schema.primary_region)
        regions = theirs(f"create type {REGION_TYPE} as enum ({', '.join(map(repr, labels))})")
        grants = [f"alter default privileges grant all on {objects} to {ROLE}" for objects in ("tables", "sequences")]
        self.run(atomic([*DEFINITIONS, regions, theirs(MUST_BE_SHOWN), *grants]))

        for _ in range(draw.random.randint(2, 3)):
            self.unit(lambda: atomic(create_table(draw)))
        for table in draw.schema.tables:
            self.furnish(table.name)

    def furnish(self, name: str) -> None:
        """Some indexes and constraints are there before the first rows, and some come after. Each table has a view."""
        draw = self.draw
        for _ in range(draw.random.randint(1, 4)):
            self.unit(lambda: atomic(change.draw(draw, draw.schema.table(name))))
        # One that comes later is hardly built before the seed ends.
        if draw.chance(0.5) and not draw.schema.table(name).has_columnar_copy and columnar_copy.__name__ not in draw.without:
            self.unit(lambda: columnar_copy(draw, draw.schema.table(name)))
        self.unit(lambda: self.fill(draw.schema.table(name)))
        for _ in range(draw.random.randint(1, 2)):
            self.unit(lambda: atomic(view_kind.draw(draw, draw.schema.table(name))))
        for _ in range(draw.random.randint(0, 2)):
            self.unit(lambda: atomic(change.draw(draw, draw.schema.table(name))))

    def fill(self, table: Table) -> Unit:
        draw = self.draw
        size = draw.rows_max if table is draw.schema.tables[0] else max(30, draw.size())
        return [*session(draw), f"insert into {table.name} {rows(draw, whole(table), draw.new_rows(table, size))}"]

    def fault(self) -> None:
        draw, command = self.draw, next(self.faults)
        times = f" {draw.random.uniform(0, 0.5):.2f} {draw.one([0, 0, 7])}" if command == "kill" else ""
        self.run([f"\\{command} {self.any_table().name}{times}"])

    def back_up(self) -> None:
        self.run(["\\backup"])

    def reshard(self) -> None:
        """Moves the open one on, or may begin one with a table that allows it."""
        draw = self.draw

        def lines() -> Unit:
            first, tables = session(draw), draw.schema.tables
            if draw.schema.reshard:
                with suppress(Inapplicable):
                    return [*first, *move.draw(draw, draw.schema.reshard)]
                return first
            for table in draw.random.sample(tables, len(tables)):
                with suppress(Inapplicable):
                    return [*first, *beginning.draw(draw, table)]
            return first

        if draw.schema.reshard or draw.chance(RESHARD_SHARE):
            self.unit(lines)

    def step(self) -> None:
        """Runs a transaction on busy rows. Often a query at another router follows at once, and must see its effects."""
        draw = self.draw

        def lines() -> Unit:
            name, first = self.any_table().name, session(draw)
            statements = transaction.draw(draw, draw.schema.table(name))
            table = draw.schema.table(name)
            unit = [*first, busy(name, table.recent_ids), *statements]
            return [*unit, *session(draw), *atomic(query.draw(draw, table))] if draw.chance(FOLLOWED_SHARE) else unit

        self.unit(lines)

    def scenario(self) -> None:
        self.run_scenario(lambda: scenario.draw(self.draw, self.any_table()))

    def nested_transactions(self) -> None:
        self.run_scenario(lambda: nested_removals(self.draw))

    def locks_and_calls(self) -> None:
        self.run_scenario(lambda: locks_and_calls(self.draw))

    def run_scenario(self, draw_units: Callable[[], list[Unit]]) -> None:
        draw = self.draw
        draw.used = []
        with suppress(Inapplicable):
            [definitions, *units] = draw_units()
            if self.run(definitions):
                for unit in units:
                    self.run(unit)
                self.used.update(draw.used)

    def start_clients(self) -> None:
        self.run([f"\\clients {self.draw.seed}"])

    def copy_if_allowed(self, table: Table) -> None:
        """Meridian must refuse this if it would take a row abroad, whatever the table has become."""
        rows = f"select id, mark from {table.name} where id < 40 or id % 101 = 0"
        self.run([if_placement_allows(self.draw, f"create materialized view {self.draw.name('m')} as {rows}")])

    def audit(self) -> None:
        """All rows, by the table and by each index; then Meridian's own check, columnar and restored copies, markers and leaks."""
        draw = self.draw
        self.run(["\\quiet"])
        if reshard := draw.schema.reshard:
            self.run([ours(f"alter table {reshard.table} reshard verify")])
        for table in draw.schema.tables:
            self.run([listed(table.shown, table.name)])
            halves = [
                f"select count(*), sum(id) from {table.name} t where {search(draw, table, index, half)}"
                for index in searchable(table)
                for half in index.searches[:2] or ("{k} < {v}", "{k} >= {v}")
            ]
            self.run([ours("set enable_seqscan = off"), *halves])
            self.run([ours(f"check table {table.name}")])
            if draw.schema.is_restricted:
                self.copy_if_allowed(table)

        for log in draw.schema.logs:
            self.run([listed(["op", "id"], log)])
        for view in draw.schema.views:
            if view.kind == "materialized":
                self.run([listed(view.columns, view.name), ours(f"check table {view.name}")])
        self.run(["\\columns"])
        self.run(["\\restore"])
        self.run(["\\markers"])
        self.run(["\\freed"])

    def dump(self) -> None:
        """It follows the audit, because a restored dump takes the markers abroad."""
        self.unit(lambda: lasting_wrappers(self.draw))
        self.run(["\\dump"])
