"""Measures logical replication into and out of Meridian, and the same with PostgreSQL in Meridian's place.

All servers commit durably, use TLS, and share this machine with their clients. Meridian's subscriptions and slots run in a router
of their own, so that their memory can be told from the cells' caches. Meridian has three cells, and PostgreSQL no standby.
"""

import argparse
import re
import subprocess
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from itertools import count, pairwise, product
from pathlib import Path
from random import Random
from statistics import median
from threading import Event, Thread

import psycopg

from cluster import BASE_PORT, BINARY, ROUTER, Cluster, Failure, run_script, until, work_folder

from .harness import Scene, Servers, drop_slots, drop_subscriptions, equal
from .servers import Database, Postgres

WAIT_MAX_S = 1800
POLL_S = 0.05
# This is no multiple of the intervals at which a stream reads or commits.
SAMPLE_S = 0.23
MARKS = "create table marks (id int primary key, label text)"
ITEMS = "create table items (id int primary key, amount int, filler text)"
COPIED = "select bool_and(srsubstate in ('s', 'r')) from pg_subscription_rel"
BALANCES = "select count(*), sum(abalance), (select count(*) from pgbench_history) from pgbench_accounts"

Figures = dict[str, float]
SUMMARIES: dict[str, Callable[[list[float]], float]] = {"median": median, "lowest": min, "highest": max}
SYSTEMS = ("PostgreSQL", "Meridian")


@contextmanager
def repeating(step: Callable[[], object], pause_s: float) -> Iterator[None]:
    """Repeats a step in the background, and raises its failure at the end."""
    done = Event()

    def repeat() -> None:
        step()
        while not done.wait(pause_s):
            step()

    with ThreadPoolExecutor(1) as pool:
        task = pool.submit(repeat)
        try:
            yield
        finally:
            done.set()
        task.result()


def wait(database: Database, condition: str) -> None:
    with database.connect() as client:
        until(condition, lambda: client.execute(condition).fetchone() == (True,), WAIT_MAX_S, POLL_S)


def insert_items(database: Database, rows: int) -> None:
    database.run(f"insert into items select i, i, repeat(md5(i::text), 3) from generate_series(1, {rows}) i")


def replication_mib(server: Postgres | Cluster) -> float:
    """Returns the private memory of the processes that send or apply changes."""
    kib = 0
    for pid in server.process_ids() if isinstance(server, Postgres) else [server.process_id(ROUTER)]:
        with suppress(OSError, IndexError):
            if isinstance(server, Cluster) or re.search(
                "walsender|replication.*worker", Path(f"/proc/{pid}/cmdline").read_text()
            ):
                kib += int(Path(f"/proc/{pid}/status").read_text().partition("RssAnon:")[2].split()[0])
    return kib / 1024


class Marks:
    """Numbered rows, whose time from the commit's acknowledgement to their arrival is the lag."""

    def __init__(self, publisher: Database, stack: ExitStack) -> None:
        self.client = stack.enter_context(publisher.connect())
        self.committed: list[float] = []
        self.arrived: list[float] = []

    def write(self) -> None:
        number = len(self.committed) + 1
        self.client.execute("insert into marks values (%s, %s)", (number, f"<mark {number}>"))
        self.committed.append(time.monotonic())

    def note(self, newest: int) -> None:
        self.arrived += [time.monotonic()] * (newest - len(self.arrived))

    def drain(self) -> list[float]:
        """Writes a last mark, waits for it, and returns the lag of each."""
        self.write()
        until("the last change arrives", lambda: len(self.arrived) == len(self.committed), WAIT_MAX_S, POLL_S)
        return [max(0, end - start) for start, end in zip(self.committed, self.arrived, strict=True)]


@dataclass
class Bench:
    """One case on one system."""

    scene: Scene
    options: argparse.Namespace
    # The PostgreSQL from which subscriptions read.
    origin: Database
    system: Database

    @contextmanager
    def databases(self) -> Iterator[tuple[Database, Database]]:
        """Gives a new database on the origin and one on the system, whose router starts afresh."""
        if isinstance(cluster := self.system.server, Cluster):
            cluster.kill(ROUTER)
            run_script("three-cells.sh", "start", cluster.home, CELL_REGIONS=" ".join(cluster.regions))
        pair = self.scene.add_database(self.origin), self.scene.add_database(self.system)
        with self.scene.stack:
            yield pair

        for database in pair:
            drop_subscriptions(database)
        for admin in (self.origin, self.system):
            drop_slots(admin)

    @contextmanager
    def peak_memory(self, figures: Figures, name: str) -> Iterator[None]:
        samples: list[float] = []
        with repeating(lambda: samples.append(replication_mib(self.system.server)), SAMPLE_S):
            yield
            samples.append(replication_mib(self.system.server))
        figures[f"{name}: peak MiB"] = max(samples)

    def subscribe(self, source: Database, target: Database) -> None:
        source.run("create publication p for all tables")
        target.run(f"create subscription s connection '{source.conninfo}' publication p")
        wait(target, COPIED)

    @contextmanager
    def consumer(self, database: Database) -> Iterator[Marks]:
        """Runs pg_recvlogical on a new slot, and watches its output for marks."""
        database.run("delete from marks")
        database.run("select pg_create_logical_replication_slot('s', 'pgoutput')")
        marks = Marks(database, self.scene.stack)
        options = ["--start", "--no-loop", "-S", "s", "-f", "-", "-o", "proto_version=1", "-o", "publication_names=p"]
        with subprocess.Popen(
            [self.scene.program("pg_recvlogical"), "-d", database.url, *options], stdout=subprocess.PIPE
        ) as process:
            # grep reads the stream at less cost to the writers than Python would.
            search = ["env", "LC_ALL=C", "grep", "--line-buffered", "-ao", "<mark [0-9]*>"]
            with subprocess.Popen(search, stdin=process.stdout, stdout=subprocess.PIPE, text=True) as found:

                def watch() -> None:
                    for line in found.stdout or ():
                        marks.note(int(re.sub(r"\D", "", line)))

                watcher = Thread(target=watch)
                watcher.start()
                try:
                    marks.drain()
                    yield marks
                finally:
                    process.kill()
                    watcher.join()
        drop_slots(database)

    def prepare_pgbench(self, database: Database, steps: str) -> None:
        self.scene.run("pgbench", "-i", "-q", "-I", steps, "-s", str(self.options.scale), database.url, timeout_s=WAIT_MAX_S)
        database.run(f"{MARKS}; alter table pgbench_history replica identity full")

    def pgbench_command(self, database: Database, seconds: int) -> list[str]:
        return ["pgbench", "-n", "-M", "prepared", "-c", str(self.options.clients), "-T", str(seconds), database.url]

    def pgbench(self, database: Database, marks: Marks) -> float:
        """Returns the transactions per second. Both systems run at PostgreSQL's default isolation level."""
        level = {"PGOPTIONS": r"-c default_transaction_isolation=read\ committed"}
        with repeating(marks.write, SAMPLE_S):
            output = self.scene.run(*self.pgbench_command(database, self.options.seconds), env=level, timeout_s=WAIT_MAX_S)
        return float(re.findall(r"tps = ([\d.]+)", output)[0])


def copy(bench: Bench) -> Figures:
    """The first copy. Aims: at most twice PostgreSQL's time, and the same memory for ten times the rows."""
    figures: Figures = {}
    for rows in (bench.options.rows // 10, bench.options.rows):
        with bench.databases() as (source, target):
            source.run(ITEMS)
            target.run(ITEMS)
            insert_items(source, rows)
            source.run("vacuum analyze items")

            with bench.peak_memory(figures, f"{rows} rows"):
                began = time.monotonic()
                bench.subscribe(source, target)
                figures[f"{rows} rows: seconds"] = time.monotonic() - began
            equal("the copied rows", target.value("select count(*) from items"), rows)
    return figures


def apply(bench: Bench) -> Figures:
    """A subscription under the source's pgbench at full rate. Aim: the lag does not grow."""
    with bench.databases() as (source, target), target.connect() as reader:
        bench.prepare_pgbench(source, "tgvp")
        bench.prepare_pgbench(target, "tp")
        alone = bench.pgbench(source, Marks(source, bench.scene.stack))
        source.run("delete from marks")
        bench.subscribe(source, target)

        marks, newest = Marks(source, bench.scene.stack), "select coalesce(max(id), 0) from marks"
        with repeating(lambda: marks.note(reader.execute(newest).fetchall()[0][0]), POLL_S):
            marks.drain()
            rate = bench.pgbench(source, marks)
            lags = marks.drain()[1:]
        equal("the balances", target.run(BALANCES), source.run(BALANCES))
    return {
        "the source alone: tps": alone,
        "the source with its subscriber: tps": rate,
        "median lag: seconds": median(lags),
        "longest lag: seconds": max(lags),
        "lag at the end: seconds": lags[-1],
    }


def switch_by_hand(source: Database, target: Database) -> None:
    """Cuts over between two PostgreSQL servers, with no protection against a session that asks for READ WRITE."""
    others = (
        "from pg_stat_activity where datname = current_database() and backend_type = 'client backend' and pid <> pg_backend_pid()"
    )
    with source.connect() as old, target.connect(options="-c default_transaction_read_only=off") as new:
        old.execute(f"alter database {source.name} set default_transaction_read_only = on")
        until("the sessions end", lambda: not old.execute(f"select pg_terminate_backend(pid) {others}").rowcount, 60, POLL_S)
        old.execute("insert into marks values (0)")
        wait(target, "select exists (select from marks where id = 0)")
        new.execute(f"alter database {target.name} reset default_transaction_read_only")


def cutover(bench: Bench) -> Figures:
    """The longest gap between a client's commits during a cut-over under pgbench. Aim: under 5 s."""
    acknowledged: dict[int, tuple[float, int]] = {}
    with bench.databases() as (source, target):
        bench.prepare_pgbench(source, "tgvp")
        ends, keys = {"MERIDIAN_FROM": source.url, "MERIDIAN_TO": target.url}, count(1)
        if isinstance(target.server, Cluster):
            bench.scene.run(BINARY, "migrate", "start", env=ends, timeout_s=WAIT_MAX_S)
        else:
            bench.prepare_pgbench(target, "tp")
            bench.subscribe(source, target)
            target.run(f"alter database {target.name} set default_transaction_read_only = on")

        def write() -> None:
            for database in (source, target):
                with suppress(psycopg.Error), database.connect(target_session_attrs="read-write") as client:
                    client.execute("insert into marks values (%s)", (key := next(keys),))
                    acknowledged[key] = time.monotonic(), database.port
                    return

        def await_write(database: Database) -> None:
            until("the client writes", lambda: any(port == database.port for _, port in acknowledged.copy().values()))

        bench.scene.spawn(*bench.pgbench_command(source, WAIT_MAX_S))
        wait(target, "select exists (select from pgbench_history)")
        with repeating(write, POLL_S):
            await_write(source)
            if isinstance(target.server, Cluster):
                bench.scene.run(BINARY, "migrate", "cutover", "--way-back", env=ends, timeout_s=WAIT_MAX_S)
            else:
                switch_by_hand(source, target)
            await_write(target)
        equal("the lost writes", acknowledged.keys() - {key for (key,) in target.run("select id from marks")}, set())
        equal("the balances", target.run(BALANCES), source.run(BALANCES))
    return {"pause: seconds": max(later - earlier for (earlier, _), (later, _) in pairwise(acknowledged.values()))}


def consume(bench: Bench) -> Figures:
    """pgbench without a publication, with one, and with pg_recvlogical too. Aims: a cost under 10 %, and a median lag under 0.3 s."""
    rates: dict[str, list[float]] = {"no publication": [], "a publication": [], "a consumer": []}
    lags: list[float] = []
    with bench.databases() as (_, database):
        bench.prepare_pgbench(database, "tpg")
        database.run("analyze")

        def run_alone() -> float:
            database.run("delete from marks")
            return bench.pgbench(database, Marks(database, bench.scene.stack))

        # The first run only warms the caches. Each round then lies between two runs without a publication, which cancels a drift.
        run_alone()
        rates["no publication"].append(run_alone())
        for _round in range(bench.options.rounds):
            database.run("create publication p for all tables")
            rates["a publication"].append(run_alone())
            with bench.consumer(database) as marks:
                rates["a consumer"].append(bench.pgbench(database, marks))
                lags += marks.drain()[1:]
            database.run("drop publication p")
            rates["no publication"].append(run_alone())

    figures = {f"with {name}: tps": median(own) for name, own in rates.items()}
    for name, share in ("a publication", 1 / 3), ("a consumer", 2 / 3):
        unpublished = [before + share * (after - before) for before, after in pairwise(rates["no publication"])]
        costs = [100 - 100 * rate / base for rate, base in zip(rates[name], unpublished, strict=True)]
        figures |= {f"{kind} cost of {name}: %": of(costs) for kind, of in SUMMARIES.items()}
    return figures | {"median lag: seconds": median(lags), "longest lag: seconds": max(lags)}


def bulk(bench: Bench) -> Figures:
    """Statements of many rows, without a publication and with one. Aim: a cost under 10 %."""
    seconds: dict[str, list[float]] = defaultdict(list)
    with bench.databases() as (_, database):
        for _round, name in product(range(bench.options.rounds), ("no publication", "a publication")):
            database.run(ITEMS)
            if name == "a publication":
                database.run("create publication p for table items")

            times = [time.monotonic()]
            insert_items(database, bench.options.rows // 10)
            times.append(time.monotonic())
            database.run("update items set amount = amount + 1")
            times.append(time.monotonic())
            for statement, (began, ended) in zip(("INSERT", "UPDATE"), pairwise(times), strict=True):
                seconds[f"{statement} with {name}: seconds"].append(ended - began)
            database.run("drop publication if exists p; drop table items")
    return {figure: median(own) for figure, own in sorted(seconds.items())}


def transaction(bench: Bench) -> Figures:
    """One large transaction, from its commit to its arrival. Aim: the same memory for ten times the rows."""
    figures: Figures = {}
    for rows in (bench.options.rows // 10, bench.options.rows):
        with bench.databases() as (source, target):
            source.run(f"{ITEMS}; {MARKS}")
            target.run(f"{ITEMS}; {MARKS}")
            bench.subscribe(source, target)
            with bench.peak_memory(figures, f"{rows} rows in"):
                insert_items(source, rows)
                began = time.monotonic()
                Marks(source, bench.scene.stack).write()
                wait(target, "select exists (select from marks)")
                figures[f"{rows} rows in: seconds"] = time.monotonic() - began
            equal("the applied rows", target.value("select count(*) from items"), rows)

        with bench.databases() as (_, database):
            database.run(f"{ITEMS}; {MARKS}; create publication p for all tables")
            with bench.consumer(database) as marks, bench.peak_memory(figures, f"{rows} rows out"):
                # Another router writes, so that the writer's memory is not counted.
                insert_items(database.at(1) if isinstance(database.server, Cluster) else database, rows)
                figures[f"{rows} rows out: seconds"] = marks.drain()[-1]
    return figures


CASES = {measure.__name__: measure for measure in (copy, apply, cutover, consume, bulk, transaction)}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench-replication.sh", description=__doc__)
    option = parser.add_argument
    option("--cases", nargs="+", choices=CASES, default=list(CASES))
    option("--systems", nargs="+", choices=SYSTEMS, default=list(SYSTEMS))
    option(
        "--rows", type=int, default=1_000_000, help="of the larger copy and transaction; the smaller have a tenth (%(default)s)"
    )
    option("--scale", type=int, default=4, help="of pgbench (%(default)s)")
    option("--clients", type=int, default=4, help="of pgbench (%(default)s)")
    option("--seconds", type=int, default=15, help="of each run of pgbench (%(default)s)")
    option("--rounds", type=int, default=3, help="of pgbench with a publication (%(default)s)")
    option("--postgres", type=int, default=15, metavar="VERSION", help="its major version (%(default)s)")
    return parser.parse_args()


def measure(name: str, system: str, options: argparse.Namespace) -> Figures:
    """Runs a case on new servers, so that no earlier case's background work disturbs it."""
    with work_folder() as work, ExitStack() as stack:
        # The cluster has the lower ports.
        servers = Servers(work, stack, {BASE_PORT + 31, BASE_PORT + 32})
        origin = servers.postgres(stack, options.postgres, (), "alone")
        if system == "PostgreSQL":
            admin = servers.postgres(stack, options.postgres, (), "alone")
        else:
            cluster = stack.enter_context(Cluster(work / "meridian", cell_arguments="--no-backups"))
            stack.callback(cluster.kill, ROUTER)
            admin = Database(cluster, "postgres", cluster.sql_port(ROUTER))
        scene = Scene(servers, ExitStack(), work, options.postgres, short=False, random=Random())
        return CASES[name](Bench(scene, options, origin, admin))


def main() -> None:
    options, failed = parse_options(), []
    print(*(f"--{name} {value}" for name, value in vars(options).items() if name not in ("cases", "systems")))
    for name in options.cases:
        print(f"\n{name}: {CASES[name].__doc__}")
        try:
            results = [measure(name, system, options) for system in options.systems]
        except (Failure, psycopg.Error) as error:
            print(f"FAIL {error}")
            failed.append(name)
            continue
        print(" " * 40, *(f"{system:>12}" for system in options.systems), sep="")
        for figure in results[0]:
            print(f"{figure:40}", *(f"{figures[figure]:12.2f}" for figures in results), sep="")
    if failed:
        raise SystemExit(f"FAIL {', '.join(failed)}")


if __name__ == "__main__":
    main()
