"""Runs the units of a script: each on Meridian until it has an outcome, and then once on PostgreSQL.

PostgreSQL is thus one unit behind. A commit whose outcome is unknown has taken effect exactly if the databases differ.
"""

import re
import secrets
import string
import time
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from itertools import count

import psycopg

from cluster import Client, Failure

from .answers import CONNECTION_LOST, Answer, ask, difference, failed
from .faults import Faults
from .script import HOMES, ONCE, OWN_PREFIX, Server, Unit, listed, refusals, text_for
from .servers import LOCATION, REGIONS, Servers

CONFLICTS = ("40001", "40P01")
# Only a fault excuses these.
INTERRUPTIONS = (CONNECTION_LOST, "40003", "57P01", "57P03")
ATTEMPTS_MAX = 12
ATTEMPT_PAUSE_S = 0.25
JOBS_TIMEOUT_S = 180
STATEMENT_TIMEOUT_S = 300
# The store's compression may take a few characters of a marker, so each half is searched for. 62^10 is no chance.
MARKER_CHARS = 20
PANIC = b"panicked at"
COPY = re.compile(r"\\copy (.*?) (\(format \w+\)) from (.*)")
IN_PUBLIC = "join pg_namespace n on n.oid = relnamespace where nspname = 'public'"
COLUMNS = f"""select relname, attname from pg_attribute join pg_class c on c.oid = attrelid {IN_PUBLIC}
    and relkind in ('r', 'm') and attnum > 0 and not attisdropped and not starts_with(attname, '{OWN_PREFIX}') order by 1, 2"""
# What the schema changes of a script can change. Names that a server makes up are left out.
CATALOG = [
    f"select relname, relkind, relrowsecurity from pg_class {IN_PUBLIC} and relname ~ '^[a-z]\\d+(_p\\d+)*$'",
    f"""select relname, attname, format_type(atttypid, atttypmod), attnotnull from pg_attribute
    join pg_class c on c.oid = attrelid {IN_PUBLIC}
    and relkind in ('r', 'p') and attnum > 0 and not attisdropped and attname <> 'meridian_region'""",
    "select distinct conname, convalidated from pg_constraint where conname ~ '^[a-z]\\d+(_pkey)?$'",
    "select polname from pg_policy",
    "select proname from pg_proc p join pg_namespace n on n.oid = pronamespace where nspname = 'public' and proname ~ '^f\\d+$'",
    "select distinct tgname, tgenabled from pg_trigger where tgname ~ '^r\\d+$'",
]
DISTRIBUTED = "select table_name, citus_table_type from citus_tables order by 1"
COLUMNAR = "from meridian_catalog.columnar_replicas where database_name = current_database()"
COLUMNAR_TABLES, COLUMNAR_ROWS = "columnar copies with rows", "rows read from them"
# What a restored copy must share with its original, beyond CATALOG. PostgreSQL spells it otherwise, or does not have it.
DEFINITIONS = [
    DISTRIBUTED,
    f"select table_name, replicas {COLUMNAR}",
    "select indexdef from pg_indexes where schemaname = 'public'",
    "select viewname, definition from pg_views where schemaname = 'public'",
    f"select conname, pg_get_constraintdef(k.oid) from pg_constraint k join pg_class c on c.oid = conrelid {IN_PUBLIC}",
    f"select relname, relacl from pg_class {IN_PUBLIC}",
    """select table_name, locality, residency, shard_by, buckets from meridian_catalog.tables
    where database = current_database() and schema_name = 'public' """,
]


class Interrupted(Exception):
    """An attempt has no outcome, for a reason that is no fault of Meridian."""

    def __init__(self, answer: Answer) -> None:
        self.answer = answer


class Runner:
    def __init__(self, servers: Servers, counts: Counter[str]) -> None:
        self.servers, self.counts, self.faults = servers, counts, Faults(servers, counts)
        self.databases, self.turns = count(1), count()
        self.database, self.created_at = "", 0.0
        self.is_restricted = False
        self.markers: dict[str, str] = {}
        self.clients: dict[int, Client] = {}
        self.postgres = servers.postgres("postgres")
        # The units since the last `\database`.
        self.script: list[Unit] = []

    def run(self, unit: Unit) -> bool:
        """Says whether the unit has taken effect. Raises a `Failure` if Meridian is wrong."""
        command, _, rest = unit[0].partition(" ")
        if command == "\\database":
            self.script = []
        self.script.append(unit)

        if command == "\\database":
            self.create_database(rest)
        elif command == "\\markers":
            self.faults.wait()
            self.faults.count_ranges(self.database)
            self.search_files()
        elif command == "\\backup":
            self.run_job(f"backup database {self.database} into location {LOCATION} with detached,", "full")
        elif command == "\\restore":
            self.restore()
        elif command == "\\columns":
            self.read_columnar_copies()
        elif command == "\\at":
            return self.transaction(rest, unit[1:])
        elif command.startswith("\\") and command != "\\copy":
            self.faults.start(self.database, command[1:], *rest.split())
        else:
            return self.transaction(HOMES[0], unit)
        return True

    def close(self) -> None:
        for client in [*self.clients.values(), self.postgres]:
            client.close()
        self.clients = {}

    def create_database(self, clauses: str) -> None:
        self.faults.wait()
        self.close()
        self.database = f"mix{next(self.databases)}"
        self.created_at, self.is_restricted = time.time() - 1, "placement restricted" in clauses
        self.markers = {
            home: "".join(secrets.choice(string.ascii_letters + string.digits) for _ in range(MARKER_CHARS)) for home in HOMES
        }

        for client, its_clauses in (self.servers.postgres("postgres"), ""), (self.servers.meridian(1, "app"), clauses):
            with client:
                if (answer := ask(client, f"create database {self.database} {its_clauses}")).code:
                    raise Failure(f"a database cannot be created\n{answer}")
        self.postgres = self.servers.postgres(self.database)

    def session(self, region: str) -> Client:
        """A session as new. The routers of a region take turns."""
        cells = [cell for cell in REGIONS if REGIONS[cell] == region and cell != self.faults.down]
        if not cells:
            self.faults.wait()
            return self.session(region)

        cell = cells[next(self.turns) % len(cells)]
        reset = f"reset all; deallocate all; set statement_timeout = '{STATEMENT_TIMEOUT_S}s'"
        if cell not in self.clients or ask(self.clients[cell], reset).code:
            try:
                self.clients[cell] = self.servers.meridian(cell, self.database)
            except psycopg.OperationalError as error:
                raise Interrupted(failed(error)) from error
            self.ask_meridian(self.clients[cell], reset)
        return self.clients[cell]

    def ask_meridian(self, client: Client, statement: str, copied: bytes | None = None) -> Answer:
        answer = ask(client, statement, copied)
        if answer.code in CONFLICTS or answer.code in INTERRUPTIONS and not self.faults.is_calm():
            ask(client, "rollback")
            raise Interrupted(answer)
        return answer

    def statement(self, server: Server, line: str) -> str:
        text = text_for(server, line)
        for home, marker in self.markers.items():
            text = text.replace(f"<{home}>", marker)
        return COPY.sub(r"copy \1 from stdin \2", text)

    def copied(self, line: str) -> bytes | None:
        if not (match := COPY.search(line)):
            return None
        source = f"copy ({self.statement('postgres', match[3])}) to stdout {match[2]}"
        # A reduced script may lack what the query names.
        with suppress(psycopg.ProgrammingError), self.postgres.cursor().copy(source) as copy:
            return b"".join(map(bytes, copy))
        return b""

    def transaction(self, region: str, lines: list[str]) -> bool:
        data = [self.copied(line) for line in lines]
        answers, is_complete = self.on_meridian(region, lines, data)

        try:
            for at, line in enumerate(lines):
                last = self.compare(line, data[at], answers[at] if at < len(answers) else None)
        finally:
            self.postgres.execute("rollback; reset all; deallocate all")
            for name in ask(self.postgres, "select gid from pg_prepared_xacts").rows:
                self.postgres.execute(f"rollback prepared '{name}'")

        if not is_complete and (found := self.retried(region, self.databases_differ)):
            raise Failure(f"a commit with an unknown outcome has taken effect in part\n{found}")
        return not last.code and not last.tag.startswith("ROLLBACK")

    def on_meridian(self, region: str, lines: list[str], data: list[bytes | None]) -> tuple[list[Answer], bool]:
        """The answers, and whether they are complete. Otherwise the last ones were lost, but the unit has taken effect."""
        is_once = any(ONCE in line for line in lines)
        before = is_once and self.retried(region, self.distributed_tables)
        for attempt in range(ATTEMPTS_MAX):
            answers: list[Answer] = []
            try:
                client = self.session(region)
                for line, copied in zip(lines, data):
                    text = self.statement("meridian", line)
                    answers.append(self.ask_meridian(client, text, copied) if text else Answer())
                if client.info.transaction_status != psycopg.pq.TransactionStatus.IDLE:
                    ask(client, "rollback")
                return answers, True
            except Interrupted as interrupted:
                last = interrupted.answer

            self.counts[f"attempts that ended with {last.code}"] += 1
            time.sleep(ATTEMPT_PAUSE_S * attempt)
            if last.code in INTERRUPTIONS:
                self.retried(region, self.settle)
                if (
                    self.retried(region, self.databases_differ)
                    or is_once
                    and self.retried(region, self.distributed_tables) != before
                ):
                    self.counts["unknown outcomes that were commits"] += 1
                    return answers, False
        raise Failure(f"no outcome in {ATTEMPTS_MAX} attempts\nthe last: {last}")

    def retried(self, region: str, look: Callable[[Client], str | None]) -> str | None:
        for attempt in range(ATTEMPTS_MAX):
            try:
                return look(self.session(region))
            except Interrupted as interrupted:
                last = interrupted.answer
            time.sleep(ATTEMPT_PAUSE_S * attempt)
        raise Failure(f"no answer in {ATTEMPTS_MAX} attempts\nthe last: {last}")

    def settle(self, client: Client) -> None:
        """Ends what an interrupted attempt has left under way."""
        self.faults.wait()
        for name in self.ask_meridian(client, f"select gid from pg_prepared_xacts where database = '{self.database}'").rows:
            self.ask_meridian(client, f"rollback prepared '{name}'")

        end = time.monotonic() + JOBS_TIMEOUT_S
        running = "select description from meridian_catalog.jobs where finished is null"
        while jobs := self.ask_meridian(client, running).rows:
            if time.monotonic() > end:
                raise Failure(f"a job does not end\n{jobs}")
            time.sleep(ATTEMPT_PAUSE_S)

    def distributed_tables(self, client: Client) -> str:
        return str(self.ask_meridian(client, DISTRIBUTED).rows)

    def tables(self) -> dict[str, list[str]]:
        """All that hold rows, with the columns that can be compared."""
        tables: dict[str, list[str]] = {}
        for table, column in self.postgres.execute(COLUMNS):
            tables.setdefault(table, []).append(column)
        return tables

    def databases_differ(self, client: Client) -> str | None:
        for query in CATALOG + [listed(columns, table) for table, columns in self.tables().items()]:
            if found := difference(query, self.ask_meridian(client, query), ask(self.postgres, query)):
                return f"{found}\nin: {query}"
        return None

    def compare(self, line: str, copied: bytes | None, ours: Answer | None) -> Answer:
        """Runs a line on PostgreSQL, and gives the answer that counts. Meridian's is None if it was lost."""
        text = self.statement("postgres", line)
        if ours and ours.code in refusals(line):
            self.counts["refusals that the manual allows"] += 1
            ask(self.postgres, "select 1 / 0")
            return ours
        if not text:
            return self.judge_alone(line, ours or Answer())

        theirs = ask(self.postgres, text, copied)
        if ours and text_for("meridian", line):
            if found := difference(line, ours, theirs):
                raise Failure(f"{found}\nin: {line}")
            self.counts["equal errors" if ours.code else "equal answers"] += 1
        return theirs

    def judge_alone(self, line: str, ours: Answer) -> Answer:
        """A statement that only Meridian knows must succeed, unless its transaction has failed before."""
        if ours.code and ours.code != "25P02":
            raise Failure(f"{ours.code} instead of success\nMeridian: {ours}\nin: {line}")
        if text_for("meridian", line).startswith("check table"):
            if problems := [row for row in ours.rows if row.split("|")[4] not in ("0", r"\N")]:
                raise Failure("\n".join(["CHECK TABLE finds problems", *problems]))
            self.counts["indexes and constraints checked"] += len(ours.rows)
        return ours

    def built_columnar_copies(self, client: Client) -> str:
        """Waits for them, and gives the names of their tables."""
        end = time.monotonic() + JOBS_TIMEOUT_S
        while True:
            unbuilt = self.ask_meridian(client, f"select table_name, progress, waiting_for {COLUMNAR} and progress < 1")
            if not unbuilt.rows and not unbuilt.code:
                return " ".join(self.ask_meridian(client, f"select table_name {COLUMNAR}").rows)
            if unbuilt.code or time.monotonic() > end:
                raise Failure(f"a columnar copy is not built\n{unbuilt.rows or unbuilt}")
            time.sleep(ATTEMPT_PAUSE_S)

    def read_columnar_copies(self) -> None:
        """A read falls back to the rows without a word, so the cells say how much came from the copies."""
        self.faults.wait()
        names = (self.retried(HOMES[0], self.built_columnar_copies) or "").split()
        metric = "meridian_cell_columnar_rows_read_total"
        before = self.servers.cluster.counter(metric)
        for table, columns in self.tables().items():
            if table in names:
                self.transaction(HOMES[0], ["/*meridian: set meridian.read_from = 'columns'*/", listed(columns, table)])
                self.counts[COLUMNAR_TABLES] += len(ask(self.postgres, f"select 1 from {table} limit 1").rows)
        self.counts[COLUMNAR_ROWS] += self.servers.cluster.counter(metric) - before

    def run_job(self, statement: str, purpose: str) -> None:
        """By its label, a statement that is repeated finds its job again."""

        def run(client: Client) -> None:
            if (answer := self.ask_meridian(client, f"{statement} label = '{self.database} {purpose}'")).code:
                raise Failure(f"a job of backup fails\n{answer}\nin: {statement}")

        self.retried(HOMES[0], run)

    def restore(self) -> None:
        """Restores the backup that ran beside the statements, with an incremental one on top, and compares the copy."""
        copy, backup = f"{self.database}_restored", f"backup database {self.database} into location {LOCATION} with"
        self.faults.wait()
        self.run_job(backup, "full")
        self.run_job(f"{backup} incremental,", "incremental")
        self.run_job(f"restore database {self.database} from location {LOCATION} with new_db_name = '{copy}',", "restore")

        tables = self.tables()
        rows = [listed(columns, table) for table, columns in tables.items()]
        homes = [f"select meridian_region, count(*) from {table} group by 1" for table in tables]

        def differs(original: Client) -> str | None:
            with self.servers.meridian(1, copy) as restored:
                for query in CATALOG + DEFINITIONS + rows + homes:
                    ours, theirs = self.ask_meridian(restored, query), self.ask_meridian(original, query)
                    if theirs.code and query in CATALOG + DEFINITIONS:
                        return f"nothing can be compared\n{theirs}\nin: {query}"
                    if found := difference(query, ours, theirs):
                        return f"{found.replace('PostgreSQL:', 'the original:')}\nin: {query}"
            return None

        if found := self.retried(HOMES[0], differs):
            raise Failure(f"a restored copy differs: {found}")
        self.counts["tables restored"] += len(tables)

    def search_files(self) -> None:
        """No log may hold a marker or a panic, and under PLACEMENT RESTRICTED no file of another region may hold a marker."""
        half, at_home = MARKER_CHARS // 2, set()
        for path, region, content in self.servers.files(self.created_at):
            if region is None and (at := content.find(PANIC)) >= 0:
                raise Failure(f"a cell has panicked\n{path}: {b' '.join(content[at:].splitlines()[:2]).decode()}")
            if region and not self.is_restricted:
                continue

            for home, marker in self.markers.items():
                if marker[:half].encode() in content or marker[half:].encode() in content:
                    if region != home:
                        raise Failure(f"a marker is abroad\nthat of {home} is in {path}, of {region or 'no region'}")
                    at_home.add(home)

        # A search that finds nothing anywhere proves nothing.
        for table in self.tables() if self.is_restricted else []:
            for home in set(HOMES) - at_home:
                if ask(self.postgres, f"select 1 from {table} where mark = '{self.markers[home]}' limit 1").rows:
                    raise Failure(f"a marker is not found at home\nthat of {home}, which {table} has")
        self.counts["markers found only at home"] += len(at_home)

    def is_sound(self) -> bool:
        """Whether the servers can take another script after a failure."""
        try:
            self.faults.wait()
        except Failure:
            return False
        return not any(PANIC in log.read_bytes() for log in self.servers.cluster.logs())
