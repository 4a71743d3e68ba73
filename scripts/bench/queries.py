"""TPC-H on three cells beside PostgreSQL 15, and its columnar copy beside DuckDB too. The servers take turns, and times are medians."""

import argparse
import os
import re
import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from statistics import median

import analytics
import answers
import bulk
import joins
import short
import tpch
from cluster import BINARY, ROUTER, SECOND_BASE_PORT, work_folder
from servers import Peers

CASES = {
    "tpch": "the 22 queries",
    "scan": "a filter and a sum over lineitem",
    "columns": "the queries and the scan by the rows, by their columnar copy, and in DuckDB",
    "tpcb": "TPC-B beside analytic queries on its tables, with a fourth cell for the copies, which is killed",
    "mixed": "point reads alone, and while the queries run",
    "far": "the queries through a router of another region",
    "count": "the bytes of count(*) of a table in another region",
    "cancel": "how long the fragments of a cancelled query go on",
    "joins": "two tables joined on their shard key, and on another column",
    "shuffle": "a shuffle join of the same tables with 64 MB for the query",
}
JOIN_CASES = {"joins", "shuffle"}
SUM_RATIO_MAX = 1.5
QUERY_RATIO_MAX = 5
SCAN_RATIO_MAX = 4
COLUMNS_TO_POSTGRES_MAX = 0.35
COLUMNS_TO_DUCKDB_MAX = 4
COLUMNS_TO_ROWS_MAX = 0.1
# Less than this may be noise.
LOSS_RATIO_MIN = 1.1
P99_RATIO_MAX = 2
RANGE_BYTES_MAX = 2048
SCAN = "select sum(l_extendedprice) from lineitem where l_quantity < 24"
# A sum of many, a filter, and joins. Processor time comes in ticks, so each runs several times.
PROBED = ["Q1", "Q6", "Q9"]
PROBE_ROUNDS = 5
PGBENCH_SCALE = 10
CANCEL_S_MAX = 1
CANCEL_LOOK_S = 0.25
ENDLESS = {
    "nested loop": "select count(*) from customer a, customer b, part where a.c_custkey + b.c_custkey = -p_partkey * a.c_custkey",
    "hash join": "select sum(a.o_totalprice - b.o_totalprice) from orders a join orders b using (o_orderstatus)",
    "sort and window": "select sum(r) from (select rank() over (order by l_comment, n_name) r from lineitem, nation) x",
    "groups": "select count(*) from (select distinct l_comment, n_name from lineitem, nation) x",
}
# For a machine whose disk is fast and whose memory holds the data. Compiling a query costs more than it saves at these scales.
POSTGRES_SETTINGS = {"work_mem": "64MB", "random_page_cost": "1.1", "effective_cache_size": "4GB", "jit": "off"}


def parse_options():
    def words(text):
        return text.split(",")

    parser = argparse.ArgumentParser(prog="bench-queries.sh", description=__doc__)
    option = parser.add_argument
    option("--scales", type=words, default="0.1,1", help="(%(default)s)")
    option("--cases", type=words, default="tpch,scan,columns", help="; ".join(map(": ".join, CASES.items())) + "; or all (%(default)s)")
    option("--queries", type=lambda text: list(map(int, words(text))), default=range(1, 23), help="their numbers, such as 1,6 (all)")
    option("--rounds", type=int, default=3, help="how often each query runs (%(default)s)")
    option("--row-rounds", type=int, help="in so many of these, PostgreSQL and the rows take part in the case columns (all)")
    option("--timeout", type=float, default=120, help="seconds for one query (%(default)s)")
    option("--seconds", type=int, default=30, help="of short transactions in the cases mixed and tpcb (%(default)s)")
    option("--join-rows", type=int, default=1_000_000, help="of each table in the cases joins and shuffle (%(default)s)")
    option("--wan-ms", type=int, default=50, help="the round trip between regions (%(default)s)")
    option("--explain", action="store_true", help="prints Meridian's EXPLAIN ANALYZE of each query")
    option("--keep", type=Path, metavar="DIR", help="keeps the loaded data there, and uses what an earlier run has kept")
    option("--analyze", action="store_true", help="runs Meridian's ANALYZE on kept data too")
    option("--load-only", action="store_true", help="loads what the cases need, and measures nothing")
    option("--leave", action="store_true", help="leaves the cells and PostgreSQL running, and prints their URLs")
    option("--stop", action="store_true", help="only stops what was left running")

    options = parser.parse_args()
    if options.cases == ["all"]:
        options.cases = list(CASES)
    if unknown := set(options.cases) - set(CASES):
        parser.error(f"unknown case {min(unknown)}; there are {', '.join(CASES)}")
    if not set(options.queries) <= set(range(1, 23)):
        parser.error("the queries have the numbers 1 to 22")
    if options.row_rounds is None:
        options.row_rounds = options.rounds
    if not 1 <= options.row_rounds <= options.rounds:
        parser.error("--rounds is at least 1, and --row-rounds from 1 to --rounds")
    if (options.leave or options.stop) and not options.keep:
        parser.error("--leave and --stop need --keep")
    if options.leave and len(options.scales) > 1:
        parser.error("--leave needs one scale, such as --scales 1")
    return options


def aim(what, figure, limit):
    print(f"{what}: {figure:.2f}; the aim of at most {limit} is {'met' if figure <= limit else 'MISSED'}")


def plan_mb(plan, what):
    """The sum over the operators in the lines of EXPLAIN ANALYZE."""
    return sum(map(int, re.findall(rf"{what}: (\d+) kB", "\n".join(plan)))) / 1024


@dataclass
class Turns:
    """One query in the case columns."""

    postgres_s: float
    rows_s: float
    columns_s: float
    duckdb_s: float
    # Of the first round, in which columns may come from their files.
    first_s: float
    # The sum of the peaks of its operators.
    memory_mb: float
    # Of the largest cell, with its caches.
    rss_peak_mb: int


class Bench:
    """The measurements at one scale."""

    def __init__(self, options, scale, peers):
        self.options, self.scale, self.peers, self.work = options, scale, peers, peers.work
        self.postgres, self.meridian = (server.in_database("tpch") for server in (peers.postgres, peers.meridian))
        texts = tpch.queries(scale)
        self.queries = {f"Q{number}": texts[number] for number in options.queries}
        self.faults = 0
        # What is compared between scales.
        self.figures = {}

    @contextmanager
    def first_time(self, name):
        """Says whether no earlier run has finished this step."""
        mark = self.work / f"{name}.done"
        yield not mark.exists()
        mark.touch()

    @cached_property
    def rows(self):
        """The folder of the generated files."""
        tpch.generate(self.scale, self.work / "rows")
        return self.work / "rows"

    def analyze(self, server):
        with server.connect() as client:
            print(f"{server.name}: ANALYZE took {bulk.timed_s(client.execute, 'analyze'):.1f} s")

    def load_postgres(self):
        with self.first_time("postgres") as is_new:
            if is_new:
                tpch.load(self.peers.postgres, self.rows)
                with self.postgres.connect() as client:
                    for name, value in POSTGRES_SETTINGS.items():
                        client.execute(f"alter database tpch set {name} = '{value}'")
                    client.execute("vacuum (freeze, analyze)")
                    client.execute("checkpoint")

    def load_meridian(self, server):
        with self.first_time(f"{server.name}-in-region") as is_new:
            if is_new:
                tpch.load(server, self.rows, 'primary region "local"')
            if is_new or self.options.analyze:
                self.analyze(server.in_database("tpch"))

    def load_pgbench(self):
        with self.first_time("pgbench") as is_new:
            if is_new:
                bulk.load_pgbench(self.peers.meridian, PGBENCH_SCALE)

    def load_joins(self):
        with self.first_time("joins") as is_new:
            if is_new:
                joins.load(self.peers.postgres, self.options.join_rows, is_sharded=False)
                joins.load(self.peers.meridian, self.options.join_rows, is_sharded=True)

    def load_duckdb(self):
        with self.first_time("duckdb") as is_new:
            if is_new:
                tpch.load_duckdb(self.work / "tpch.duckdb", self.rows)

    def load_copies(self):
        with self.meridian.connect() as client:
            self.figures["files of the copies, MB"] = analytics.build_copies(client, tpch.TABLES)

    def connect(self, server, read_from="rows"):
        client = server.connect()
        client.execute(f"set statement_timeout = {round(self.options.timeout * 1000)}")
        # Kept data may have columnar copies. An earlier release does not know the setting.
        answers.ask(client, f"set meridian.read_from = '{read_from}'")
        return client

    def compare(self, queries, server, crossed=None):
        """Prints a line for each query, and gives the seconds of both servers. `crossed` counts the bytes between regions."""
        print(f"{'':6} postgres_s meridian_s  times_as_long   cpu_s    rows{'  bytes_crossed' if crossed else ''}  answer")
        times = {}
        for name, query in queries.items():
            with self.connect(self.postgres) as postgres, self.connect(server) as meridian:
                turns, cpu_s, before = [], server.cpu_s(), crossed and crossed()
                for _ in range(self.options.rounds):
                    turns.append([answers.ask(client, query) for client in (postgres, meridian)])
                    if fault := answers.difference(query, *turns[-1]):
                        break

                their_s, our_s = times[name] = [median(answer.seconds for answer in side) for side in zip(*turns)]
                cpu_s = (server.cpu_s() - cpu_s) / len(turns)
                traffic = f" {(crossed() - before) // len(turns):14}" if crossed else ""
                figures = f"{their_s:10.3f} {our_s:10.3f} {our_s / their_s:14.1f} {cpu_s:7.2f} {len(turns[0][0].rows):7}{traffic}"
                print(f"{name:6} {figures}  {f'FAULT {fault}' if fault else 'equal'}")
                self.faults += bool(fault)

                if self.options.explain:
                    plan = answers.ask(meridian, f"explain {'' if turns[-1][1].error else 'analyze'} {query}")
                    print(*(f"    {line.decode()}" for (line,) in plan.rows), sep="\n")
            if turns[-1][1].error:
                server.await_rest()
        return times

    def all_queries(self, server, crossed=None):
        before = self.faults
        times = self.compare(self.queries, server, crossed)
        their_s, our_s = map(sum, zip(*times.values()))
        print(f"{'sum':6} {their_s:10.3f} {our_s:10.3f} {our_s / their_s:14.1f}")

        print(f"{len(times) - (self.faults - before)} of {len(times)} answers are equal")
        aim("the ratio of the sums", our_s / their_s, SUM_RATIO_MAX)
        ratio, name = max((ours / theirs, name) for name, (theirs, ours) in times.items())
        aim(f"the highest ratio, of {name}", ratio, QUERY_RATIO_MAX)

    def tpch(self):
        self.all_queries(self.meridian)

    def scan(self):
        their_s, our_s = self.compare({"scan": SCAN}, self.meridian)["scan"]
        aim("the ratio", our_s / their_s, SCAN_RATIO_MAX)

    def declined_reads(self):
        return self.peers.cluster.counter("meridian_cell_columnar_reads_declined_total")

    def in_turns(self, name, query, duckdb):
        """Prints a line. Every answer of Meridian is compared with PostgreSQL's."""
        their_s, rows_s, our_s, duckdb_s, peaks_mb, fault, declined = [], [], [], [], [], None, self.declined_reads()
        with self.connect(self.postgres) as postgres, self.connect(self.meridian) as rows, self.connect(self.meridian, "cost") as columns:
            while len(our_s) < self.options.rounds and not fault:
                if len(rows_s) < self.options.row_rounds:
                    theirs, by_rows = (answers.ask(client, query) for client in (postgres, rows))
                    their_s.append(theirs.seconds)
                    rows_s.append(by_rows.seconds)
                    fault = answers.difference(query, theirs, by_rows)

                self.meridian.forget_peak_memory()
                ours = answers.ask(columns, query)
                our_s.append(ours.seconds)
                peaks_mb += map(int, self.meridian.memory_mb("VmHWM").split("/"))
                duckdb_s.append(bulk.timed_s(lambda: duckdb.execute(query).fetchall()))
                fault = f"by rows, {fault}" if fault else answers.difference(query, theirs, ours)

            declined = self.declined_reads() - declined
            plan = [line.decode() for (line,) in answers.ask(columns, f"explain {'' if ours.error else 'analyze'} {query}").rows]

        times = [*map(median, [their_s, rows_s, our_s, duckdb_s]), our_s[0]]
        turns, scans = Turns(*times, plan_mb(plan, "Peak Memory Usage"), max(peaks_mb)), sum("Columnar Scan" in line for line in plan)
        sizes = f"{turns.memory_mb:9.0f} {plan_mb(plan, 'Disk Usage'):7.0f} {turns.rss_peak_mb:11}"
        print(f"{name:6}", *(f"{seconds:10.3f}" for seconds in times), f"{scans:12} {declined:8} {sizes}  {f'FAULT {fault}' if fault else 'equal'}")
        self.faults += bool(fault)
        if self.options.explain:
            print(*(f"    {line}" for line in plan), sep="\n")
        return turns

    def columns(self):
        """Nothing forces the planner to read the copies. `declined` counts the reads that these have left to the rows."""
        print(f"{'':6} postgres_s     rows_s  columns_s   duckdb_s    first_s copy_in_plan declined memory_MB disk_MB rss_peak_MB  answer")
        with tpch.duckdb(self.work / "tpch.duckdb") as duckdb:
            turns = {name: self.in_turns(name, query, duckdb) for name, query in self.queries.items()}
            sums = {side: sum(getattr(one, f"{side}_s") for one in turns.values()) for side in ("postgres", "rows", "columns", "duckdb", "first")}
            print(f"{'sum':6}", *(f"{seconds:10.3f}" for seconds in sums.values()))
            scan = turns["scan"] = self.in_turns("scan", SCAN, duckdb)

        aim("the ratio of the sums, to PostgreSQL", sums["columns"] / sums["postgres"], COLUMNS_TO_POSTGRES_MAX)
        aim("the ratio of the sums, to DuckDB", sums["columns"] / sums["duckdb"], COLUMNS_TO_DUCKDB_MAX)
        aim("the ratio of the scan, to the rows", scan.columns_s / scan.rows_s, COLUMNS_TO_ROWS_MAX)
        for rival, side in ("PostgreSQL", "postgres_s"), ("the rows", "rows_s"):
            ratios = {name: one.columns_s / getattr(one, side) for name, one in turns.items()}
            losses = [f"{name} ({ratio:.1f})" for name, ratio in ratios.items() if ratio > LOSS_RATIO_MIN]
            print(f"columns lose to {rival} in: {', '.join(losses) or 'none'}")

        largest = max(turns, key=lambda name: turns[name].memory_mb)
        rss_peak_mb = max(one.rss_peak_mb for one in turns.values())
        print(f"the operators of {largest} take most memory, {turns[largest].memory_mb:.0f} MB; the largest cell has held {rss_peak_mb} MB")
        self.figures |= {f"queries, {side}_s": seconds for side, seconds in sums.items() if side != "first"}
        self.figures |= {"scan, rows_s": scan.rows_s, "scan, columns_s": scan.columns_s}
        self.figures |= {"most memory of a query, MB": turns[largest].memory_mb, "largest cell, MB": rss_peak_mb}
        self.probe([name for name in PROBED if name in self.queries])

    def probe(self, names):
        """What a row of lineitem costs when its columns are in memory."""
        if not names:
            return
        print(f"\nscale {self.scale}: columns in memory\n{'':6}  columns_s      cpu_s  cpu_ns_per_row")
        with self.connect(self.meridian, "cost") as client:
            [(rows,)] = client.execute("select count(*) from lineitem").fetchall()
            for name in names:
                if error := answers.ask(client, self.queries[name]).error:
                    print(f"{name:6} {answers.describe(error)}")
                    continue
                before = self.meridian.cpu_s()
                seconds = median(answers.ask(client, self.queries[name]).seconds for _ in range(PROBE_ROUNDS))
                cpu_s = (self.meridian.cpu_s() - before) / PROBE_ROUNDS
                print(f"{name:6} {seconds:10.3f} {cpu_s:10.3f} {cpu_s * 1e9 / rows:15.1f}")

    def point_reads(self):
        """Two clients at each router."""
        tally, options = short.Tally(), argparse.Namespace(seconds=self.options.seconds, work=self.work)
        for _ in range(short.TURNS):
            short.drive(options, self.peers.meridian, "read", [2, 2, 2], tally)
        return tally

    def run_queries_until(self, is_over):
        """Gives the answers of those that have ended."""
        ended = []
        with self.connect(self.meridian) as client:
            while not is_over.is_set():
                ended.append(answers.ask(client, list(self.queries.values())[len(ended) % len(self.queries)]))
        return ended

    def mixed(self):
        def leases():
            return [self.peers.cluster.counter(f"meridian_cell_leases_{how}_total") for how in ("acquired", "transferred")]

        def holders():
            return dict(self.meridian.ask("select range_id, leaseholder from meridian_catalog.ranges"))

        # The first reads warm the caches, and the scans wake ranges that sleep.
        self.point_reads()
        alone, is_over = self.point_reads(), threading.Event()
        self.meridian.ask(f"select {', '.join(f'(select count(*) from {table})' for table in tpch.TABLES)}")
        counted, held = leases(), holders()
        with ThreadPoolExecutor() as pool:
            queries = pool.submit(self.run_queries_until, is_over)
            try:
                beside = self.point_reads()
            finally:
                is_over.set()

        print(f"{'':16}    per_s   p50_ms   p99_ms  failed")
        for name, tally in ("alone", alone), ("beside TPC-H", beside):
            print(f"{name:16} {tally.rate:8.0f} {tally.percentile_ms(50):8.3f} {tally.percentile_ms(99):8.3f} {tally.failed:7}")
        errors = [answers.describe(answer.error) for answer in queries.result() if answer.error]
        print(f"{len(queries.result())} queries ran meanwhile, and {len(errors)} of them failed", *set(errors), sep="; ")
        self.faults += len(errors)
        aim("the ratio of p99", beside.percentile_ms(99) / alone.percentile_ms(99), P99_RATIO_MAX)

        acquired, transferred = (after - before for before, after in zip(counted, leases()))
        moved = sum(held.get(number) not in (None, holder) for number, holder in holders().items() if holder)
        print(f"leases: {acquired} acquired (a range that wakes does so too), {transferred} handed over, {moved} in another cell than before")

    @contextmanager
    def far_router(self):
        """A router in a region without the rows, and a function that counts the bytes of statements between regions."""

        def crosses(labels):
            return labels["class"] == "statements" and labels["from_region"] != labels["to_region"]

        with self.peers.far_router(self.options.wan_ms) as server:
            yield server.in_database("tpch"), lambda: self.peers.cluster.counter("meridian_traffic_bytes_total", where=crosses, cells=[ROUTER])

    def far(self):
        with self.far_router() as (server, crossed):
            self.all_queries(server, crossed)

    def count(self):
        query = "select count(*) from lineitem"
        with self.far_router() as (server, crossed), self.connect(server) as client:
            [(ranges,)] = server.ask("select count(distinct range_id) from meridian_catalog.table_ranges where table_name = 'lineitem'")
            # The router first learns where the ranges are.
            answers.ask(client, query)
            before, ours = crossed(), answers.ask(client, query)
            sent = crossed() - before

        with self.connect(self.postgres) as client:
            fault = answers.difference(query, answers.ask(client, query), ours)
        self.faults += bool(fault)
        print(f"{sent} bytes for {ranges} ranges of the table and its index in {ours.seconds:.3f} s: {f'FAULT {fault}' if fault else 'equal'}")
        aim("bytes for each range", sent / ranges, RANGE_BYTES_MAX)

    def cancel(self):
        """From the end of each query by its timeout until the cells take less than a tenth of a core."""
        longest_s = 0
        with self.far_router() as (server, _), self.connect(server) as client:
            client.execute("set statement_timeout = '2s'")
            for name, query in ENDLESS.items():
                server.await_rest()
                error, ended = answers.ask(client, query).error, time.monotonic()
                self.faults += not error or error.sqlstate != "57014"
                while True:
                    busy_until, before = time.monotonic(), server.cpu_s()
                    time.sleep(CANCEL_LOOK_S)
                    if server.cpu_s() - before < CANCEL_LOOK_S / 10 or busy_until - ended > self.options.timeout:
                        break
                print(f"{name:20} {busy_until - ended:6.2f} s")
                longest_s = max(longest_s, busy_until - ended)
        aim("seconds of work after the cancellation", longest_s, CANCEL_S_MAX)

    def joins(self):
        self.faults += joins.Joins(self.options, self.peers).by_column()

    def shuffle(self):
        self.faults += joins.Joins(self.options, self.peers).in_little_memory()

    def run(self):
        cases = set(self.options.cases) - {"tpcb"}
        if cases - JOIN_CASES:
            self.load_postgres()
        if cases & JOIN_CASES:
            self.load_joins()
        if cases - JOIN_CASES:
            self.load_meridian(self.peers.meridian)
        if "columns" in cases:
            self.load_duckdb()
            self.load_copies()
        if "mixed" in cases:
            self.load_pgbench()
        shutil.rmtree(self.work / "rows", ignore_errors=True)
        self.meridian.await_rest()
        if self.options.load_only:
            return

        for case in filter(cases.__contains__, self.options.cases):
            print(f"\nscale {self.scale}: {CASES[case]}")
            getattr(self, case)()


def at_scale(options, scale, work, figures):
    """Gives the number of answers that were wrong or missing. `figures` gets those of this scale."""
    peers = Peers(work / f"scale-{scale}")
    try:
        if options.stop:
            return 0
        started = time.monotonic()
        peers.start("alone")
        print(f"\nscale {scale}: the servers are up after {time.monotonic() - started:.1f} s")

        bench = Bench(options, scale, peers)
        bench.run()
        figures[scale] = bench.figures
        print(f"\nscale {scale} took {time.monotonic() - started:.0f} s")
        if options.leave:
            for server in bench.postgres, bench.meridian:
                print(f"\n{server.name}, process {' '.join(server.pids)}", *dict.fromkeys(server.urls), sep="\n")
        return bench.faults
    finally:
        if not options.leave:
            peers.stop()


def show_growth(figures):
    """From the first scale to the last."""
    scales = list(figures)
    if len(scales) < 2 or not figures[scales[0]]:
        return
    print(f"\n{'scale':28}", *(f"{scale:>10}" for scale in scales), f"{float(scales[-1]) / float(scales[0]):8.1f} times")
    for name in figures[scales[0]]:
        values = [figures[scale][name] for scale in scales]
        print(f"{name:28}", *(f"{value:10.3f}" for value in values), f"{values[-1] / values[0]:8.1f} times" if values[0] else "")


def beside_tpcb(options, work):
    """It has cells of its own, and no scale. Gives the number of statements that failed or were wrong."""
    peers = Peers(work, regions=["local"] * 4, classes=["-", "-", "-", "columnar"], base_port=SECOND_BASE_PORT)

    def transact():
        tally = short.Tally()
        for _ in range(short.TURNS):
            short.drive(argparse.Namespace(seconds=options.seconds, work=work), peers.meridian, "tpcb", [2, 2, 2], tally)
        return tally

    def columnar_rows():
        return peers.cluster.counter("meridian_cell_columnar_rows_read_total", cells=[4])

    def kill():
        peers.cluster.kill(4)

    print(f"\n{CASES['tpcb']}")
    try:
        peers.cluster.start()
        bulk.load_pgbench(peers.meridian, PGBENCH_SCALE)
        return analytics.Beside(peers.meridian.connect, transact, options.seconds, columnar_rows, kill).run()
    finally:
        peers.stop()
        shutil.rmtree(work, ignore_errors=True)


def main():
    options = parse_options()
    tpch.install()
    version = subprocess.check_output([BINARY, "--version"], text=True).strip()
    print(f"{version}, {os.cpu_count()} cores, load {os.getloadavg()[0]:.2f} at the start")

    with work_folder(options.keep) as work:
        scales = options.scales if options.cases != ["tpcb"] or options.stop else []
        figures = {}
        faults = sum(at_scale(options, scale, work, figures) for scale in scales)
        show_growth(figures)
        if "tpcb" in options.cases and not options.stop and not options.load_only:
            faults += beside_tpcb(options, work / "tpcb")
    if faults:
        raise SystemExit(f"\n{faults} answers were wrong or missing")


if __name__ == "__main__":
    main()
