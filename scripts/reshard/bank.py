"""A bank whose transfers are interleaved in its accounts, and the clients that keep making them."""

import threading
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from random import Random

import psycopg

from cluster import Client, Cluster, Failure, is_transient, until

DATABASE = "bank"
TABLES = ["accounts", "transfers"]
OPENING_BALANCE = 1_000
ROWS_AT_ONCE = 5_000
RECONNECT_PAUSE_S = 0.1

DEFINITIONS = [
    "create policy module spread from builtin 'hash-buckets' with (buckets = 8)",
    "create policy module scatter from builtin 'hash'",
    "create table accounts (id int primary key, iban text not null unique, balance bigint not null)",
    """create table transfers (source int, id uuid, target int not null references accounts, amount int not null,
    primary key (source, id)) interleave in parent accounts (source)""",
    "create index on transfers (target)",
]
# Accounts whose balance is not what the transfers leave.
UNBALANCED = f"""select count(*) from accounts a
    left join (select source, sum(amount) from transfers group by 1) sent on source = a.id
    left join (select target, sum(amount) from transfers group by 1) got on target = a.id
    where balance <> {OPENING_BALANCE} - coalesce(sent.sum, 0) + coalesce(got.sum, 0)"""


class Bank:
    def __init__(self, cluster: Cluster, accounts: int) -> None:
        self.cluster, self.accounts = cluster, accounts
        self.acknowledged: list[uuid.UUID] = []
        # When each acknowledged transfer has begun and ended, with all attempts before it.
        self.times: list[tuple[float, float]] = []
        self.clients: list[Future[None]] = []

        cluster.ask(f"create database {DATABASE}")
        for statement in DEFINITIONS:
            cluster.ask(statement, DATABASE)
        for first in range(1, accounts + 1, ROWS_AT_ONCE):
            ids = f"generate_series({first}, {min(first + ROWS_AT_ONCE - 1, accounts)}) id"
            cluster.ask(f"insert into accounts select id, md5(id::text), {OPENING_BALANCE} from {ids}", DATABASE)

    def transfer(self, client: Client, random: Random) -> None:
        source, target = random.sample(range(1, self.accounts + 1), 2)
        name, amount = uuid.uuid4(), random.randint(1, 50)
        with client.transaction():
            for account, change in sorted([(source, -amount), (target, amount)]):
                client.execute("update accounts set balance = balance + %s where id = %s", (change, account))
            client.execute("insert into transfers values (%s, %s, %s, %s)", (source, name, target, amount))
        self.acknowledged.append(name)

    def keep_transferring(self, random: Random, stop: threading.Event) -> None:
        """Only a conflict or a kill may fail a transfer."""
        client: Client | None = None
        begun = time.monotonic()
        while not stop.is_set():
            try:
                if client is None or client.closed:
                    client = self.cluster.connect(DATABASE)
                self.transfer(client, random)
                self.times.append((begun, begun := time.monotonic()))
            except psycopg.Error as error:
                if not is_transient(error):
                    raise Failure(f"a transfer fails with {error.sqlstate}: {error}") from error
                if client is None or client.closed:
                    time.sleep(RECONNECT_PAUSE_S)
        if client:
            client.close()

    @contextmanager
    def open(self, clients: int, seed: int) -> Iterator[None]:
        stop = threading.Event()
        with ThreadPoolExecutor(clients) as pool:
            self.clients = [pool.submit(self.keep_transferring, Random(f"{seed}/{n}"), stop) for n in range(clients)]
            try:
                yield
            finally:
                stop.set()
        for client in self.clients:
            client.result()

    def await_transfers(self, count: int) -> None:
        wanted = len(self.acknowledged) + count
        until("transfers go on", lambda: len(self.acknowledged) >= wanted or any(client.done() for client in self.clients))
        for client in filter(Future.done, self.clients):
            client.result()

    def longest_transfer_s(self, start: float, end: float) -> float:
        """Of those that were under way at some moment between the two times."""
        return max((ended - begun for begun, ended in self.times[:] if begun <= end and ended >= start), default=0.0)

    def check(self) -> None:
        """Compares the shape in force with what the clients were told."""
        acknowledged = set(self.acknowledged[:])
        stored = {name for (name,) in self.cluster.ask("select id from transfers", DATABASE)}
        if missing := acknowledged - stored:
            raise Failure(f"{len(missing)} of {len(acknowledged)} acknowledged transfers are missing")

        total = self.cluster.ask("select count(*), sum(balance) from accounts", DATABASE)
        if total != [(self.accounts, self.accounts * OPENING_BALANCE)]:
            raise Failure(f"accounts or money have come or gone: {total}")
        if unbalanced := self.cluster.value(UNBALANCED, DATABASE):
            raise Failure(f"{unbalanced} balances do not fit the transfers")
        if problems := [row for row in self.cluster.ask(f"check table {', '.join(TABLES)}", DATABASE) if row[4]]:
            raise Failure(f"CHECK TABLE finds problems: {problems}")
