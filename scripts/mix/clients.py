r"""Other clients, which read and write on Meridian between `\clients SEED` and `\quiet`.

They change nothing that is compared with PostgreSQL. One visits the rows that the script is using, and counts in a column that
no answer shows. The others keep a ledger in a schema of its own, whose balances must equal its entries in every snapshot.
PostgreSQL fails none of their transactions with 40001, so only a stopped cell excuses that error.

Fast loops would take the processor from the cells. Instead, a client pauses between rounds, and gets its conflicts by
interleaving the statements of two sessions at different routers.
"""

import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from random import Random
from threading import Event

import psycopg

from cluster import Client, Failure

from .answers import DEADLOCK, INTERRUPTIONS, SERIALIZATION_FAILURE, Answer, Interrupted, ask, ask_in_time, failed
from .faults import Faults
from .script import REGIONS, VISITS
from .servers import Servers

ACCOUNTS = 4
LEDGER = f"""create schema ledger;
    create table ledger.owners (id int primary key, visits int);
    create table ledger.accounts (id int primary key, balance int);
    create table ledger.entries (id bigint primary key, owner int references ledger.owners, amount int);
    insert into ledger.owners select generate_series(1, {ACCOUNTS}), 0;
    insert into ledger.accounts select generate_series(1, {ACCOUNTS}), 0"""
# The results of these queries add up to zero.
TOTALS = [
    "select sum(balance) from ledger.accounts where id <= 2",
    "select sum(balance) from ledger.accounts where id > 2",
    "select -coalesce(sum(amount), 0) from ledger.entries",
]
IMBALANCE = "select " + " + ".join(f"({total})" for total in TOTALS)
SNAPSHOTS = ["repeatable read", "serializable read only deferrable"]
# A constraint that is not valid, or not yet committed, can reject a row that the table already has.
REJECTED_ROW = ("22", "23")


class Sessions:
    """A client's writing session and its reading session."""

    def __init__(self, servers: Servers, database: str, random: Random) -> None:
        self.servers, self.database, self.random = servers, database, random
        self.writer, self.reader = random.sample(list(REGIONS), 2)
        self.clients: dict[int, Client] = {}
        # The statements of this round, for the report of a failure.
        self.history: list[str] = []

    def ask(self, cell: int, statement: str) -> Answer:
        if cell not in self.clients:
            try:
                self.clients[cell] = self.servers.meridian(cell, self.database)
            except psycopg.OperationalError as error:
                raise Interrupted(failed(error)) from error
            self.ask(cell, f"set default_transaction_isolation = 'read committed'; {self.servers.set_timeout}")

        self.history.append(f"at {cell}: {statement}")
        answer = ask_in_time(self.clients[cell], statement, self.servers.timeout_s)
        if answer.code:
            raise Interrupted(answer)
        return answer

    def roll_back(self) -> None:
        for cell, client in list(self.clients.items()):
            if ask_in_time(client, "rollback", self.servers.timeout_s).code:
                self.clients.pop(cell).close()

    def close(self) -> None:
        for client in self.clients.values():
            client.close()


def booking(random: Random) -> list[str]:
    """A transaction that adds the same amount to an account and to the entries."""
    account, owner, amount = random.randint(1, ACCOUNTS), random.randint(1, ACCOUNTS), random.randint(1, 99)
    add = f"update set balance = a.balance + {amount}"
    updates = [
        f"update ledger.accounts set balance = balance + {amount} where id = {account}",
        f"update ledger.accounts set balance = balance + {amount} where id + 0 = {account}",
        f"insert into ledger.accounts as a values ({account}, 0) on conflict (id) do {add}",
        f"merge into ledger.accounts a using (values ({account})) v (id) on a.id = v.id when matched then {add}",
    ]
    extras = [
        f"select from ledger.owners where id = {owner} for {random.choice(['key share', 'share', 'no key update', 'update'])}",
        f"update ledger.owners set visits = visits + 1 where id = {owner}",
        f"select count(*) from ledger.entries where owner = {owner}",
        f"savepoint undone; {random.choice(updates)}; rollback to undone",
        "savepoint kept",
    ]
    entry = f"insert into ledger.entries values ({random.getrandbits(62)}, {owner}, {amount})"
    statements = [entry, random.choice(updates), *random.sample(extras, random.choice([0, 0, 1, 2]))]
    random.shuffle(statements)
    return ["begin", *statements, random.choice(["commit"] * 9 + ["rollback"])]


def keep_ledger(sessions: Sessions) -> None:
    random = sessions.random
    snapshot = [f"begin isolation level {random.choice(SNAPSHOTS)}", *random.sample(TOTALS, len(TOTALS)), "commit"]
    pending = {sessions.writer: booking(random), sessions.reader: random.choice([snapshot, [IMBALANCE]])}
    turns = [cell for cell, statements in pending.items() for _ in statements]
    random.shuffle(turns)

    imbalance = 0
    for cell in turns:
        answer = sessions.ask(cell, pending[cell].pop(0))
        imbalance += sum(map(int, answer.rows)) if cell == sessions.reader else 0
    if imbalance:
        raise Failure("\n".join(["a snapshot of the ledger does not balance", f"it is off by {imbalance}", *sessions.history]))


class Clients:
    def __init__(self, servers: Servers, faults: Faults, counts: Counter[str], pause_s: float) -> None:
        self.servers, self.faults, self.counts, self.pause_s = servers, faults, counts, pause_s
        self.pool, self.stopping = ThreadPoolExecutor(), Event()
        self.tasks: list[Future[None]] = []
        # The table and the ids that the script is using.
        self.busy: tuple[str, range] | None = None

    def start(self, database: str, seed: int) -> None:
        random = Random(seed)
        splits = [f"alter table ledger.{table} split at values ({random.randint(0, 3)})" for table in ("accounts", "entries")]
        self.faults.wait()
        with self.servers.meridian(1, database) as client:
            for statement in LEDGER, *random.sample(splits, random.randint(1, 2)):
                if (answer := ask(client, statement)).code:
                    raise Failure(f"the ledger cannot be created\n{answer}")

        self.stopping.clear()
        for work in self.visit, keep_ledger, keep_ledger:
            sessions = Sessions(self.servers, database, Random(random.random()))
            self.tasks.append(self.pool.submit(self.repeat, work, sessions))

    def check(self) -> None:
        """Raises the failure of a client, if there is one."""
        for task in self.tasks:
            if task.done():
                task.result()

    def stop(self) -> BaseException | None:
        """Returns the failure of a client, if there is one."""
        self.stopping.set()
        failures = [task.exception() for task in self.tasks]
        self.tasks, self.busy = [], None
        return next(filter(None, failures), None)

    def visit(self, sessions: Sessions) -> None:
        if not (busy := self.busy):
            return
        table, id = busy[0], sessions.random.choice(busy[1])
        if sessions.random.random() < 0.4:
            sessions.ask(sessions.reader, f"select * from {table} where id = {id}")
            return

        # The table's triggers would change what is compared.
        sessions.ask(sessions.writer, "set session_replication_role = replica")
        sessions.history.clear()
        try:
            sessions.ask(sessions.writer, f"update {table} set {VISITS} = {VISITS} + 1 where id = {id}")
        except Interrupted as interrupted:
            if not interrupted.answer.code.startswith(REJECTED_ROW):
                raise

    def repeat(self, work: Callable[[Sessions], None], sessions: Sessions) -> None:
        try:
            while not self.stopping.is_set():
                started, sessions.history = time.monotonic(), []
                try:
                    work(sessions)
                except Interrupted as interrupted:
                    self.judge(interrupted.answer, started, sessions.history)
                    sessions.roll_back()
                self.counts["statements of other clients"] += len(sessions.history)
                # Slow rounds lengthen the pause, so that a slow machine does not get more work for each step of the script.
                pause_s = self.pause_s * max(1, len(sessions.history)) + min(time.monotonic() - started, 1)
                self.stopping.wait(sessions.random.uniform(0, 2 * pause_s))
        finally:
            sessions.close()

    def judge(self, answer: Answer, started: float, history: list[str]) -> None:
        is_excused = answer.code in (SERIALIZATION_FAILURE, *INTERRUPTIONS) and not self.faults.is_calm_since(started)
        if answer.code != DEADLOCK and not is_excused:
            raise Failure("\n".join([f"another client gets {answer.code}", str(answer), *history]))
