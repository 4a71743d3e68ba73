"""Seven cells as processes of their own, each with a router, and one PostgreSQL.

The cells keep the maximum clock offset of production, whereas the demo has none.
"""

import errno
import os
import shutil
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from cluster import Client, Cluster, connect, start_postgres, stop_postgres

from .script import GUEST, REGIONS, ROLE

SPLIT_BYTES = 300_000
MERGE_AFTER_S = 2
LOCATION = "folders"


def without_holes(path: Path) -> bytes:
    """A journal is mostly one hole of 64 MiB."""
    parts: list[bytes] = []
    end = 0
    with path.open("rb") as file:
        while True:
            try:
                start = os.lseek(file.fileno(), end, os.SEEK_DATA)
                end = os.lseek(file.fileno(), start, os.SEEK_HOLE)
            except OSError as error:
                if error.errno != errno.ENXIO:
                    raise
                return b"".join(parts)
            parts.append(os.pread(file.fileno(), end - start, start))


class Servers:
    def __init__(self, work: Path, timeout_s: int) -> None:
        self.timeout_s, self.set_timeout = timeout_s, f"set statement_timeout = '{timeout_s}s'"
        self.cluster = Cluster(
            work / "cells", list(REGIONS.values()), f"--split-bytes {SPLIT_BYTES} --merge-after {MERGE_AFTER_S}"
        )
        self.postgres_home, self.backups = work / "postgres", work / "backups"
        self.last_dump = work / "dump.sql"

    def start(self) -> None:
        """Both begin empty."""
        self.stop()
        for folder in self.cluster.home, self.postgres_home, self.backups:
            shutil.rmtree(folder, ignore_errors=True)
        self.cluster.start()
        self.postgres_admin_url = start_postgres("test", self.postgres_home, "jit=off", "shared_buffers=256MB")

        for client in self.postgres("postgres"), self.meridian(1, "app"):
            with client:
                client.execute(f"create role {ROLE}; create role {GUEST}")

        with self.meridian(1, "app") as client:
            for region in sorted(set(REGIONS.values())):
                (self.backups / region).mkdir(parents=True)
                client.execute(f"create backup location {LOCATION} for region '{region}' at 'file://{self.backups / region}'")

    def stop(self) -> None:
        self.cluster.kill_all()
        stop_postgres(self.postgres_home)

    def meridian(self, cell: int, database: str) -> Client:
        return connect(self.cluster.url(cell, database))

    def postgres(self, database: str) -> Client:
        return connect(self.postgres_url(database))

    def postgres_url(self, database: str) -> str:
        return f"{self.postgres_admin_url.rpartition('/')[0]}/{database}"

    def files(self, since: float) -> Iterator[tuple[Path, str | None, bytes]]:
        """What the cells have written since then, with its region. A log has none, because logs are gathered."""
        for cell, region in REGIONS.items():
            log = self.cluster.home / f"cell{cell}.log"
            yield log, None, log.read_bytes()
            for folder, _, names in os.walk(self.cluster.home / f"cell{cell}"):
                for path in (Path(folder, name) for name in names):
                    # A compaction may have removed it.
                    with suppress(FileNotFoundError):
                        if path.stat().st_mtime >= since:
                            yield path, region, without_holes(path)
