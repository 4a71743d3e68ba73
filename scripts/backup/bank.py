"""A bank whose rows are confined to regions, its clients, and what a restored copy of it must hold."""

import itertools
import secrets
import string
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from random import Random

import psycopg

from cluster import Client, Cluster, Failure, is_transient, until

REGIONS = ["eu-west", "us-east"]
DATABASE = "bank"
ACCOUNTS = 100
OPENING_BALANCE = 1000
MARKER_CHARS = 20
# A transaction's timestamp is this near to the time of its client, at most.
CLOCK_OFFSET_S = 0.25
TRANSFER_PAUSE_S = 0.05
CHANGE_PAUSE_S = 1.0

DEFINITION = [f'create database {DATABASE} primary region "{REGIONS[0]}" regions "{REGIONS[1]}" placement restricted']
SCHEMA = [
    "create type kind as enum ('plain', 'gold')",
    """create table accounts (id int, owner text not null, balance int not null, kinds kind[] not null default '{plain,gold}',
        primary key (meridian_region, id)) locality regional by row""",
    """create table transfers (id int, payer int not null, payee int not null, amount int not null check (amount > 0), note text,
        primary key (meridian_region, id)) locality regional by row""",
    "create table rates (id serial primary key, rate numeric not null) locality global",
    "insert into rates (rate) values (1.5), (2.25)",
    "create function total() returns bigint language sql as 'select sum(balance) from accounts'",
]
# In a circle. Each may be repeated, because a kill hides whether it has taken effect.
CHANGES = [
    "create index if not exists by_payer on transfers (payer, note)",
    "alter table accounts add column if not exists rank int not null default 7",
    "alter table transfers alter column amount type bigint",
    "create table if not exists scratch (id int primary key, n int)",
    "insert into scratch select g, g from generate_series(1, 500) g on conflict do nothing",
    "alter table transfers add column if not exists doubled int generated always as (payer * 2) stored",
    "truncate scratch",
    "drop index if exists by_payer",
    "alter table transfers alter column amount type int",
    "alter table accounts drop column if exists rank",
    "alter table transfers drop column if exists doubled",
    "drop table if exists scratch",
]
# A later change of a table may be refused while the job of an earlier one is being taken over.
OBJECT_IN_USE = "55006"


def marker() -> str:
    return "".join(secrets.choice(string.ascii_letters + string.digits) for _ in range(MARKER_CHARS))


@dataclass
class Transfer:
    payer: int
    payee: int
    amount: int
    sent_at: float
    acknowledged_at: float | None = None


class Bank:
    def __init__(
        self, cluster: Cluster, seed: int, regions: Sequence[str] = REGIONS, definition: Sequence[str] = DEFINITION
    ) -> None:
        """The statements in `definition` create the database. Each of the `regions` gets accounts and a client."""
        self.cluster, self.random, self.regions = cluster, Random(seed), regions
        self.ids = itertools.count()
        self.transfers: dict[int, Transfer] = {}
        self.changes = 0
        # Accounts hold the first marker of their region, and so it is in the full backup. Only transfers hold the second.
        self.markers = {region: (marker(), marker()) for region in regions}

        with cluster.connect("app") as client:
            for statement in definition:
                client.execute(statement)
        with cluster.connect(DATABASE, regions[0]) as client:
            for statement in SCHEMA:
                client.execute(statement)
        for region, (owner, _) in self.markers.items():
            rows = ", ".join(f"({n}, '{owner}', {OPENING_BALANCE})" for n in range(ACCOUNTS) if self.home(n) == region)
            with cluster.connect(DATABASE, region) as client:
                client.execute(f"insert into accounts (id, owner, balance) values {rows}")

    def home(self, account: int) -> str:
        return self.regions[account % len(self.regions)]

    def transfer(self, region: str, client: Client) -> None:
        number, (payer, payee) = next(self.ids), self.random.sample(range(ACCOUNTS), 2)
        transfer = self.transfers[number] = Transfer(payer, payee, self.random.randint(1, 50), time.time())
        updates = (
            f"update accounts set balance = balance + {amount} where meridian_region = '{self.home(account)}' and id = {account}"
            for account, amount in sorted([(payer, -transfer.amount), (payee, transfer.amount)])
        )
        row = f"{number}, {payer}, {payee}, {transfer.amount}, '{self.markers[region][1]}'"
        client.execute("; ".join([*updates, f"insert into transfers (id, payer, payee, amount, note) values ({row})"]))
        transfer.acknowledged_at = time.time()

    def change_schema(self, client: Client) -> None:
        client.execute(CHANGES[self.changes % len(CHANGES)])
        self.changes += 1

    def repeat(self, region: str, action: Callable[[Client], None], pause_s: float, stop: threading.Event) -> None:
        while not stop.wait(pause_s):
            try:
                with self.cluster.connect(DATABASE, region) as client:
                    while not stop.wait(pause_s):
                        action(client)
            except psycopg.Error as error:
                if not is_transient(error) and error.sqlstate != OBJECT_IN_USE:
                    raise

    @contextmanager
    def open(self, *, changes_schema: bool = True) -> Iterator[None]:
        """A client in each region makes transfers, and another may change the schema."""
        stop = threading.Event()
        with ThreadPoolExecutor(len(self.regions) + 1) as pool:
            clients = [pool.submit(self.repeat, it, partial(self.transfer, it), TRANSFER_PAUSE_S, stop) for it in self.regions]
            if changes_schema:
                clients.append(pool.submit(self.repeat, self.regions[0], self.change_schema, CHANGE_PAUSE_S, stop))
            try:
                yield
            finally:
                stop.set()
                for client in clients:
                    client.result()

    def acknowledged(self) -> int:
        return sum(transfer.acknowledged_at is not None for transfer in list(self.transfers.values()))

    def await_transfers(self, count: int) -> None:
        """Fails if they stop, and not if a busy machine makes them slow."""
        wanted = self.acknowledged() + count
        while (seen := self.acknowledged()) < wanted:
            until("another transfer is acknowledged", partial(self.has_more_than, seen))

    def has_more_than(self, transfers: int) -> bool:
        return self.acknowledged() > transfers

    def check(self, cluster: Cluster, database: str, moment: float) -> int:
        """The database is the bank as it was at that moment. Returns the number of its transfers."""
        rows = cluster.ask("select id, payer, payee, amount from transfers", database)
        balances = {row[0]: row[1] for row in cluster.ask("select id, balance from accounts", database)}
        known, restored = dict(self.transfers), {row[0] for row in rows}

        if (total := cluster.value("select total()", database)) != ACCOUNTS * OPENING_BALANCE:
            raise Failure(f"{database}: the accounts hold {total}, not {ACCOUNTS * OPENING_BALANCE}")
        due = {number for number, it in known.items() if it.acknowledged_at and it.acknowledged_at < moment}
        if lost := due - restored:
            raise Failure(f"{database}: {len(lost)} transfers that were acknowledged before are missing: {sorted(lost)[:10]}")
        if early := [number for number in restored if known[number].sent_at > moment + CLOCK_OFFSET_S]:
            raise Failure(f"{database}: {len(early)} transfers that were sent later are there: {sorted(early)[:10]}")

        expected = Counter(dict.fromkeys(range(ACCOUNTS), OPENING_BALANCE))
        for _, payer, payee, amount in rows:
            expected.update({payer: -amount, payee: amount})
        if balances != dict(expected):
            raise Failure(f"{database}: the balances are not what the transfers add up to")

        self.compare_with_past(cluster, database, moment)
        if problems := [row for row in cluster.ask("check table accounts, transfers, rates", database) if row[4]]:
            raise Failure(f"{database}: CHECK TABLE finds {problems}")
        return len(rows)

    def compare_with_past(self, cluster: Cluster, database: str, moment: float) -> None:
        """Tables, columns, rows and their regions are those that the bank itself shows for that moment."""
        for table, columns in (
            ("accounts", "meridian_region, *"),
            ("transfers", "meridian_region, *"),
            ("rates", "*"),
            ("scratch", "*"),
            ("parcels", "*"),
            ("ledger", "meridian_region, *"),
        ):
            query = f"select {columns} from {table}"
            past = rows_if_any(self.cluster, f"{query} as of system time {timestamp(moment)} order by id", DATABASE)
            if rows_if_any(cluster, f"{query} order by id", database) != past:
                raise Failure(f"{database}: {table} is not what AS OF SYSTEM TIME {timestamp(moment)} shows")


def rows_if_any(cluster: Cluster, query: str, database: str) -> object:
    try:
        return cluster.ask(query, database)
    except psycopg.errors.UndefinedTable:
        return None


def timestamp(moment: float) -> str:
    """A whole second, as a literal."""
    assert moment == int(moment)
    return time.strftime("'%Y-%m-%d %H:%M:%S+00'", time.gmtime(moment))
