"""Checks that a log stores an unchanged large value once, and that the rows which refer to it are restored."""

import hashlib
import struct
from datetime import datetime
from pathlib import Path

from cluster import Cluster, Failure, until

from .location import JOB_TIMEOUT_S, Job
from .unpack import HASH_BYTES, HEADER, LENGTHS

DATABASE = "documents"
SEGMENTS = 30
VALUE_BYTES = 1 << 20
ROWS = "select id, n, md5(body), md5(note) from t order by id"
VERIFY = f"verify backup database {DATABASE} in location documents"


def value(seed: int, size: int = VALUE_BYTES) -> str:
    """Returns an expression for bytes that do not compress."""
    return f"(select string_agg(sha256(('{seed} ' || i)::bytea), '') from generate_series(1, {size // 32}) i)"


# Each is followed by an update that refers to its result.
CHANGES = [
    f"update t set note = {value(2, 8192)}",
    f"backup database {DATABASE} into location documents",
    f"update t set body = {value(3, 8192)}",
    f"backup database {DATABASE} into location documents with incremental",
    "update t set body = note, note = body",
    "update t set id = 2",
    "create table kept as select * from t; delete from t",
    "insert into t select * from kept",
    "create index on t (n) include (body)",
    "alter table t alter column n type bigint",
    "update t set note = null",
]


class Trial:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.expected: list[tuple[datetime, object]] = []

    def catch_up(self) -> None:
        """Records the present rows, and waits until the log has them."""
        now = self.cluster.value("select now()")
        self.expected.append((now, self.cluster.ask(ROWS, DATABASE)))

        def is_covered() -> bool:
            backups = self.cluster.ask("show backups in location documents")
            return any(kind == "log" and last > now for _, _, kind, _, last in backups)

        until("the log catches up", is_covered, JOB_TIMEOUT_S)

    def count_up(self) -> None:
        self.cluster.ask("update t set n = n + 1", DATABASE)
        self.catch_up()

    def restore(self, moment: datetime, rows: object) -> None:
        statement = f"restore database {DATABASE} from location documents as of system time '{moment}'"
        Job(self.cluster, statement, "new_db_name = 'restored_documents'").succeed()
        if self.cluster.ask(ROWS, "restored_documents") != rows:
            raise Failure(f"the large values of {moment} differ")
        self.cluster.ask("drop database restored_documents with (force)")


def change_value(file: Path) -> None:
    """Flips a bit in the middle of an unencrypted file's first frame, which does not compress, and corrects the frame's hash."""
    content = bytearray(file.read_bytes())
    end = HEADER.size + LENGTHS.size + LENGTHS.unpack_from(content, HEADER.size)[0]
    content[end // 2 + 1000] ^= 1
    hashed = content[: HEADER.size] + struct.pack(">Q", HEADER.size) + content[HEADER.size : end]
    content[end : end + HASH_BYTES] = hashlib.sha256(hashed).digest()
    file.write_bytes(content)


def check_stored_once(cluster: Cluster, folder: Path) -> None:
    def data_bytes() -> int:
        return sum(file.stat().st_size for file in folder.rglob("*.data"))

    trial = Trial(cluster)
    cluster.ask(f"create database {DATABASE}")
    cluster.ask("create table t (id int primary key, n int, body bytea, note bytea)", DATABASE)
    cluster.ask(f"insert into t values (1, 0, {value(1)})", DATABASE)
    cluster.ask(f"create backup location documents at 'file://{folder}'")
    # The short hold makes the schedule consolidate its segments often.
    options = "log_every = '1 s', hold = '2 min'"
    cluster.ask(f"create backup schedule documents for database {DATABASE} into location documents with {options}")
    until("the first full backup", lambda: cluster.ask("show backups in location documents"), JOB_TIMEOUT_S)
    trial.catch_up()

    for _ in range(SEGMENTS):
        trial.count_up()
    print(f"     after {SEGMENTS} segments with an update, the data files have {data_bytes()} bytes")
    if data_bytes() > VALUE_BYTES * 3 // 2:
        raise Failure("the log has stored an unchanged value again")
    Job(cluster, VERIFY).succeed()
    trial.expected = trial.expected[:: SEGMENTS // 3]

    for change in CHANGES:
        cluster.ask(change, DATABASE)
        trial.count_up()
        Job(cluster, VERIFY).succeed()
    cluster.ask("drop backup schedule documents")

    for moment, rows in trial.expected:
        trial.restore(moment, rows)
    Job(cluster, VERIFY, "level = 'restore'").succeed()

    change_value(min(file for file in folder.rglob("*.data") if file.stat().st_size > VALUE_BYTES))
    Job(cluster, f"{VERIFY} as of system time '{trial.expected[1][0]}'").fail("XX001", "lacks a large value")
