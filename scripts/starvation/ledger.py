"""Writes that remember what they were told, and the check that the database agrees."""

import contextlib
import itertools
import threading

import psycopg

ACCOUNTS = 4
# After these errors nothing has happened. Any other leaves the outcome open.
REFUSALS = {"57014", "40001", "40P01", "55P03"}


class Ledger:
    """Each transaction adds an entry, and adds one to an account that others want too."""

    def __init__(self, process):
        self.process = process
        self.ids = itertools.count()
        self.acknowledged, self.refused = set(), set()
        with process.connect() as connection:
            connection.execute("create table entries (id int primary key)")
            connection.execute("create table accounts (id int primary key, n int)")
            connection.execute(f"insert into accounts select g, 0 from generate_series(0, {ACCOUNTS - 1}) g")

    def write(self, connection):
        """Says whether the transaction was acknowledged."""
        entry = next(self.ids)
        try:
            connection.execute(
                f"update accounts set n = n + 1 where id = {entry % ACCOUNTS}; insert into entries values ({entry})"
            )
        except psycopg.Error as error:
            if error.sqlstate not in REFUSALS:
                raise
            self.refused.add(entry)
            return False
        self.acknowledged.add(entry)
        return True

    @contextlib.contextmanager
    def writers(self, processes, pause, **options):
        """One writer at each of the processes."""
        stop = threading.Event()

        def run(process):
            while not stop.wait(0.1):
                with contextlib.suppress(psycopg.Error), process.connect(**options) as connection:
                    while not stop.wait(pause):
                        self.write(connection)

        threads = [threading.Thread(target=run, args=[process], daemon=True) for process in processes]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stop.set()
        for thread in threads:
            thread.join(60)
            assert not thread.is_alive(), "a writer never got its answer"

    def check(self):
        with self.process.connect() as connection:
            both = "select (select array_agg(id) from entries), (select sum(n) from accounts)"
            entries, total = connection.execute(both).fetchone()

        lost, ghosts = self.acknowledged.difference(entries), self.refused.intersection(entries)
        assert not lost, f"acknowledged entries are missing: {sorted(lost)[:10]}"
        assert not ghosts, f"refused entries are there: {sorted(ghosts)[:10]}"
        assert total == len(entries), f"the accounts hold {total} for {len(entries)} entries"
