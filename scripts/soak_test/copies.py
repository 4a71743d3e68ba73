"""The two copies of the database: a PostgreSQL subscriber, and a restore from the backup schedule."""

from collections.abc import Sequence
from pathlib import Path

from backup.bank import DATABASE, timestamp
from backup.location import LOCATION, Job, Site, await_restorable, folder_site
from replication.harness import same_rows
from replication.servers import Database, Postgres
from replication.subscribers import ALL_COPIED
from super_regions.layouts import NEIGHBOUR, OUTSIDER, SUPER_REGION

from cluster import LOOPBACK

from .activities import must_fail
from .cells import SPARED, Cells
from .orders import run_and_check

RESTORED = "restored"
CATCH_UP_TIMEOUT_S = 300
# The stream carries no schema changes, so these tables fit every shape that the bank's changes give them.
SUBSCRIBER_SCHEMA = """
create table accounts (id int primary key, owner text, balance int, kinds text[], rank int);
create table transfers (id int primary key, payer int, payee int, amount bigint, note text);
create table sessions (id int primary key, token text, expires timestamptz)"""
BANK_TABLES = ("accounts", "transfers", "sessions")
COLUMNS = """select table_schema || '.' || table_name, string_agg(column_name, ', ' order by ordinal_position)
    from information_schema.columns where table_schema in ('public', 'tpcc') and column_name <> 'rank' group by 1 order by 1"""
TABLES = "select schemaname || '.' || tablename from pg_tables where schemaname in ('public', 'tpcc') order by 1"


def database_of(cells: Cells, name: str) -> Database:
    return Database(cells, name, cells.sql_port(SPARED[0]))


def check_equal(source: Database, copy: Database, tables: Sequence[str], seconds: float) -> None:
    """Compares all rows. It then changes a row of the copy, which the comparison must notice."""
    same_rows(source, copy, *tables, seconds=seconds)
    copy.run("update accounts set balance = balance + 1 where id = 0")
    with must_fail("a changed row", "accounts"):
        same_rows(source, copy, *tables, seconds=0)
    copy.run("update accounts set balance = balance - 1 where id = 0")


class Subscriber:
    def __init__(self, cells: Cells, postgres: Postgres) -> None:
        self.source, self.copy = database_of(cells, DATABASE), Database(postgres, "postgres", postgres.port)
        run_and_check([f"--url={self.copy.url}"], 0)
        self.copy.run(f"truncate {', '.join(table for (table,) in self.copy.run(TABLES))}; {SUBSCRIBER_SCHEMA}")

        # Their keys include the hidden region, which is not published.
        for table in BANK_TABLES:
            cells.ask(f"alter table {table} replica identity full", DATABASE)
        cells.ask(f"create publication everything for table {', '.join(BANK_TABLES)}, tables in schema tpcc", DATABASE)

        # The subscriber prefers the router that can be killed, and fails over to the other one of that region.
        routers = sorted(cells.cells_in(NEIGHBOUR), key=lambda cell: cell in SPARED)
        hosts, ports = ",".join(LOOPBACK for _ in routers), ",".join(str(cells.sql_port(cell)) for cell in routers)
        self.copy.run(
            f"create subscription soak connection '{self.source.conninfo} host={hosts} port={ports}' publication everything"
        )
        self.copy.wait_for(ALL_COPIED, seconds=CATCH_UP_TIMEOUT_S)

    def transfers(self) -> int:
        return int(self.copy.value("select count(*) from transfers"))

    def check(self) -> None:
        tables = [f"(select {columns} from {table})" for table, columns in self.copy.run(COLUMNS)]
        check_equal(self.source, self.copy, tables, CATCH_UP_TIMEOUT_S)


def start_backups(cells: Cells, home: Path) -> list[Site]:
    sites = [folder_site(home, name) for name in (SUPER_REGION, OUTSIDER)]
    for kind, site in zip(("super region", "region"), sites, strict=True):
        cells.ask(f"create or replace backup location {LOCATION} for {kind} {site.region} at {site.address}")
    # The schedule protects old versions until it consolidates its log, after a quarter of `hold`. A purge waits for that.
    options = "full = '@every 25 min', incremental = '@every 7 min', log_every = '10 s', hold = '20 min'"
    cells.ask(f"create or replace backup schedule soak for database {DATABASE} into location {LOCATION} with {options}")
    return sites


def restore(cells: Cells, second: int) -> None:
    await_restorable(cells, DATABASE, second)
    statement = f"restore database {DATABASE} from location {LOCATION} as of system time {timestamp(second)}"
    Job(cells, statement, f"new_db_name = '{RESTORED}'").succeed()


def check_restored(cells: Cells) -> None:
    source = database_of(cells, DATABASE)
    tables = [f"({TABLES})", *(table for (table,) in source.run(TABLES))]
    regions = [f"(select meridian_region, id from {table})" for table in BANK_TABLES]
    check_equal(source, database_of(cells, RESTORED), tables + regions, seconds=0)
