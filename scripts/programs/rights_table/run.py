"""run.py URL [--write]: runs each statement of answers.txt as each kind of role, and compares the answers.

URL is a superuser's. With --write, a PostgreSQL records the lines marked `pg`, and a Meridian those marked `own`.
"""

import difflib
import re
import sys
from pathlib import Path

import psycopg

HERE = Path(__file__).parent
# The columns of answers.txt, and how each role is made.
ROLES = {
    "super": "superuser",
    "owner": "login password 'rt' in role rt_heir, rt_poor",
    "member": "in role rt_owner",
    "noinherit": "noinherit in role rt_owner, rt_super",
    "host": "in role rt_heir",
    "dba": "createdb in role rt_heir",
    "grantee": "",
    "reader": "",
    "writer": "",
    "nobody": "",
    "createrole": "createrole",
    "readall": "in role pg_read_all_data",
    "writeall": "in role pg_write_all_data",
    "monitor": "in role pg_monitor",
    "signal": "in role pg_signal_backend",
}
OTHER_ROLES = {"heir": "", "poor": "", "spare": ""}


def connect(**options):
    return psycopg.connect(sys.argv[1], autocommit=True, prepare_threshold=None, **options)


def value(session, query):
    return str(session.execute(query).fetchone()[0])


def answer(session, role, statement):
    """Runs a statement and takes it back: by ROLLBACK, or else by what follows `UNDO`."""
    statement, _, undo = statement.partition(" UNDO ")
    warnings = []
    note = lambda notice: warnings.append(notice.severity_nonlocalized == "WARNING")
    session.execute(f"{'' if undo else 'begin; '}set session authorization rt_{role}")

    session.add_notice_handler(note)
    try:
        result = execute(session, statement)
    except psycopg.Error as error:
        result = "." if error.sqlstate == "42501" else error.sqlstate
    session.remove_notice_handler(note)

    session.execute("reset session authorization" if undo else "rollback; deallocate all")
    if undo and result == "+":
        session.execute(undo)
    return "w" if result == "+" and any(warnings) else result


def execute(session, statement):
    cursor = session.cursor()
    if statement.startswith("copy"):
        with cursor.copy(statement) as copy:
            if statement.endswith("stdout"):
                list(copy)
        return "+"

    cursor.execute(statement)
    while cursor.nextset():
        pass
    row = cursor.fetchone() if cursor.description else None
    return "ft"[row[0]] if row and isinstance(row[0], bool) else "+"


def prepare(session, is_meridian):
    """Makes the objects, and returns what the names with `@` stand for."""
    session.execute((HERE / "setup.sql").read_text())
    with connect(dbname="rt_other") as other:
        other.execute("create table far (id serial primary key); comment on table far is 'far'")
        names = {f"@{name}@": value(other, f"select '{name}'::regclass::oid") for name in ("far", "far_pkey")}
        if is_meridian:
            other.execute("create type labels as enum ('secret')")
            names["@far_type@"] = value(other, "select 'labels'::regtype::oid")
            other.execute("create policy module far from builtin 'hash-buckets'")
            other.execute("create sequence next_id")
            # No table shows a module's id. The call proves that this is the one.
            names["@far_module@"] = value(other, "select 'next_id'::regclass::oid::int8 - 1")
            other.execute(f"select policy_shard_key({names['@far_module@']}, 1)")

    if is_meridian:
        for statement in (HERE / "setup_meridian.sql").read_text().splitlines():
            session.execute(statement)
        job = "select id from meridian_catalog.jobs where description like '%rt_job%' order by created desc"
        names["@job@"] = value(session, job)
    return names


def answered(session, line, names):
    head, _, text = line.partition(" | ")
    statement = text.strip()
    for name, meaning in names.items():
        statement = statement.replace(name, meaning)
    return f"{head[:4]}{' '.join(answer(session, role, statement) for role in ROLES)} | {text}"


def check_functions(session, table):
    """A function that acts is volatile, so the table must say something about each volatile one."""
    volatile = session.execute("select proname from pg_proc where provolatile = 'v'")
    missing = {name for (name,) in volatile} - set(re.findall(r"\w+", table))
    if missing:
        sys.exit(f"answers.txt does not say who may call: {' '.join(sorted(missing))}")


def run(admin, recorded):
    is_meridian = value(admin, "select count(*) from pg_namespace where nspname = 'meridian_catalog'") == "1"
    marks = ("pg ",) if not is_meridian else ("own",) if "--write" in sys.argv else ("pg ", "own")
    if is_meridian:
        check_functions(admin, "".join(recorded))

    with connect(dbname="rt") as session, connect(dbname="rt", user="rt_owner", password="rt") as idle:
        names = prepare(session, is_meridian)
        names["@owner_pid@"] = value(idle, "select pg_backend_pid()")
        names["@super_pid@"] = value(admin, "select pg_backend_pid()")
        return [answered(session, line, names) if line.startswith(marks) else line for line in recorded]


def main():
    path = HERE / "answers.txt"
    recorded = path.read_text().splitlines(keepends=True)
    roles = OTHER_ROLES | ROLES

    with connect() as admin:
        admin.execute(";".join(f"create role rt_{name} {options}" for name, options in roles.items()))
        try:
            admin.execute("grant rt_spare to rt_grantee with admin option")
            admin.execute("create database rt owner rt_dba")
            admin.execute("create database rt_other owner rt_host")
            found = run(admin, recorded)
        finally:
            admin.execute("drop database if exists rt")
            admin.execute("drop database if exists rt_other")
            admin.execute("drop role " + ", ".join(f"rt_{name}" for name in roles))

    if "--write" in sys.argv:
        path.write_text("".join(found))
    elif found != recorded:
        sys.exit("".join(difflib.unified_diff(recorded, found, "recorded", "found", n=0)))


main()
