"""Debezium's outbox router delivers the events of an application that deletes each one as soon as it has inserted it."""

import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import count
from threading import Event
from uuid import UUID

import psycopg

from cluster import POLL_S, is_transient, until

from .debezium import Debezium
from .harness import Database, Scene, case, equal

# The keys are random, so their order says nothing about the order of the events.
SCHEMA = """
create table outbox (id uuid primary key, aggregatetype text not null, aggregateid text not null, type text, payload text);
alter table outbox split at values ('80000000-0000-0000-0000-000000000000');
create table sent (number int primary key);
create publication p for table outbox
"""
ROUTER = {
    "table.include.list": "public.outbox",
    "transforms": "outbox",
    "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
}
LEASEHOLDER = """select address from meridian_catalog.cells, meridian_catalog.table_ranges
    where leaseholder = 's' || store_id and database = current_database() and table_name = 'outbox' order by store_id desc"""
PAUSE_S = 0.05
EVENTS_BETWEEN_FAULTS = 60


@contextmanager
def events(scene: Scene, database: Database) -> Iterator[None]:
    """Sends numbered events, several in each transaction. The table `sent` has those that have committed."""
    stop, numbers = Event(), count(1)

    def send(number: int) -> str:
        key = UUID(int=scene.random.getrandbits(128))
        return f"""insert into outbox values ('{key}', 'order', '1', 'changed', 'event {number}.');
            delete from outbox where id = '{key}'; insert into sent values ({number});"""

    def write() -> None:
        while not stop.wait(POLL_S):
            try:
                with database.cluster.connect(database.name) as client:
                    while not stop.wait(PAUSE_S):
                        # The lock orders this transaction after one whose router was killed, if that commits at all.
                        kept = "".join(send(next(numbers)) for _ in range(scene.random.randint(1, 5)))
                        client.execute(f"""begin; insert into sent values (0); delete from sent where number = 0;
                            savepoint s; {send(next(numbers))} rollback to s; {kept} commit""")
            except psycopg.Error as error:
                if not is_transient(error):
                    raise

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            stop.set()
            writer.result()


@case()
def the_outbox_router_delivers_every_event_in_order(scene: Scene) -> None:
    """The slot's router is killed, then the cell with the outbox's lease, and then Debezium."""
    database, role = scene.meridian(), scene.name("reader")
    cluster = database.cluster
    database.run(f"{SCHEMA}; create role {role} login replication password 'secret'; grant select on outbox to {role}")
    debezium = Debezium(scene, database, role, ROUTER)
    process = debezium.start()
    database.wait_for("select count(*) = 1 from pg_replication_slots where active", seconds=180)

    def delivered() -> list[int]:
        """Delivery is at least once, so only the first arrival counts."""
        found = re.findall(r"event (\d+)\.", (debezium.home / "events").read_text())
        return list(dict.fromkeys(map(int, found)))

    def await_more() -> None:
        wanted = len(delivered()) + EVENTS_BETWEEN_FAULTS
        until("the router delivers events", lambda: len(delivered()) >= wanted or process.poll() is not None)
        equal(f"Debezium's exit status\n{process.output()[-3000:]}", process.poll(), None)

    with events(scene, database):
        await_more()
        cluster.kill(1)
        cluster.start()
        await_more()

        cluster.kill(cluster.cell_at(cluster.value(LEASEHOLDER, database.name)))
        cluster.start()
        await_more()

        process.end()
        process = debezium.start()
        await_more()

    cluster.ask("insert into outbox values (gen_random_uuid(), 'order', '1', 'changed', 'the end')", database.name)
    debezium.await_event(process, "the end")
    equal("the events", delivered(), [number for (number,) in database.run("select number from sent order by number")])
