"""Debezium's PostgreSQL connector reads Meridian's changes, in its embedded engine. Maven fetches it."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from cluster import BASE_PORT, LOOPBACK, Failure, run_script, until

from .harness import Database, Process, Scene, case, equal
from .subscribers import open_bank, transfers

ENGINE = Path(__file__).with_name("debezium_engine")
EXIT_CRASHED = 9


class Debezium:
    def __init__(self, scene: Scene, database: Database, role: str, further: Mapping[str, str] | None = None) -> None:
        self.scene, self.home = scene, scene.work / scene.name("debezium")
        self.home.mkdir()
        (self.home / "events").touch()
        properties = {
            "name": "test",
            "topic.prefix": "test",
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "database.hostname": LOOPBACK,
            "database.port": database.port,
            "database.dbname": database.name,
            "database.user": role,
            "database.password": "secret",
            "plugin.name": "pgoutput",
            "publication.name": "p",
            "publication.autocreate.mode": "disabled",
            "table.include.list": "public.*",
            "heartbeat.interval.ms": 1000,
            "tombstones.on.delete": "false",
            "converter.schemas.enable": "false",
            # Offsets are stored in the middle of transactions.
            "max.batch.size": 10,
            "offset.flush.interval.ms": 0,
            "offset.storage.file.filename": self.home / "offsets",
            # The engine requires an address of Kafka, and never connects to it.
            "bootstrap.servers": f"{LOOPBACK}:{BASE_PORT + 90}",
            **(further or {}),
        }
        (self.home / "properties").write_text("".join(f"{name}={value}\n" for name, value in properties.items()))

        run_script("packages.sh", "javac=default-jdk-headless", "mvn=maven")
        fetch = ("dependency:copy-dependencies", "-DincludeScope=runtime", f"-DoutputDirectory={self.home}")
        scene.run("mvn", "-q", "-B", "-f", ENGINE / "pom.xml", *fetch, timeout_s=900)
        scene.run("javac", "-proc:none", "-cp", f"{self.home}/*", "-d", self.home, ENGINE / "Engine.java")

    def start(self, crashes_at: str = "no such event") -> Process:
        java = ("java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-cp", f"{self.home}:{self.home}/*")
        return self.scene.spawn(*java, "Engine", self.home / "properties", self.home / "events", crashes_at)

    def events(self, table: str) -> list[dict[str, Any]]:
        events = map(json.loads, (self.home / "events").read_text().split("\n")[:-1])
        return [event for event in events if event.get("source", {}).get("table") == table]

    def rows(self, table: str) -> list[tuple[Any, ...]]:
        """Replays the events of a table with the key `id`."""
        rows = {(event["after"] or event["before"])["id"]: event["after"] for event in self.events(table)}
        return sorted(tuple(row.values()) for row in rows.values() if row)

    def await_event(self, process: Process, text: str) -> None:
        def has_arrived() -> bool:
            if process.poll() is not None:
                raise Failure(f"Debezium has ended\n{process.output()[-5000:]}")
            return text in (self.home / "events").read_text()

        until(f"Debezium reports {text}", has_arrived, 180)


@case()
def debezium_loses_nothing(scene: Scene) -> None:
    """It takes a snapshot under writes, crashes twice within a transaction, and loses its router."""
    database, role = scene.meridian(), scene.name("reader")
    open_bank(database)
    database.run(f"""
        create type mood as enum ('sad', 'glad');
        create domain label as varchar(20);
        create table notes (id int primary key, body label, m mood default 'sad', tags text[] default '{{a,b}}');
        insert into notes values (0, 'copied');
        create role {role} login replication password 'secret';
        grant select on all tables in schema public to {role}""")
    debezium = Debezium(scene, database, role)

    with transfers(database, scene.random, pause_s=0.1):
        process = debezium.start(crashes_at="note 100")
        debezium.await_event(process, '"op":"c"')
        history = [event["after"]["at"] for event in debezium.events("history")]
        equal("the transfers in both snapshot and stream", len(history) - len(set(history)), 0)

        database.run("insert into notes select i, 'note ' || i from generate_series(1, 300) i")
        equal("the first crash", process.wait(180), EXIT_CRASHED)
        equal("the second crash", debezium.start(crashes_at="note 200").wait(180), EXIT_CRASHED)
        process = debezium.start()
        debezium.await_event(process, "note 300")
        database.kill()
        database.start()

    database.run("delete from notes where id = 1; update notes set m = 'glad' where id = 2")
    end = database.value("select pg_current_wal_lsn()::text")
    database.run("insert into notes values (-1, 'the end')")
    debezium.await_event(process, "the end")
    for table in "accounts", "notes":
        equal(f"the rows of {table}", debezium.rows(table), database.run(f"select * from {table} order by id"))
    arrived = {event["after"]["at"] for event in debezium.events("history")}
    equal("the transfers", len(arrived), database.value("select count(*) from history"))
    database.wait_for(f"select confirmed_flush_lsn >= '{end}' from pg_replication_slots")
