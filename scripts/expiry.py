"""Rows that expire and the jobs of pg_cron: from several routers, in several regions, in restores and clones, and with a cell killed."""

import subprocess
import sys
from collections.abc import Callable
from typing import Any

import psycopg

from cluster import Client, Cluster, Failure, connect, until, work_folder

OFTEN = "ttl_job_cron = '@every 1 s'"
BY_ENDS = f"ttl_expiration_expression = 'ends', {OFTEN}"
PAST, FUTURE = "now() - interval '1 hour'", "now() + interval '1 hour'"
STATUS = "meridian_catalog.row_expiry"
# A job that notes the router at which it runs.
TICK = "insert into ticks values (current_user, gateway_region())"


class Database:
    """A new database, with a session at the first cell."""

    def __init__(self, cluster: Cluster, name: str, options: str = "") -> None:
        cluster.ask(f"create database {name} {options}")
        self.cluster, self.name, self.client = cluster, name, connect(cluster.url(1, name))

    def session(self, cell: int) -> Client:
        return connect(self.cluster.url(cell, self.name))

    def run(self, statements: str) -> None:
        self.client.execute(statements)

    def expect(self, query: str, *rows: tuple[Any, ...]) -> None:
        if (found := self.client.execute(query).fetchall()) != list(rows):
            raise Failure(f"{query}\n{found} instead of {rows}")

    def wait_for(self, query: str, *rows: tuple[Any, ...]) -> None:
        try:
            until(query, lambda: self.cluster.ask(query, self.name) == list(rows), 90)
        except Failure as failure:
            found = [self.cluster.ask(asked, self.name) for asked in (query, f"table {STATUS}")]
            raise Failure(f"{failure}\n{found}") from None

    def refuses(self, statement: str, code: str) -> None:
        try:
            self.run(statement)
        except psycopg.Error as error:
            if error.sqlstate != code:
                raise
        else:
            raise Failure(f"{statement} is accepted")

    def await_pass(self, table: str) -> None:
        """Waits for a pass that begins after this call."""
        for _ in range(2):
            now = self.cluster.value("select now()", self.name)
            self.wait_for(f"select bool_and(last_pass > '{now}') from {STATUS} where table_name = '{table}'", (True,))


def options(cluster: Cluster) -> None:
    db = Database(cluster, "options")
    db.run("create table t (id int primary key, seen timestamptz, note text)")
    db.run("create function late(timestamptz) returns timestamptz return $1")
    for option, code in [
        ("ttl_expiration_expression = 'missing'", "42703"),
        ("ttl_expiration_expression = 'note'", "42804"),
        ("ttl_expiration_expression = 'seen) or (true'", "42601"),
        ("ttl_expiration_expression = 'late(seen)'", "0A000"),
        ("ttl_expiration_expression = '(t).seen'", "0A000"),
        ("ttl_expiration_expression = 'clock_timestamp()'", "0A000"),
        ("ttl_expiration_expression = '(select now())'", "0A000"),
        ("ttl_expire_after = 'soon'", "22023"),
        ("ttl_expire_after = '-1 day'", "22023"),
        ("ttl_expire_after = 30", "22023"),
        ("ttl_expire_after = '1 day', ttl_job_cron = 'often'", "22023"),
        ("ttl_expire_after = '1 day', ttl_delete_batch_size = -1", "22023"),
    ]:
        db.refuses(f"alter table t set ({option})", code)
    db.refuses(f"create table p (ends timestamptz) partition by range (ends) with ({BY_ENDS})", "0A000")
    db.refuses(f"create temporary table p (ends timestamptz) with ({BY_ENDS})", "0A000")

    stored = "select reloptions from pg_class where relname = 't'"
    db.run("alter table t set (fillfactor = 70, ttl_expiration_expression = 't.seen + interval ''1 day''')")
    db.run('alter table t rename seen to "Last seen"')
    db.expect(stored, (["fillfactor=70", "ttl=on", "ttl_expiration_expression=\"Last seen\" + interval '1 day'"],))
    db.run("set meridian.plain_dump = on")
    db.expect(stored, (["fillfactor=70"],))
    db.run("reset meridian.plain_dump")
    db.refuses('alter table t alter "Last seen" type boolean using true', "42883")
    db.refuses('alter table t drop "Last seen"', "2BP01")
    db.run('alter table t drop "Last seen" cascade')
    db.expect(stored, (["fillfactor=70"],))

    db.run("insert into t values (1), (2), (3), (4); alter table t set (ttl_expire_after = '1 day')")
    db.run(f"update t set crdb_internal_expiration = {FUTURE}")
    db.run("create role editor; grant select (id), update (note, crdb_internal_expiration) on t to editor")
    db.run("set role editor; update t set note = 'a' where id = 1; reset role")
    db.run("insert into t values (2), (5) on conflict (id) do update set note = 'b'")
    db.run("merge into t using (values (3)) s (id) on t.id = s.id when matched then update set note = 'c'")
    db.expect("select id from t where crdb_internal_expiration < now() + interval '2 hours'", (4,))
    db.run("drop owned by editor")

    db.run("create table parent (id int primary key); insert into parent values (0), (1), (2), (3)")
    for key, action in enumerate(("cascade", "set null", "set default"), 1):
        db.run(f"""
            create table child (id int default 0 references parent on update {action}) with (ttl_expire_after = '1 day');
            insert into child (id, crdb_internal_expiration) values ({key}, {FUTURE}), (0, {FUTURE});
            update parent set id = -id where id = {key}
        """)
        db.expect("select count(*) from child where crdb_internal_expiration > now() + interval '2 hours'", (1,))
        db.run("drop table child")

    [(_, definition)] = db.client.execute("show create table t").fetchall()
    db.run(f"drop table t; {definition}")
    db.expect("show create table t", ("t", definition))
    db.run("alter table t reset (ttl)")
    db.refuses("select crdb_internal_expiration from t", "42703")
    db.run("create table copied with (ttl_expire_after = '1 day') as select 1 as id")
    db.expect("select id, crdb_internal_expiration > now() from copied", (1, True))


def kinds_of_key(cluster: Cluster) -> None:
    """Each table has several pages of expired rows between rows that stay."""
    db = Database(cluster, "kinds")
    db.run("create extension citext; create schema apart; create extension ltree schema apart")
    tables = {
        "keyless": ("", ""),
        "mixed": (", primary key (b desc, a)", ""),
        "hashed": (", primary key (a) using hash", ""),
        "collated": (", primary key (b)", ""),
        "caseless": (", primary key (c)", ""),
        "labelled": (", d apart.ltree generated always as (a::text::apart.ltree) stored primary key", ""),
        "indexed": (", primary key (a)", "create index on indexed (ends)"),
        "tied": (", primary key (a)", "create index on tied (ends); update tied set ends = '2020-01-01' where a % 2 = 0"),
    }
    for name, (key, more) in tables.items():
        db.run(f'create table {name} (a int, b text collate "en-x-icu", c citext, ends timestamptz {key})')
        word = "chr(65 + n % 26 + n % 3 % 2 * 32) || '''' || n"
        ends = "now() + interval '1 hour' * case n % 2 when 0 then -n - 800 else n end"
        db.run(f"insert into {name} select n, {word}, {word}, {ends} from generate_series(1, 60) n; {more}")
        expression = "ttl_expiration_expression = 'ends + interval ''1 month'' -- comment'"
        db.run(f"alter table {name} set ({expression}, {OFTEN}, ttl_select_batch_size = 7, ttl_delete_batch_size = 3)")

    db.wait_for(f"select count(*) from {STATUS} where last_pass is not null and rows_deleted = 30", (len(tables),))
    for name in tables:
        db.expect(f"select count(*), min(a % 2) from {name}", (30, 1))
    db.client.close()
    cluster.ask("drop database kinds with (force)")


def stale_statistics(cluster: Cluster) -> None:
    """The statistics say that no row has expired, which makes the index look cheap for each batch and each page."""
    db, rows = Database(cluster, "stale"), 3000
    db.run("create table t (id int primary key, ends timestamptz) with (autovacuum_enabled = false); create index on t (ends)")
    db.run(f"insert into t select n, {FUTURE} + n * interval '1 s' from generate_series(1, {rows}) n")
    db.run("analyze t")
    db.run(f"update t set ends = {PAST}")

    before = cluster.counter("meridian_cell_versions_scanned_total")
    db.run(f"alter table t set ({BY_ENDS}, ttl_select_batch_size = 30, ttl_delete_batch_size = 30)")
    db.wait_for(f"select rows_deleted from {STATUS}", (rows,))
    scanned = cluster.counter("meridian_cell_versions_scanned_total") - before
    if scanned > 40 * rows:
        raise Failure(f"the cost of a pass is not linear\n{scanned} versions were scanned for {rows} rows")
    db.run("drop table t")


def obstacles(cluster: Cluster) -> None:
    db = Database(cluster, "obstacles")
    db.run(f"""
        create role keeper; grant create on schema public to keeper; set role keeper;
        create table t (id int primary key, ends timestamptz);
        create table child (id int references t on delete cascade);
        create table anchor (id int references t);
        create table deletions (id int, who text);
        create function note() returns trigger language plpgsql as $$ begin
            if old.id = 4 then raise 'secret %', old.id; end if;
            insert into deletions values (old.id, current_user);
            return old;
        end $$;
        create trigger note before delete on t for each row execute function note();
        insert into t select n, {PAST} from generate_series(1, 20) n;
        insert into t values (21, null), (22, {FUTURE});
        insert into child values (1); insert into anchor values (2);
    """)

    # Every pass finds row 3 expired, until another router commits its renewal.
    with db.session(2) as other, other.transaction():
        other.execute("select from t where id = 3 for update")
        db.run(f"alter table t set ({BY_ENDS})")
        db.wait_for(f"select rows_deleted, error like '%SET search_path' from {STATUS}", (0, True))
        db.run("alter function note set search_path = public")
        db.wait_for(f"select rows_deleted, rows_left, oldest_row_seconds >= 3600 from {STATUS}", (17, 3, True))
        other.execute(f"update t set ends = {FUTURE} where id = 3")
    db.wait_for(f"select rows_left, error like '%P0001%' and error not like '%secret%' from {STATUS}", (2, True))
    db.expect("select array_agg(id order by id) from t", ([2, 3, 4, 21, 22],))
    db.expect("select who, count(*), (select count(*) from child) from deletions group by who", ("keeper", 17, 0))

    def oldest() -> list[float]:
        return cluster.metric("meridian_expiry_oldest_row_seconds", lambda labels: labels["database"] == db.name)

    until("every router shows the oldest row", lambda: sum(age >= 3600 for age in oldest()) == len(cluster.cells))
    db.run("drop table anchor; drop trigger note on t")
    until("no row is left", lambda: oldest() == [0] * len(cluster.cells))

    db.run("alter table t enable row level security, force row level security")
    db.wait_for(f"select state, error like '%row-level security%' from {STATUS}", ("failing", True))
    db.run("drop table t cascade")
    until("the metric is gone", lambda: not oldest())


def failing_expression(cluster: Cluster) -> None:
    db = Database(cluster, "failing")
    db.run("create table t (id int primary key, ends text)")
    db.run("insert into t select n, (array['2020-01-01', '2999-01-01'])[n % 2 + 1] from generate_series(1, 20) n")
    db.run("update t set ends = 'secret' where id = 4")
    db.run(f"alter table t set (ttl_expiration_expression = 'ends::timestamptz', {OFTEN}, ttl_select_batch_size = 7)")
    status = f"select rows_deleted, rows_left, error like '%22007%' and error not like '%secret%' from {STATUS}"
    db.wait_for(status, (9, 1, True))
    db.expect("select count(*) from t", (11,))
    db.run("drop table t")


def renewal_during_a_pass(cluster: Cluster) -> None:
    """A slow pass has read all keys before the rows are renewed, or the table is paused."""
    db = Database(cluster, "renewal")
    for name in ("renewed", "paused"):
        db.run(f"create table {name} (id int primary key, ends timestamptz)")
        db.run(f"insert into {name} select n, {PAST} from generate_series(1, 400) n")
        db.run(f"alter table {name} set ({BY_ENDS}, ttl_delete_batch_size = 10, ttl_delete_rate_limit = 20)")
    db.wait_for("select (select count(*) from renewed) < 400 and (select count(*) from paused) < 400", (True,))

    db.run("alter table paused set (ttl_pause)")
    kept = cluster.value("select count(*) from paused", db.name)
    renewed = len(cluster.ask(f"update renewed set ends = {FUTURE} returning id", db.name))
    db.await_pass("renewed")
    db.expect("select count(*), count(*) > 0 from renewed", (renewed, True))
    db.expect("select count(*), count(*) > 0 from paused", (kept, True))

    db.run("alter table paused reset (ttl_pause, ttl_delete_rate_limit)")
    db.wait_for("select count(*) from paused", (0,))
    db.run("drop table renewed, paused")


def cron_jobs(cluster: Cluster) -> None:
    db = Database(cluster, "jobs")
    db.run("create role clerk login; create role bypasser login bypassrls; grant create on database jobs to clerk")
    db.refuses("set role clerk; create extension pg_cron", "42501")
    db.run("begin; create extension pg_cron; rollback; create extension pg_cron; create extension if not exists pg_cron")
    db.run("create table ticks (who text, region text); grant insert on ticks to clerk; create schema own")
    db.run("grant usage on schema cron to clerk, bypasser; alter role clerk set search_path = own, public")
    db.expect("select cron.schedule('fails', '1 second', 'select 1 / 0')", (1,))
    db.expect("select cron.schedule('fails', '1 second', 'select ''one''::int')", (1,))
    db.run("select cron.schedule_in_database('away', '1 second', 'create table if not exists visited ()', 'app')")
    for schedule in ("60 seconds", "* * * *", "@reboot"):
        db.refuses(f"select cron.schedule('{schedule}', 'select')", "22023")

    db.run("set role bypasser")
    db.refuses("insert into cron.job (schedule, command, username) values ('@daily', 'select', 'root')", "42501")
    db.refuses("update cron.job set command = 'select'", "42501")
    db.run("set role clerk")
    db.refuses("select cron.unschedule(1)", "42704")
    db.refuses("select cron.schedule_in_database('a', '@daily', 'select', 'app')", "42501")
    db.refuses("insert into cron.job (schedule, command, database) values ('@daily', 'select', 'app')", "42501")
    command = "insert into ticks values (current_user, current_setting(''search_path''))"
    db.run(f"select cron.schedule('tick', '1 second', '{command}')")
    db.expect("select jobname from cron.job", ("tick",))
    db.run("reset role")

    ended = "select distinct username, status, return_message from cron.job_run_details where end_time is not null"
    failure = 'ERROR:  invalid input syntax for type integer: "one"'
    db.wait_for(
        f"{ended} order by 1, 2", ("clerk", "succeeded", "1 row"), ("root", "failed", failure), ("root", "succeeded", "0 rows")
    )
    db.expect("select distinct who, region from ticks", ("clerk", "own, public"))
    cluster.ask("table visited")

    db.run("select cron.unschedule('away'), cron.alter_job(1, active := false); alter role clerk nologin")
    newest = "select return_message from cron.job_run_details order by runid desc limit 1"
    db.wait_for(newest, ('ERROR:  role "clerk" is not permitted to log in',))
    db.expect("select cardinality(extconfig) from pg_extension where extname = 'pg_cron'", (4,))
    db.run("drop extension pg_cron")
    db.expect("select to_regnamespace('cron')", (None,))


def foreign_code(cluster: Cluster) -> None:
    """The scheduler's sessions of root run no code of another role, and ignore stored settings."""
    db = Database(cluster, "foreign_code")
    db.run("""
        create extension pg_cron; create role guest login; create table calls (who text);
        create table t (id varchar primary key, ends timestamp); create table child (id varchar references t);
        create function compare() returns trigger language plpgsql as 'begin perform old.id = old.id; return old; end';
        create trigger compare before delete on t for each row execute function compare();
        grant all on schema public, cron to guest; grant all on all tables in schema public, cron to guest;
        create schema "$extensions" authorization guest; set role guest;
        create function same(varchar, varchar) returns boolean language plpgsql as $$ begin
            insert into public.calls values (current_user);
            return true;
        end $$;
        create operator = (leftarg = varchar, rightarg = varchar, function = same);
        create operator "$extensions".= (leftarg = varchar, rightarg = varchar, function = same);
        create type day as enum ('2020-01-01');
        create function note() returns trigger language plpgsql as $$ begin
            insert into public.calls values (current_user);
            return new;
        end $$;
        create trigger note before insert on cron.job_run_details for each row execute function note();
        select cron.schedule('1 second', 'select');
        reset role;
        create table by_cast (id day primary key) with (ttl_expiration_expression = 'id::text::date', ttl_pause);
        insert into by_cast values ('2020-01-01'); set role guest;
        create function as_text(day) returns text language plpgsql as $$ begin
            insert into public.calls values (current_user);
            return '2020-01-01';
        end $$;
        create cast (day as text) with function as_text as implicit;
        reset role;
    """)
    db.run(f"insert into t values ('old', ({PAST}) at time zone 'UTC'), ('new', ({FUTURE}) at time zone 'UTC')")
    for setting in ("timezone = 'Asia/Tokyo'", "search_path = public, pg_catalog", "default_transaction_read_only = on"):
        db.run(f"alter database {db.name} set {setting}")
    db.run(f"alter table t set ({BY_ENDS}); alter table by_cast set ({OFTEN}, ttl_pause = false)")
    db.wait_for(f"select rows_deleted, error from {STATUS}", (1, None), (1, None))
    db.wait_for("select distinct status from cron.job_run_details where end_time is not null", ("succeeded",))
    db.expect("select id, (select count(*) from calls) from t", ("new", 0))

    db.run("; ".join(f"alter table cron.{name} owner to guest" for name in ("job", "job_run_details", "runid_seq")))
    db.run("update cron.job set username = 'root'")
    newest = "select return_message from cron.job_run_details order by runid desc limit 1"
    db.wait_for(newest, ('ERROR:  the owner of cron.job cannot act as role "root"',))
    db.wait_for("select usename from pg_stat_activity where backend_type = 'pg_cron launcher' group by 1", ("guest",))
    db.client.close()
    cluster.ask(f"drop database {db.name} with (force)")


def copies(cluster: Cluster) -> None:
    db = Database(cluster, "original")
    db.run(f"create table t (ends timestamptz) with ({BY_ENDS}); create table ticks (who text, region text)")
    db.run(f"create extension pg_cron; select cron.schedule('1 second', '{TICK}')")
    (cluster.home / "site").mkdir()
    cluster.ask(f"create backup location site at 'file://{cluster.home}/site'")
    cluster.ask("backup database original into location site")
    cluster.ask("restore database original from location site with new_db_name = 'restored'")
    names = ["restored", Database(cluster, "cloned", "template original").name]

    for name in names:
        cluster.ask(f"insert into t values ({PAST}); delete from cron.job_run_details", name)
    db.await_pass("t")
    ticks = cluster.value("select count(*) from ticks", db.name)
    db.wait_for(f"select count(*) > {ticks} + 2 from ticks", (True,))
    db.run("drop extension pg_cron; drop table t")

    counts = "select (select count(*) from t), (select count(*) > 0 from cron.job_run_details)"
    for name in names:
        if cluster.ask(f"{counts}, state from {STATUS}", name) != [(1, False, "paused")]:
            raise Failure(f"{name} is not paused")
        cluster.ask(f"alter table t reset (ttl_pause); alter database {name} reset cron.launch_active_jobs", name)
    until("the copies resume", lambda: all(cluster.ask(counts, name) == [(0, True)] for name in names))

    cluster.ask("alter database restored rename to renamed")
    if cluster.value("show cron.launch_active_jobs", "renamed") != "off":
        raise Failure("the jobs of a renamed database are not paused")
    for name in ("renamed", "cloned"):
        cluster.ask(f"drop database {name} with (force)")


def loaded_dumps(cluster: Cluster) -> None:
    """A job stays active only in a database of the name that it has in the dump."""
    db = Database(cluster, "production")
    db.run("create extension pg_cron; select cron.schedule('own', '@yearly', 'select')")
    db.run("set check_function_bodies = off; select cron.schedule_in_database('other', '@yearly', 'select', 'app')")
    jobs = "select jobname, active from cron.job order by jobid"
    db.expect(jobs, ("own", True), ("other", True))
    dumps = [subprocess.check_output(["pg_dump", *form, cluster.url(1, db.name)]) for form in ([], ["--inserts"])]
    db.client.close()
    cluster.ask("drop database production with (force)")

    # The second database has the extension already, with a trigger that accepts every row.
    lenient = "create or replace function cron.check_job() returns trigger language plpgsql as 'begin return new; end'"
    for name, dump, before in [
        ("staging", dumps[0], "select"),
        ("upgraded", dumps[1], f"create extension pg_cron; {lenient}"),
        ("production", dumps[0], "select"),
    ]:
        copy = Database(cluster, name)
        copy.run(before)
        load = ["psql", "-Xq", "--set=ON_ERROR_STOP=1", cluster.url(1, name)]
        subprocess.run(load, input=dump, capture_output=True, check=True)
        copy.expect(jobs, ("own", name == "production"), ("other", False))
        copy.client.close()
        cluster.ask(f"drop database {name} with (force)")


def killed_cell(cluster: Cluster) -> None:
    """The router that runs a pass and the launcher dies. Another finishes the pass, and no turn runs twice."""
    db = Database(cluster, "killed")
    db.run("create table t (id int primary key, ends timestamptz); create table ticks (who text, region text)")
    db.run(f"insert into t select n, case when n % 2 = 0 then {PAST} end from generate_series(1, 600) n")
    [(begun,)] = db.client.execute("select now()").fetchall()
    db.run(f"create extension pg_cron; select cron.schedule('2 seconds', '{TICK}')")
    db.run(f"alter table t set ({BY_ENDS}, ttl_delete_batch_size = 10, ttl_delete_rate_limit = 20)")
    db.wait_for("select count(*) < 600 and exists (table ticks) from t", (True,))

    # Only the scheduler's sessions are left.
    db.client.close()
    cluster.kill(max(cluster.cells, key=lambda cell: cluster.counter("meridian_sql_connections", cells=[cell])))
    ticks = cluster.value("select count(*) from ticks", db.name)
    db.wait_for("select count(*), min(id % 2) from t", (300, 1))
    db.wait_for(f"select count(*) > {ticks} + 1 from ticks", (True,))
    db.wait_for(f"select count(*) <= extract(epoch from now() - '{begun}') / 2 from ticks", (True,))
    cluster.start()

    cluster.ask("drop database killed with (force)")


def regions(cluster: Cluster) -> None:
    db = Database(cluster, "spread", "primary region us regions eu placement restricted")
    db.run("""
        create table t (id int, ends timestamptz, home text default gateway_region()) locality regional by row;
        create table everywhere (ends timestamptz) locality global;
        create table ticks (who text, region text);
        create function at_home() returns trigger language plpgsql as $$ begin
            if gateway_region() <> old.home then raise 'abroad'; end if;
            return old;
        end $$;
        create trigger at_home before delete on t for each row execute function at_home();
        create table whole (ends timestamptz, home text default gateway_region()) locality regional by table in eu;
        create trigger at_home before delete on whole for each row execute function at_home();
    """)
    for cell in (1, 4):
        with db.session(cell) as client:
            client.execute(f"insert into t values ({cell}1, {PAST}), ({cell}2, {PAST}), ({cell}3, {FUTURE})")
    db.run(f"insert into everywhere values ({PAST}); alter table t set ({BY_ENDS}); alter table everywhere set ({BY_ENDS})")
    with db.session(1) as client:
        client.execute(f"insert into whole values ({PAST}); alter table whole set ({BY_ENDS})")
    deleted = f"select region, rows_deleted, error from {STATUS} order by 1, 2"
    db.wait_for(deleted, ("eu", 1, None), ("eu", 2, None), ("us", 2, None), (None, 1, None))

    # The same error is recorded in its own region, and withheld from a database that has replicas everywhere.
    failing = "select ''sec''::text::int"
    db.run(f"create extension pg_cron; select cron.schedule('1 second', '{TICK}'), cron.schedule('1 second', '{failing}')")
    cluster.ask(f"create extension pg_cron; select cron.schedule_in_database('a', '1 second', '{failing}', 'spread')")
    quoted = "select distinct return_message like '%\"sec\"%' from cron.job_run_details where status = 'failed'"
    db.wait_for(quoted, (True,))
    db.wait_for("select distinct region from ticks", ("us",))
    until("the message is withheld", lambda: cluster.ask(quoted) == [(False,)])


Scenario = Callable[[Cluster], None]
LAYOUTS: dict[tuple[str, ...], list[Scenario]] = {
    ("local",) * 3: [
        options,
        kinds_of_key,
        stale_statistics,
        obstacles,
        failing_expression,
        renewal_during_a_pass,
        cron_jobs,
        foreign_code,
        copies,
        loaded_dumps,
        killed_cell,
    ],
    ("eu",) * 3 + ("us",) * 3: [regions],
}


def main() -> None:
    known = [scenario.__name__ for scenarios in LAYOUTS.values() for scenario in scenarios]
    wanted = sys.argv[1:] or known
    if unknown := set(wanted) - set(known):
        sys.exit(f"unknown scenarios: {', '.join(unknown)}; choose among {', '.join(known)}")

    for layout, scenarios in LAYOUTS.items():
        if chosen := [scenario for scenario in scenarios if scenario.__name__ in wanted]:
            with work_folder() as work, Cluster(work, layout) as cluster:
                for scenario in chosen:
                    scenario(cluster)
                    print(f"ok: {scenario.__name__}")
                cluster.check_health()


if __name__ == "__main__":
    main()
