"""`verify` and `cutover` refuse two databases whose definitions, privileges, policies or roles differ, and no others."""

import re
from pathlib import Path

from .harness import Database, Process, Scene, case, equal
from .migration import move_of
from .migration_database import blockers

SCHEMA = """
    create role {role}; create role {role}s;
    create extension pgcrypto;
    create type mood as enum ('sad', 'glad');
    create domain positive as int check (value > 0);
    create table salaries (name text primary key, cents int default 0 check (cents >= 0));
    create table notes (id serial primary key, owner name);
    alter table notes enable row level security;
    create policy own on notes using (true);
    grant select on salaries, notes to {role};
    create view rich as select name from salaries where cents > 100;
    create function stamp() returns trigger language plpgsql as 'begin return new; end';
    create trigger stamp before insert on notes for each row execute function stamp();
    create type span as range (subtype = text);
    create aggregate top(int) (sfunc = int4larger, stype = int);
    create view names as select name from salaries;
"""
# Each statement, with the blocker and the subject that it causes.
CHANGES = (
    ("revoke select on salaries from {role}", "privileges", "privileges on table public.salaries for {role}"),
    ("grant update (owner) on notes to {role}", "privileges", "privileges on column public.notes.owner for {role}"),
    ("alter default privileges in schema public grant select on tables to {role}", "privileges", "new tables of root in public"),
    ("revoke execute on function stamp from public", "privileges", "privileges on function public.stamp() for PUBLIC"),
    ("revoke execute on function gen_salt(text) from public", "privileges", "function public.gen_salt(text) without PUBLIC"),
    ("revoke usage on language plpgsql from public", "privileges", "language plpgsql without PUBLIC"),
    ("alter policy own on notes using (owner = current_user)", "policies", "policy own on public.notes"),
    ("alter table notes force row level security", "policies", "row-level security of public.notes"),
    ("create unique index one_each on salaries (cents)", "definitions", "index one_each on public.salaries"),
    ("alter table salaries alter cents set default 1", "definitions", "column public.salaries.cents"),
    ("alter table notes alter owner set not null", "definitions", "column public.notes.owner"),
    ("alter table salaries drop constraint salaries_cents_check", "definitions", "constraint salaries_cents_check on"),
    ("alter table notes disable trigger stamp", "definitions", "trigger stamp on public.notes"),
    ("create or replace view rich as select name from salaries where cents > 200", "definitions", "view public.rich"),
    ("alter view names alter name set default ''", "definitions", "column public.names.name"),
    ("grant select (name) on names to {role}", "privileges", "privileges on column public.names.name for {role}"),
    ('drop type span; create type span as range (subtype = text, collation = "C")', "definitions", "type public.span"),
    ("create or replace aggregate top(int) (sfunc = int4larger, stype = int, sortop = >)", "definitions", "public.top(integer)"),
    ("alter function stamp security definer", "definitions", "function public.stamp()"),
    ("alter type mood add value 'calm'", "definitions", "type public.mood"),
    ("alter domain positive owner to {role}", "definitions", "type public.positive"),
    ("alter sequence notes_id_seq increment 5", "definitions", "sequence public.notes_id_seq"),
    ("create extension citext", "definitions", "extension citext"),
    ("alter role {role} bypassrls", "roles", "{role}"),
    ("alter role {role} createrole", "role-attributes", "{role}"),
    ("grant {role}s to {role}", "role-memberships", "{role} in {role}s"),
)


def change(database: Database, sql: str) -> None:
    database.run(f"begin read write; {sql}; commit")


def subjects(report: str, name: str) -> str:
    return " ".join(re.findall(rf"blocker \({name}\):.*\n  found:  (.*)", report))


@case(versions=(15, 18))
def every_kind_of_difference_is_named(scene: Scene) -> None:
    """The same change at the follower removes it, in both directions."""
    role = scene.name("intern")
    move = move_of(scene, SCHEMA.format(role=role))
    move.run("start")
    for sql, _, _ in CHANGES:
        change(move.source, sql.format(role=role))
    for command in ("verify", "cutover"):
        report = move.fails(command, says="own on public.notes: USING\n  source: .*CURRENT_USER.*\n  target: true")
        for sql, name, subject in CHANGES:
            equal(f"{report}\nnames {sql}", subject.format(role=role) in subjects(report, name), True)
    for sql, _, _ in CHANGES:
        change(move.target, sql.format(role=role))
    move.run("cutover", "--way-back")

    revoke = f"revoke select on notes from {role}"
    move.target.run(revoke)
    move.fails("cutover", "--back", says=f"only the source has these privileges\n.*public.notes for {role}")
    change(move.source, revoke)
    move.run("cutover", "--back")
    for database in (move.source, move.target):
        change(database, f"drop owned by {role} cascade; drop role {role}, {role}s")


@case(versions=(15, 18))
def a_disabled_foreign_key_is_named(scene: Scene) -> None:
    """DISABLE TRIGGER ALL suspends it at the child or at the parent, also in a partition."""
    schema = """create table parent (id int primary key); create table child (id int primary key references parent);
        create table parts (id int primary key references parent) partition by range (id);
        create table part partition of parts default"""
    move = move_of(scene, schema)
    move.run("start")
    for table, database in ("child", move.target), ("parent", move.target), ("part", move.source):
        change(database, f"alter table {table} disable trigger all")
        equal("the blockers", blockers(move.fails("cutover", says="foreign key")), {"definitions": f"table public.{table}"})
        change(move.source if database is move.target else move.target, f"alter table {table} disable trigger all")
    move.run("cutover")


@case(versions=(15, 18))
def a_revoked_built_in_is_named(scene: Scene) -> None:
    """Meridian cannot revoke it, so every role would get it back."""
    move = move_of(scene, "create table t (id int primary key)")
    move.run("start")
    move.source.run("revoke execute on function pg_sleep(float8) from public; revoke select on pg_proc from public")
    lost = {"catalog-privileges": "pg_proc, pg_sleep(double precision)"}
    equal("the blockers", blockers(move.fails("cutover", says="")), lost)
    move.run("cutover", "--accept", "catalog-privileges")


@case()
def an_accepted_difference_hides_no_later_one(scene: Scene) -> None:
    """An edited dump lacks an index, and a password changes. The parts of a missing view need no names of their own."""
    role = scene.name("app")
    schema = f"""create role {role} login password 'one'; create table t (id int primary key, n int); create index by_n on t (n);
        grant select on t to {role}"""
    move, file = move_of(scene, schema), scene.work / "schema.sql"
    file.write_text(re.sub("CREATE INDEX.*", "", scene.run("pg_dump", "--schema-only", move.source.url)))
    move.run("start", "--schema", str(file))
    equal("the blockers", blockers(move.fails("verify", says="")), {"definitions": "index by_n on public.t"})
    move.run("verify", "--accept", "definitions")

    move.source.run(f"alter role {role} password 'two'; create view v as table t; grant select on v to {role}")
    equal("the blockers", blockers(move.fails("cutover", says="")), {"definitions": "view public.v", "role-passwords": role})
    verifier = move.source.value("select rolpassword from pg_authid where rolname = %s", role)
    change(move.target, f"alter role {role} password '{verifier}'")
    move.run("cutover", "--accept", "definitions:view public.v")


@case()
def an_accepted_subject_is_refused_when_it_changes(scene: Scene) -> None:
    """A policy differs on purpose, and is then tightened. A membership is granted as `start` advises, and then revoked."""
    role = scene.name("reader")
    schema = f"""create role {role} in role pg_read_all_data; create table t (id int primary key);
        create policy own on t using (id > 0)"""
    move = move_of(scene, schema)
    move.run("start", "--accept=role-memberships")
    change(move.target, f"alter policy own on t using (id >= 1); grant pg_read_all_data to {role}")
    move.run("verify", "--accept=policies")
    move.run("verify")

    move.source.run(f"alter policy own on t using (id > 9); revoke pg_read_all_data from {role}")
    expected = {"policies": "policy own on public.t", "role-memberships": f"{role} in pg_read_all_data at the target"}
    equal("the blockers", blockers(move.fails("cutover", says="")), expected)
    for database in (move.source, move.target):
        change(database, f"drop role {role}")


@case()
def an_accepted_setting_is_refused_when_it_changes(scene: Scene) -> None:
    """One differs on purpose, and Meridian refuses the value of another. The same holds after `out`."""
    move = move_of(scene, "create table t (id int primary key)")
    alter = f"alter database {move.source.name} set"
    move.source.run(f"{alter} transform_null_equals = on")
    move.run("start", "--accept=settings")
    move.source.run(f"{alter} app.tenant = 'a'")
    move.run("verify", "--accept=changed-settings")
    move.run("verify")

    move.source.run(f"{alter} app.tenant = 'b'; {alter} app.zone = 'z'; {alter} transform_null_equals = true")
    expected = {"changed-settings": "app.tenant, app.zone", "settings": "transform_null_equals"}
    equal("the blockers", blockers(move.fails("cutover", says="")), expected)

    out = move_of(scene, "")
    out.run("out")
    out.target.run(f"alter database {out.target.name} set app.tenant = 'a'")
    out.run("out", "--accept=changed-settings")
    out.run("out")
    out.target.run(f"alter database {out.target.name} set app.tenant = 'b'")
    equal("the blockers after out", blockers(out.fails("cutover", "--back", says="")), {"changed-settings": "app.tenant"})


@case()
def a_hidden_password_is_never_taken_for_equal(scene: Scene) -> None:
    """The role is made a superuser as `start` advises. Its password may change at any time, so each command asks."""
    role = scene.name("admin")
    schema = f"""create role {role} superuser login password 'one'; create table t (id int primary key);
        alter table t owner to {role}"""
    move = move_of(scene, schema)
    move.run("start", "--accept=role-attributes")
    change(move.target, f"alter role {role} superuser")
    move.source.run(f"alter role {role} password 'two'")
    equal("the blockers", blockers(move.fails("cutover", says="")), {"superuser-passwords": role})
    move.run("cutover", "--way-back", f"--accept=superuser-passwords:{role}")
    equal("on the way back", blockers(move.fails("cutover", "--back", says="")), {"superuser-passwords": role})
    move.run("cleanup")
    for database in (move.source, move.target):
        change(database, f"drop table t; drop role {role}")


@case(versions=(15, 18))
def texts_are_parsed_as_their_owner(scene: Scene) -> None:
    """Parsing a constant of a domain's array runs the domain's CHECK. A sequence shows that despite the rollback."""
    role = scene.name("owner")
    move = move_of(
        scene,
        f"""create role {role}; grant create on schema public to {role}; set role {role};
        create sequence plain; create sequence super;
        create function note() returns bool language sql as $$
            select nextval(case when rolsuper then 'public.super' else 'public.plain' end::regclass) > 0
            from pg_roles where rolname = current_user $$;
        create domain noted as int check (note()); create view v as select null::noted[] as list; reset role""",
    )
    move.source.run(f"revoke temp on database {move.source.name} from public")
    move.run("start")
    move.source.run(f"set role {role}; create or replace view v as select '{{1}}'::noted[] as list; reset role")
    before = move.source.value("select nextval('plain')")
    equal("the blockers", blockers(move.fails("verify", says="")), {"definitions": "view public.v"})
    equal("runs as a superuser", move.source.value("select is_called from super"), False)
    equal("runs as the owner", move.source.value("select last_value from plain") > before, True)


@case()
def a_change_just_before_the_fence_is_noticed(scene: Scene) -> None:
    """It comes after the comparison, at either server."""
    # A grant to PUBLIC would make the logins that other cases have left on the shared servers count.
    role = scene.name("reader")
    move = move_of(scene, f"create role {role}; create table t (id int primary key); grant select on t to {role}")
    move.run("start")
    for database in (move.source, move.target):

        def revoke(_: Process, __: Database, query: bytes, database: Database = database) -> None:
            if b"'paused'" in query:
                change(database, f"revoke select on t from {role}")

        output = move.intercept(["cutover"], revoke).output()
        equal(output, bool(re.search("accepts writes again.*schema changed", output, re.DOTALL)), True)
        change(database, f"grant select on t to {role}")
    move.run("cutover")


@case(versions=(15, 18))
def other_spellings_are_no_differences(scene: Scene) -> None:
    """The schema arrives by a dump, or is written at both servers as an application's migration would."""
    schema = (Path(__file__).parent / "spellings.sql").read_text()
    dumped = move_of(scene, schema)
    dumped.run("start")
    dumped.run("cutover", "--way-back")
    dumped.run("cutover", "--back")

    written = move_of(scene, "")
    written.run("start")
    for database in (written.source, written.target):
        change(database, schema)
    written.run("cutover")
