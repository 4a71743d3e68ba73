#!/usr/bin/env python3
"""The audit log: each path to a row gives a line, no line holds a value, and `meridian audit verify` finds gaps.

`audit.py MERIDIAN` runs a demo of its own for each log format. Every value in this test contains SECRET.
"""

import json
import re
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path
from typing import Any

import psycopg

Line = dict[str, Any]
Session = psycopg.Connection[Any]

SECRET = "hush"
WAIT_SECONDS_MAX = 120
FIELD = re.compile(r' (\w+)=(\d+|"(?:[^"\\]|\\.)*"|\[(?:"(?:[^"\\]|\\.)*",?)*\])')
PEOPLE = "public.people"

REGIONS = ["ap-south", "eu-west", "us-east"]

SCHEMA = [
    'alter database app set primary region "eu-west"',
    'alter database app add region "us-east"',
    'alter database app add region "ap-south"',
    "create table people (id int primary key, name text, note text) locality regional by row",
    "create table plain (id int primary key, name text)",
    "create table pets (id int primary key, owner int references plain on delete cascade)",
    "create table events (id int)",
    "create view names as select name from people",
    "create function first_name() returns text language plpgsql as $$ begin return (select min(name) from people); end $$",
    "create function inlined() returns setof text language sql stable as 'select name from people'",
    "create function peek() returns trigger language plpgsql as $$ begin perform from people; return null; end $$",
    "create trigger peek after insert on events for each row execute function peek()",
    "create function unaudited() returns int language plpgsql set pgaudit.log = none as $$ begin return 1; end $$",
    "create role auditor",
    "create role clerk login password 'hush'",
]


def check(what: str, got: object, wanted: object) -> None:
    if got != wanted:
        sys.exit(f"{what}: wanted {wanted!r}, got {got!r}")


def parse(text: str) -> Line | None:
    if text.startswith("{"):
        event = json.loads(text)
        return dict(event["fields"]) if event["target"] == "pgaudit" else None
    head = re.match(r"\S+  INFO pgaudit:", text)
    return {key: json.loads(value) for key, value in FIELD.findall(text, head.end())} if head else None


class Demo:
    """A demo whose log level is `error`, which must not drop audit lines."""

    def __init__(self, meridian: str, folder: Path, log_format: str) -> None:
        self.meridian, self.folder, self.log = meridian, folder, folder / "router.log"
        command = [meridian, "demo", "--no-sample", "--data-dir", str(folder / "data"), "--log", "error"]
        command += ["--log-format", log_format, "--listen-sql", "127.0.0.1:0", "--listen-http", "127.0.0.1:0"]
        banner = folder / "banner"
        with banner.open("w") as out, self.log.open("w") as errors:
            self.process = subprocess.Popen(command, stdout=out, stderr=errors)
        self.banner, self.seen, self.marks = banner, 0, 0

    def await_start(self) -> None:
        self.await_text(self.banner, "Ctrl-C stops")
        self.url = re.findall(r"postgresql://[^'\s]*", self.banner.read_text())[0]
        self.marker = self.connect(options="-c pgaudit.log=misc -c pgaudit.role=")

    def await_text(self, file: Path, text: str) -> None:
        end = time.monotonic() + WAIT_SECONDS_MAX
        while text not in file.read_text():
            if time.monotonic() > end or self.process.poll() is not None:
                sys.exit(f"{file.name} lacks {text}: {self.log.read_text()[-2000:]}")
            time.sleep(0.01)

    def connect(self, **parameters: Any) -> Session:
        return psycopg.connect(self.url, autocommit=True, **parameters)

    def new_lines(self) -> list[Line]:
        """The lines since the last call. A statement of another session marks their end."""
        self.marks += 1
        self.marker.execute(f"close all; unlisten mark_{self.marks}_")
        self.await_text(self.log, f"mark_{self.marks}_")
        texts = self.log.read_text().split("\n")[:-1]
        lines, self.seen = [parse(text) for text in texts[self.seen :]], len(texts)
        return [line for line in lines if line and line["pid"] != self.marker.info.backend_pid]

    def run(self, session: Session, *statements: str) -> list[Line]:
        """The lines of these statements. Those that begin with `!` must fail."""
        self.new_lines()
        for statement in statements:
            try:
                session.execute(statement.removeprefix("!"))
                check(f"failure of {statement}", False, statement.startswith("!"))
            except psycopg.Error:
                if not statement.startswith("!"):
                    raise
        return self.new_lines()

    def verify(self, *files: str, flags: tuple[str, ...] = ()) -> tuple[int, str]:
        paths = [self.folder / f"saved.{at}" for at in range(len(files))]
        for path, text in zip(paths, files, strict=True):
            path.write_bytes(text.encode())
        done = subprocess.run([self.meridian, "audit", "verify", *flags, *paths], capture_output=True, text=True, check=False)
        return done.returncode, done.stdout + done.stderr


def expect(what: str, lines: list[Line], about: str | None = None, **fields: object) -> Line:
    """The first line that names the object `about` and has these fields."""
    for line in lines:
        if (about is None or about in line.get("objects", [])) and all(line.get(k) == v for k, v in fields.items()):
            return line
    sys.exit(f"{what}: no line about {about} with {fields} among {json.dumps(lines, indent=1)}")


def prepare(demo: Demo) -> None:
    """Person 1 lives in the first of `REGIONS`, and so on."""
    root = demo.connect()
    check("lines while the log is off", demo.run(root, *SCHEMA), [])
    for person, region in enumerate(REGIONS, 1):
        root.execute(f"insert into people (id, name, note, meridian_region) values ({person}, 'hush', 'hush', '{region}')")
    demo.run(root, "insert into plain values (1, 'hush'), (2, 'hush')", "analyze people", "create extension pgaudit")
    demo.run(root, "grant select on people to auditor", "create materialized view kept as select name from people")


def paths(demo: Demo, options: str) -> None:
    """Each way to the rows of `people`, whether classes or grants select it."""
    session = demo.connect(options=options)
    past = session.execute("select now()::text").fetchall()[0][0]
    for statements in [
        ["select name from people where name = 'hush' /* hush */"],
        ["select * from names"],
        ["select first_name()"],
        ["select * from inlined()"],
        ["do $$ declare r record; begin for r in execute 'select ''hush'' from people' loop end loop; end $$"],
        ["insert into events values (1)"],
        ["prepare named(text) as select * from people where name = $1", "execute named('hush')"],
        ["select name, count(*) from people group by name"],
        ["select * from plain where exists (select from people where people.name = plain.name)"],
        ["explain analyze select * from people"],
        [f"select * from people as of system time '{past}'"],
        ["create temporary table copied as select name from people"],
        ["insert into copied select name from people"],
        ["refresh materialized view kept"],
        ["with changed as (update people set note = 'hush' returning name) select * from changed"],
        ["with changed as (update people set note = note returning name) insert into copied select name from changed"],
        ["select word from ts_stat('select to_tsvector(name) from people')"],
        ["check table public.people"],
        ["merge into plain using people on false when matched then delete"],
    ]:
        line = expect(f"{options}: {statements}", demo.run(session, *statements), PEOPLE, regions=REGIONS)
        check("the user and the client", (line["user"], line["client"].split(":")[0]), ("root", "127.0.0.1"))

    expect("EXPLAIN ANALYZE", demo.run(session, "explain analyze select * from people"), PEOPLE, rows=len(REGIONS))
    demo.run(session, "begin", "declare held cursor with hold for select name from people", "commit")
    fetched = demo.run(session, "fetch 2 from held")
    expect("FETCH", fetched, PEOPLE, command="FETCH", rows=2, regions=REGIONS, query="select name from people")

    with session.cursor().copy("copy people to stdout") as copy:
        list(copy)
    expect("COPY", demo.new_lines(), PEOPLE, command="COPY", rows=len(REGIONS), regions=REGIONS)

    # The later executions take a cached plan and the fast path.
    for person, region in [*enumerate(REGIONS, 1)] * 3:
        session.execute("select name from people where id = %s and name <> %s", (person, "hush hush"), prepare=True)
        session.execute(f"select name from people where id = {person}", prepare=False)
        found = [(line["regions"], line["rows"]) for line in demo.new_lines() if PEOPLE in line.get("objects", [])]
        check(f"point reads in {region}", found, [([region], 1)] * 2)

    expect("statistics", demo.run(session, "select * from pg_stats"), "pg_catalog.pg_stats", regions=REGIONS)
    demo.run(session, "create publication everything for table plain")
    demo.run(session, "select pg_create_logical_replication_slot('changes', 'test_decoding')")
    peeked = demo.run(session, "select * from pg_logical_slot_peek_changes('changes', null, null)")
    expect("a slot", peeked, "slot changes")
    demo.run(session, "select pg_drop_replication_slot('changes')", "drop publication everything")

    sender = ["psql", "-X", f"{demo.url}&replication=database", "-c", "START_REPLICATION SLOT changes LOGICAL 1A/2B"]
    subprocess.run(["env", f"PGOPTIONS={options}", *sender], capture_output=True, check=False)
    lines = demo.new_lines()
    expect("a change stream", lines, outcome="started", sql="START_REPLICATION SLOT changes LOGICAL $1")
    expect("the end of a change stream", lines, command="START_REPLICATION", outcome="42704")


def members(demo: Demo) -> None:
    """Grants on partitions, on child tables and on a table that is gone."""
    session = demo.connect(options="-c pgaudit.role=auditor")
    demo.run(session, "create table parted (id int) partition by list (id)", "create table part partition of parted default")
    demo.run(session, "create table elder (id int)", "create table heir () inherits (elder)")
    demo.run(session, "grant select on part, heir to auditor")
    expect("a partition", demo.run(session, "select * from parted"), "public.part")
    expect("a child table", demo.run(session, "select * from elder"), "public.heir")

    demo.run(session, "revoke all on part from auditor", "grant select on parted to auditor")
    expect("a partition by its name", demo.run(session, "select * from part"), "public.part")

    past = session.execute("select now()::text").fetchall()[0][0]
    demo.run(session, "drop table heir")
    expect("a dropped table", demo.run(session, f"select * from heir as of system time '{past}'"), "public.heir")
    check("the past of another table", demo.run(session, f"select * from events as of system time '{past}'"), [])


def cascade(demo: Demo) -> None:
    session = demo.connect(options="-c pgaudit.log=write")
    demo.run(session, 'create table toys (id int references plain on delete cascade) locality regional by table in "us-east"')
    demo.run(session, "insert into plain values (9, 'hush')", "insert into toys values (9)")
    deleted = demo.run(session, "delete from plain where id = 9")
    expect("a cascade abroad", deleted, "public.toys", regions=["eu-west", "us-east"])


def console(demo: Demo) -> None:
    origin = re.findall(r"(http://\S+)/#once", demo.banner.read_text())[0]
    headers = {"Origin": origin}
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())

    def call(name: str, **body: str) -> Any:
        with opener.open(urllib.request.Request(f"{origin}/api/{name}", json.dumps(body).encode(), headers)) as answer:
            return json.load(answer)

    root = demo.connect()
    demo.run(root, "grant select on plain to clerk", "alter role clerk set pgaudit.log = 'read'")
    headers["X-Console-Token"] = call("log-in", user="clerk", password=SECRET, database="app")["token"]
    call("run", sql="select * from plain where name = 'hush'")
    line = expect("the console", demo.new_lines(), "public.plain", user="clerk")
    check("the browser's address", line["client"].split(":")[0], "127.0.0.1")
    demo.run(root, "alter role clerk reset all")


def values(demo: Demo) -> None:
    """`main` searches the whole log for SECRET."""
    session = demo.connect(options="-c pgaudit.log=all")
    demo.run(
        session,
        "select E'hush', $a$hush$a$, U&'hush', N'hush', 'a'\n'hush' -- hush",
        "notify channel, 'hush'",
        "!do $$ begin perform 'hush'; raise 'hush'; end $$",
        "create function tuned() returns int set app.a.b = hush, hush set application_name to hush return 1",
        'create trigger noisy after delete on events execute function peek(hush, "hush")',
    )
    sorted_by_value = demo.run(session, "select from plain order by 4711 between id and -1")
    expect("a number in ORDER BY", sorted_by_value, sql="select from plain order by $1 between id and $2")


def other_stores(demo: Demo) -> None:
    session = demo.connect(options="-c pgaudit.log=read")
    demo.run(session, "alter table plain set columnar replica 1", "set meridian.read_from = columns")
    expect("a columnar replica", demo.run(session, "select count(name) from plain"), "public.plain", rows=1)

    root = demo.connect()
    demo.run(root, "create database source", "alter database source set pgaudit.log = 'read'")
    expect("a clone from elsewhere", demo.run(root, "create database cloned template source"), "database source")
    expect("a backup", demo.run(root, "!backup database source into location nowhere"), "database source", command="BACKUP")


def internal_session(demo: Demo) -> None:
    """Expiry deletes rows in a session without a log-in."""
    root = demo.connect()
    demo.run(root, "create table visits (seen timestamptz primary key)", "insert into visits values ('2000-01-01')")
    demo.run(root, "grant delete on visits to auditor", "alter database app set pgaudit.role = auditor")
    root.execute("alter table visits set (ttl_expiration_expression = 'seen', ttl_job_cron = '@every 1 s')")
    lines: list[Line] = []
    end = time.monotonic() + WAIT_SECONDS_MAX
    while not any(line.get("rows") == 1 for line in lines) and time.monotonic() < end:
        time.sleep(0.2)
        lines += demo.new_lines()
    expect("expiry", lines, "public.visits", client="internal", command="DELETE", rows=1)
    demo.run(root, "drop table visits", "alter database app reset pgaudit.role")


def absent_role(demo: Demo) -> None:
    demo.run(demo.connect(), "!alter database app set pgaudit.role = nobody")


def classes(demo: Demo) -> None:
    session = demo.connect()
    statements = {
        "READ": "select 1",
        "WRITE": "update plain set name = 'hush' where id = 1",
        "FUNCTION": "do $$ begin end $$",
        "ROLE": "alter role clerk password 'hush'",
        "DDL": "alter function first_name set app.tenant = hush",
        "MISC": "set app.tenant = hush",
    }
    for name in statements:
        demo.run(session, f"set pgaudit.log = '{name}'")
        check(name, [line["class"] for line in demo.run(session, *statements.values())], [name])
        demo.run(session, f"set pgaudit.log = 'all, -{name}'")
        logged = [line["class"] for line in demo.run(session, *statements.values())]
        check(f"all but {name}", logged, [other for other in statements if other != name])

    demo.run(session, "!set pgaudit.log = 'reads'", "set pgaudit.log = 'read'", "set pgaudit.log_catalog = off")
    check("the catalog", demo.run(session, "select * from pg_class"), [])
    demo.run(session, "set pgaudit.log_relation = on", "set pgaudit.log_statement_once = on")
    lines = demo.run(session, "select * from plain, pets")
    check("a line for each relation", [(len(line["objects"]), "sql" in line) for line in lines], [(1, True), (1, False)])

    told: list[str] = []
    session.add_notice_handler(lambda notice: told.append(notice.message_primary or ""))
    demo.run(session, "set pgaudit.log_client = on", "set pgaudit.log_level = notice", "select * from plain")
    check("messages to the client", ["public.plain" in text for text in told], [True])


def grants(demo: Demo) -> None:
    session = demo.connect(options="-c pgaudit.role=auditor")
    demo.run(session, "grant select (name), update (name) on plain to auditor", "grant delete on pets to auditor")
    check("other columns and privileges", demo.run(session, "select id from plain", "insert into plain values (3, 'hush')"), [])
    expect("a column", demo.run(session, "select name from plain"), "public.plain", type="OBJECT", rows=3)
    expect("a whole row", demo.run(session, "select id, to_json(plain) from plain"), "public.plain")
    for _ in range(3):
        changed = demo.run(session, "update plain set name = 'hush' where id = 3")
        expect("an update", changed, "public.plain", rows=1, outcome="committed", **{"class": "WRITE"})
    expect("a cascade", demo.run(session, "delete from plain where id = 3"), "public.pets")
    expect("the end of a grant", demo.run(session, "revoke all on plain from auditor"), command="REVOKE")
    check("after the grant", demo.run(session, "select name from plain"), [])


def outcomes(demo: Demo) -> None:
    session = demo.connect(options="-c pgaudit.log=read,write")
    for end, outcome in [("commit", "committed"), ("rollback", "rolled back")]:
        lines = demo.run(session, "begin", "update plain set name = 'hush'", end)
        wanted = [("SESSION", "in transaction"), ("TRANSACTION", outcome)]
        check(end, [(line["type"], line["outcome"]) for line in lines], wanted)
    expect("an error", demo.run(session, "!select name::int from plain"), "public.plain", outcome="22P02")
    expect("a value in the wrong quotes", demo.run(session, '!select from plain where name = "hush"'), outcome="42703", sql=None)

    demo.run(session, "set role clerk")
    expect("a refusal", demo.run(session, "!select * from people"), PEOPLE, user="root", role="clerk", outcome="42501")
    try:
        session.execute("select * from people where name = %s", ("hush",))
    except psycopg.errors.InsufficientPrivilege:
        pass
    expect("a refusal at Bind", demo.new_lines(), PEOPLE, outcome="42501")


def settings(demo: Demo) -> None:
    root, off = demo.connect(), ["pgaudit.log=none", "pgaudit.role="]
    database = root.info.dbname
    for target in ["system", f"database {database}", "role clerk"]:
        expect(target, demo.run(root, f"alter {target} set pgaudit.log = 'read'"), settings=["pgaudit.log=read"])
        clerk = demo.connect(user="clerk", password=SECRET)
        refused = ["!set pgaudit.log = none", "!reset pgaudit.role", "!select set_config('PGAUDIT.log', '', true)"]
        refused += ["!select unaudited()", "!alter role clerk reset pgaudit.log", "!alter role clerk set pgaudit.role = 'hush'"]
        demo.run(clerk, *refused, "alter role clerk reset all", "reset all", "discard all")
        try:
            demo.connect(user="clerk", password=SECRET, options="-c pgaudit.log=none")
            sys.exit(f"a start-up option has overridden the setting of {target}")
        except psycopg.OperationalError as error:
            check(f"a start-up option: {error}", "permission denied" in str(error), True)
        expect(f"a new session under {target}", demo.run(clerk, "select 1"), user="clerk", sql="select $1")
        expect(target, demo.run(root, f"alter {target} reset pgaudit.log"), settings=["pgaudit.log=DEFAULT"])

    clerk = demo.connect(user="clerk", password=SECRET)
    refused = ["!set pgaudit.log = 'all'", "!select set_config('pgaudit.log', 'all', false)", "!select unaudited()"]
    check("a session that is not audited", demo.run(clerk, *refused, "select 1"), [])

    for statement in ["set pgaudit.log = none", "reset all", "select set_config('pgaudit.log', 'none', false)"]:
        demo.run(root, "set pgaudit.log = 'ddl'")
        expect(statement, demo.run(root, statement), type="SETTINGS", settings=off)
    demo.connect(options="-c pgaudit.log=none").execute("select 1")
    expect("a start-up option", demo.new_lines(), type="SETTINGS", settings=off)


def odd_names(demo: Demo) -> None:
    session = demo.connect(options="-c pgaudit.log=read")
    name = '"a""\r\n1Z  INFO pgaudit: chain=""1"" line=1 hash=""\\\u2028"'
    lines = demo.run(session, f"create table {name} ()", f"select from {name}")
    check("an odd name", [line["objects"] for line in lines], [[f"public.{name}"]])
    # In JSON, the quote after this name completes the head of a text line.
    role = "Z  INFO pgaudit: chain="
    expect("an odd role", demo.run(session, f'create role "{role}"', f'set role "{role}"', "select 1"), role=role)


def saved_logs(demo: Demo, log: str, other: str) -> None:
    """`other` is the log of another process, in the other format."""
    lines = [text + "\n" for text in log.split("\n")[:-1] if parse(text)]
    prefixed = "".join(f"[pod/router-0/router] 2027-01-04T05:12:00.123456789Z {text[:-1]}\r\n" for text in lines)
    mixed = "".join(sorted(lines + [text + "\n" for text in other.split("\n")]))
    half = len(lines) // 2
    older, newer = "".join(lines[: half + 1]), "".join(lines[half:])
    for what, files in [("whole", [log]), ("prefixed", [prefixed]), ("mixed", [mixed]), ("rotated", [newer, older])]:
        status, said = demo.verify(*files, flags=("--closed",))
        check(f"{what}: {said}", status, 0)
    check("old files deleted", demo.verify(newer, flags=("--partial",))[0], 0)

    before, after = "".join(lines[:2]), "".join(lines[3:])
    for text, finding in [
        (before + after, "line 3 is missing"),
        (before + lines[2].replace("root", "ruth") + after, "line 3 does not match its hash"),
        (log + lines[2].replace("root", "ruth"), "line 3 does not match its hash"),
        (before + lines[2][:-20] + "\n" + after, "cut off"),
        (newer, f"lines 1 to {half} are missing"),
        (older, "may be missing"),
        ("", "no audit lines"),
    ]:
        status, said = demo.verify(text, flags=("--closed",))
        check(f"{finding}: {said}", (status, finding in said), (1, True))


PARTS = {
    "json": [members, cascade, console, values, other_stores, internal_session, absent_role],
    "text": [classes, grants, outcomes, settings],
}


def main(meridian: str) -> None:
    other = ""
    for log_format, parts in PARTS.items():
        with tempfile.TemporaryDirectory() as folder:
            demo = Demo(meridian, Path(folder), log_format)
            try:
                demo.await_start()
                prepare(demo)
                paths(demo, "-c pgaudit.log=read" if log_format == "text" else "-c pgaudit.role=auditor")
                for part in parts:
                    part(demo)
                odd_names(demo)
                demo.process.send_signal(signal.SIGINT)
                demo.process.wait(WAIT_SECONDS_MAX)
            finally:
                demo.process.kill()
                demo.process.wait()

            log = demo.log.read_bytes().decode()
            check("lines with a value", [text for text in log.split("\n") if SECRET in text], [])
            saved_logs(demo, log, other)
            other = log


if __name__ == "__main__":
    main(sys.argv[1])
