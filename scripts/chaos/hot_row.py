"""A counter that all clients increment with lone upserts, which the leaseholder computes and commits."""

import threading

from cluster import Client

from .history import Anomaly

HOT_ROW_SCHEMA = "create table counters (id bigint primary key, n int not null)"
INCREMENT = "insert into counters values (%s, 1) on conflict (id) do update set n = counters.n + 1 returning n"


class HotRow:
    """Checks that no increment is lost or counts twice."""

    def __init__(self, key: int) -> None:
        self.key, self.begun, self.lock = key, 0, threading.Lock()
        self.sums: set[int] = set()

    def increment(self, client: Client) -> None:
        with self.lock:
            self.begun += 1
            before = max(self.sums, default=0)

        [(total,)] = client.execute(INCREMENT, [self.key])
        with self.lock:
            if total in self.sums or not before < total <= self.begun:
                raise Anomaly(f"an increment returned {total}, after {before} was acknowledged and {self.begun} had begun")
            self.sums.add(total)
