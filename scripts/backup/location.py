"""A backup location with a site and a key for each region, and the jobs that use it."""

import itertools
import math
import secrets
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

import psycopg

from cluster import LOOPBACK, Cluster, Failure, until

from .bucket import S3, S3_REGION, Folder, Store

LOCATION = "main"
# A job that has lost its process is taken over after about 15 s, and may lose the next one too.
JOB_TIMEOUT_S = 600


@dataclass(frozen=True)
class Site:
    region: str
    # The tests' own way to it, which passes no proxy.
    store: Store
    key: str
    key_file: Path
    # What follows AT.
    address: str


def new_key(home: Path, region: str) -> tuple[str, Path]:
    key, file = secrets.token_hex(32), home / f"{region}.key"
    home.mkdir(parents=True, exist_ok=True)
    file.write_text(f"{key}\n")
    return key, file


def folder_site(home: Path, region: str) -> Site:
    key, key_file = new_key(home, region)
    (home / region).mkdir()
    return Site(region, Folder(home / region), key, key_file, f"'file://{home / region}' with (key_file = '{key_file}')")


def s3_site(home: Path, region: str, server: S3, proxy_port: int) -> Site:
    """Always with a key and an endpoint of its own, so that no router asks a cloud for anything."""
    key, key_file = new_key(home, region)
    credentials = home / f"{region}.credentials"
    credentials.write_text(f"aws_access_key_id = {server.key_id}\naws_secret_access_key = {server.secret}\n")
    options = f"endpoint = 'http://{LOOPBACK}:{proxy_port}', bucket_region = '{S3_REGION}', credentials_file = '{credentials}'"
    address = f"'s3://{region}/backups' with ({options}, key_file = '{key_file}')"
    return Site(region, server.create_bucket(region), key, key_file, address)


def create_location(cluster: Cluster, sites: list[Site]) -> None:
    for site in sites:
        cluster.ask(f'create or replace backup location {LOCATION} for region "{site.region}" at {site.address}')


@dataclass(frozen=True)
class Ended:
    state: str
    kind: str
    moment: datetime | None
    bytes: int | None
    error: str | None
    error_code: str | None


class Job:
    """Its label lets the statement be repeated, when a kill hides whether it has begun."""

    labels = (f"test-{number}" for number in itertools.count())

    def __init__(self, cluster: Cluster, statement: str, *options: str) -> None:
        self.cluster, self.label = cluster, next(Job.labels)
        self.statement = f"{statement} with " + ", ".join([*options, "detached", f"label = '{self.label}'"])
        self.id = cluster.value(self.statement)

    def ended(self) -> Ended | None:
        columns = "state, kind, moment, bytes, error, error_code"
        rows = self.cluster.ask(
            f"select {columns} from meridian_catalog.backup_jobs where id = {self.id} and finished is not null"
        )
        return Ended(*rows[0]) if rows else None

    def end(self) -> Ended:
        until(f"the end of job {self.id}: {self.statement}", self.ended, JOB_TIMEOUT_S)
        ended = self.ended()
        assert ended
        return ended

    def succeed(self) -> Ended:
        if (ended := self.end()).state != "succeeded":
            raise Failure(f"{self.statement}: {ended}")
        return ended

    def fail(self, code: str, *texts: str) -> None:
        ended = self.end()
        if ended.error_code != code or not all(text in (ended.error or "") for text in texts):
            raise Failure(f"{self.statement} should fail with {code} and name {texts}: {ended}")


@dataclass(frozen=True)
class Status:
    first: datetime | None
    last: datetime | None
    held_back_by: str | None
    error: str | None

    def has_reason(self) -> bool:
        return bool(self.error or self.held_back_by)

    def seconds(self) -> range:
        """The whole seconds that can be restored."""
        return range(math.ceil(self.first.timestamp()), int(self.last.timestamp()) + 1) if self.first and self.last else range(0)


def status(cluster: Cluster, database: str) -> Status:
    columns = "first_restorable, last_restorable, held_back_by, error"
    rows = cluster.ask(f"select {columns} from meridian_catalog.backup_status where database = '{database}'")
    return Status(*rows[0]) if rows else Status(None, None, None, None)


def log_reaches(cluster: Cluster, region: str, database: str, second: int) -> bool:
    try:
        rows = cluster.ask(f"show backups in location {LOCATION}", region=region)
    except psycopg.errors.IoError:
        return False
    return any((name, kind) == (database, "log") and last.timestamp() >= second for name, _, kind, _, last in rows)


def await_restorable(cluster: Cluster, database: str, second: int) -> None:
    """The last restorable moment may be that of a backup which is ahead of the log, so the buckets are asked too."""

    def is_covered() -> bool:
        regions = {cluster.cells[cell] for cell in cluster.running()}
        return status(cluster, database).seconds().stop > second and all(
            log_reaches(cluster, it, database, second) for it in regions
        )

    try:
        until("the log catches up", is_covered, JOB_TIMEOUT_S)
    except Failure as failure:
        raise Failure(f"{failure}: {status(cluster, database)}") from None
