"""What happens to the cluster while the queries run."""

import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import psycopg

PAD_ROWS = 30
PAD_PAUSE_S = 0.25
PAD_BYTES_MAX = 600
# The share of the writes after which the table gets or loses a column.
RESHAPED = 0.02
# Long enough for the others to take over its leases.
DEAD_S = 6


class Faults:
    def __init__(self, cluster, server, tables):
        self.cluster, self.server, self.tables = cluster, server, tables
        self.pool, self.is_over = ThreadPoolExecutor(), threading.Event()
        self.tasks = []
        # Whoever holds it meets no other writer.
        self.writing = threading.Lock()
        # The URLs of routers that are dead now, and how often each has been killed.
        self.dead, self.kills = set(), dict.fromkeys(server.urls, 0)
        # The tables that have a further column now, and how often that has changed.
        self.widened, self.reshaped = set(), 0

    def start_growing(self):
        self.tasks.append(self.pool.submit(self.grow))

    def grow(self):
        """Lengthens a column that no query reads. So ranges split, and scans meet intents and newer versions, while no answer changes.

        Now and then another such column comes or goes, which outdates the table's columnar copy.
        """
        while not self.is_over.is_set():
            with suppress(psycopg.Error), psycopg.connect(random.choice(self.server.urls), autocommit=True) as client:
                client.execute("set statement_timeout = '20s'")
                while not self.is_over.wait(PAD_PAUSE_S):
                    table = random.choice([table for table in self.tables if table.rows > PAD_ROWS])
                    first, pad = random.randrange(table.rows), random.randbytes(random.randrange(PAD_BYTES_MAX // 2)).hex()
                    with self.writing:
                        client.execute(f"update {table.name} set pad = '{pad}' where id between {first} and {first + PAD_ROWS}")
                        if random.random() < RESHAPED:
                            self.reshape(client, table.name)
            self.is_over.wait(PAD_PAUSE_S)

    def reshape(self, client, name):
        change = "drop column if exists extra" if name in self.widened else f"add column if not exists extra int default {random.randrange(9)}"
        client.execute(f"alter table {name} {change}")
        self.widened ^= {name}
        self.reshaped += 1

    def is_calm(self):
        """All cells run, and none is about to be killed."""
        return all(task.done() for task in self.tasks[1:])

    def start_killing(self):
        """Kills the cell with the most leases, in the midst of a query."""
        [(address,)] = self.server.ask(
            """select address from meridian_catalog.cells, meridian_catalog.ranges where leaseholder = 's' || store_id
            group by address order by count(*) desc limit 1"""
        )
        self.tasks.append(self.pool.submit(self.kill, self.cluster.cell_at(address)))

    def kill(self, number):
        url = self.server.urls[number - 1]
        time.sleep(random.uniform(0, 0.3))
        self.dead.add(url)
        self.kills[url] += 1
        self.cluster.check_running()
        self.cluster.kill(number)

        if not self.is_over.wait(DEAD_S):
            self.cluster.start()
            self.dead.clear()

    def end(self):
        self.is_over.set()
        for task in self.tasks:
            task.result()
