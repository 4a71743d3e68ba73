"""Background activity during a purge: a client that writes, and kills at each step."""

import re
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress

from cluster import ROUTER, Cluster, Failure

from .trial import expect


@contextmanager
def repeating(action: Callable[[], None], pause_s: float) -> Iterator[None]:
    """Repeats the action in a thread until the block ends, and then raises its error, if it had one."""
    stop = threading.Event()

    def repeat() -> None:
        while not stop.wait(pause_s):
            action()

    with ThreadPoolExecutor(1) as thread:
        done = thread.submit(repeat)
        try:
            yield
        finally:
            stop.set()
        done.result()


@contextmanager
def writing(cluster: Cluster) -> Iterator[None]:
    """Inserts and updates rows, and checks in the end that no acknowledged write is lost."""
    cluster.ask("create table written (id int primary key, is_updated bool not null default false)")
    acknowledged: list[int] = []

    def write() -> None:
        key = len(acknowledged)
        cluster.ask(f"insert into written values ({key}) on conflict do nothing")
        cluster.ask(f"update written set is_updated = true where id = {key}")
        acknowledged.append(key)

    with repeating(write, 0.05):
        yield
    stored = [key for (key,) in cluster.ask("select id from written where is_updated order by id")]
    expect(f"all {len(acknowledged)} acknowledged writes are stored", stored, acknowledged)


@contextmanager
def killing_at_steps(cluster: Cluster) -> Iterator[dict[str, str]]:
    """Kills the first process that logs the beginning of each step, and restarts it. Yields the killed processes by step."""
    processes, killed = (*cluster.cells, ROUTER), dict[str, str]()

    def kill() -> None:
        for process, log in logs.items():
            steps = [step for step in re.findall(r'purge step.*?step="([\w-]+)"', log.read()) if step not in killed]
            if steps:
                cluster.kill(process)
                killed.update(dict.fromkeys(steps, cluster.name(process)))

    def restart() -> None:
        if not all(map(cluster.process_id, processes)):
            # The next kill may hit a process that is starting.
            with suppress(Failure):
                cluster.start()

    with ExitStack() as stack:
        paths = {process: cluster.home / f"{cluster.name(process)}.log" for process in processes}
        logs = {process: stack.enter_context(path.open(errors="replace")) for process, path in paths.items()}
        stack.enter_context(repeating(restart, 0.2))
        stack.enter_context(repeating(kill, 0.002))
        yield killed
    cluster.start()
