"""What is done to the bank and its backups. Each case begins and ends without a schedule, and with a healthy bucket."""

import argparse
import itertools
import os
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC
from functools import partial
from random import Random

from cluster import SECOND_BASE_PORT, Cluster, Failure, until

from . import disaster, erased_kinds, erasure, lagging_log, large_values, ledger, markers, memory, slow_bucket
from .bank import DATABASE, REGIONS, Bank, timestamp
from .location import JOB_TIMEOUT_S, LOCATION, Job, Site, await_restorable, create_location, status
from .proxy import FLAKY, Fault, Proxy
from .unpack import unpack

BACKUP = f"backup database {DATABASE} into location {LOCATION}"
VERIFY = f"verify backup database {DATABASE} in location {LOCATION}"
DAMAGED = "XX001"
# Between two faults.
TRANSFERS = 30
# While a bucket takes nothing.
TRANSFERS_IN_OUTAGE = 200
LAG_S = 40
GROWTH_BYTES_MAX = 200 << 20
HOLD_S = 60
RETENTION_S = 60
LARGE_RESTORE_MB = 800
PARCELS = 160
PARCEL_RANGES = 16
# Two rounds of the placement driver leave so many, or a few more if a merge is given up.
MERGED_RANGES_MAX = 6


def schedule_statement(*options: str) -> str:
    clause = ", ".join(["log_every = '1 s'", *options])
    return f"create or replace backup schedule often for database {DATABASE} into location {LOCATION} with {clause}"


@dataclass
class Trial:
    options: argparse.Namespace
    cluster: Cluster
    bank: Bank
    sites: list[Site]
    # None: the sites are folders.
    proxy: Proxy | None
    random: Random
    copies: Iterator[str] = field(default_factory=lambda: (f"copy{number}" for number in itertools.count()))

    @contextmanager
    def schedule(self, *options: str) -> Iterator[int]:
        """Gives a second from which on all must be restorable."""
        self.cluster.ask(schedule_statement(*options))
        yield self.covered_second()

        self.cluster.ask("drop backup schedule if exists often")
        under_way = "select count(*) from meridian_catalog.backup_jobs where kind <> 'restore' and finished is null"
        until("the schedule's backups end", lambda: self.cluster.value(under_way) == 0, JOB_TIMEOUT_S)

    @contextmanager
    def flaky_bucket(self) -> Iterator[None]:
        if not self.proxy:
            yield
            return
        with self.proxy.failing(FLAKY):
            yield

    def kill_some(self) -> None:
        """One cell, a region, or all; each carries a router."""
        cells, region = self.cluster.cells, self.random.choice(REGIONS)
        one, of_region = [self.random.choice(list(cells))], [cell for cell in cells if cells[cell] == region]
        self.cluster.check_health()
        self.cluster.kill(*(one if self.options.short else self.random.choice([one, one, of_region, list(cells)])))
        self.cluster.start()

    def catch_up(self) -> int:
        """Gives a second after all that has been acknowledged, once it can be restored."""
        second = int(time.time()) + 1
        await_restorable(self.cluster, DATABASE, second)
        return second

    def covered_second(self) -> int:
        """Gives a second that the log covers, also if that has only just begun with a full backup."""
        self.catch_up()
        return self.catch_up()

    def back_up(self, site: Site) -> str:
        """Makes a full backup, and gives the name of a file with rows of that site's region."""
        before = set(site.store.names())
        Job(self.cluster, BACKUP).succeed()
        for name in (name for name in site.store.names() if name.endswith(".data") and name not in before):
            if markers.has(unpack(name, site.store.get(name) or b"", [site.key]).plain, self.bank.markers[site.region][0]):
                return name
        raise Failure(f"a full backup has written no accounts in {site.region}")

    def start_restore(self, second: int | None, cluster: Cluster | None = None) -> tuple[Job, str]:
        name, as_of = next(self.copies), f" as of system time {timestamp(second)}" if second else ""
        statement = f"restore database {DATABASE} from location {LOCATION}{as_of}"
        return Job(cluster or self.cluster, statement, f"new_db_name = '{name}'"), name

    def judge(self, job: Job, name: str, second: int) -> None:
        job.succeed()
        transfers = self.bank.check(job.cluster, name, second)
        job.cluster.ask(f"drop database if exists {name} with (force)")
        print(f"     {timestamp(second)} has its {transfers} transfers")

    def restore(self, second: int, cluster: Cluster | None = None) -> None:
        self.judge(*self.start_restore(second, cluster), second)

    def check_nothing_is_left(self, name: str) -> None:
        if self.cluster.value(f"select count(*) from pg_database where datname = '{name}'"):
            raise Failure(f"a restore that has not succeeded leaves the database {name}")


def any_second(trial: Trial) -> None:
    """Under load, schema changes, kills and a flaky bucket, random seconds are restored."""
    bank, options = trial.bank, trial.options
    with trial.flaky_bucket(), trial.schedule("full = '@every 45 s'", "incremental = '@every 10 s'") as first:
        with bank.open():
            for _ in range(options.kills):
                bank.await_transfers(trial.random.randint(1, 2 * TRANSFERS))
                trial.kill_some()
            bank.await_transfers(TRANSFERS)
        last = trial.catch_up()

    if not bank.changes:
        raise Failure("no schema change has succeeded")
    for second in [last, *(trial.random.randint(first, last) for _ in range(options.restores - 1))]:
        with trial.flaky_bucket():
            job, name = trial.start_restore(second)
            if not options.short and trial.random.random() < 0.5:
                trial.kill_some()
            trial.judge(job, name, second)


def rewrites(trial: Trial) -> None:
    """A rewritten table is in the buckets before its switch, so the log has little left to copy. The seconds around it are whole."""
    cluster, seconds = trial.cluster, []
    rewrite = "alter table ledger alter column n type bigint using n + 1"

    def stored() -> dict[str, int]:
        names = ((site.store, name) for site in trial.sites for name in site.store.names() if name.endswith(".data"))
        return {name: len(store.get(name) or b"") for store, name in names}

    with ledger.filled(trial.bank):
        with trial.schedule(), ledger.changing(trial.bank):
            cluster.ask(rewrite, DATABASE)
            at_switch, switched = stored(), int(time.time())
            trial.kill_some()
            seconds += [switched - 1, switched + 1, trial.catch_up()]
            behind = sum(size for name, size in stored().items() if name not in at_switch)
            if behind > ledger.STORED_BYTES / 2:
                raise Failure(f"after the switch the log has written {behind} bytes, of a table of {ledger.STORED_BYTES}")

        # Other backups fall between copy and switch. The commit of a block does not wait for the copy.
        with trial.schedule("full = '@every 10 s'", "incremental = '@every 3 s'"), ledger.changing(trial.bank):
            for statement in rewrite, f"begin; {rewrite}; select pg_sleep(12); commit", f"begin; {rewrite}; commit":
                cluster.ask(statement, DATABASE)
                seconds.append(int(time.time()) + 1)
            trial.catch_up()

        for second in seconds:
            trial.restore(second)


def no_row_abroad(trial: Trial) -> None:
    """Each region's rows lie in its own bucket and in no other, and no log holds a row or a key."""
    with trial.schedule(), trial.bank.open():
        trial.bank.await_transfers(TRANSFERS)
        trial.catch_up()
    markers.check(trial.sites, trial.bank.markers)

    hidden = [*(site.key for site in trial.sites), *itertools.chain(*trial.bank.markers.values())]
    for log in trial.cluster.logs():
        if any(markers.has(log.read_bytes(), text) for text in hidden):
            raise Failure(f"{log.name} holds a marker or a key")


def merges(trial: Trial) -> None:
    """Ranges merge under the log and under backups. The seconds at which there are fewer of them are restored."""
    cluster = trial.cluster
    ask = partial(cluster.ask, database=DATABASE, region=REGIONS[0])
    ask("create table if not exists parcels (id int primary key, n int)")
    ask(f"insert into parcels select g, 0 from generate_series(1, {PARCELS}) g on conflict do nothing")
    cuts = ", ".join(f"({PARCELS * at // PARCEL_RANGES})" for at in range(1, PARCEL_RANGES))
    ask(f"alter table parcels split at values {cuts}")

    # The first second at which each number of ranges was seen.
    seconds: dict[int, int] = {}

    def have_merged() -> bool:
        """Writes too, and seldom enough for the ranges to stay cold."""
        ask(f"update parcels set n = n + 1 where id = {trial.random.randint(1, PARCELS)}")
        count: int = ask("select count(distinct range_id) from meridian_catalog.table_ranges where table_name = 'parcels'")[0][0]
        seconds.setdefault(count, int(time.time()))
        return count <= MERGED_RANGES_MAX

    with trial.schedule("full = '@every 15 s'", "incremental = '@every 5 s'") as first:
        with trial.bank.open():
            if have_merged():
                raise Failure(f"parcels has {min(seconds)} ranges, and not {PARCEL_RANGES}")
            ask("alter table parcels unsplit all")
            until("the ranges merge", have_merged)
        last = trial.catch_up()

    for second in [last, *(max(first, second) for _, second in sorted(seconds.items()))][: trial.options.restores]:
        trial.restore(second)


def damage(trial: Trial) -> None:
    """A file that is missing or damaged, and a wrong key, are errors that say so. Such a restore leaves nothing."""
    site, earlier = trial.random.choice(trial.sites), Job(trial.cluster, BACKUP).succeed().moment
    assert earlier
    last_whole = f"{earlier.astimezone(UTC):%Y-%m-%d %H:%M:%S}"
    file = trial.back_up(site)
    whole, file_name = site.store.get(file) or b"", file.rpartition("/")[2]

    def restore_fails(*texts: str) -> None:
        job, name = trial.start_restore(None)
        job.fail(DAMAGED, *texts)
        trial.check_nothing_is_left(name)

    middle = len(whole) // 2
    site.store.put(file, whole[:middle] + bytes([whole[middle] ^ 1]) + whole[middle + 1 :])
    Job(trial.cluster, VERIFY).fail(DAMAGED, file_name, last_whole)
    site.store.delete(file)
    Job(trial.cluster, VERIFY).fail(DAMAGED, file_name, last_whole)
    restore_fails(file_name, last_whole)
    site.store.put(file, whole)

    site.key_file.write_text(site.key[::-1])
    restore_fails("key")
    site.key_file.write_text(f"{site.key[::-1]}\n{site.key}\n")
    Job(trial.cluster, VERIFY, "level = 'decode'").succeed()
    site.key_file.write_text(site.key)


def outage(trial: Trial) -> None:
    """While the bucket is silent, away, overloaded or full, writers go on and memory stays flat. Afterwards no second is missing."""
    proxy, cluster = trial.proxy, trial.cluster
    assert proxy
    seconds = []
    with trial.schedule(), trial.bank.open():
        for fault in Fault.SILENCE, Fault.CUT_REQUEST, Fault.SLOW_DOWN, Fault.FULL:
            at_start, began = cluster.memory_bytes(), time.time()
            with proxy.failing({fault: 1}):
                trial.bank.await_transfers(TRANSFERS_IN_OUTAGE)
                until("the lag is a metric", lambda: max(cluster.metric("meridian_backup_lag_seconds"), default=0) > LAG_S)
                until("the status says why", lambda: status(cluster, DATABASE).has_reason(), JOB_TIMEOUT_S)
                seconds.append(int((began + time.time()) / 2))
                if status(cluster, DATABASE).seconds()[-1] >= seconds[-1]:
                    raise Failure(f"every write is {fault.value}, and still the last restorable moment advances")
                if (grown := max(now - before for now, before in zip(cluster.memory_bytes(), at_start))) > GROWTH_BYTES_MAX:
                    raise Failure(f"a process has grown by {grown >> 20} MiB while every write was {fault.value}")
            trial.catch_up()
            until("the error is over", lambda: not status(cluster, DATABASE).error)

    for second in seconds:
        trial.restore(second)


def hold_ends(trial: Trial) -> None:
    """A schedule whose bucket stays away gives up its hold and says so. It then begins anew."""
    proxy, cluster = trial.proxy, trial.cluster
    assert proxy
    with trial.schedule(f"hold = '{HOLD_S} s'"), trial.bank.open():
        with proxy.failing({Fault.SLOW_DOWN: 1}):
            until("the end of the hold is told", lambda: "hold" in (status(cluster, DATABASE).error or ""), JOB_TIMEOUT_S)
        second = trial.covered_second()
    trial.restore(second)


def retention(trial: Trial) -> None:
    """Old files go, and the oldest moment that stays is whole."""
    # The manual backups of earlier cases would stay.
    for (series,) in trial.cluster.ask(f"select series from meridian_catalog.backup_series where database = '{DATABASE}'"):
        Job(trial.cluster, f"drop backup series '{series}' in location {LOCATION}").succeed()

    with trial.schedule("full = '@every 15 s'", f"retention = '{RETENTION_S} s'") as first:
        with trial.bank.open():
            store = trial.sites[-1].store
            old = {name for name in store.names() if name.endswith(".data")}
            until("old moments expire", lambda: status(trial.cluster, DATABASE).seconds().start > first, JOB_TIMEOUT_S)
            until("their files go", lambda: old - set(store.names()), JOB_TIMEOUT_S)
        # Closing the bank waits for a schema change, which can take longer than moments are retained.
        last = trial.catch_up()

        # The status follows each deletion with a delay. As the manual advises, a longer retention ends the deletions first.
        trial.cluster.ask(schedule_statement("retention = '1 h'"))
        trial.covered_second()

    oldest = status(trial.cluster, DATABASE).seconds().start
    if oldest > time.time() - RETENTION_S + 1:
        raise Failure(f"{timestamp(oldest)} is the oldest moment, although {RETENTION_S} s are to be kept")
    trial.restore(oldest)
    trial.restore(last)


def each_step(trial: Trial) -> None:
    """All processes die when the bucket has done the n-th request of a backup or a restore, and before they hear of it."""
    proxy, cluster = trial.proxy, trial.cluster
    assert proxy

    def back_up() -> None:
        Job(cluster, BACKUP).succeed()

    def restore() -> None:
        job, name = trial.start_restore(second)
        trial.judge(job, name, second)

    def verify() -> None:
        Job(cluster, VERIFY, "level = 'restore'").succeed()

    with trial.schedule(), trial.bank.open():
        trial.bank.await_transfers(TRANSFERS)
        second = trial.catch_up()

    for job, afterwards in (back_up, verify), (restore, cluster.check_health):
        before = proxy.requests
        job()
        requests = proxy.requests - before
        for step in sorted(trial.random.sample(range(1, requests + 1), min(requests, trial.options.steps))):
            print(f"     {job.__name__}, killed at request {step} of about {requests}")
            with killed_at(step, proxy, cluster):
                job()
            afterwards()


@contextmanager
def killed_at(step: int, proxy: Proxy, cluster: Cluster) -> Iterator[None]:
    requests, as_before = itertools.count(1), proxy.before_answer
    restarts: list[Future[None]] = []
    with ThreadPoolExecutor(1) as pool:

        def before_answer() -> None:
            if next(requests) == step:
                cluster.kill_all()
                restarts.append(pool.submit(cluster.start))

        proxy.before_answer = before_answer
        try:
            yield
        finally:
            proxy.before_answer = as_before
            for restart in restarts:
                restart.result()


def cancelled(trial: Trial) -> None:
    """A restore that is cancelled removes its database, and a backup that is stuck does not block the next."""
    proxy, cluster = trial.proxy, trial.cluster
    assert proxy

    with proxy.failing({Fault.SILENCE: 1}, only=trial.back_up(trial.sites[0])):
        job, name = trial.start_restore(None)
        until("the restore makes its database", lambda: cluster.value(f"select 1 from pg_database where datname = '{name}'"))
        cluster.ask(f"cancel job {job.id}")
        if (ended := job.end()).state != "cancelled":
            raise Failure(f"a restore that was cancelled: {ended}")
    trial.check_nothing_is_left(name)

    with proxy.failing({Fault.SILENCE: 1}, only=".data"):
        unanswered = proxy.met[Fault.SILENCE]
        stuck = Job(cluster, BACKUP)
        until("the backup waits for its bucket", lambda: proxy.met[Fault.SILENCE] > unanswered)
        cluster.ask(f"pause job {stuck.id}")
    Job(cluster, BACKUP).succeed()
    cluster.ask(f"resume job {stuck.id}")
    stuck.succeed()


def empty_cluster(trial: Trial) -> None:
    """A new cluster that knows nothing but the location restores the bank."""
    with trial.schedule(), trial.bank.open():
        trial.bank.await_transfers(TRANSFERS)
        second = trial.catch_up()

    old = trial.cluster
    with Cluster(old.home.with_name("new"), REGIONS * 3, base_port=SECOND_BASE_PORT) as new:
        create_location(new, trial.sites)
        trial.restore(second, new)
        new.check_health()


def slow_table_restore(trial: Trial) -> None:
    """A table that is restored from a slow bucket into a live database reaches that database's log with its sequence."""
    slow_bucket.check_sequence_is_logged(trial.cluster, trial.cluster.home.with_name("slow"))


def unchanged_values(trial: Trial) -> None:
    """A large value is stored once for 30 segments, and is restored after backups, rewrites and changes of its row."""
    large_values.check_stored_once(trial.cluster, trial.cluster.home.with_name("documents"))


def short_retention(trial: Trial) -> None:
    """A log that is further behind than the retention keeps the full backup that it builds on."""
    lagging_log.check_base_is_kept(trial.cluster, trial.cluster.home.with_name("lagging"))


def smaller_cluster(trial: Trial) -> None:
    """Backups are restored without a region's key, without that region, and into fewer cells."""
    disaster.restore_what_is_left(trial.cluster.home.with_name("disaster"))


def erased_rows(trial: Trial) -> None:
    """Erased people stay erased in clones and restores of the time before, also in a new cluster."""
    erasure.check_erasures(trial.cluster, trial.cluster.home.with_name("erasure"))


def erased_tables(trial: Trial) -> None:
    """Erasures are repeated in all kinds of table and index, and leave the materialized views above them unpopulated."""
    erased_kinds.check_kinds(trial.cluster, trial.cluster.home.with_name("erased-kinds"))


def limited_memory(trial: Trial) -> None:
    """A database is restored into cells whose cgroups have less memory than its size. It needs root."""
    if os.getuid() != 0:
        print("     skipped: cgroups need root")
        return
    memory.restore_within_limit(trial.cluster.home.with_name("memory"), LARGE_RESTORE_MB)


Case = Callable[[Trial], None]
SHORT: list[Case] = [any_second, no_row_abroad, damage, erased_rows]
NEED_PROXY: list[Case] = [outage, hold_ends, cancelled, each_step]
# The search for markers comes after the faults, and before retention deletes what they have left.
ALL: list[Case] = [any_second, merges, rewrites, damage, *NEED_PROXY, empty_cluster, no_row_abroad, retention]
ALL += [slow_table_restore, unchanged_values, short_retention, smaller_cluster, erased_rows, erased_tables, limited_memory]
