"""The schema, and the concurrent clients that record their transactions in a history."""

import itertools
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from random import Random

import psycopg

from cluster import Client, Cluster, Failure, connect, is_transient, until

from .history import Anomaly, History, Outcome, State, Transaction
from .hot_row import HOT_ROW_SCHEMA, HotRow
from .job_queue import JOB_QUEUE_SCHEMA, run_job
from .tickets import TICKETS_SCHEMA, take_ticket

CLIENTS = 4
ACCOUNTS = 40
# A list's key is `slot * SLOT_KEYS + generation`, so a split between two slots separates lists that are in use.
SLOTS = 8
SLOT_KEYS = 1_000_000
# A read costs as much as its list is long, so the clients turn to new lists after this many transactions.
GENERATION_TRANSACTIONS = 200
TRANSACTIONS_PER_CONNECTION = 50
RECONNECT_S = 0.5
STOP_TIMEOUT_S = 180
STATEMENT_COMPLETION_UNKNOWN = "40003"

SCHEMA = f"""
{HOT_ROW_SCHEMA};
{TICKETS_SCHEMA};
{JOB_QUEUE_SCHEMA};
create table lists (key int, position int, txn int not null, primary key (key, position));
create table accounts (id int primary key, balance int not null, number int generated always as (id) stored unique);
insert into accounts select generate_series(0, {ACCOUNTS - 1}), 1000"""
SPLIT_POINTS = [("lists", slot * SLOT_KEYS) for slot in range(1, SLOTS)] + [("accounts", key) for key in range(10, ACCOUNTS, 10)]


def read_state(cluster: Cluster, database: str = "app") -> State:
    state = State({}, {})
    both = "select key, position, txn from lists union all select null, id, balance from accounts order by 1, 2"
    for key, position, value in cluster.ask(both, database):
        if key is None:
            state.balances[position] = value
        else:
            state.lists.setdefault(key, []).append(value)
    return state


class Clients:
    """Runs transactions that continue the state `initial`, through the routers of all cells."""

    def __init__(self, cluster: Cluster, random: Random, initial: State, period_s: float) -> None:
        self.cluster, self.random, self.history = cluster, random, History(initial)
        # All clients begin at multiples of this period, so that their transactions overlap even at a low rate.
        self.period_s = period_s
        # The share of the periods in which a client runs a transaction.
        self.activity = 1.0
        self.numbers = itertools.count(
            (max(initial.writers(), default=0) // GENERATION_TRANSACTIONS + 1) * GENERATION_TRANSACTIONS
        )
        self.stopping = threading.Event()
        self.errors: list[Exception] = []

    @contextmanager
    def running(self) -> Iterator[None]:
        self.stopping.clear()
        # A repair between two runs may lose increments, so each run has its own counter.
        self.hot_row = HotRow(self.random.getrandbits(62))
        self.ticket_queue = self.random.getrandbits(62)
        threads = [threading.Thread(target=self.run, args=(Random(self.random.random()),), daemon=True) for _ in range(CLIENTS)]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            self.stopping.set()

        until("the clients stop", lambda: not any(thread.is_alive() for thread in threads), STOP_TIMEOUT_S, poll_s=0.05)
        self.raise_error()

    def raise_error(self) -> None:
        if self.errors:
            raise self.errors[0]

    def await_commits(self, count: int = 3) -> None:
        """Waits until that many writing transactions have begun and committed."""
        since = time.time()

        def have_committed() -> bool:
            self.raise_error()
            return sum(txn.began > since for txn in self.history.acknowledged_before(time.time()) if txn.appends) >= count

        until("transactions commit", have_committed, poll_s=0.2)

    def run(self, random: Random) -> None:
        while not self.stopping.is_set():
            try:
                self.run_connection(random)
            except Exception as error:  # noqa: BLE001 - The main thread raises it.
                if not (isinstance(error, psycopg.Error) and is_transient(error)):
                    self.errors.append(error)
                    return
                self.stopping.wait(RECONNECT_S)

    def run_connection(self, random: Random) -> None:
        with connect(random.choice(self.cluster.urls)) as client:
            for _ in range(TRANSACTIONS_PER_CONNECTION):
                if self.stopping.wait(self.period_s - time.time() % self.period_s):
                    return
                if random.random() > self.activity:
                    continue
                try:
                    if random.random() < 0.5:
                        self.hot_row.increment(client)
                    if random.random() < 0.25:
                        take_ticket(client, self.ticket_queue, random)
                    if random.random() < 0.25:
                        run_job(client, self.ticket_queue, random)
                    if random.random() < 0.1:
                        self.audit(client)
                    else:
                        self.transact(client, random)
                except (psycopg.errors.SerializationFailure, psycopg.errors.DeadlockDetected):
                    client.execute("rollback")
                except psycopg.Error as error:
                    if is_transient(error):
                        raise
                    raise Failure(f"no fault explains the error {error.sqlstate}\n{error}") from error

    def audit(self, client: Client) -> None:
        total = sum(balance for (balance,) in client.execute("select balance from accounts"))
        if total != (expected := sum(self.history.initial.balances.values())):
            raise Anomaly(f"the balances add up to {total} instead of {expected}")

    def transact(self, client: Client, random: Random) -> None:
        txn = Transaction(next(self.numbers), time.time())
        self.history.transactions[txn.number] = txn
        client.execute("begin isolation level serializable")

        for slot in random.sample(range(SLOTS), random.randint(1, 3)):
            key = slot * SLOT_KEYS + txn.number // GENERATION_TRANSACTIONS
            txn.reads[key] = [row[0] for row in client.execute("select txn from lists where key = %s order by position", [key])]
            if random.random() < 0.5:
                txn.appends.append(key)
                # Only serializability keeps this statement from overwriting a concurrent append.
                append = "insert into lists values (%s, %s, %s) on conflict (key, position) do update set txn = excluded.txn"
                client.execute(append, [key, len(txn.reads[key]), txn.number])

        if txn.appends:
            (source, target), amount = random.sample(range(ACCOUNTS), 2), random.randint(1, 99)
            txn.transfer = {source: -amount, target: amount}
            for account, change in txn.transfer.items():
                if random.random() < 0.25:
                    # The row comes with its index entry. Only serializability keeps the update from overwriting a concurrent one.
                    [(balance,)] = client.execute("select balance from accounts where number = %s", [account])
                    client.execute("update accounts set balance = %s where id = %s", [balance + change, account])
                else:
                    client.execute("update accounts set balance = balance + %s where id = %s", [change, account])

        txn.outcome = Outcome.UNKNOWN
        try:
            client.execute("commit")
        except psycopg.Error as error:
            if not client.broken and error.sqlstate not in (None, STATEMENT_COMPLETION_UNKNOWN):
                txn.outcome = Outcome.ABORTED
            raise
        txn.outcome, txn.acknowledged = Outcome.COMMITTED, time.time()
