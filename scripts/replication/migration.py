"""`meridian migrate`: its report, the schema that it moves, its comparison, and cut-overs under writes and interruptions."""

import os
import re
import signal
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace

import psycopg
from psycopg.pq import TransactionStatus

from cluster import Failure

from .harness import Database, Process, Scene, case, equal, same_rows
from .migration_tools import LEDGER, Ledger, Move, running

WRITE = "begin read write; update totals set entries = entries; commit"
REPAIR = "begin read write; set local session_replication_role = replica; {}; commit"
# The first query of a cut-over after the old database is closed and drained.
DRAINED = b"SELECT last_value"
SHOP = """
    create schema "Odd; 'name";
    create type mood as enum ('sad', 'glad');
    create domain positive as int check (value > 0);
    create table customers (id int generated always as identity primary key, email text not null unique, mood mood, age positive,
        twice int generated always as (age * 2) stored, paid numeric(10, 2), ratio float8, seen timestamptz, idle interval, tags text[],
        profile jsonb, photo bytea, cash money);
    create index by_mood on customers (mood) where age > 18;
    comment on index by_mood is 'a;b';
    create table orders (id bigserial, day date, customer int references customers on delete cascade, primary key (id, day))
        partition by range (day);
    create table old_orders partition of orders for values from (minvalue) to ('2020-01-01');
    create table new_orders partition of orders default;
    create index on orders (customer);
    create table "Odd; 'name"."a""b" ("select" text not null, n int);
    create unique index odd on "Odd; 'name"."a""b" ("select");
    alter table "Odd; 'name"."a""b" replica identity using index odd;
    create table log (line text);
    create unlogged table cache (n int);
    create sequence unused start 7;
    create function note() returns trigger language plpgsql as $$ begin insert into log values ('order'); return new; end $$;
    create trigger note after insert on orders for each row execute function note();
    create function adults() returns bigint begin atomic select count(case when age > 18 then 1 end) from customers; end;
    insert into customers (email, mood, age, paid, ratio, seen, idle, tags, profile, photo, cash)
        select n || '@é', 'glad', n, n / 3.0, 1.0 / n, now(), n * interval '1 hour', '{a,"b c",NULL}', '{"a": 1.50}', '\\x00ff', n
        from generate_series(1, 1500) n;
    insert into orders (day, customer) select date '2019-12-01' + n, n from generate_series(1, 60) n;
    insert into "Odd; 'name"."a""b" values ('x', -1);
    insert into cache values (1);
    alter table "Odd; 'name"."a""b" add check (n > 0) not valid;
    create materialized view z_sales as select count(*) from orders;
    create view sales as select * from z_sales;
    create materialized view a_report as select * from sales;
"""


def move_of(scene: Scene, schema: str, *settings: str) -> Move:
    move = Move(scene, scene.postgres(*settings), scene.meridian())
    move.match_version()
    move.source.run(schema)
    return move


def dump(scene: Scene, database: Database) -> str:
    return re.sub(r"(?m)^\\(un)?restrict .*", "", scene.run("pg_dump", "--schema-only", "--create", database.url))


def check_nothing_is_left(move: Move, original: str) -> None:
    equal("the source's schema", dump(move.scene, move.source), original)
    for database in (move.source, move.target):
        equal("slots", database.run("select slot_name from pg_replication_slots where database = current_database()"), [])
    equal("scratch databases", move.target.run("select datname from pg_database where datname ~ 'assess'"), [])


def there_and_back(move: Move, killed: tuple[str, ...] = ()) -> None:
    def run(*command: str) -> None:
        (move.run_with_kills if " ".join(command) in killed else move.run)(*command)

    original, ledger = dump(move.scene, move.source), Ledger()
    with running(*ledger.writers(move.source, move.target.at(2))):
        run("assess")
        run("start")
        run("verify")
        ledger.await_writes(move.source)
        run("cutover", "--way-back")
        ledger.await_writes(move.target)
        run("cutover", "--back")
        run("cleanup")
        ledger.await_writes(move.source)
    ledger.check(move.source)
    check_nothing_is_left(move, original)


@case(short=True, versions=(15, 18))
def no_write_is_lost_there_and_back(scene: Scene) -> None:
    """Superusers try READ WRITE transactions on both databases throughout."""
    move = move_of(scene, LEDGER)
    there_and_back(move)
    equal("the source's password is in the target's log", move.source.password in move.target.log(), False)


@case()
def a_frozen_router_loses_no_write(scene: Scene) -> None:
    """Going back cannot end that router's sessions, so their open writes must not commit afterwards."""
    move = Move(scene, scene.postgres(), scene.meridian(private=True))
    move.source.run(LEDGER)
    move.run("start")
    move.run("cutover", "--way-back")
    router = move.target.cluster.running()[2]
    client = scene.stack.enter_context(move.target.at(2).connect())
    scene.stack.callback(os.kill, router, signal.SIGCONT)

    def write_and_freeze(_: Process, database: Database, query: bytes) -> None:
        if database is move.target and client.info.transaction_status == TransactionStatus.IDLE:
            if b"'paused'" in query:
                client.execute("begin; insert into totals values (7, 0)")
        elif b"pg_terminate_backend" in query:
            os.kill(router, signal.SIGSTOP)

    process = move.intercept(["cutover", "--back", "--max-pause", "100"], write_and_freeze)
    equal(process.output(), process.returncode, 0)
    os.kill(router, signal.SIGCONT)
    with suppress(psycopg.Error):
        client.execute("commit")
    same_rows(move.source, move.target, "totals", seconds=0)


@case()
def the_way_in_survives_kills(scene: Scene) -> None:
    """Each command is killed as it sends each of its changes, under writes."""
    there_and_back(move_of(scene, LEDGER), killed=("assess", "start", "verify"))


@case()
def the_cutover_survives_kills(scene: Scene) -> None:
    """It is killed as it sends each of its changes, under writes."""
    there_and_back(move_of(scene, LEDGER), killed=("cutover --way-back",))


@case()
def going_back_survives_kills(scene: Scene) -> None:
    """Each command is killed as it sends each of its changes, under writes."""
    there_and_back(move_of(scene, LEDGER), killed=("cutover --back", "cleanup"))


@case(versions=(15, 18))
def assess_names_first_causes(scene: Scene) -> None:
    """It counts dependent objects, tries recorded queries, and changes nothing."""
    schema = """
        create extension seg;
        create extension pg_stat_statements;
        create table tagged (id int primary key, tags seg);
        create view all_tags as select * from tagged;
        create table fine (id serial primary key);
        create table keyless (n int);
        create unlogged table cache (n int primary key);
        create rule quiet as on delete to fine do instead nothing;
        set password_encryption = md5;
        create role legacy login password 'x';
        alter table fine owner to legacy;
        select lo_create(0);
        select xmin from fine;
        select id from tagged;
        select id, interval '1 day' from fine;
    """
    move = move_of(scene, schema, "shared_preload_libraries=pg_stat_statements")
    original = dump(scene, move.source)
    report = move.fails("assess", says="blockers: 7")
    causes = ("extension seg (dependent objects: 3)", "rule public.fine quiet", "public.keyless", "public.cache")
    for text in (*causes, "MD5", "large objects", "max_slot_wal_keep_size", "USING HASH", "select lo_create($1)"):
        equal(f"{report}\nnames {text}", text in report, True)
    equal(f"{report}\nnames later causes", re.findall("tagged|all_tags|interval|xmin", report), [])

    move.fails("start", says="blockers: 4")
    accepted = (f"--accept={name}" for name in ("large-objects", "role-passwords:legacy", "queries"))
    flags = ("--replica-identity-full", "--skip-table", "public.cache", *accepted)
    move.fails("start", *flags, says="cannot create extension seg")
    equal("roles at the target", move.target.run("select 1 from pg_roles where rolname = 'legacy'"), [])
    check_nothing_is_left(move, original)

    move.source.run("drop extension seg cascade; drop rule quiet on fine")
    move.run("assess", *flags, says="Nothing blocks")
    Move(scene, move.target, move.source).fails("assess", says="--from must name PostgreSQL")
    Move(scene, move.source, replace(move.target, name="absent")).fails("verify", says="has no database")
    move.target.run("create table earlier ()")
    for command in ("assess", "start"):
        move.fails(command, *flags, says="the target already has tables.*public.earlier")
    move.target.run("drop table earlier")
    move.fails("assess", "--pg-dump", str(scene.work / "missing"), says="--schema")
    spy = scene.work / "spy"
    spy.write_text(f'#!/bin/sh\nenv >{spy}.seen\necho "$@" >>{spy}.seen\nexec pg_dump "$@"\n')
    spy.chmod(0o755)
    move.run("assess", *flags, "--pg-dump", str(spy), says="Nothing blocks")
    equal("pg_dump gets a password", move.source.password in spy.with_suffix(".seen").read_text(), False)
    move.fails("assess", "--skip-table", "cache", says="names no table")
    move.fails("cutover", says="migrate start")


@case(versions=(15, 18))
def a_whole_schema_moves(scene: Scene) -> None:
    """Partitions, odd names, roles, settings, sequences and materialized views, from an edited dump."""
    move, role = move_of(scene, SHOP), scene.name("shop")
    source, target = move.source, move.target
    source.run(f"""
        create role {role}s; create role {role} login password 'secret' in role {role}s;
        grant all on all tables in schema public to {role}s; grant all on all sequences in schema public to {role}s;
        revoke connect on database {source.name} from public; grant connect on database {source.name} to {role}s;
        alter database {source.name} set timezone = 'Asia/Tokyo'; alter role {role} set search_path = "Odd; 'name", public;
        alter role current_user in database {source.name} set bytea_output = 'escape'""")
    file = scene.work / "schema.sql"
    file.write_text(scene.run("pg_dump", "--schema-only", source.url).replace("PRIMARY KEY (id)", "PRIMARY KEY (id) USING HASH"))
    flags = ("--replica-identity-full", "--skip-table", "public.cache", "--accept", "materialized-views")
    for command in ("assess", "start", "start"):
        move.run(command, "--schema", str(file), *flags)

    order = "insert into orders (day, customer) values ('2024-01-01', 1) returning id"
    source.run(order)
    target.refuses(order, "25006")
    report = move.run("verify", says="public.cache: skipped.*All 5 tables are equal")
    equal("warnings", re.findall("warning.*", report), [])
    move.run("cutover", "--way-back")
    for write in (order, "truncate log", "delete from new_orders"):
        source.refuses(f"begin read write; {write}", "25006", "meridian migrate")

    for query in (
        "select indexrelid::regclass::text, indisvalid from pg_index join pg_class c on c.oid = indrelid where relname ~ 'orders|cust'",
        "select conrelid::regclass::text, conname, convalidated from pg_constraint where contype in ('f', 'c') and conrelid <> 0",
        "select has_database_privilege('public', current_database(), 'connect'), adults()",
    ):
        equal(query, sorted(target.run(query)), sorted(source.run(query)))
    with target.connect(user=role, password="secret") as client:
        settings = "select current_setting('timezone'), current_setting('transaction_isolation'), current_setting('search_path')"
        equal("settings", client.execute(settings).fetchall(), [("Asia/Tokyo", "read committed", '"Odd; \'name", public')])
        equal("a setting of the migration's role", client.execute("show bytea_output").fetchall(), [("hex",)])
        equal("the report", client.execute("select count, nextval('unused') from a_report").fetchall(), [(61, 7)])
        equal("the next order", client.execute(order).fetchall(), [(62,)])
        client.execute("delete from customers where id = 2; update customers set age = 5 where id = 3; update log set line = 'x'")

    move.run("cutover", "--back", "--verify", "--way-back", says="All 5 tables are equal")
    equal("the next order", source.value(order), 63)
    move.run("cutover", "--verify")
    same_rows(source, target, "orders", "customers", "log")
    move.run("cutover", says="receives no more changes")
    move.fails("cutover", "--way-back", says="without --way-back")
    move.fails("cutover", "--back", says="no way back")
    move.run("cleanup", says="source stays closed")
    target.run(order)


@case()
def verify_finds_planted_rows(scene: Scene) -> None:
    """A changed, a missing and a surplus row, and a duplicate in a table without a key."""
    tables = """create table t (id int primary key, v text); insert into t select n, '' from generate_series(1, 3000) n;
        create table bag (n int); insert into bag values (1), (1), (2)"""
    move = move_of(scene, LEDGER + tables)
    move.run("start", "--replica-identity-full")
    planted = """update t set v = null where id = 77; delete from t where id = 78;
        insert into t values (0, ''); insert into bag values (2), (2)"""
    move.target.run(REPAIR.format(planted))
    with running(*Ledger().writers(move.source)):
        report = move.fails("verify", says=r"differ: public.bag, public.t\n")
    found = re.findall(r"= \((\d+)\) (.*) at the target", report)
    equal("the rows", found, [("2", "is surplus"), ("0", "is surplus"), ("77", "has other values"), ("78", "is missing")])
    move.fails("cutover", "--verify", says="source accepts writes again")
    move.source.run("update totals set entries = entries")


@case()
def schema_changes_lose_no_rows(scene: Scene) -> None:
    """New and recreated tables stop a cut-over until the follower has them, in both directions."""
    move = move_of(scene, LEDGER)
    move.run("start")
    directions = ((move.source, move.target, "a", "--way-back"), (move.target, move.source, "b", "--back"))
    for old, new, table, flag in directions:
        old.run(f"create table {table} (id serial primary key, n numeric(6, 3)); insert into {table} (n) values (1.234)")
        move.fails("cutover", flag, says=f"lacks: table public.{table}, sequence")
        new.run(f"begin read write; create table {table} (id serial primary key, n numeric(6, 1)); commit")
        move.fails("cutover", flag, says=rf"lacks: column public.{table}.n numeric\(6,3\)")
        new.run(f"begin read write; alter table {table} alter n type numeric(6, 3); commit")
        if old is move.source:
            old.run("create index late on a (n)")
            move.fails("verify", says="only the source has these definitions\n  found:  index late on public.a")
            move.run("verify", "--accept", "definitions", says="All 3 tables")
            old.run("drop table a; create table a (id serial primary key, n numeric(6, 3)); insert into a values (5, 5)")
            move.fails("cutover", flag, says="have rows at the target: public.a")
            new.run(REPAIR.format("truncate a"))
        move.run("cutover", flag, "--verify")
        same_rows(old, new, table, seconds=0)


@case()
def a_failed_cutover_leaves_the_source_open(scene: Scene) -> None:
    """Prepared and open transactions, a conflict, Ctrl-C, a long pause, and the death of the target."""
    move = move_of(scene, LEDGER, "max_prepared_transactions=2")
    source, target, original = move.source, move.target, dump(scene, move.source)
    move.run("start")

    def fails_when(query: bytes, fault: Callable[[Process], object], says: str, *flags: str) -> None:
        def on_query(process: Process, _: Database, sent: bytes) -> None:
            if query in sent:
                fault(process)

        process = move.intercept(["cutover", "--way-back", *flags], on_query)
        if process.returncode != 1 or not re.search(f"accepts writes again.*{says}", process.output(), re.DOTALL):
            raise Failure(f"the cut-over is not undone with {says!r}\n{process.output()}")
        source.run("update totals set entries = entries")
        target.start()
        target.refuses(WRITE, "25006")

    with source.connect() as client:
        client.execute("begin; insert into totals values (7, 0)")
        move.fails("cutover", says=f"process ids: {client.info.backend_pid}")
        client.execute("commit")

    prepare = "begin; insert into totals values (8, 0); prepare transaction 'late'"
    fails_when(b"'paused'", lambda _: source.run(prepare), "prepared transactions: late")
    source.run("commit prepared 'late'")
    fails_when(b"'paused'", lambda _: source.run("create table late (n int)"), "schema changed")
    source.run("drop table late")
    fails_when(DRAINED, lambda process: process.send_signal(signal.SIGINT), "interrupted")
    fails_when(b"setval", lambda process: process.wait(), "pause exceeded", "--max-pause", "3")
    fails_when(DRAINED, lambda _: target.kill(), "the target failed")

    target.run(REPAIR.format("insert into totals values (9, 1)"))
    source.run("insert into totals values (9, 0)")
    move.fails("cutover", says="has stopped.*totals")
    target.run(REPAIR.format("delete from totals where id = 9"))
    move.run("verify")

    Move(scene, source, scene.meridian()).fails("start", says="Check --from and --to")
    move.run("cleanup", says="target stays closed")
    check_nothing_is_left(move, original)


@case()
def a_target_without_regions_is_refused(scene: Scene) -> None:
    """Its replicas would go to any region of the cluster."""
    move = Move(scene, scene.postgres(), scene.meridian(regions=("eu", "us") * 3))
    move.source.run("create table people (name text primary key); insert into people values ('Ada')")
    for command in ("assess", "start"):
        move.fails(command, says="the target has no regions.*found:  eu, us.*--any-region")
    move.run("assess", "--any-region")

    for change in ("set primary region eu", "placement restricted"):
        move.target.run(f"alter database {move.target.name} {change}")
    move.run("start")
    move.run("verify", says="All 1 tables are equal")


@case(versions=(15, 18))
def generated_columns_identify_no_rows(scene: Scene) -> None:
    """The stream omits them, so PostgreSQL 15 would send a partial key, and 18 would refuse the application's updates."""
    columns = "tenant int, n int not null, twice int generated always as (2 * n) stored"
    keyed = f"create table {{}} ({columns}, primary key (tenant, twice))"
    move = move_of(scene, f"{keyed.format('keyed')}; create table keyless ({columns})")
    source, target = move.source, move.target
    source.run("insert into keyed values (1, 1), (1, 2); insert into keyless values (1, 1), (1, 2)")
    unfit = "public.keyed, public.keyless" if scene.version >= 18 else "public.keyed"
    for command in ("assess", "start"):
        move.fails(command, "--replica-identity-full", says=f"generated column.*found:  {unfit}\n")

    source.run("create unique index plain on keyed (n); alter table keyed replica identity using index plain")
    if scene.version >= 18:
        source.run("alter table keyless add primary key (n)")
    move.run("start", "--replica-identity-full")
    source.run("delete from keyed where n = 1; delete from keyless where n = 1")
    move.run("verify", says="All 2 tables are equal, with 2 rows")

    for database in (source, target):
        database.run(f"begin read write; {keyed.format('late')}; commit")
    move.fails("cutover", says="generated column.*public.late")


@case()
def a_generated_column_must_stay_generated(scene: Scene) -> None:
    """The stream has no values for it, so an ordinary column in an edited dump would stay NULL."""
    move = move_of(scene, "create table t (id int primary key, twice int generated always as (2 * id) stored)")
    file = scene.work / "schema.sql"
    file.write_text(re.sub(" GENERATED ALWAYS .* STORED", "", scene.run("pg_dump", "--schema-only", move.source.url)))
    move.fails("start", "--schema", str(file), says="lacks: column public.t.twice integer generated")


@case()
def dropped_partitions_do_not_return(scene: Scene) -> None:
    """Dropping or detaching one removes rows without a change in the stream, in both directions."""
    partitions = "; ".join(f"create table p{n} partition of events for values in ({n})" for n in range(5))
    move = move_of(scene, f"create table events (id int primary key) partition by list (id); {partitions}")
    move.source.run("insert into events select generate_series(0, 4)")
    move.run("start")
    for old, new, n, flag in ((move.source, move.target, 0, "--way-back"), (move.target, move.source, 2, "--back")):
        for change, says in (
            (f"drop table p{n}", f"they have rows: public.p{n}"),
            (f"alter table events detach partition p{n + 1}", f"attached differently.*public.p{n + 1}"),
        ):
            old.run(change)
            if old is move.source:
                move.fails("verify", says=says)
            move.fails("cutover", flag, says=says)
            new.run(f"begin read write; {change}; commit")
        move.run("cutover", flag)
        same_rows(old, new, "events", seconds=0)


@case()
def no_trigger_fires_twice_on_the_way_back(scene: Scene) -> None:
    """The source keeps an ALWAYS trigger that the edited dump has made an ordinary one."""
    schema = """create table t (id int primary key); create table log (id int);
        create function note() returns trigger language plpgsql as $$ begin insert into public.log values (1); return new; end $$;
        create trigger note after insert on t for each row execute function note()"""
    move, file = move_of(scene, schema), scene.work / "schema.sql"
    file.write_text(scene.run("pg_dump", "--schema-only", move.source.url))
    move.source.run("alter table t enable always trigger note")
    move.run("start", "--schema", str(file), "--replica-identity-full")
    accepted = ("--accept", "definitions", "--accept", "way-back")
    move.fails("cutover", "--way-back", *accepted, says="triggers at the source would fire.*public.t")

    move.source.run("alter table t enable trigger note")
    move.run("cutover", "--way-back")
    move.target.run("insert into t values (1)")
    move.run("cutover", "--back")
    equal("the log", move.source.run("table log"), [(1,)])


@case()
def assess_names_the_rows_of_extensions(scene: Scene) -> None:
    """A trigger stands in for Citus, which puts one with this function on each distributed table."""
    schema = """create table member (id int primary key); alter extension plpgsql add table member;
        create table sharded (id int primary key);
        create function citus_truncate_trigger() returns trigger language plpgsql as $$ begin return null; end $$;
        create trigger truncate_trigger after truncate on sharded execute function citus_truncate_trigger()"""
    move_of(scene, schema).fails("assess", says="extension are not moved\n  found:  public.member\n.*Citus.*public.sharded")


@case()
def the_target_takes_no_clients_before_the_cutover(scene: Scene) -> None:
    """A client that lists both servers tries it whenever the source is paused or down, and would get keys that are in use."""
    move = move_of(scene, LEDGER)
    move.run("start")
    with suppress(psycopg.OperationalError), move.target.connect(target_session_attrs="read-write"):
        raise Failure("the target accepts a client that wants to write")
    for statement in ("select nextval('entries_id_seq')", "drop table entries"):
        move.target.refuses(statement, "25006")
