"""Moves a running Kinto into Meridian and back, with the commands that the manual gives."""

import base64
import json
import os
import re
import threading
import urllib.request
import uuid
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from cluster import BASE_PORT, LOOPBACK, until

from .harness import Database, Scene, case, equal
from .migration_tools import Move, running

SCRIPTS = Path(__file__).resolve().parents[1]
GUIDE = SCRIPTS.parent / "docs/guides/migration.md"
PORT = BASE_PORT + 90
RECORDS = "/buckets/journey/collections/notes/records"


@dataclass
class Kinto:
    """Clients of its HTTP interface, who remember which records it has acknowledged."""

    acknowledged: list[str] = field(default_factory=list)

    def call(self, method: str, path: str, data: object = None) -> Any:
        headers = {"Content-Type": "application/json", "Authorization": f"Basic {base64.b64encode(b'boss:secret').decode()}"}
        body = None if data is None else json.dumps({"data": data}).encode()
        request = urllib.request.Request(f"http://{LOOPBACK}:{PORT}/v1{path}", body, headers, method=method)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
            return json.load(response)

    def accepts(self, path: str) -> bool:
        with suppress(OSError):
            return bool(self.call("PUT", path, {"path": path}))
        return False

    def write(self, stop: threading.Event) -> None:
        while not stop.wait(0.05):
            if self.accepts(f"{RECORDS}/{(key := uuid.uuid4().hex)}"):
                self.acknowledged.append(key)

    def check(self, database: Database) -> None:
        """Waits for more writes. Both the database and Kinto must then have all that were acknowledged."""
        before = len(self.acknowledged)
        until("Kinto takes writes", lambda: len(self.acknowledged) >= before + 20, 120, 0.2)
        expected = set(self.acknowledged)
        equal("records that the database lacks", expected - {key for (key,) in database.run("select id from objects")}, set())
        equal("records that Kinto lacks", expected - {record["id"] for record in self.call("GET", RECORDS)["data"]}, set())


@case()
def kinto_moves_in_and_back(scene: Scene) -> None:
    """The application is never restarted, and loses no acknowledged request."""
    postgres, meridian = scene.postgres(private=True), scene.meridian(private=True)
    source, target = (Database(one.server, "app_kinto", one.port) for one in (postgres, meridian))
    postgres.run("create role kinto login createdb password 'secret'")
    meridian.run("create database app_kinto")
    url = f"postgresql://kinto:secret@{LOOPBACK}:{source.port}/postgres"
    scene.run(SCRIPTS / "apps/apps.sh", "-k", url, "kinto", env={"APPS_LOGS": str(scene.work)}, timeout_s=900)

    # SQLAlchemy takes several hosts as parameters.
    both = f"postgresql://kinto:secret@/app_kinto?host={LOOPBACK}:{source.port}&host={LOOPBACK}:{target.port}"
    template, settings = ((SCRIPTS / "apps/kinto/kinto.ini").read_text(), scene.work / "kinto.ini")
    settings.write_text(template.replace("%(url)s", f"{both}&target_session_attrs=read-write").replace("%(port)s", str(PORT)))
    cache = Path(os.environ.get("APPS_CACHE", Path.home() / ".cache/meridian-apps"))
    scene.spawn(cache / "kinto/venv/bin/kinto", "start", "--ini", settings, "--port", str(PORT))
    kinto = Kinto()
    until(
        "Kinto answers",
        lambda: kinto.accepts("/buckets/journey") and kinto.accepts("/buckets/journey/collections/notes"),
        120,
        0.5,
    )

    commands = re.findall(r"(?m)^meridian migrate (.*)$", GUIDE.read_text().partition("## Subscriptions")[0])
    commands = [command for command in commands if "--force" not in command and not command.startswith("out ")]
    equal("the manual's commands", commands, ["assess", "start", "verify", "cutover --way-back", "cutover --back", "cleanup"])
    move = Move(scene, source, target)
    with running(kinto.write, kinto.write):
        move.fails("assess", says="public.metadata.*--replica-identity-full")
        for command in commands:
            flags = ["--replica-identity-full"] if command in ("assess", "start") else []
            move.run(*command.split(), *flags)
            kinto.check(target if "--way-back" in command else source)
