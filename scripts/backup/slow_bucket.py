"""Restores a table into a live database so slowly that the database's log passes the restore's timestamp."""

import fcntl
import signal
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import BinaryIO

from cluster import Cluster, Failure, until

from .location import Job

DATABASE = "grafted"
ROWS = 5
# The position of the domicile's id in the header of a file, and the id of the domicile that holds the catalog.
DOMICILE_BYTES, SYSTEM_DOMICILE = slice(8, 12), 1


@contextmanager
def blocked_rows(folder: Path) -> Iterator[list[BinaryIO]]:
    """Takes a lease on each file with rows or counters, so that another process blocks when it opens one. See fcntl(2)."""
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    paths = [path for path in folder.rglob("*.data") if int.from_bytes(path.read_bytes()[DOMICILE_BYTES]) > SYSTEM_DOMICILE]
    with ExitStack() as stack:
        files: list[BinaryIO] = [stack.enter_context(path.open("rb")) for path in paths]
        for file in files:
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        yield files


def check_sequence_is_logged(cluster: Cluster, folder: Path) -> None:
    def catch_up() -> None:
        now = cluster.value("select now()")
        is_covered = f"select last_restorable > '{now}' from meridian_catalog.backup_status where database = '{DATABASE}'"
        until("the log catches up", lambda: cluster.value(is_covered))

    cluster.ask(f"create database {DATABASE}")
    cluster.ask(f"create table t (id serial primary key); insert into t select from generate_series(1, {ROWS})", DATABASE)
    cluster.ask(f"create backup location slow at 'file://{folder}'")
    cluster.ask(f"create backup schedule slow for database {DATABASE} into location slow with log_every = '1 s'")
    catch_up()

    with blocked_rows(folder) as files:
        restore = f"restore database {DATABASE} tables (t) from location slow"
        job = Job(cluster, restore, f"into_db = '{DATABASE}'", "new_table_name = 'u'")
        until("the restore blocks", lambda: any(fcntl.fcntl(file, fcntl.F_GETLEASE) != fcntl.F_WRLCK for file in files))
        catch_up()
    job.succeed()
    catch_up()

    Job(cluster, f"restore database {DATABASE} from location slow", "new_db_name = 'regrafted'").succeed()
    cluster.ask("drop backup schedule slow")
    if not cluster.value(f"select nextval('u_id_seq') > {ROWS}", "regrafted"):
        raise Failure("the log lacks the sequence of a table that was restored into its database")
