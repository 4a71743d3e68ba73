"""The overloads. Each lasts about `seconds`, has ended when it returns, and may return a remark."""

import contextlib
import os
import random
import resource
import signal
import socket
import struct
import time
from concurrent.futures import ThreadPoolExecutor

from process import until

CONNECTIONS = 10_000
CANCELLED_PER_ROUTER = 8
# The stall detector's limits for /readyz and /healthz.
UNREADY_AFTER_S, UNHEALTHY_AFTER_S = 10, 30


def during(seconds):
    end = time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        yield left


def for_each(processes, work):
    with ThreadPoolExecutor(len(processes)) as pool:
        list(pool.map(work, processes))


@contextlib.contextmanager
def suspended(process):
    os.kill(process.pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(process.pid, signal.SIGCONT)


@contextlib.contextmanager
def frozen(cell):
    cell.fsfreeze("--freeze")
    try:
        yield
    finally:
        cell.fsfreeze("--unfreeze")


def stutter(processes, hold, seconds):
    """Holds each process for up to four seconds at a time, and lets it go for 20 ms in between."""

    def run(process):
        for left in during(seconds):
            with hold(process):
                time.sleep(min(left, random.uniform(0.1, 4)))
            time.sleep(0.02)

    for_each(processes, run)


def slow_processor(processes, _ledger, seconds):
    stutter(processes, suspended, seconds)


def no_processor(processes, _ledger, seconds):
    """The cells stand still. The router only waits for them, so it must stay healthy."""
    router, *cells = processes
    with suspended(cells[0]), suspended(cells[1]), suspended(cells[2]):
        time.sleep(seconds)
        if seconds >= UNREADY_AFTER_S:
            until("the router is not ready", lambda: router.get("/readyz") != "ready")
        assert router.get("/healthz") == "ok"


def slow_disk(processes, _ledger, seconds):
    stutter(processes[1:], frozen, seconds)


def frozen_disk(processes, _ledger, seconds):
    """No disk takes a write. The cells must say so."""
    router, *cells = processes
    with frozen(cells[0]), frozen(cells[1]), frozen(cells[2]):
        time.sleep(seconds)
        stalled = 'meridian_stalled_waits{kind="log_sync"} 1'
        until("a metric shows the stall", lambda: any(stalled in cell.get("/metrics") for cell in cells))
        assert any('stalled waits_for="log_sync"' in cell.log.read_text() for cell in cells)
        if seconds >= UNHEALTHY_AFTER_S:
            until("a cell is unhealthy", lambda: any("unhealthy" in cell.get("/healthz") for cell in cells))
        assert router.get("/healthz") == "ok"


def cancels(processes, ledger, seconds):
    """Statements are cut off by time-outs and from other routers: first while they wait for a lock, then while they commit."""
    before, many = len(ledger.refused), processes * CANCELLED_PER_ROUTER
    victims = "from pg_stat_activity where application_name = 'victim'"

    def flood():
        for _ in during(seconds / 2):
            canceller.execute(f"select pg_cancel_backend(pid) {victims}")

    with processes[0].connect() as canceller, processes[1].connect() as holder:
        with ledger.writers(many, 0, application_name="victim"):
            holder.execute("begin; select * from accounts where id = 0 for update")
            blocked = f"select count(*) {victims} and {holder.info.backend_pid} = any (pg_blocking_pids(pid))"
            until("all routers show their waiters", lambda: canceller.execute(blocked).fetchone()[0] == len(many))

            with ledger.writers(many, 0, options="-c statement_timeout=20"):
                flood()
                holder.execute("rollback")
                flood()
    return f"{len(ledger.refused) - before} statements cut off"


def crowd(processes, _ledger, seconds):
    """Clients connect to one cell's router at once. Half of them begin to log in, and half say nothing."""
    hard = max(resource.getrlimit(resource.RLIMIT_NOFILE)[1], CONNECTIONS + 1_000)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    parameters = b"user\0root\0database\0app\0\0"
    startup = struct.pack("!ihh", 8 + len(parameters), 3, 0) + parameters

    def has_sent(client):
        with contextlib.suppress(OSError):
            return client.send(startup) > 0
        return False

    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(socket.socket()) for _ in range(CONNECTIONS)]
        for client in clients:
            client.setblocking(False)
            client.connect_ex(("127.0.0.1", processes[1].sql_port))

        unsent = clients[::2]
        for _ in during(seconds):
            unsent = [client for client in unsent if not has_sent(client)]
            assert processes[1].get("/healthz") == "ok"
            time.sleep(0.5)
    return f"{CONNECTIONS // 2 - len(unsent)} start-up packets sent"


ALL = {run.__name__: run for run in [slow_processor, no_processor, slow_disk, frozen_disk, cancels, crowd]}
