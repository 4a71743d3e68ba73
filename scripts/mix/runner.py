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
from functools import partial
from itertools import count

import psycopg

from cluster import Client, Failure, until

from . import dumps
from .answers import (
    DEADLOCK,
    INTERRUPTIONS,
    SERIALIZATION_FAILURE,
    Answer,
    Interrupted,
    ask,
    ask_in_time,
    difference,
    failed,
    wrapper_difference,
)
from .catalog import CATALOG, COLUMNAR, DEFINITIONS, DISTRIBUTED, stored_tables
from .clients import IMBALANCE, Clients
from .faults import Faults
from .script import (
    HOMES,
    NO_CONFLICT,
    ONCE,
    PLAIN,
    REGIONS,
    RIVAL,
    WRAPPED,
    Server,
    Unit,
    busy_rows,
    listed,
    refusals,
    text_for,
    transactions,
)
from .servers import LOCATION, Servers

# After so many attempts, the other clients leave the rows of a transaction alone.
BUSY_ATTEMPTS_MAX = 2
ATTEMPTS_MAX = 12
ATTEMPT_PAUSE_S = 0.25
JOBS_TIMEOUT_S = 180
# The store's compression may take a few characters of a marker, so each half is searched for. 62^10 is no chance.
MARKER_CHARS = 20
PANIC = b"panicked at"
COPY = re.compile(r"\\copy (.*?) (\(format \w+\)) from (.*)")
COLUMNAR_TABLES, COLUMNAR_ROWS = "columnar copies with rows", "rows read from them"


class Runner:
    def __init__(self, servers: Servers, counts: Counter[str], pause_s: float) -> None:
        self.servers, self.counts, self.faults = servers, counts, Faults(servers, counts)
        self.databases, self.turns = count(1), count()
        self.others = Clients(servers, self.faults, counts, pause_s)
        self.last_router = 0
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
        else:
            self.others.check()
        self.script.append(unit)

        if command == "\\database":
            self.create_database(rest)
        elif command == "\\markers":
            self.faults.wait()
            self.faults.count_ranges(self.database)
            self.search_files()
        elif command == "\\freed":
            self.check_transactions_freed()
        elif command == "\\backup":
            self.run_job(f"backup database {self.database} into location {LOCATION} with detached,", "full")
        elif command == "\\restore":
            self.restore()
        elif command == "\\columns":
            self.read_columnar_copies()
        elif command == "\\dump":
            self.faults.wait()
            dumps.check(self.servers, self.database, self.counts)
        elif command == "\\clients":
            self.others.start(self.database, int(rest))
        elif command == "\\quiet":
            self.stop_other_clients()
        elif command.startswith("\\") and command not in ("\\at", "\\copy"):
            self.faults.start(self.database, command[1:], *rest.split())
        else:
            return self.unit(unit)
        return True

    def close(self) -> None:
        for client in [*self.clients.values(), self.postgres]:
            client.close()
        self.clients = {}
        self.others.stop()

    def stop_other_clients(self) -> None:
        def imbalance(client: Client) -> str | None:
            return difference(IMBALANCE, self.ask_meridian(client, IMBALANCE), Answer("SELECT 1", ["0"]))

        has_ledger = bool(self.others.tasks)
        if failure := self.others.stop():
            raise failure
        if has_ledger and (found := self.retried(imbalance)):
            raise Failure(f"the ledger does not balance\n{found}")

    def check_transactions_freed(self) -> None:
        """No session is in a transaction, and background work soon ends its own."""

        def is_empty(cell: int) -> bool:
            return self.servers.cluster.metric("meridian_txn_in_memory", cells=[cell]) == [0]

        self.faults.wait()
        for cell in REGIONS:
            until(f"a router frees its transactions\nthat of cell {cell}", partial(is_empty, cell))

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

    def next_router(self) -> int:
        """For a transaction that names no router. It runs in the first region, at another router than the last transaction."""
        cells = [cell for cell in REGIONS if REGIONS[cell] == HOMES[0] and cell != self.last_router]
        return cells[next(self.turns) % len(cells)]

    def session(self, cell: int) -> Client:
        """A session as new. If the cell is down, another one of its region stands in."""
        if cell == self.faults.down:
            if others := [other for other in REGIONS if REGIONS[other] == REGIONS[cell] and other != cell]:
                cell = others[0]
            else:
                self.faults.wait()

        self.last_router = cell
        reset = f"reset all; deallocate all; {self.servers.set_timeout}"
        if cell not in self.clients or ask_in_time(self.clients[cell], reset, self.servers.timeout_s).code:
            try:
                self.clients[cell] = self.servers.meridian(cell, self.database)
            except psycopg.OperationalError as error:
                raise Interrupted(failed(error)) from error
            self.ask_meridian(self.clients[cell], reset)
        return self.clients[cell]

    def ask_meridian(self, client: Client, statement: str, copied: bytes | None = None) -> Answer:
        started = time.monotonic()
        answer = ask_in_time(client, statement, self.servers.timeout_s, copied)
        is_excused = answer.code in INTERRUPTIONS and not self.faults.is_calm_since(started)
        if is_excused or answer.code in (SERIALIZATION_FAILURE, DEADLOCK):
            ask_in_time(client, "rollback", self.servers.timeout_s)
            raise Interrupted(answer)
        return answer

    def ask_rival(self, client: Client, statement: str) -> Answer:
        with client:
            ask(client, "set default_transaction_isolation = 'read committed'")
            return ask_in_time(client, statement, self.servers.timeout_s)

    def statement(self, server: Server, line: str) -> str:
        text = text_for(server, line)
        for home, marker in self.markers.items():
            text = text.replace(f"<{home}>", marker).replace(f"<{home} reversed>", marker[::-1])
        return COPY.sub(r"copy \1 from stdin \2", text)

    def copied(self, line: str) -> bytes | None:
        if not (match := COPY.search(line)):
            return None
        source = f"copy ({self.statement('postgres', match[3])}) to stdout {match[2]}"
        # A reduced script may lack what the query names.
        with suppress(psycopg.ProgrammingError), self.postgres.cursor().copy(source) as copy:
            return b"".join(map(bytes, copy))
        return b""

    def unit(self, unit: Unit) -> bool:
        """Says whether the unit's first transaction has taken effect."""
        parts = [(cell or self.next_router(), lines, list(map(self.copied, lines))) for cell, lines in transactions(unit)]
        # A log-in between two transactions would give the second router time to catch up.
        for cell, _, _ in parts[1:]:
            with suppress(Interrupted):
                self.session(cell)

        # A killed cell may lose locks.
        if any(RIVAL in line for line in unit):
            self.faults.wait()

        self.others.busy = busy_rows(unit)
        outcomes = [self.on_meridian(*part) for part in parts]
        self.others.busy = None
        effects = [self.on_postgres(lines, data, answers) for (_, lines, data), (answers, _) in zip(parts, outcomes)]

        if not all(is_complete for _, is_complete in outcomes) and (found := self.retried(self.databases_differ)):
            raise Failure(f"a commit with an unknown outcome has taken effect in part\n{found}")
        return effects[0]

    def on_postgres(self, lines: list[str], data: list[bytes | None], answers: list[Answer]) -> bool:
        """Compares Meridian's answers, and says whether the transaction has taken effect."""
        try:
            for at, line in enumerate(lines):
                last = self.compare(line, data[at], answers[at] if at < len(answers) else None)
        finally:
            # A cached plan of PostgreSQL does not notice a new object that hides another.
            self.postgres.execute("rollback; reset all; deallocate all; discard plans")
            for name in ask(self.postgres, "select gid from pg_prepared_xacts").rows:
                self.postgres.execute(f"rollback prepared '{name}'")

        self.compare_wrapped(lines, answers)
        return not last.code and not last.tag.startswith("ROLLBACK")

    def compare_wrapped(self, lines: list[str], answers: list[Answer]) -> None:
        """PostgreSQL knows no residency, so only the plain statement can tell which refusal or warning is due."""
        plain = Answer()
        for line, answer in zip(lines, answers):
            if PLAIN in line:
                plain = answer
            elif WRAPPED in line:
                if found := wrapper_difference(line, answer, plain):
                    raise Failure(f"a wrapper changes the answer: {found}\nin: {line}")
                self.counts["equal refusals in wrappers" if answer.code else "equal answers in wrappers"] += 1

    def on_meridian(self, cell: int, lines: list[str], data: list[bytes | None]) -> tuple[list[Answer], bool]:
        """The answers, and whether they are complete. Otherwise the last ones were lost, but the unit has taken effect."""
        is_once = any(ONCE in line for line in lines)
        before = is_once and self.retried(self.distributed_tables)
        for attempt in range(ATTEMPTS_MAX):
            answers: list[Answer] = []
            started = time.monotonic()
            try:
                client = self.session(cell)
                for line, copied in zip(lines, data):
                    text = self.statement("meridian", line)
                    if RIVAL in line:
                        answers.append(self.ask_rival(self.servers.meridian(1, self.database), text))
                    else:
                        answers.append(self.ask_meridian(client, text, copied) if text else Answer())
                if client.info.transaction_status != psycopg.pq.TransactionStatus.IDLE:
                    ask_in_time(client, "rollback", self.servers.timeout_s)
                return answers, True
            except Interrupted as interrupted:
                last = interrupted.answer

            if last.code == SERIALIZATION_FAILURE and NO_CONFLICT in "".join(lines) and self.faults.is_calm_since(started):
                raise Failure(f"40001 where PostgreSQL has none\n{last}\nin: {lines[len(answers)]}")
            if attempt + 1 >= BUSY_ATTEMPTS_MAX:
                self.others.busy = None
            self.counts[f"attempts that ended with {last.code}"] += 1
            time.sleep(ATTEMPT_PAUSE_S * attempt)
            if last.code in INTERRUPTIONS:
                self.retried(self.settle)
                if self.retried(self.databases_differ) or is_once and self.retried(self.distributed_tables) != before:
                    self.counts["unknown outcomes that were commits"] += 1
                    return answers, False
        raise Failure(f"no outcome in {ATTEMPTS_MAX} attempts\nthe last: {last}")

    def retried(self, look: Callable[[Client], str | None]) -> str | None:
        for attempt in range(ATTEMPTS_MAX):
            try:
                return look(self.session(self.next_router()))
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

    def databases_differ(self, client: Client) -> str | None:
        for query in CATALOG + [listed(columns, table) for table, columns in stored_tables(self.postgres).items()]:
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

        if RIVAL in line:
            theirs = self.ask_rival(self.servers.postgres(self.database), text)
        else:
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
        names = (self.retried(self.built_columnar_copies) or "").split()
        metric = "meridian_cell_columnar_rows_read_total"
        before = self.servers.cluster.counter(metric)
        tables = {table: columns for table, columns in stored_tables(self.postgres).items() if table in names}
        filled = sum(len(ask(self.postgres, f"select 1 from {table} limit 1").rows) for table in tables)
        # Soon after a restart, every read may fall back.
        for attempt in range(ATTEMPTS_MAX):
            for table, columns in tables.items():
                self.unit(["/*meridian: set meridian.read_from = 'columns'*/", listed(columns, table)])
            if (rows := self.servers.cluster.counter(metric) - before) or not filled:
                break
            time.sleep(ATTEMPT_PAUSE_S * attempt)
        self.counts[COLUMNAR_TABLES] += filled
        self.counts[COLUMNAR_ROWS] += rows

    def run_job(self, statement: str, purpose: str) -> None:
        """By its label, a statement that is repeated finds its job again."""

        def run(client: Client) -> None:
            if (answer := self.ask_meridian(client, f"{statement} label = '{self.database} {purpose}'")).code:
                raise Failure(f"a job of backup fails\n{answer}\nin: {statement}")

        self.retried(run)

    def restore(self) -> None:
        """Restores the backup that ran beside the statements, with an incremental one on top, and makes a clone."""
        copy, backup = f"{self.database}_restored", f"backup database {self.database} into location {LOCATION} with"
        self.faults.wait()
        self.run_job(backup, "full")
        self.run_job(f"{backup} incremental,", "incremental")
        self.run_job(f"restore database {self.database} from location {LOCATION} with new_db_name = '{copy}',", "restore")
        self.counts["tables restored"] += self.compare_copy(copy, "a restored copy")

        clone = f"{self.database}_cloned"
        if failure := self.retried(lambda client: self.clone(client, clone)):
            raise Failure(f"the clone fails\n{failure}")
        self.counts["tables cloned"] += self.compare_copy(clone, "a clone")

    def clone(self, client: Client, name: str) -> str | None:
        answer = self.ask_meridian(client, f"create database if not exists {name} template {self.database}")
        return str(answer) if answer.code else None

    def compare_copy(self, copy: str, kind: str) -> int:
        """Compares another database's definitions, rows and regions with the original's, and returns the number of tables."""
        tables = stored_tables(self.postgres)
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

        if found := self.retried(differs):
            raise Failure(f"{kind} differs: {found}")
        return len(tables)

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
        for table in stored_tables(self.postgres) if self.is_restricted else []:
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
