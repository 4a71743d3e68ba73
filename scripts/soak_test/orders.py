"""Order entry by `meridian workload tpcc`, and an analyst who reads columnar replicas."""

import os
import subprocess
import threading
from collections.abc import Sequence
from pathlib import Path

from backup.bank import DATABASE
from replication.harness import Process
from super_regions.layouts import NEIGHBOUR
from super_regions.trial import expect

from cluster import BINARY, EXIT_TIMEOUT_S, Client, Failure

from .activities import say
from .cells import SPARED, Cells

# The terminals pause as people do, so each enters about one order a minute.
TERMINALS = 20
TPCC = [BINARY, "workload", "tpcc", f"--warehouses={len(SPARED)}", "--shrink=100"]
TPCC_TIMEOUT_S = 900
WARM_UP_S = 60
# The workload ends at any error but a conflict. It gives no SQLSTATE, so the routers' metrics are checked for those.
REQUEST_FAILED = "a request to the database has failed"
# Schema changes keep rewriting `transfers`, which rebuilds its columnar replica.
REPORTS = {
    "tpcc.order_line": "select ol_w_id, count(*), sum(ol_amount), count(ol_delivery_d) from tpcc.order_line group by 1 order by 1",
    "transfers": "select payer % 10, count(*), sum(amount) from transfers group by 1 order by 1",
}


def run_and_check(options: Sequence[str], seconds: int) -> None:
    """Loads the tables unless they exist, enters orders without pauses, and checks TPC-C's conditions of consistency."""
    command = [*TPCC, *options, f"--seconds={seconds}"]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=TPCC_TIMEOUT_S)
    if done.returncode:
        raise Failure(f"order entry has failed\n{done.stdout}{done.stderr}")


class Orders:
    """The terminals use the routers that are never killed, so that long sessions count in their memory."""

    def __init__(self, cells: Cells, log: Path) -> None:
        self.cells, self.log = cells, log
        self.check(DATABASE)
        # A super region refuses the keys of `--regions`, which lack the region column. So whole tables are spread instead.
        cells.ask(f"alter table tpcc.stock set locality regional by table in {NEIGHBOUR}", DATABASE)
        cells.ask("alter table tpcc.item set locality global", DATABASE)
        for table in REPORTS:
            cells.ask(f"alter table {table} set columnar replica 1", DATABASE)

    def options(self, database: str) -> list[str]:
        return [f"--url={self.cells.url(cell, database)}" for cell in SPARED]

    def check(self, database: str) -> None:
        run_and_check(self.options(database), 0)

    def warm_up(self) -> None:
        """Fills the bounded buffers of the ranges, which the pausing terminals would take most of an hour to fill."""
        run_and_check([*self.options(DATABASE), f"--clients={TERMINALS}"], WARM_UP_S)

    def enter(self, stop: threading.Event) -> None:
        """Runs the terminals until they are stopped, or a fault fails one of their requests."""
        command = [*TPCC, *self.options(DATABASE), f"--clients={TERMINALS}", "--wait", "--no-check", "--seconds=100000000"]
        # setpriv ends the workload if this process ends first.
        process = Process(["setpriv", "--pdeathsig=KILL", *command], os.environ, self.log)
        try:
            while process.poll() is None and not stop.wait(1):
                pass
            process.terminate()
            status = process.wait(EXIT_TIMEOUT_S)
        finally:
            process.end()

        _, has_failed, error = process.output().partition(REQUEST_FAILED)
        if status and has_failed:
            say(f"     order entry starts again after{' '.join(error.split())}")
        elif status and not stop.is_set():
            raise Failure(f"order entry has ended with status {status}\n{process.output()}")

    def entered(self) -> int:
        return int(self.cells.value("select sum(d_next_o_id) from tpcc.district", DATABASE))


def compare_stores(client: Client) -> None:
    """Rows and columns must give the same report in one snapshot."""
    for query in REPORTS.values():
        with client.transaction():
            client.execute("set transaction isolation level repeatable read, read only")
            client.execute("set local meridian.read_from = 'rows'")
            by_rows = client.execute(query).fetchall()
            client.execute("set local meridian.read_from = 'columns'")
            expect(client.execute(query).fetchall(), by_rows)
