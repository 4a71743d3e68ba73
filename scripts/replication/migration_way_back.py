"""The way back on a bad day: `cutover --back --force`, and `out` for a database that has no way back yet."""

from dataclasses import replace

from cluster import BINARY

from .harness import Database, Process, Scene, case, equal, same_rows
from .migration import DRAINED, WRITE, move_of
from .migration_tools import LEDGER, Ledger, Move, running

SEQUENCES = """
    create sequence falling increment -1; create sequence invoice_numbers;
    create table items (id int generated always as identity primary key, low int unique default nextval('falling'),
        invoice text default 'I-' || nextval('invoice_numbers'));
    create materialized view counted as select count(*) from items;
"""
ENTRY = "insert into entries (token, total) values (gen_random_uuid(), 0) returning id"
REGIONAL = """
    create role {role} login password 'secret';
    create policy module homes from builtin 'by-country' with (eu = 'DE', otherwise = 'us');
    create table customers (id uuid primary key default gen_random_uuid(), name text) locality regional by row;
    create table notes (id bigint primary key default unique_rowid(), customer uuid, origin text default gateway_region(),
        foreign key (meridian_region, customer) references customers (meridian_region, id)) locality regional by row;
    create table people (id uuid primary key default gen_random_uuid(), country text) residency homes(country);
    create table tickets (id serial, subject text, primary key (meridian_region, id)) locality regional by row;
    create table invoices (id uuid primary key default gen_random_uuid(), country text not null,
        region meridian_internal_region not null as (case when country = 'DE' then 'eu' else 'us' end) stored)
        locality regional by row as region;
    create table products (id int primary key using hash, secret text not visible) locality global;
    create view near as select name from customers where meridian_region = gateway_region();
    alter table people enable row level security;
    create policy abroad on people to {role} using (meridian_region = 'us');
    grant select, insert on people, notes to {role};
"""
ROWS = """
    insert into customers (name, meridian_region) values ('Ada', 'eu'), ('Grace', 'us');
    insert into notes (meridian_region) values ('us');
    insert into people (country) values ('DE'), ('US');
    insert into tickets (subject, meridian_region) values ('a', 'eu'), ('b', 'us');
    insert into invoices (country) values ('DE'), ('US');
    insert into products (id, secret) select count(*), 'unseen' from products;
"""


@case(versions=(15, 18))
def the_source_opens_without_the_target(scene: Scene) -> None:
    """Its sequences pass their columns. The target returns, is refused, and is closed."""
    move = move_of(scene, LEDGER + SEQUENCES)
    source, target = move.source, move.target
    move.run("start", "--accept", "materialized-views")
    move.run("cutover", "--way-back")
    for _ in range(3):
        target.run(f"{ENTRY}; insert into items default values")
    same_rows(source, target, "entries", "items")
    target.kill()

    move.fails("cutover", "--back", says="the target failed")
    says = r"commits up to 20.*may be lost.*setval: public.invoice_numbers\n.*source accepts writes.*may accept writes"
    move.run("cutover", "--back", "--force", says=says)
    equal("the next entry", source.value(ENTRY), 4)
    equal("the next item", source.run("insert into items default values returning id, low"), [(4, -4)])
    equal("the view", source.run("table counted"), [(3,)])
    equal("subscriptions", source.run("select from pg_stat_subscription"), [])

    target.start()
    for command in (["start"], ["verify"], ["cutover"], ["cutover", "--back"], ["out"]):
        move.fails(*command, says="opened by force.*--force` again")
    move.run("cutover", "--back", "--force", says="accepts writes already.*target is read-only")
    target.refuses(WRITE, "25006")
    equal("the next entry", source.value(ENTRY), 5)
    move.run("cleanup", says="target stays closed")


@case()
def force_closes_a_target_that_answers(scene: Scene) -> None:
    """No write is lost then. Without --to, the command finds the target by the subscription."""
    move, ledger = move_of(scene, LEDGER), Ledger()
    move.run("start")
    move.run("cutover", "--way-back")
    with running(*ledger.writers(move.source, move.target.at(2))):
        ledger.await_writes(move.target)
        elsewhere = Move(scene, move.source, replace(move.target, name="postgres"))
        elsewhere.fails("cutover", "--back", "--force", says="still hears from the target")
        scene.run(BINARY, "migrate", "cutover", "--back", "--force", "--from", move.source.url)
        ledger.await_writes(move.source)
    ledger.check(move.source)


@case()
def a_paused_target_is_not_reopened_after_force(scene: Scene) -> None:
    """An ordinary cut-over would undo the pause of a killed one, and so would `cleanup`."""
    move = move_of(scene, LEDGER)
    move.run("start")
    move.run("cutover", "--way-back")
    move.intercept(["cutover", "--back"], lambda process, _, query: process.kill() if DRAINED in query else None)
    move.target.kill()
    move.run("cutover", "--back", "--force")

    move.target.start()
    move.fails("cutover", "--back", says="opened by force")
    move.target.refuses(WRITE, "25006")
    move.run("cleanup", says="target stays closed")
    move.target.refuses(WRITE, "25006")
    move.source.run(WRITE)


@case()
def force_follows_an_unfinished_cut_over(scene: Scene) -> None:
    """The target was opened, and still subscribes to the source. Its writes arrive once."""
    move = move_of(scene, "create table notes (text text); alter table notes replica identity full")
    move.run("start")

    def kill(process: Process, _: Database, query: bytes) -> None:
        if b"meridian_migrate.jobs" in query and move.target.value("select role from meridian_migrate.state") == "primary":
            process.kill()

    move.intercept(["cutover", "--way-back"], kill)
    move.target.run("insert into notes values ('late')")
    move.run("cutover", "--back", "--force", says="has every change")
    equal("the rows", [database.run("table notes") for database in (move.source, move.target)], [[("late",)]] * 2)
    move.run("cleanup")


@case(versions=(15, 18))
def a_regional_database_goes_out(scene: Scene) -> None:
    """It has never been in PostgreSQL. Its rows keep their regions, in the copy and in the stream."""
    move, role = Move(scene, scene.postgres(), scene.meridian(regions=("eu", "us") * 3)), scene.name("app")
    source, target = move.source, move.target
    replace(target, name="postgres").run(f"alter database {target.name} postgres_version {scene.version}")
    for change in ("set primary region eu", "add region us", "placement restricted", "set timezone = 'Asia/Tokyo'"):
        target.run(f"alter database {target.name} {change}")
    for statement in (REGIONAL.format(role=role) + ROWS).split(";")[:-1]:
        target.run(statement)

    move.fails("out", says="a border confines.*--may-export")
    equal("tables at the source", source.run("select from pg_tables where schemaname = 'public'"), [])
    move.run("out", "--may-export", says="follows 6 tables")
    source.refuses("begin read write; delete from tickets", "25006")
    for statement in (ROWS + "update tickets set subject = 'c'; update people set country = 'US';").split(";")[:-1]:
        target.run(statement)

    move.fails("cutover", "--back", "--way-back", says="hidden columns.*public.tickets")
    move.run("cutover", "--back", "--verify", says="All 6 tables are equal")
    equal("the view", source.run("table near"), [("Ada",)] * 2)
    equal("a hidden column", source.run("select distinct secret from products"), [("unseen",)])
    equal("the next ticket", source.value("insert into tickets default values returning id"), 5)
    with source.connect(user=role, password="secret") as client:
        settings = "select current_setting('timezone'), current_setting('transaction_isolation'), count(*) from people"
        equal("settings and policy", client.execute(settings).fetchall(), [("Asia/Tokyo", "serializable", 4)])
        note = "insert into notes default values returning id > (select max(id) from notes), origin = gateway_region()"
        equal("a new note", client.execute(note).fetchall(), [(True, True)])
    move.run("cleanup")


@case()
def out_survives_kills(scene: Scene) -> None:
    """It follows a cut-over without a way back, and is killed as it sends each of its changes, under writes."""
    first, ledger = move_of(scene, LEDGER), Ledger()
    first.run("start")
    first.run("cutover")
    first.fails("out", says="no way back to it")

    move = Move(scene, scene.postgres(), first.target)
    with running(*ledger.writers(move.target.at(2))):
        move.run_with_kills("out")
        ledger.await_writes(move.target)
        Move(scene, scene.postgres(), move.target).fails("out", says="an earlier migration still replicates")
        move.run("cutover", "--back")
    ledger.check(move.source)


@case()
def out_makes_no_owner_a_superuser(scene: Scene) -> None:
    """An ordinary role of Meridian has the name of the role that `out` uses at PostgreSQL."""
    move, role = move_of(scene, ""), scene.name("admin")
    move.source.run(f"create role {role} superuser login password 'secret'")
    move.target.run(f"""create role {role}; create function f() returns int security definer language sql as 'select 1';
        alter function f owner to {role}""")
    url = f"postgresql://{role}:secret@{move.source.url.partition('@')[2]}"
    move.fails("out", "--to", url, says=f"existing-roles.: these roles are superusers on the other server.*found:  {role}")
    equal("the function at the source", move.source.value("select to_regproc('f')"), None)
    move.source.run(f"drop role {role}")
