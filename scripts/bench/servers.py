"""The servers that are compared: how to reach them, what they cost, and where Meridian's leases are."""

import fcntl
import os
import re
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import mode
from urllib.parse import urlsplit

import psycopg
from cluster import BASE_PORT, BINARY, LOOPBACK, ROUTER, Cluster, start_postgres, stop_postgres, until

TPCB_RANGES = """select range_id, leaseholder, string_agg(distinct substr(table_name, 9), '+') from meridian_catalog.table_ranges
    where table_name like 'pgbench%' group by 1, 2 order by 1"""
PIN_WAIT_S = 60
# Half a second each: longer than a cell takes to notice a large range.
CUT_LOOKS = 8
REST_WAIT_S = 30


@dataclass
class Server:
    name: str
    # Always three, so that as many client processes run against each server.
    urls: list
    pids: list

    def connect(self):
        return psycopg.connect(self.urls[0], autocommit=True, prepare_threshold=None)

    def cpu_s(self):
        """Processor time of its processes and their children, living or ended."""
        ticks = 0
        for stat in Path("/proc").glob("[0-9]*/stat"):
            # A process may end while it is looked at.
            with suppress(OSError):
                fields = stat.read_text().rpartition(") ")[2].split()
                if stat.parent.name in self.pids or fields[1] in self.pids:
                    ticks += sum(map(int, fields[11:15]))
        return ticks / os.sysconf("SC_CLK_TCK")

    def memory_mb(self, field):
        """Of each cell."""
        texts = (Path(f"/proc/{pid}/status").read_text() for pid in self.pids)
        return "/".join(str(int(re.search(rf"{field}:\s+(\d+) kB", text)[1]) // 1024) for text in texts)

    def forget_peak_memory(self):
        for pid in self.pids:
            Path(f"/proc/{pid}/clear_refs").write_text("5")

    def await_rest(self, wait_s=REST_WAIT_S, quiet_s=1):
        """Waits until it no longer digests what came before, for so many seconds in a row."""
        quiet_for_s = 0
        for _ in range(wait_s):
            before = self.cpu_s()
            time.sleep(1)
            quiet_for_s = quiet_for_s + 1 if self.cpu_s() - before < 0.1 else 0
            if quiet_for_s == quiet_s:
                return
        print(f"{self.name} is still at work after {wait_s} s")

    def ask(self, query):
        with self.connect() as client:
            return client.execute(query).fetchall()

    def in_database(self, name):
        return replace(self, urls=[urlsplit(url)._replace(path=f"/{name}").geturl() for url in self.urls])


def meridian_server(cluster):
    return Server("meridian", cluster.urls, list(map(str, cluster.running().values())))


def postgres_server(name, url, work, *folders):
    return Server(name, [url] * 3, [(work / "postgres" / folder / "postmaster.pid").read_text().split()[0] for folder in folders])


@contextmanager
def separate_router(cluster, name, *arguments):
    """Gives the cells behind a router that is a process of its own."""
    home = cluster.home
    command = [BINARY, "router", *arguments, "--join", cluster.join]
    command += ["--listen-sql", f"{LOOPBACK}:{cluster.sql_port(ROUTER)}", "--listen-http", f"{LOOPBACK}:{cluster.http_port(ROUTER)}"]
    command += ["--certs", home / "certs/router", "--spill-dir", home / "router-spill", "--policy-cache", home / "router-policies"]

    def is_ready():
        if process.poll() is not None:
            raise SystemExit(f"the router does not come up: see {log.name}")
        with suppress(OSError):
            return cluster.http_get(ROUTER, "/readyz") == "ready"

    with open(home / "router.log", "a") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        try:
            until("the router is ready", is_ready)
            yield Server(name, [cluster.url(ROUTER)] * 3, [*meridian_server(cluster).pids, str(process.pid)])
        finally:
            process.kill()


class Peers:
    """A cluster and one PostgreSQL in a directory, which may be that of an earlier run. `layout` has arguments of `Cluster`."""

    def __init__(self, work, base_port=BASE_PORT, **layout):
        self.work = work
        work.mkdir(exist_ok=True)
        self.lock = open(work / "lock", "w")
        try:
            fcntl.flock(self.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise SystemExit(f"another run uses {work}") from None

        # The cells remember each other's addresses, so a directory keeps its first ports.
        if not (work / "port").exists():
            (work / "port").write_text(str(base_port))
        self.cluster = Cluster(work / "three", base_port=int((work / "port").read_text()), sslmode="require", **layout)

    @property
    def meridian(self):
        return meridian_server(self.cluster)

    def start(self, postgres_kind):
        """Cells that were left running go on, unless they run another binary."""
        if not all(os.path.samefile(BINARY, f"/proc/{pid}/exe") for pid in self.cluster.running().values()):
            self.cluster.kill(*self.cluster.cells, how=signal.SIGTERM)
        self.cluster.start()
        url = start_postgres(postgres_kind, self.work / "postgres", base_port=self.cluster.base_port)
        self.postgres = postgres_server("postgres", url, self.work, postgres_kind)

    def far_router(self, wan_ms):
        """The cells behind a router of another region."""
        return separate_router(self.cluster, "far", "--region", "far", "--wan-ms", str(wan_ms))

    def stop(self):
        self.cluster.kill_all()
        stop_postgres(self.work / "postgres")


class Servers:
    """Those that bench.sh or bench-schema.sh has started."""

    def __init__(self, options):
        self.options, self.cluster = options, Cluster(options.work, sslmode="require")
        alone, quorum = options.postgres
        self.postgres = postgres_server("postgres", alone, options.work, "alone")
        self.quorum = postgres_server("quorum", quorum, options.work, "quorum", "a", "b")
        self.meridian = meridian_server(self.cluster)

    def ask(self, query):
        return self.meridian.ask(query)

    def listeners(self):
        """Meridian through each of its cells alone."""
        for (store,), url in zip(self.ask("select store_id from meridian_catalog.cells order by address"), self.meridian.urls):
            yield replace(self.meridian, name=f"only s{store}", urls=[url] * 3)

    def own_router(self):
        return separate_router(self.cluster, "router", "--region", self.cluster.regions[0])

    @contextmanager
    def at_leaseholder(self, database):
        """Pins the database's ranges to the cell that holds most of their leases, and gives Meridian through that cell."""
        inside = self.meridian.in_database(database)

        def holders():
            return dict(inside.ask("select range_id, leaseholder from meridian_catalog.table_ranges where database = current_database()"))

        ranges = holders()
        holder = mode(filter(None, ranges.values()))
        store = holder.removeprefix("s")
        for number in ranges:
            self.cluster.administer("pin", store, "--range", str(number))

        [(address,)] = self.ask(f"select address from meridian_catalog.cells where store_id = {store}")
        yield replace(inside, name="leaseholder", urls=[self.cluster.url(self.cluster.cell_at(address), database)] * 3)

        if list((now := holders()).values()) != [holder]:
            print(f"the database is not one range in {holder}; its leases are {now}")
        for number in ranges:
            self.cluster.administer("unpin", "--range", str(number))

    @contextmanager
    def leases_in_place(self) -> Iterator[None]:
        """Pins the leases where they are. Otherwise they would follow a client that measures another cell."""
        held = self.ask("""select distinct range_id, leaseholder from meridian_catalog.table_ranges
            where database = current_database() and leaseholder is not null""")
        for number, holder in held:
            self.cluster.administer("pin", holder.removeprefix("s"), "--range", str(number))
        yield
        for number, _ in held:
            self.cluster.administer("unpin", "--range", str(number))

    def leases(self):
        return "; ".join(f"{tables} in {holder}" for _, holder, tables in self.ask(TPCB_RANGES))

    def use_tables(self):
        """Only a range in use has a lease that can move."""
        last = self.options.scale * 100_000
        self.ask(f"""select (select count(*) from pgbench_branches), (select count(*) from pgbench_tellers), count(*)
            from pgbench_accounts where aid in ({", ".join(map(str, range(last, 0, -50_000)))})""")
        time.sleep(0.5)

    def await_rest(self):
        """What Meridian does in the background must not slow PostgreSQL's next turn."""
        self.meridian.await_rest()

    def cut_apart(self):
        """Gives the branches a range without accounts. The other tables are then cut by their size, as in a large database."""
        self.ask("alter table pgbench_branches split at values (1)")
        seen = None
        while (ranges := [number for number, _, _ in self.ask(TPCB_RANGES)]) != seen:
            seen = ranges
            for _ in range(CUT_LOOKS):
                self.use_tables()
            self.await_rest()

    def pin_apart(self):
        """Pins the range of the branches to another cell than the other ranges."""
        ranges = self.ask(TPCB_RANGES)
        home = int(ranges[0][1].removeprefix("s"))
        wanted = {number: home % 3 + 1 if "branches" in tables else home for number, _, tables in ranges}
        for number, store in wanted.items():
            self.cluster.administer("pin", str(store), "--range", str(number))

        end = time.monotonic() + PIN_WAIT_S
        while any(number in wanted and holder != f"s{wanted[number]}" for number, holder, _ in self.ask(TPCB_RANGES)):
            if time.monotonic() > end:
                raise SystemExit(f"the leases have not followed their pins: {self.leases()}")
            self.use_tables()

    def unpin(self):
        for number, _, _ in self.ask(TPCB_RANGES):
            self.cluster.administer("unpin", "--range", str(number))
