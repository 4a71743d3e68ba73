"""`meridian migrate` moves a database and not only its rows: its properties, settings and cron jobs, and the blockers with names."""

import re
from dataclasses import replace

from cluster import run_script

from .harness import Database, Scene, case, equal
from .migration import move_of
from .migration_tools import Move

WORDS = "create table words (word text primary key); insert into words values ('apple'), ('Banana'), ('cherry')"
EXTENSIONS = ("shared_preload_libraries='pgaudit, pg_cron'", "cron.use_background_workers=on")


def blockers(report: str) -> dict[str, str]:
    """Returns the subjects of each blocker that has a name."""
    return dict(re.findall(r"blocker \((.*?)\):.*\n  found:  (.*)", report))


def create(beside: Database, name: str, options: str) -> Database:
    beside.run(f"create database {name} template template0 {options}")
    return replace(beside, name=name)


def install_extensions() -> None:
    names = {"pg_cron": "cron", "pgaudit": "pgaudit"}
    run_script("packages.sh", *(f"/usr/lib/postgresql/15/lib/{file}.so=postgresql-15-{name}" for file, name in names.items()))


@case(versions=(15, 18))
def the_target_is_created_like_the_source(scene: Scene) -> None:
    """It gets the version and the collation, and so does the trial of `assess`. A target that differs is refused."""
    source = create(scene.postgres(), scene.name("db"), "locale_provider icu icu_locale 'en-US' connection limit 40")
    source.run(WORDS)
    if scene.version >= 18:
        source.run("create table recent (id uuid primary key default uuidv7())")

    other = Move(scene, source, scene.meridian())
    differences = {"collation": "ICU en-US"} | ({"version": "PostgreSQL 18"} if scene.version >= 18 else {})
    for command in ("assess", "start"):
        equal(command, blockers(other.fails(command, says=f"blockers: {len(differences)}")), differences)
    if scene.version >= 18:
        other.fails("assess", "--accept=collation", "--accept=version", says=r"uuidv7\(\) does not exist")

    move = Move(scene, source, replace(other.target, name=scene.name("db")))
    move.run("assess", says="ICU_LOCALE 'en-US'.*Nothing blocks")
    equal("the target after assess", other.target.run("select from pg_database where datname = %s", move.target.name), [])
    move.run("start")
    move.run("cutover", "--verify")
    for query in ("select word from words order by word", "select current_setting('server_version_num')::int / 10000"):
        equal(query, move.target.run(query), source.run(query))
    equal("the limit", move.target.value("select datconnlimit from pg_database where datname = current_database()"), 40)
    move.run("cleanup")


@case()
def properties_that_cannot_move_are_blockers(scene: Scene) -> None:
    """Another encoding, and a case mapping that knows only ASCII."""
    postgres, meridian = scene.postgres(), scene.meridian()
    for options, name in (("encoding LATIN1 locale 'C'", "encoding"), ("locale 'C'", "case-mapping")):
        move = Move(scene, create(postgres, scene.name("db"), options), replace(meridian, name=scene.name("db")))
        move.source.run(f"{WORDS}, ('é')")
        equal(options, list(blockers(move.fails("start", says=f"--accept {name}"))), [name])
        move.run("start", "--accept", name)
        move.run("cutover")
        equal("the text", move.target.value("select max(word) from words"), "é")
        move.run("cleanup")


@case()
def a_missing_target_needs_regions_too(scene: Scene) -> None:
    """`start` must not create a database whose rows may be stored anywhere."""
    meridian = scene.meridian(regions=("eu", "us") * 3)
    move = Move(scene, scene.postgres(), replace(meridian, name="shop"))
    move.source.run(WORDS)
    report = move.fails("start", says="the target has no regions")
    equal("the target", meridian.run("select from pg_database where datname = 'shop'"), [])

    [statement] = re.findall("CREATE DATABASE .* RESTRICTED", report)
    meridian.run(statement.replace("...", "eu"))
    move.run("start")


@case()
def losses_are_accepted_by_name(scene: Scene) -> None:
    """`start` changes nothing until each is accepted, as a whole or by its subjects."""
    role = scene.name("role")
    move = Move(scene, scene.postgres("max_connections=50"), scene.meridian())
    move.source.run(f"""{WORDS}; select lo_create(0); create publication feed; create materialized view frozen as select now();
        create role {role}_a login; create role {role}_b login; create role {role}_c createrole in role pg_read_all_data;
        create role {role}_d login password 'secret'; grant set on parameter log_statement to {role}_d;
        create trigger same before update on words for each row execute function suppress_redundant_updates_trigger();
        alter table words enable always trigger same""")
    move.target.run(f"create role {role}_d login password 'a stranger'")
    expected = {
        "existing-roles": f"{role}_d",
        "large-objects": "pg_largeobject",
        "materialized-views": "public.frozen",
        "parameter-privileges": f"parameter log_statement of {role}_d",
        "publications": "feed",
        "replica-triggers": "trigger public.words same",
        "role-attributes": f"{role}_c",
        "role-memberships": f"{role}_c in pg_read_all_data",
        "role-passwords": f"{role}_a, {role}_b",
    }
    for command in ("assess", "start"):
        equal(command, blockers(move.fails(command, says="blockers: 9")), expected)

    flags = [f"--accept={name}" for name in expected if name != "role-passwords"] + [f"--accept=role-passwords:{role}_a"]
    equal("the rest", blockers(move.fails("start", *flags, says="blockers: 1")), {"role-passwords": f"{role}_b"})
    equal("the target's tables", move.target.value("select to_regclass('words')"), None)
    move.run("start", *flags, f"--accept=role-passwords:{role}_b")
    move.run("assess", says="Nothing blocks")
    move.source.run("create publication later")
    equal("a new subject", blockers(move.fails("assess", says="blockers: 1")), {"publications": "later"})
    with move.target.connect(options="-c default_transaction_read_only=off") as client:
        client.execute("alter subscription meridian_migrate disable")
    replace(move.target, name="postgres").run(f"alter database {move.target.name} postgres_version 18")
    later = {"publications": "later", "version": "PostgreSQL 15"}
    equal("at the cut-over", blockers(move.fails("cutover", says="blockers: 2")), later)


@case(versions=(15, 18))
def the_servers_settings_move(scene: Scene) -> None:
    """Also the application's own, and one that the migration's role overrides. A later change stops the cut-over."""
    settings = {
        "statement_timeout": "30s",
        "lock_timeout": "5s",
        "idle_in_transaction_session_timeout": "1min",
        "app.tenant": "acme",
    }
    libraries: tuple[str, ...] = ()
    if scene.version == 15:
        install_extensions()
        settings["pgaudit.log"], libraries = "write, ddl", EXTENSIONS
    lines = [f"{name}='{value}'" for name, value in settings.items()]
    role = scene.name("app")
    schema = f"{WORDS}; create role {role} login password 'secret'; alter role current_user set lock_timeout = '7s'"
    move = move_of(scene, schema, *lines, *libraries, "transform_null_equals=on", "vacuum_cost_limit=300")
    report = move.fails("start", says="only tune.*vacuum_cost_limit")
    equal("the blockers", blockers(report), {"settings": "transform_null_equals"})
    equal("a value is printed", "acme" in move.run("start", "--accept=settings:transform_null_equals"), False)

    for change in ("set app.tenant = 'other'", "set search_path = a, b"):
        move.source.run(f"alter database {move.source.name} {change}")
    equal("the changes", blockers(move.fails("cutover", says="")), {"changed-settings": "app.tenant, search_path"})
    move.source.run(f"alter database {move.source.name} reset all")
    move.run("cutover")
    with move.target.connect(user=role, password="secret") as client:
        for name, value in settings.items():
            equal(name, client.execute("select current_setting(%s)", (name,)).fetchall(), [(value,)])


@case()
def cron_jobs_run_on_one_side(scene: Scene) -> None:
    """The source keeps them in another database. Each cut-over is killed as it sends each of its changes."""
    install_extensions()
    move = move_of(scene, "create table runs (at timestamptz primary key default now())", *EXTENSIONS)
    source, target, scheduler = (move.source, move.target, replace(move.source, name="postgres"))
    scheduler.run(f"""create extension pg_cron;
        select cron.schedule('elsewhere', '0 3 * * *', 'select 1');
        select cron.schedule_in_database(name, schedule, 'insert into runs default values', '{source.name}', active => active)
        from (values ('nightly', '0 3 * * *', true), ('dropped', '0 4 * * *', true), ('paused', '0 5 * * *', false),
            ('boot', '@reboot', true)) jobs (name, schedule, active);
        insert into cron.job (schedule, command, database) select '0 6 * * *', 'select 1', '{source.name}' from generate_series(1, 2)""")

    def active(database: Database) -> list[str]:
        return [name for (name,) in database.run("select coalesce(jobname, '-') from cron.job where active order by 1")]

    before = active(scheduler)
    equal("the blockers", blockers(move.fails("assess", says="invalid schedule")), {"cron-jobs": "boot of root"})
    move.run("start", "--accept=cron-jobs")
    equal("the jobs after start", (active(scheduler), target.value("select to_regclass('cron.job')")), (before, None))

    move.run_with_kills("cutover", "--way-back")
    equal("the jobs after the cut-over", (active(scheduler), active(target)), (["elsewhere"], ["-", "-", "dropped", "nightly"]))
    target.run(
        "select cron.unschedule('dropped'); select cron.schedule('nightly', '1 second', 'insert into runs default values')"
    )
    source.wait_for("select count(*) > 0 from runs")
    target.run("select cron.schedule('nightly', '0 7 * * *', 'select 2'); select cron.schedule('new', '0 8 * * *', 'select 3')")

    move.run_with_kills("cutover", "--back")
    equal(
        "the jobs after going back", (active(scheduler), active(target)), (["-", "-", "boot", "elsewhere", "new", "nightly"], [])
    )
    equal(
        "the changed job",
        scheduler.run("select schedule, command from cron.job where jobname = 'nightly'"),
        [("0 7 * * *", "select 2")],
    )


@case()
def the_jobs_of_other_databases_are_a_blocker(scene: Scene) -> None:
    """PostgreSQL's launcher cannot work in a read-only database, so closing the one that has the extension stops all jobs."""
    install_extensions()
    other = scene.postgres(*EXTENSIONS)
    move = Move(scene, replace(other, name="postgres"), scene.meridian())
    move.source.run("create extension pg_cron schema pg_catalog")
    move.source.run(f"select cron.schedule_in_database('j', '0 3 * * *', 'select 1', '{other.name}')")
    equal("the blockers", blockers(move.fails("assess", says="blockers: 1")), {"cron-other-databases": other.name})


@case(versions=(15, 18))
def assess_says_whether_the_way_back_works(scene: Scene) -> None:
    """A type without equality may hide in a domain, an array or a composite type."""
    schema = """create domain document as json; create type pair as (n int, body json);
        create table keyless (fine jsonb, a document, b pair, c point[]); create table keyed (id int primary key, a document)"""
    move = move_of(scene, schema)
    columns = "public.keyless.a, public.keyless.b, public.keyless.c"
    move.run("assess", "--replica-identity-full", says=f"no equality\n  found:  {columns}\n.*way back will not work")
    move.source.run("alter table keyless add primary key (fine)")
    move.run("assess", says="way back will work")
