"""Random queries on five cells in three regions and on PostgreSQL 15. A case depends on the seed and its number alone, and leaves the rows as they were."""

import argparse
import re
import subprocess
import time
from collections import Counter
from contextlib import nullcontext, suppress
from dataclasses import replace
from pathlib import Path
from random import Random, randrange

import answers
import psycopg
from cluster import SCRIPTS, Cluster, connect, work_folder
from faults import Faults
from servers import Peers
from small_queries import BOUND, CELL_ARGUMENTS, ROUTING_CELL, Executors
from statements import Statements
from tables import REGIONS, tables

# Rows of each region outlive a cell only with five voters.
CELL_REGIONS = [*REGIONS, *REGIONS[:2]]
SPLIT_BYTES = 100_000
INSERT_ROWS_MAX = 500
SWITCHES = ["hashjoin", "mergejoin", "nestloop", "hashagg", "seqscan", "indexscan", "sort"]
STORES = ["cost", "cost", "rows", "columns", "columns", "columns"]
# One of so many cases is followed by a comparison of a table with its columnar copy.
COMPARED_EVERY = 5
BUILD_WAIT_S = 180
COLUMNAR_ROWS = "rows read from columnar copies, at least"
# The share of the run that has no ANALYZE before it.
UNANALYZED = 0.35
ATTEMPTS_MAX = 8
# The locks of a router that was killed last for some seconds.
ATTEMPT_PAUSE_S = 0.5
CONFLICTS = ("40001", "40P01")
SHORT = {"seed": 1, "cases": 300, "seconds": 25, "kills": 1, "rows": 1500, "selective": 80}
EXECUTORS = {"seed": 1, "cases": 30, "rows": 120}
# DataFusion alone, a fallback from the middle of most queries, and the default.
BOUNDS = [0, 3, 2000]


def parse_options():
    parser = argparse.ArgumentParser(prog="test-queries.sh", description=__doc__)
    option = parser.add_argument
    option("--seed", type=int, default=randrange(10**6), help="of the rows and the cases (a new one)")
    option("--cases", type=int, default=3000, help="the run ends after so many (%(default)s)")
    option("--seconds", type=int, default=300, help="or after so long (%(default)s)")
    option("--only", type=lambda text: list(map(int, text.split(","))), help="runs these cases before and after ANALYZE, without faults")
    option("--rows", type=int, default=3000, help="of the largest table (%(default)s)")
    option("--kills", type=int, default=3, help="how often a cell is killed (%(default)s)")
    option("--selective", type=int, default=1000, help="statements drawn for test-work.sh, which runs first; 0: it does not (%(default)s)")
    option("--timeout", type=int, default=60, help="seconds after which a statement counts as a difference (%(default)s)")
    option("--differences", type=int, default=10, help="the run ends after so many (%(default)s)")
    option("--short", action="store_true", help="other defaults: " + ", ".join(f"--{name} {value}" for name, value in SHORT.items()))
    option("--executors", action="store_true", help="compares the compiled executor with DataFusion instead, in one region and with few rows")
    option("--keep", type=Path, metavar="DIR", help="keeps data and logs there")
    option("--leave", action="store_true", help="leaves the servers running and prints their URLs; a run in DIR without it stops them")

    if parser.parse_args().short:
        parser.set_defaults(**SHORT)
    if parser.parse_args().executors:
        parser.set_defaults(**EXECUTORS)
    options = parser.parse_args()
    if options.leave and not options.keep:
        parser.error("--leave needs --keep")
    return options


class Case:
    """One query, or a transaction of writes and queries that is rolled back."""

    def __init__(self, seed, number, tables):
        random = Random(f"{seed}/{number}")
        self.settings = [f"set enable_{name} = off" for name in random.sample(SWITCHES, random.choice([0, 0, 0, 1, 1, 2, 3]))]
        self.settings += ["set work_mem = '64kB'"] * (random.random() < 0.1)
        reading = Random(f"{seed}/{number}/reading")
        self.settings += [f"set meridian.read_from = '{reading.choice(STORES)}'", f"set meridian.query_cores = {reading.choice([0, 0, 3])}"]
        self.settings += [f"set {BOUND} = {reading.choice(BOUNDS)}"]
        # Each step has PostgreSQL's text, Meridian's, and the generator and text of its query, if it runs one.
        self.steps = []
        self.has_writes = random.random() < 0.15
        if not self.has_writes:
            self.add_query(Statements(random, tables))
            return

        # With few tables the queries meet the writes.
        tables = [*random.sample(tables[:-2], 2), tables[-2]]
        self.add("begin")
        for write in range(random.randint(1, 3)):
            is_undone = random.random() < 0.15
            self.add(*["savepoint s"] * is_undone)
            self.steps.append((*Statements(random, tables).write(write), None, None))
            self.add(*["rollback to s"] * is_undone)
            for _ in range(random.randint(1, 2)):
                self.add_query(Statements(random, tables))

    def add(self, *statements):
        self.steps += [(statement, statement, None, None) for statement in statements]

    def add_query(self, generator):
        statement = query = generator.query()
        if generator.arguments:
            types, literals = map(", ".join, zip(*generator.arguments))
            statement = f"execute p{len(self.steps)} ({literals})"
            self.add(f"prepare p{len(self.steps)} ({types}) as {query}")
        self.steps.append((statement, statement, generator, query))


def without_synonyms(answer):
    """Takes the zeros from the end of a fraction, and the spaces from the end of a text."""

    def plain(value):
        return value and (value.rstrip(b"0").rstrip(b".") if re.fullmatch(rb"-?\d+\.\d+", value) else value.rstrip(b" "))

    return replace(answer, rows=[tuple(map(plain, row)) for row in answer.rows])


def difference(generator: Statements | None, query: str | None, theirs: answers.Answer, ours: answers.Answer) -> str | None:
    found = answers.difference(query or "", theirs, ours)
    if found and generator and generator.has_synonyms:
        found = answers.difference(query, without_synonyms(theirs), without_synonyms(ours))
    if not found and theirs.tag != ours.tag:
        found = f"the tag is {ours.tag} and not {theirs.tag}"
    return found


class Run:
    def __init__(self, options, peers):
        self.options, self.peers, self.tables = options, peers, tables(options.rows)
        self.postgres, self.meridian = (server.in_database("random") for server in (peers.postgres, peers.meridian))
        self.faults = Faults(peers.cluster, self.meridian, self.tables)
        self.clients, self.counts, self.is_analyzed = {}, Counter(), False

    def load(self):
        first, *others = (f'"{region}"' for region in REGIONS)
        for server, clauses in (self.peers.postgres, ""), (self.peers.meridian, f"primary region {first} regions {', '.join(others)} survive region failure"):
            with server.connect() as client:
                client.execute("drop database if exists random")
                client.execute(f"create database random {clauses}")

            random, is_meridian = Random(self.options.seed), bool(clauses)
            with server.in_database("random").connect() as client:
                for table in self.tables:
                    client.execute("; ".join(table.statements(is_meridian)))
                    rows = [table.row(random, id) for id in range(table.rows)]
                    for start in range(0, len(rows), INSERT_ROWS_MAX):
                        client.execute(table.insert(rows[start : start + INSERT_ROWS_MAX], is_meridian))
                if not is_meridian:
                    client.execute("analyze; alter database random set jit = off")

        end = time.monotonic() + BUILD_WAIT_S
        while unbuilt := self.meridian.ask("select table_name, waiting_for from meridian_catalog.columnar_replicas where progress < 1"):
            if time.monotonic() > end:
                raise SystemExit(f"columnar copies are not built after {BUILD_WAIT_S} s: {unbuilt}")
            time.sleep(ATTEMPT_PAUSE_S)

    def client(self, url):
        """A session as new, which keeps its connection from case to case."""
        if client := self.clients.get(url):
            with suppress(psycopg.Error):
                client.execute(f"reset all; deallocate all; set statement_timeout = '{self.options.timeout}s'")
                return client
        self.clients[url] = psycopg.connect(url, autocommit=True, prepare_threshold=None)
        self.clients[url].execute(f"set statement_timeout = '{self.options.timeout}s'")
        return self.clients[url]

    def steps(self, case, postgres, meridian, counts):
        """Gives the first difference with the number of its step and Meridian's error, or None."""
        for setting in case.settings:
            meridian.execute(setting)
        for at, (their_text, our_text, generator, query) in enumerate(case.steps):
            theirs = answers.ask(postgres, their_text)
            if theirs.error:
                counts[f"refused by PostgreSQL ({theirs.error.sqlstate})"] += 1
                return None

            ours = answers.ask(meridian, our_text)
            if found := difference(generator, query, theirs, ours):
                return found, at, ours.error
            if query:
                counts.update({"equal answers": 1, "of them with rows": bool(theirs.rows), "after own writes": case.has_writes})
        return None

    def attempt(self, case, url):
        postgres, meridian, counts = self.client(self.postgres.urls[0]), self.client(url), Counter()
        try:
            return self.steps(case, postgres, meridian, counts), counts
        finally:
            for client in (postgres, meridian) * case.has_writes:
                answers.ask(client, "rollback")

    def check(self, number):
        """A case is tried again only if its router was killed, or if its transaction has met a conflict."""
        case = Case(self.options.seed, number, self.tables)
        for attempt in range(ATTEMPTS_MAX):
            living = [url for url in self.meridian.urls if url not in self.faults.dead]
            url = living[(number + attempt) % len(living)]
            kills = self.faults.kills[url]
            try:
                with self.faults.writing if attempt else nullcontext():
                    failure, counts = self.attempt(case, url)
            except psycopg.Error as error:
                failure, counts = (answers.describe(error), -1, error), {}

            error = failure and failure[2]
            if not error or kills == self.faults.kills[url] and not (case.has_writes and error.sqlstate in CONFLICTS):
                break
            self.counts["attempts again"] += 1
            time.sleep(ATTEMPT_PAUSE_S * attempt)

        self.counts.update(counts)
        if failure:
            self.counts["differences"] += 1
            self.show(number, case, url, *failure[:2])

    def compare_stores(self, number):
        """Reads a table and its columnar copy at one timestamp, with the columns that change meanwhile, which PostgreSQL does not know."""
        random = Random(f"{self.options.seed}/{number}/stores")
        table = random.choice([table for table in self.tables if table.rows and table.columnar_copies])
        query = random.choice(["select * from {}", "select g, count(*), sum(length(pad)), max(pad) from {} group by g"]).format(table.name)
        url = random.choice([url for url in self.meridian.urls if url not in self.faults.dead])
        begin, kills = f"begin isolation level {random.choice(['repeatable read', 'serializable'])}", self.faults.kills[url]

        try:
            client = self.client(url)
            client.execute(begin)
            try:
                rows = {}
                for store in random.sample(["rows", "columns"], 2):
                    client.execute(f"set local meridian.read_from = '{store}'")
                    rows[store] = answers.ask(client, query)
                    if rows[store].error:
                        raise rows[store].error
            finally:
                answers.ask(client, "rollback")
            found = answers.unequal_bags(rows["rows"].rows, rows["columns"].rows)
        except psycopg.Error as error:
            if error.sqlstate in CONFLICTS or kills != self.faults.kills[url] or url in self.faults.dead:
                return
            found = answers.describe(error)

        self.counts["differences" if found else "tables equal to their columnar copies"] += 1
        if found:
            print(f"\nDIFFERENCE between rows and columns after case {number} of --seed {self.options.seed}\n  {found}\n  {begin}; {query};")

    def count_columnar_rows(self):
        """A read falls back to the rows without a word, so the cells say how much came from the copies. One that is killed forgets it."""
        if self.faults.is_calm() and not self.faults.dead:
            read = self.peers.cluster.counter("meridian_cell_columnar_rows_read_total")
            self.counts[COLUMNAR_ROWS] = max(self.counts[COLUMNAR_ROWS], read)

    def show(self, number, case, url, found, at):
        where = f"{'after' if self.is_analyzed else 'before'} ANALYZE, through {CELL_REGIONS[self.meridian.urls.index(url)]}"
        print(f"\nDIFFERENCE at --seed {self.options.seed} --rows {self.options.rows} --only {number} ({where}, {len(self.faults.dead)} dead)")
        print(f"  {found}", *(f"  {text};" for text in case.settings + [step[1] for step in case.steps[: at + 1]]), sep="\n")

        with suppress(psycopg.Error):
            client = self.client(url)
            client.execute("; ".join(case.settings))
            if at >= 0 and (query := case.steps[at][3]) and not case.steps[at][2].arguments:
                print(*(f"    {line}" for (line,) in client.execute(f"explain {query}")), sep="\n")

    def analyze(self):
        self.client(next(url for url in self.meridian.urls if url not in self.faults.dead)).execute("analyze")
        self.is_analyzed = True

    def ranges(self):
        living = replace(self.meridian, urls=[url for url in self.meridian.urls if url not in self.faults.dead])
        return living.ask("select count(*) from meridian_catalog.ranges where domicile like 'random/%'")[0][0]

    def chosen_cases(self):
        for number in self.options.only:
            self.check(number)
        self.analyze()
        for number in self.options.only:
            self.check(number)

    def all_cases(self):
        options, started, ranges, kills = self.options, time.monotonic(), self.ranges(), 0
        self.faults.start_growing()
        for number in range(options.cases):
            progress = max(number / options.cases, (time.monotonic() - started) / options.seconds)
            if progress >= 1 or self.counts["differences"] >= options.differences:
                break
            if progress >= UNANALYZED and not self.is_analyzed and self.faults.is_calm():
                self.analyze()
            if kills < options.kills and progress >= (kills + 0.5) / options.kills and self.faults.is_calm():
                self.count_columnar_rows()
                self.faults.start_killing()
                kills += 1
            self.check(number)
            if number % COMPARED_EVERY == 0:
                self.compare_stores(number)

        self.faults.end()
        print(f"\nin {time.monotonic() - started:.0f} s, {ranges} ranges have become {self.ranges()}; cells killed: {kills}; columns added or dropped: {self.faults.reshaped}")
        if ended := len(self.peers.cluster.cells) - len(self.faults.dead) - len(self.peers.cluster.running()):
            raise SystemExit(f"{ended} cells have ended by themselves: see their logs with --keep")

        self.count_columnar_rows()
        if not self.counts[COLUMNAR_ROWS] and not self.counts["differences"]:
            raise SystemExit("no columnar copy has answered a read")


def reads_few_rows(options):
    """It has servers of its own: these would cut its tables into hundreds of ranges."""
    if options.only or not options.selective:
        return True
    command = [SCRIPTS / "test-work.sh", "--everyday", "--drawn", str(options.selective), "--seed", str(options.seed)]
    return subprocess.run(command).returncode == 0


def compare_bounds(client: psycopg.Connection, case: Case, counts: Counter) -> str | None:
    """Runs each query of a case under all `BOUNDS`, and gives the first difference from DataFusion's answer."""
    switches = [setting for setting in case.settings if setting.startswith("set enable_")]
    client.execute("; ".join(["reset all; deallocate all", *switches]))
    for _, text, generator, query in case.steps:
        client.execute(f"set {BOUND} = {BOUNDS[0]}")
        expected = answers.ask(client, text)
        if expected.error:
            counts[f"refused ({expected.error.sqlstate})"] += 1
            return None

        for bound in BOUNDS[1:] if query else []:
            client.execute(f"set {BOUND} = {bound}")
            if found := difference(generator, query, expected, answers.ask(client, text)):
                return "\n  ".join([f"with {BOUND} = {bound}: {found}", *switches, query])
        counts["queries"] += bool(query)
    return None


def compare_executors(options: argparse.Namespace) -> None:
    local_tables = [replace(table, locality="", columnar_copies=0) for table in tables(options.rows)]
    random, counts = Random(options.seed), Counter(differences=0)
    with (
        work_folder(options.keep) as work,
        Cluster(work / "cells", cell_arguments=CELL_ARGUMENTS) as cluster,
        connect(cluster.url(ROUTING_CELL)) as client,
    ):
        for table in local_tables:
            rows = [table.row(random, id) for id in range(table.rows)]
            client.execute("; ".join([*table.statements(True), *[table.insert(rows, True)] * bool(rows)]))

        executors = Executors(cluster, client)
        before = executors.queries_of("datafusion")
        for number in range(options.cases):
            if number == int(options.cases * UNANALYZED):
                client.execute("analyze")
            if options.only and number not in options.only:
                continue
            if found := compare_bounds(client, Case(options.seed, number, local_tables), counts):
                counts["differences"] += 1
                print(f"\nDIFFERENCE at --executors --seed {options.seed} --rows {options.rows} --cases {options.cases} --only {number}\n  {found}")
            client.execute("rollback")

        compiled = len(BOUNDS) * counts["queries"] - (executors.queries_of("datafusion") - before)
        print(*(f"{name}: {count}" for name, count in counts.items()), f"runs without DataFusion: {compiled}", sep=", ")
        client.execute("reset all")
        executors.check()
    if counts["differences"]:
        raise SystemExit(1)


def main():
    options = parse_options()
    print(f"seed {options.seed}")
    if options.executors:
        return compare_executors(options)

    has_read_few_rows = reads_few_rows(options)
    with work_folder(options.keep) as work:
        peers = Peers(work, regions=CELL_REGIONS, cell_arguments=f"--split-bytes {SPLIT_BYTES}")
        run = None
        try:
            peers.start("test")
            run = Run(options, peers)
            run.load()
            run.chosen_cases() if options.only else run.all_cases()
            peers.cluster.compare_replicas()
        finally:
            if run:
                run.faults.end()
            if options.leave and run:
                peers.cluster.start()
                print(run.postgres.urls[0], *run.meridian.urls, sep="\n")
            else:
                peers.stop()

    print(", ".join(f"{name}: {count}" for name, count in {"differences": 0, **run.counts}.items()))
    if run.counts["differences"] or not run.counts["equal answers"]:
        raise SystemExit(1)
    if not has_read_few_rows:
        raise SystemExit("test-work.sh has failed: see the beginning")


if __name__ == "__main__":
    main()
