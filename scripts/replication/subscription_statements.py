"""The statements on subscriptions, their job and their views. The worker's cases are elsewhere."""

from concurrent.futures import ThreadPoolExecutor

import psycopg

from cluster import Client, until

from .harness import Database, Scene, case, equal, same_rows

TABLE = "create table t (id int primary key, v int)"
STATE = "select state from meridian_catalog.subscriptions"
JOB = "select job_id from meridian_catalog.subscriptions"
OPEN_JOBS = (
    "select count(*) from meridian_catalog.jobs where description like '%\"' || current_database() || '\"' and finished is null"
)
SLOTS = "select count(*) from pg_replication_slots where database = current_database()"
CATALOG = """select subname, subowner::regrole::text, subenabled, subslotname, subpublications, subskiplsn::text,
    obj_description(s.oid, 'pg_subscription') from pg_subscription s join pg_database d on d.oid = subdbid
    where datname = current_database() order by 1"""

# One statement in each line, all in one session. None reaches a source.
SCRIPT = """
create role {user}; create role {admin} superuser
{create}
{create} publication p, p with (connect = false)
{create} publication p with (connect = false, enabled)
{create} publication p with (connect = false, create_slot = true)
{create} publication p with (connect = false, copy_data = on)
{create} publication p with (connect = false, connect = false)
{create} publication p with (connect = maybe)
{create} publication p with (connect = false, colour = 'red')
{create} publication p with (connect = false, slot_name = 'Not Valid')
{create} publication p with (connect = false, synchronous_commit = never)
{create} publication p with (slot_name = none)
{create} publication p with (slot_name = none, enabled = false)
create subscription s connection 'nonsense' publication p
begin; {create} publication p
begin; {create} publication p with (connect = false); rollback
set role {user}; {create} publication p with (connect = false)
begin read only; {create} publication p with (connect = false)
{create} publication p, "Q r" with (connect = false, binary = false, synchronous_commit = local)
{create} publication p with (connect = false)
set role {user}; alter subscription s disable
set role {user}; drop subscription s
set role {user}; comment on subscription s is 'mine'
set role {user}; drop subscription if exists nothing; reset role
set role {user}; select subconninfo from pg_subscription
set role {user}; select subname from pg_subscription where subconninfo like '%'
set role {user}; select subname from pg_subscription; reset role
alter subscription nothing enable
drop subscription nothing
alter subscription s add publication p with (refresh = false)
alter subscription s add publication x, y with (refresh = false)
alter subscription s drop publication z with (refresh = false)
alter subscription s drop publication p, x with (refresh = false)
alter subscription s set publication z with (refresh = false)
alter subscription s drop publication z with (refresh = false)
alter subscription s set (copy_data = false)
alter subscription s set (slot_name = 'other')
alter subscription s skip (lsn = '0/12345')
alter subscription s skip (lsn = '0/0')
alter subscription s skip (lsn = 'soon')
alter subscription s skip (lsn = none)
begin; alter subscription s enable; select * from pg_stat_subscription; alter subscription s set (slot_name = none)
begin; savepoint a; alter subscription s enable; rollback to a; comment on subscription s is 'kept'; commit
do $$ begin alter subscription s rename to "S 2"; alter subscription "S 2" rename to s; end $$
alter subscription s rename to s
alter subscription s owner to {user}
alter subscription s owner to {admin}
drop role {admin}
reassign owned by {admin} to {user}
reassign owned by {admin} to root
begin; drop subscription s
alter subscription s set (slot_name = none)
alter subscription s enable
begin; drop subscription s cascade; commit
"""


def outcome(client: Client, sql: str) -> tuple[str | None, object]:
    sqlstate = None
    try:
        client.execute(sql)
    except psycopg.Error as error:
        sqlstate = error.sqlstate
        client.execute("rollback")
    return sqlstate, client.execute(CATALOG).fetchall()


def worker_region(target: Database) -> str:
    """The upper bits of a session's process id name its router."""
    is_here = "select pid >> 20 = pg_backend_pid() >> 20 from pg_stat_subscription"
    return next(region for cell, region in target.cluster.cells.items() if target.at(cell).value(is_here))


def publish(source: Database, target: Database) -> str:
    """Returns the statement that subscribes."""
    source.run(f"{TABLE}; insert into t values (1, 0); create publication p for all tables")
    target.run(TABLE)
    return f"create subscription s connection '{source.conninfo}' publication p"


@case(short=True)
def statements_agree_with_postgres(scene: Scene) -> None:
    """Each statement gives PostgreSQL's SQLSTATE, and leaves the same rows in pg_subscription."""
    postgres, meridian = scene.postgres(), scene.meridian()
    create = f"create subscription s connection '{postgres.conninfo}'"
    script = SCRIPT.format(create=create, user=scene.name("user"), admin=scene.name("admin")).strip().splitlines()
    with postgres.connect() as oracle, meridian.connect() as client:
        outcomes = [(sql, outcome(oracle, sql), outcome(client, sql)) for sql in script]
    equal("statements that differ", [own for own in outcomes if own[1] != own[2]], [])


@case(versions=(15, 18))
def the_slot_lives_as_long_as_its_subscription(scene: Scene) -> None:
    """A failed or cancelled CREATE leaves no slot, and no statement loses track of one."""
    source, target = scene.postgres(), scene.meridian()
    create = publish(source, target)
    source.run("create table missing (id int primary key)")
    target.refuses(create, "42P01", "public.missing")
    source.run("drop table missing")

    # An open transaction holds up the slot's creation.
    with (
        source.connect() as writer,
        target.connect() as client,
        ThreadPoolExecutor() as pool,
    ):
        for sqlstate in ("57014", "42710"):
            with writer.transaction():
                writer.execute("update t set v = v + 1")
                creation = pool.submit(outcome, client, create)
                source.wait_for(SLOTS, 1)
                if sqlstate == "57014":
                    client.cancel()
                    creation.result(60)
                else:
                    target.run(f"{create} with (connect = false)")
            equal("the outcome of CREATE", creation.result(60)[0], sqlstate)
            source.wait_for(SLOTS, 0)
    target.run("drop subscription s")

    target.run(create)
    target.refuses(
        f"{create.replace(' s ', ' twin ', 1)} with (slot_name = s)",
        "42710",
        "replication slot",
    )
    scene.add_database(target).refuses(f"drop database {target.name}", "55006", "subscription")
    target.wait_for(STATE, "streaming")
    source.kill()
    target.refuses("drop subscription s", "08006", "slot_name = NONE")
    target.wait_for(STATE, "retrying")
    source.start()
    target.wait_for(STATE, "streaming")
    target.run("drop subscription s")
    equal("slots after DROP", source.value(SLOTS), 0)
    target.wait_for(OPEN_JOBS, 0)


@case()
def a_stopped_subscription_says_why(scene: Scene) -> None:
    """The view and the gauges show a conflict and a cancelled or paused job, and ENABLE continues after each."""
    source, target = scene.postgres(), scene.meridian()

    def await_failing(*expected: float) -> None:
        def gauge() -> list[float]:
            return target.cluster.metric(
                "meridian_subscription_failing",
                lambda labels: labels["database"] == target.name,
                [1],
            )

        until(f"the gauge is {expected}", lambda: gauge() == list(expected))

    target.run(publish(source, target))
    target.wait_for(STATE, "streaming")
    job = target.value(JOB)
    target.run("alter subscription s enable; comment on subscription s is 'unchanged'")
    target.run("begin; alter subscription s disable; select * from meridian_catalog.subscriptions; rollback")
    equal("the job of a running subscription", target.value(JOB), job)

    target.run("insert into t values (2, 1)")
    source.run("insert into t values (2, 0)")
    target.wait_for("select state = 'failed' and error like '%SKIP%' from meridian_catalog.subscriptions")
    counts = "select apply_error_count, sync_error_count, pid from pg_stat_subscription_stats natural join pg_stat_subscription"
    equal("the error counts", target.run(counts), [(1, 0, None)])
    await_failing(1)
    target.run("delete from t where id = 2; alter subscription s enable")
    await_failing(0)

    for verb, state in (("cancel", "failed"), ("pause", "paused")):
        target.run(f"{verb} job {target.value(JOB)}")
        target.wait_for(STATE, state)
        target.run("alter subscription s enable")
        target.wait_for(STATE, "streaming")
        target.wait_for(OPEN_JOBS, 1)
    same_rows(source, target, "t")
    target.run("alter subscription s disable")
    await_failing()


@case()
def statements_take_effect_under_load(scene: Scene) -> None:
    """Nothing commits after DISABLE, ADVANCE TO meets the source's snapshot, and the worker follows its region."""
    source, target = scene.postgres(), scene.meridian(regions=("a", "b") * 3)
    for change in ("set primary region a", "add region b"):
        target.run(f"alter database {target.name} {change}")
    create, value = publish(source, target), "select v from t"
    target.refuses(f"{create} with (region = d)", "42704")
    target.run(f"{create} with (region = b)")
    script = scene.work / "increment.sql"
    script.write_text("update t set v = v + 1")
    load = scene.spawn(
        "pgbench",
        "--no-vacuum",
        "--rate=50",
        "--time=600",
        f"--file={script}",
        source.url,
    )

    for cell in (3, 1, 2):
        target.wait_for(STATE, "streaming")
        target.at(cell).run("alter subscription s hold")
        with source.connect(replication="database") as sender:
            sender.execute("begin read only isolation level repeatable read")
            [(_, lsn, *_)] = sender.execute(f"CREATE_REPLICATION_SLOT probe{cell} TEMPORARY LOGICAL pgoutput USE_SNAPSHOT")
            [(expected,)] = sender.execute(value)
            sender.execute("commit")
        as_of = target.value(f"alter subscription s advance to '{lsn}'")
        target.wait_for(f"select v > {expected} from t")
        equal(
            "the value at the position",
            target.value(f"{value} as of system time '{as_of}'"),
            expected,
        )
        target.refuses(f"alter subscription s advance to '{lsn}'", "55000", "past")

        target.at(cell).run("alter subscription s disable")
        last = target.value(value)
        target.wait_for(OPEN_JOBS, 0)
        equal("the value after DISABLE", target.value(value), last)
        target.refuses("alter subscription s hold", "55000", "disabled")
        target.at(cell).run("alter subscription s enable")

    for setting, region in (("b", "b"), ("none", "a")):
        target.run(f"alter subscription s set (region = {setting})")
        target.wait_for(STATE, "streaming")
        equal("the worker's region", worker_region(target), region)
    load.end()
    same_rows(source, target, "t")


@case(versions=(15, 18))
def overlapping_publications_and_a_dump(scene: Scene) -> None:
    """A partition that is also published by its root is copied once, and pg_dump's subscription can be restored."""
    source, target, restored = scene.postgres(), scene.meridian(), scene.meridian()
    for database in (source, target):
        database.run(f"{TABLE} partition by list (id); create table part partition of t default")
    source.run('create publication "it\'s" for table t with (publish_via_partition_root); create publication p for table part')
    source.run("insert into t values (1, 0)")
    target.run(f"create subscription s connection '{source.conninfo}' publication p, \"it's\"")
    target.wait_for(
        "select array_agg(srrelid::regclass::text || srsubstate::text) from pg_subscription_rel",
        ["tr"],
    )
    source.run("insert into t values (2, 0)")
    same_rows(source, target, "t")

    target.refuses(
        "alter subscription s set publication misspelt",
        "42704",
        "does not exist on the publisher",
    )
    target.run("alter subscription s disable; comment on subscription s is 'dumped'")
    scene.run("pg_dump", "--file", scene.work / "dump.sql", target.url)
    scene.run(
        "psql",
        "--single-transaction",
        "--set=ON_ERROR_STOP=1",
        "--file",
        scene.work / "dump.sql",
        restored.url,
    )
    equal("the restored subscription", restored.run(CATALOG), target.run(CATALOG))
    equal(
        "psql lists it",
        "dbname=" in scene.run("psql", "--command", r"\dRs+", restored.url),
        True,
    )
