"""A subscription copies and applies exactly the source's rows, whatever fails, and stops where it cannot."""

import os
import re
import signal
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from threading import Event

from cluster import BINARY, Failure, until

from . import apply_load as load
from .harness import Database, Scene, case, equal, same_rows
from .migration_tools import Move, proxy, running

STATE = "select state from meridian_catalog.subscriptions"
ERROR = "select error from meridian_catalog.subscriptions"
WORKERS = "from pg_stat_activity where backend_type = 'logical replication worker' and datname = current_database()"


class Pair:
    """Two databases with the same schema."""

    def __init__(self, source: Database, target: Database, schema: str) -> None:
        self.source, self.target = source, target
        source.run(schema)
        target.run(schema)

    def subscribe(self, publication: str = "for all tables", names: str = "p") -> None:
        self.source.run(f"create publication p {publication}")
        self.target.run(f"create subscription s connection '{self.source.conninfo}' publication {names}")

    def alter(self, action: str) -> None:
        self.target.run(f"alter subscription s {action}")

    def agree(self, *tables: str) -> None:
        catch_up(self.source, self.target)
        same_rows(self.source, self.target, *tables, seconds=0)

    def stops(self, regex: str) -> str:
        self.target.wait_for(STATE, "failed")
        if not re.search(regex, error := str(self.target.value(ERROR))):
            raise Failure(f"the error does not match {regex}\n{error}")
        return error

    def skip(self, regex: str) -> None:
        """Follows the error's advice."""
        self.alter(re.findall(r"SKIP \(.*?\)", self.stops(regex))[0])


def catch_up(source: Database, target: Database) -> None:
    """Waits until all that the source has committed is applied."""
    with source.connect() as client:
        # An asynchronous commit reaches the log only with a later synchronous one.
        client.execute("set synchronous_commit = on")
        client.execute(f"comment on database {source.name} is 'flushed'")
        [(end,)] = client.execute("select pg_current_wal_lsn()")
    has_ended = f"state = 'failed' or state = 'streaming' and applied_lsn >= '{end}'"
    target.wait_for(f"select bool_and({has_ended}) from meridian_catalog.subscriptions", seconds=200)
    equal("the subscription's error", target.value(f"{ERROR} where state = 'failed'"), None)


@contextmanager
def uncommitted(database: Database, sql: str) -> Iterator[Callable[[], None]]:
    """Keeps a transaction open, and yields the function that rolls it back early."""
    with closing(database.connect()) as client:
        client.execute(f"begin read write; set local session_replication_role = replica; {sql}")
        yield client.close


def random_changes_arrive(scene: Scene, source: Database, publication: str, rounds: int) -> None:
    pair = Pair(source, scene.meridian(), load.SCHEMA)
    for setting in load.ODD_FORMATS:
        source.run(f"alter database {source.name} set {setting}")
    source.run(load.FIRST_ROWS)
    load.write(source, scene.random, 40)
    pair.subscribe(publication)
    # The first round overlaps the copy.
    for _ in range(1 + rounds):
        load.write(source, scene.random, 30)
        pair.agree(*load.TABLES)


@case(short=True, versions=(15, 18))
def all_types_are_copied_and_applied(scene: Scene) -> None:
    """Random transactions over all types, large values, partitions, changed keys and swapped unique values."""
    random_changes_arrive(scene, scene.postgres(), "for all tables", 1 if scene.short else 5)


@case()
def partitions_arrive_by_their_root(scene: Scene) -> None:
    """The same under publish_via_partition_root."""
    random_changes_arrive(scene, scene.postgres(), "for all tables with (publish_via_partition_root)", 5)


@case()
def meridian_is_a_source_too(scene: Scene) -> None:
    """The same from another database of Meridian."""
    random_changes_arrive(scene, scene.meridian(), "for all tables", 3)


def kill_during_copy(move: Move) -> None:
    """Kills each side when a part of the accounts has committed. Locked keys keep the copy from finishing first."""
    source, target = move.source, move.target
    for victim in (target, source):
        # A slot, and so the copy, waits for this transaction.
        with uncommitted(source, "select txid_current()") as let_copy_begin:
            target.start()
            process = move.scene.spawn(BINARY, "migrate", "start", env=move.env)
            source.wait_for("select bool_or(confirmed_flush_lsn is null) from pg_replication_slots", seconds=120)
            target.wait_for("select count(*) from pgbench_accounts", 0)
            with uncommitted(target, "insert into pgbench_accounts (aid) values (60000), (100000), (140000)"):
                let_copy_begin()
                target.wait_for("select exists (select from pgbench_accounts where aid = 1)", seconds=120)
                equal("the state before the kill", target.value(STATE), "copying")
                victim.kill()
                process.end()
    source.start()


@case(versions=(15, 18))
def both_sides_are_killed_under_load(scene: Scene) -> None:
    """Under pgbench and random transactions, during the copy and the stream. Then verify finds only a planted row."""
    # A synchronized scan would begin the second copy where the first was killed, and meet the locked keys before the first row.
    source, target = scene.postgres("synchronize_seqscans=off"), scene.meridian(private=True)
    move = Move(scene, source, target)
    move.match_version()
    scene.run("pgbench", "--initialize", "--scale=3", source.url)
    source.run(f"{load.SCHEMA} {load.FIRST_ROWS} alter table pgbench_history replica identity full")
    load.write(source, scene.random, 100)

    def pgbench(stop: Event) -> None:
        while not stop.wait(0.1):
            scene.run("pgbench", "--no-vacuum", "--client=2", "--rate=200", "--time=2", source.url, status=None)

    with running(pgbench, partial(load.keep_writing, source, scene.random, "truncate")):
        kill_during_copy(move)
        move.run("start")
        for victim in (source, target) * (1 if scene.version > 15 else 2):
            applied = target.value("select count(*) from pgbench_history") + scene.random.randrange(100, 500)
            target.wait_for(f"select count(*) > {applied} from pgbench_history", seconds=120)
            torn = "select (select sum(bbalance) from pgbench_branches) - (select sum(delta) from pgbench_history)"
            equal("the balance of whole transactions", target.value(torn), 0)
            victim.kill()
            victim.start()

    # PostgreSQL's TRUNCATE would also empty the snapshot of verify.
    with running(pgbench, partial(load.keep_writing, source, scene.random, "delete from")):
        move.run("verify", says="tables are equal")

    catch_up(source, target)
    same_rows(source, target, *load.TABLES, "pgbench_history", seconds=0)
    planted = "update pgbench_tellers set tbalance = tbalance + 1 where tid = 17"
    target.run(f"begin read write; set local session_replication_role = replica; {planted}; commit")
    move.fails("verify", says=r"pgbench_tellers\S*: differs.*17")


@case(short=True, versions=(15, 18))
def a_conflict_stops_at_its_transaction(scene: Scene) -> None:
    """Earlier transactions of the batch commit, the error quotes no value, and SKIP omits exactly one transaction."""
    pair = Pair(source := scene.postgres(), target := scene.meridian(), "create table t (id int primary key, label text)")
    target.run("alter table t alter label type varchar(5)")
    pair.subscribe()
    pair.agree("t")

    pair.alter("disable")
    target.run("insert into t values (7070707, 'local')")
    with source.connect() as client:
        for key in range(1, 41):
            client.execute(f"insert into t values ({key}, 'a')" + (", (7070707, 'b')" if key == 30 else ""))
    pair.alter("enable")
    error = pair.stops(r'transaction at \w+/\w+ to table "public"."t": duplicate key')
    equal("the rows before the conflict", target.value("select count(*) from t where label = 'a'"), 29)
    pair.skip("duplicate key")
    target.wait_for("select count(*) from t where label = 'a'", 39)

    source.run("update t set label = 'confidential' where id < 3")
    error += pair.stops("22001")
    equal("values in errors and logs", re.findall("7070707|confidential", error + target.log()), [])
    pair.skip("22001")
    source.run("update t set label = 'c' where id >= 29")
    pair.skip("has updated does not exist")
    source.run("delete from t")
    pair.stops("has deleted does not exist")
    target.run("insert into t values (30)")
    pair.alter("enable")
    pair.agree("t")


@case(versions=(15, 18))
def a_schema_change_stops_with_its_remedy(scene: Scene) -> None:
    """Added, renamed, retyped, dropped and replaced columns, and new, renamed and recreated tables, and a dropped publication."""
    schema = "create table t (id serial primary key, price numeric(6, 2) default 1.2345, spare int)"
    pair = Pair(source := scene.postgres(), target := scene.meridian(), schema)
    pair.subscribe()
    pair.agree("t")

    for change, error in [
        ("add note text default 'n'", '"note", which does not exist here'),
        ("rename note to remark", '"remark", which does not exist here'),
        ("alter price type numeric(8, 4)", 'changed the type of column "price"'),
        ("drop remark", 'no longer publishes column "remark"'),
    ]:
        source.run("insert into t default values")
        source.run(f"alter table t {change}; insert into t default values")
        pair.stops(rf'transaction at \w+/\w+ to table "public"."t".*{error}.*ENABLE')
        target.run(f"alter table t {change}")
        pair.alter("enable")
        pair.agree("t")

    for change in [
        "rename price to other; alter table t add price numeric(8, 4); alter table t drop other",
        "drop spare; alter table t add spare int",
    ]:
        source.run(f"alter table t {change}; insert into t default values")
        pair.stops("given the name of one column to another.*ENABLE")
        target.run(f"alter table t {change}")
        pair.alter("enable")
        pair.agree("t")

    # No definition here fits both halves of this transaction.
    source.run("insert into t default values; alter table t drop spare; insert into t default values")
    pair.stops("no longer publishes.*REFRESH")
    pair.alter("refresh publication")
    pair.agree("(select id, price from t)")

    source.run("create table u (id int primary key); insert into u values (1)")
    pair.stops('"u": the table does not exist here')
    target.run("create table u (id int primary key)")
    pair.alter("enable")
    pair.stops("not yet part of the subscription.*REFRESH")
    pair.alter("refresh publication")
    pair.agree("u")

    for change, error, remedy in [
        ("alter table u rename to v", "does not exist here", "alter table u rename to v"),
        ("drop table v; create table v (id int primary key)", "replaced the table", "truncate v"),
    ]:
        source.run(f"{change}; insert into v values (2)")
        pair.stops(error)
        target.run(remedy)
        pair.alter("refresh publication")
        pair.agree("v")

    source.run("drop publication p; insert into v values (3)")
    pair.stops('publication "p"')


@case()
def a_refresh_accepts_only_a_reported_difference(scene: Scene) -> None:
    """The refresh for a new table does not hide that the source has replaced another."""
    pair = Pair(source := scene.postgres(), target := scene.meridian(), "create table t (id int primary key)")
    source.run("insert into t values (1)")
    pair.subscribe()
    pair.agree("t")

    new_table = "create table u (id int primary key)"
    source.run(f"{new_table}; insert into u values (1)")
    source.run("drop table t; create table t (id int primary key); insert into t values (2)")
    pair.stops('"u": the table does not exist here')
    target.run(new_table)
    pair.alter("refresh publication")
    pair.stops('"t": the source has replaced the table')
    target.run("truncate t")
    pair.alter("refresh publication")
    pair.agree("t", "u")


@case()
def an_incomplete_key_changes_no_wrong_row(scene: Scene) -> None:
    """PostgreSQL 15 omits the key's generated column, so two rows have the same key in the stream."""
    schema = "create table t (id int, tag text, folded text generated always as (lower(tag)) stored, primary key (id, folded))"
    pair = Pair(source := scene.postgres(), scene.meridian(), schema)
    source.run("insert into t values (1, 'Old')")
    pair.subscribe()
    pair.agree("t")
    source.run("insert into t values (1, 'New'); delete from t where tag = 'Old'")
    pair.stops("several rows here have the key")


@case()
def deferrable_keys_may_pass_through_duplicates(scene: Scene) -> None:
    """The source shifts a deferrable primary key, and swaps unique values around the update of a large value."""
    schema = """
        create table shifted (id int primary key deferrable, label text);
        alter table shifted replica identity full;
        create table swapped (id int primary key, place int unique deferrable, body text)
    """
    pair = Pair(source := scene.postgres(), scene.meridian(), schema)
    source.run("insert into shifted values (1, 'a'), (2, 'b'), (3, 'c')")
    source.run("insert into swapped values (1, 1, %s), (2, 2, 'short')", scene.random.randbytes(5_000).hex())
    pair.subscribe()
    pair.agree("shifted", "swapped")
    source.run("update shifted set id = id + 1; update swapped set place = 3 - place")
    pair.agree("shifted", "swapped")


@case()
def a_truncation_passes_pending_checks_and_foreign_keys(scene: Scene) -> None:
    """An earlier change of its batch awaits a deferred check, and the stream names partitions but not their referencing root."""
    schema = """
        create table deferred (id int primary key, n int unique deferrable initially deferred);
        create table parent (id int primary key);
        create table child (id int primary key references parent) partition by range (id);
        create table child_all partition of child default
    """
    pair = Pair(source := scene.postgres(), scene.meridian(), schema)
    pair.subscribe()
    pair.agree()
    source.run("insert into deferred values (1, 1); truncate deferred; insert into deferred values (2, 1)")
    pair.agree("deferred")
    source.run("insert into parent values (1); insert into child values (1); truncate parent cascade")
    pair.agree("parent", "child")


@case()
def an_update_truncates_no_value(scene: Scene) -> None:
    """The local length limit is hidden in a nested domain, or in the domain of an array's elements."""
    pair = Pair(source := scene.postgres(), target := scene.meridian(), "create table t (id int primary key)")
    source.run("alter table t add one text, add many text[]; insert into t values (1)")
    target.run("create domain short as varchar(3); create domain code as short; alter table t add one code, add many code[]")
    pair.subscribe()
    pair.agree("t")
    for assignment in ("one = 'abcdef'", "one = 'abc', many = '{abcdef}'"):
        source.run(f"update t set {assignment}")
        pair.skip("22001")
    source.run("update t set many = '{abc}'")
    pair.agree("t")


@case()
def values_are_read_by_input_functions_and_not_by_casts(scene: Scene) -> None:
    """Single changes and batches pass their values differently, and a row without a key is found by them."""
    schema = """
        create type mood as enum ('Low', 'low');
        create function to_mood(text) returns mood immutable language sql as $$ select enum_last(null::public.mood) $$;
        create function to_day(text) returns date immutable language sql as $$ select date '2000-01-01' $$;
        create cast (text as mood) with function to_mood(text) as assignment;
        create cast (text as date) with function to_day(text) as assignment;
        create table t (d date, m mood, ms mood[], v int, primary key (d, m));
        create table keyless (like t); alter table keyless replica identity full"""
    pair = Pair(source := scene.postgres(), scene.meridian(), schema)
    source.run("insert into t select date '2026-03-04' + g, 'Low', '{Low}', g from generate_series(1, 20) g")
    source.run("insert into keyless table t")
    pair.subscribe()
    pair.agree("t", "keyless")
    for condition in ("v = 1", "true"):
        source.run(f"update t set v = -v where {condition}; update keyless set v = -v where {condition}")
        pair.agree("t", "keyless")


@case()
def a_row_without_a_key_is_found_by_its_exact_text(scene: Scene) -> None:
    """The rows differ only in trailing spaces, in their scale, or in being NULL instead of empty."""
    schema = "create table t (word bpchar, n numeric); alter table t replica identity full"
    pair = Pair(source := scene.postgres(), scene.meridian(), schema)
    source.run("insert into t values ('a', 1.0), ('', 1.0), ('a ', 1.0), ('a', 1.00), (null, 1.0)")
    pair.subscribe()
    pair.agree("t")
    for condition in ("octet_length(word) = 2", "scale(n) = 2", "word is null"):
        source.run(f"delete from t where {condition}")
        pair.agree("t")


@case(versions=(15, 18))
def filters_triggers_and_local_rows_are_respected(scene: Scene) -> None:
    """Row filters and column lists of two publications; local columns and rows stay; only replica triggers fire."""
    schema = "create table t (id int primary key, n int, own text default 'default'); create table fired (id int primary key)"
    pair = Pair(source := scene.postgres(), target := scene.meridian(), schema)
    target.run("""
        insert into t values (0, 0, 'local');
        create table log (n serial, entry text);
        create function note() returns trigger language plpgsql as $$ begin
            insert into public.log (entry) select tg_name || ' ' || tg_op || ' ' || n from public.t where id = 1; return null;
        end $$;
        create trigger origin after insert or update or delete on fired for each row execute function note();
        create trigger replica after insert or update or delete on fired for each row execute function note();
        alter table fired enable replica trigger replica
    """)
    source.run("insert into t select i, i, 'hidden' from generate_series(1, 9) i")
    source.run("create publication q for table t (id, n) where (id > 8)")
    pair.subscribe("for table t (id, n) where (id < 3), fired", "p, q")
    pair.agree()

    target.run("update t set own = 'kept' where id = 9")
    source.run("""
        update t set id = 10 where id = 9; delete from t where id = 5; update t set id = 5 where id = 2;
        insert into fired values (1); update t set n = 2 where id = 1; update fired set id = 2;
        update t set n = 3 where id = 1; delete from fired
    """)
    pair.agree("fired")
    equal("the rows", target.run("select * from t order by id"), [(0, 0, "local"), (1, 3, "default"), (10, 9, "kept")])
    entries = target.value("select array_agg(entry order by n) from log")
    equal("the fired triggers", entries, ["replica INSERT 1", "replica UPDATE 2", "replica DELETE 3"])


@case()
def a_failed_copy_discards_only_its_own_rows(scene: Scene) -> None:
    """A referenced table is emptied before the next attempt, and a table with rows of its own is not."""
    schema = "create table t (id int primary key); create table child (id int primary key references t)"
    pair = Pair(source := scene.postgres(), target := scene.meridian(), schema)
    source.run("insert into t select generate_series(1, 10010)")
    target.run("insert into t values (10005)")
    pair.subscribe()
    pair.stops('could not copy table "public"."t": duplicate key')
    pair.alter("enable")
    pair.stops("duplicate key")
    equal("the local rows", target.run("select * from t"), [(10005,)])

    target.run("delete from t")
    with uncommitted(target, "insert into t values (10005)"):
        pair.alter("enable")
        target.wait_for("select exists (select from t where id = 1)")
        pair.alter("disable")
        equal("the rows at DISABLE", target.value("select count(*) from t"), 10000)
    # The waiting piece goes on, and only the fence keeps it from committing.
    target.wait_for(f"select count(*) {WORKERS}", 0)
    equal("the rows of the first piece", target.value("select count(*) from t"), 10000)
    pair.alter("enable")
    pair.agree("t")


@case(versions=(15, 18))
def a_rewrite_after_the_snapshot_loses_no_rows(scene: Scene) -> None:
    """The table then looks empty in the snapshot. The copy starts again, and verify says why it cannot compare."""
    move = Move(scene, source := scene.postgres(), target := scene.meridian())
    move.match_version()
    source.run("create table t (id int primary key, n int); insert into t values (1, 1)")
    cues = [b"p.tablename = 't'"]

    def rewrite_on_cue(query: bytes) -> None:
        if cues and cues[0] in query:
            cues.clear()
            source.run("alter table t alter n type int using n + 0")

    with proxy(source, rewrite_on_cue) as url:
        move.run("start", "--source-connection", url)
        equal("the unused cues and the copied rows", (cues, target.run("select * from t")), ([], [(1, 1)]))
        cues.append(b"ADVANCE TO")
        output = move.intercept(["verify"], lambda _process, _database, query: rewrite_on_cue(query)).output()
        equal(f"verify names the cause in {output}", "rewrote public.t" in output, True)


@case()
def the_slot_is_confirmed_and_a_gap_is_noticed(scene: Scene) -> None:
    """A quiet subscription frees the source's log, a blocked one stays connected, and an advanced slot stops it."""
    source, target = scene.postgres("wal_sender_timeout=5s"), scene.meridian()
    pair = Pair(source, target, "create table t (id int primary key)")
    pair.subscribe("for table t")
    pair.agree("t")
    end = source.value("create table other as select generate_series(1, 10000); select pg_current_wal_insert_lsn()")
    source.wait_for(f"select bool_and(confirmed_flush_lsn >= '{end}') from pg_replication_slots")

    with uncommitted(target, "insert into t values (1)"):
        [(sender, since)] = source.run("insert into t values (1); select pid, now() from pg_stat_replication")
        source.wait_for(f"select reply_time - '{since}' > '7 s' from pg_stat_replication where pid = {sender}")
    pair.agree("t")

    pair.alter("disable")
    source.wait_for("select active from pg_replication_slots", False)
    source.run("set synchronous_commit = on; insert into t values (2)")
    source.run("select pg_replication_slot_advance('s', pg_current_wal_lsn()); insert into t values (3)")
    pair.alter("enable")
    pair.skip("slot no longer has the changes")
    target.wait_for("select array_agg(id order by id) from t", [1, 3])


@case()
def a_large_transaction_stays_atomic(scene: Scene) -> None:
    """It is written in many statements, interrupted, and still seen whole or not at all."""
    pair = Pair(source := scene.postgres(), target := scene.meridian(), "create table t (id int primary key, n int)")
    pair.subscribe()
    pair.agree("t")
    with uncommitted(target, "insert into t values (45000)"):
        source.run("insert into t select generate_series(1, 50000), 0; update t set n = 1; delete from t where id % 2 = 0")
        target.wait_for(f"select bool_or(wait_event_type = 'Lock') {WORKERS}")
        target.run(f"select pg_terminate_backend(pid) {WORKERS}")

    def has_arrived() -> bool:
        seen = target.run("select id, n from t where id in (1, 2, 49999, 50000) order by id")
        equal("the visible rows", seen, [(1, 1), (49999, 1)] if seen else [])
        return bool(seen)

    until("the transaction arrives", has_arrived)
    pair.agree("t")


@case()
def a_slow_batch_reaches_the_position_of_verify(scene: Scene) -> None:
    """The batch outlasts several renewals of the hold. Its table has a replica trigger, and so was copied in one transaction."""
    pair = Pair(source := scene.postgres(), target := scene.meridian(), "create table t (id int primary key)")
    target.run("""
        create function slow() returns trigger language plpgsql as $$ begin perform pg_sleep(3); return null; end $$;
        create trigger slow after delete on t for each row execute function slow();
        alter table t enable replica trigger slow
    """)
    source.run("insert into t select generate_series(1, 50010)")
    pair.subscribe()
    pair.agree("t")

    pair.alter("hold")
    source.run("delete from t where id = 1")
    position = source.value("select lsn from pg_create_logical_replication_slot('mark', 'pgoutput', true)")
    source.run("insert into t values (0)")
    with target.connect(options="-c statement_timeout=60s") as client:
        [(time,)] = client.execute(f"alter subscription s advance to '{position}'")
    equal("the first key at that position", target.value(f"select min(id) from t as of system time '{time}'"), 2)


@case()
def a_worker_that_lost_its_claim_commits_nothing(scene: Scene) -> None:
    """Its cell is frozen with a change in hand until another has applied that change. The table has no key that would object."""
    source, target = scene.postgres(), scene.meridian(regions=("local",) * 3)
    pair = Pair(source, target, "create table t (n int)")
    pair.subscribe()
    pair.agree("t")

    # The upper bits of a process id name its router.
    router = target.value(f"select pid >> 20 {WORKERS}")
    cells = target.cluster.running()
    frozen = next(cell for cell in cells if target.at(cell).value("select pg_backend_pid() >> 20") == router)
    os.kill(cells[frozen], signal.SIGSTOP)
    try:
        end = source.value("insert into t select generate_series(1, 100); select pg_current_wal_insert_lsn()")
        source.wait_for(f"select sent_lsn > '{end}' from pg_stat_replication")
        source.run("select pg_terminate_backend(pid) from pg_stat_replication")
        target.at(frozen % 3 + 1).wait_for("select count(*) from t", 100, seconds=120)
    finally:
        os.kill(cells[frozen], signal.SIGCONT)

    target.wait_for(f"select count(*) {WORKERS}", 1)
    source.run("insert into t values (0)")
    pair.agree("t")
