"""Erases people on every write path, and restores and clones the time before, in the same cluster and in a new one."""

import time
from pathlib import Path
from typing import Any

import psycopg

from cluster import SECOND_BASE_PORT, Cluster, Failure, until

from . import markers
from .bank import REGIONS
from .disaster import reports
from .location import Job, Site, folder_site

HOME, ABROAD = REGIONS
DATABASE, LOCATION = "people", "ledger"
# The new value of an update abroad. It must be in no other region's bucket.
PSEUDONYM = "pseudonym-7f3a9c1e5b8d2f46"
CONFINED_STATUS = "from meridian_catalog.backup_status where database = 'confined'"

SCHEMA = f"""
create table customers (id int primary key, email text unique) locality regional by row;
create table orders (id int primary key, customer bigint references customers on delete cascade) locality regional by row;
create table items (id int primary key, order_id int references orders) locality regional by row;
create table reviews (id int primary key, customer int references customers on delete set null) locality regional by row;
create table invoices (id int primary key, name text not null, phone text, shout text generated always as (upper(name)) stored)
  locality regional by row;
create index on invoices (name);
create table notes (id int primary key, body text);
create table visits (who text);
create table events (id int, day int, primary key (id, day)) partition by range (day);
create table early partition of events for values from (0) to (10);
create table late partition of events for values from (10) to (20);
create table logins (id int primary key);
create table tokens (id int primary key);
create function forget() returns trigger language plpgsql as $$ begin delete from tokens where id = old.id; return old; end $$;
create trigger forget after delete on logins for each row execute function forget();
create table seats (id int primary key, who text);
create table drafts (id int primary key);

insert into customers (meridian_region, id, email) values ('{HOME}', 1, 'a'), ('{ABROAD}', 2, 'b'), ('{HOME}', 3, 'c'),
  ('{HOME}', 4, 'd'), ('{HOME}', 5, 'e');
insert into orders (meridian_region, id, customer) values ('{HOME}', 10, 1), ('{ABROAD}', 11, 1),
  ('{ABROAD}', 12, 1), ('{HOME}', 13, 4), ('{ABROAD}', 14, 1);
insert into items (meridian_region, id, order_id) values ('{HOME}', 100, 12), ('{HOME}', 101, 13), ('{HOME}', 102, 14);
insert into reviews (meridian_region, id, customer) values ('{ABROAD}', 20, 1), ('{HOME}', 21, 1), ('{HOME}', 22, 4);
insert into invoices (meridian_region, id, name, phone) values ('{ABROAD}', 30, 'Ann', '1'), ('{HOME}', 31, 'Ann', '2'),
  ('{HOME}', 32, 'Dan', '3');
insert into notes select n, 'secret' from generate_series(1, 6) n;
insert into visits values ('Ann'), ('Dan');
insert into events values (1, 1), (1, 11), (4, 11);
insert into logins values (1), (4);
insert into tokens values (1), (4);
insert into seats values (1, 'Dan'), (2, 'Ann');
insert into drafts values (1);
"""

# These happen between the restored time and the erasure, without a mark.
MEANWHILE = [
    "delete from customers where id = 5",
    "delete from items where id = 100; delete from orders where id = 12; delete from reviews where id = 21",
    f"update customers set meridian_region = '{ABROAD}' where id = 3",
    f"update invoices set meridian_region = '{ABROAD}' where id = 31",
    "update invoices set phone = null where id = 30",
    "update orders set customer = 4 where id = 14",
    "delete from seats where id = 1",
    "insert into seats values (1, 'Ann'), (3, 'Ann')",
    "alter table drafts alter id type bigint",
]

ERASURE = f"""
begin;
set local meridian.erasure = 'request 1';
delete from customers where id in (1, 2, 3);
update invoices set name = '{PSEUDONYM}', phone = null where id in (30, 31);
insert into notes values (1, 'upserted') on conflict (id) do update set body = excluded.body;
merge into notes using (values (2), (3)) s (id) on notes.id = s.id
  when matched and s.id = 2 then delete when matched then update set body = 'merged';
update notes set body = 'merged twice' where id = 3;
savepoint undone; delete from notes where id = 5; rollback to undone;
delete from visits where who = 'Ann';
delete from events where id = 1;
delete from logins where id = 1;
delete from seats where who = 'Ann';
with gone as (delete from drafts returning id) select count(*) from gone;
commit
"""

EXPECTED: dict[str, list[tuple[Any, ...]]] = {
    "select id from customers order by 1": [(4,), (5,)],
    "select id from customers where email = 'a'": [],
    "select id, customer from orders order by 1": [(13, 4), (14, None)],
    "select id from items order by 1": [(101,), (102,)],
    "select id, customer from reviews order by 1": [(20, None), (21, None), (22, 4)],
    "select id, name, phone, shout from invoices order by 1": [
        (30, PSEUDONYM, None, PSEUDONYM.upper()),
        (31, "", None, ""),
        (32, "Dan", "3", "DAN"),
    ],
    "select id from invoices where name = 'Ann'": [],
    "select * from notes order by 1": [(1, "upserted"), (3, "merged twice"), (4, "alone"), (5, "secret"), (6, "secret")],
    "select * from visits": [("Dan",)],
    "select * from events": [(4, 11)],
    "select * from logins natural full join tokens": [(4,)],
    "select * from seats": [(1, "Dan")],
    "select * from drafts": [],
}

REFUSED = {
    "truncate notes": "DELETE or UPDATE",
    "drop table notes": "DELETE or UPDATE",
    "alter table notes drop column body": "DELETE or UPDATE",
    "update notes set id = 60 where id = 6": "INSERT its replacement",
    "update events set day = 1 where id = 4": "INSERT its replacement",
}


def expect(cluster: Cluster, database: str, expected: dict[str, list[tuple[Any, ...]]]) -> None:
    for query, rows in expected.items():
        if (found := cluster.ask(query, database)) != rows:
            raise Failure(f"a restore or clone has the wrong rows\n{database}: {query} gives {found}, and not {rows}")


def add_location(cluster: Cluster, sites: list[Site]) -> None:
    for site in sites:
        cluster.ask(f'create or replace backup location {LOCATION} for region "{site.region}" at {site.address}')


def restore(cluster: Cluster, moment: str, *options: str, tables: str = "") -> Job:
    return Job(cluster, f"restore database {DATABASE} {tables} from location {LOCATION} as of system time '{moment}'", *options)


def requests(cluster: Cluster, columns: str) -> list[tuple[Any, ...]]:
    return cluster.ask(f"select {columns} from meridian_catalog.erasures order by committed", DATABASE)


def log_passes(cluster: Cluster, region: str, second: float) -> bool:
    backups = cluster.ask(f"show backups in location {LOCATION}", region=region)
    return any(kind == "log" and last.timestamp() > second for _, _, kind, _, last in backups)


def check_refusals(cluster: Cluster) -> None:
    with cluster.connect(DATABASE) as client:
        client.execute("set meridian.erasure = 'refused'")
        for statement, remedy in REFUSED.items():
            try:
                client.execute(statement)
            except psycopg.errors.FeatureNotSupported as error:
                if remedy in (error.diag.message_hint or ""):
                    continue
            raise Failure(f"an erasure does not refuse with a remedy: {statement}")


def erase(cluster: Cluster) -> None:
    with cluster.connect(DATABASE, HOME) as client:
        for statement in MEANWHILE:
            client.execute(statement)
        client.execute(ERASURE)
        client.execute("begin; set local meridian.erasure = 'rolled back'; delete from notes; rollback")

        # Without the mark, the leaseholder would compute this update alone.
        client.execute("set meridian.erasure = 'request 2'")
        for _ in range(3):
            client.execute("update notes set body = 'alone' where id = 4")
        client.execute("reset meridian.erasure")
        client.execute("delete from notes where id = 6")


def in_same_cluster(cluster: Cluster, moment: str) -> None:
    """No backup has copied the ledger yet."""
    if (shown := set(requests(cluster, "request, backed_up, older_backups_until = 'infinity'"))) != {
        ("request 1", False, True),
        ("request 2", False, True),
    }:
        raise Failure(f"the view misjudges erasures that no backup has\n{shown}")

    cluster.ask(f"create database cloned template {DATABASE} as of system time '{moment}'")
    expect(cluster, "cloned", EXPECTED)
    remarks = ("2 matched no row", '"orders" that referred', "are blank in", 'are back in: "seats"')
    reports(restore(cluster, moment, "new_db_name = 'restored'"), *remarks)
    expect(cluster, "restored", EXPECTED)

    restore(cluster, moment, "into_db = 'restored'", "new_table_name = 'notes_again'", tables="tables (notes)").succeed()
    expect(cluster, "restored", {"select * from notes_again order by 1": EXPECTED["select * from notes order by 1"]})
    verify = f"verify backup database {DATABASE} in location {LOCATION} as of system time '{moment}'"
    reports(Job(cluster, verify, "level = 'restore'"), "equal to the database")


def after_swap(cluster: Cluster, moment: str) -> None:
    """An erasure in the database that has taken the name must be repeated in the original, before that is restored."""
    cluster.ask(f"alter database {DATABASE} rename to damaged; alter database cloned rename to {DATABASE}")
    erasure = "set meridian.erasure = 'after the swap'; delete from notes where id = 5"
    cluster.ask(erasure, DATABASE)
    into_restored = ("into_db = 'restored'", "new_table_name = 'notes_later'")
    restore(cluster, moment, *into_restored, tables="tables (notes)").fail("55000", "lacks erasures", "keep_erased")

    cluster.ask(erasure, "damaged")
    restore(cluster, moment, *into_restored, tables="tables (notes)").succeed()
    expect(cluster, "restored", {"select from notes_later where id = 5": []})


def with_restricted_keys(cluster: Cluster) -> None:
    """A row that has moved is erased. One whose key differs only in its region is not."""
    cluster.ask(f'create database confined primary region "{HOME}" regions "{ABROAD}" placement restricted')
    moved, kept = (f"'{digit * 32}'" for digit in "12")
    cluster.ask(
        f"""create table random (id uuid primary key default gen_random_uuid(), who text) locality regional by row;
        create table numbered (id int, who text, primary key (meridian_region, id)) locality regional by row;
        insert into random (meridian_region, id, who) values ('{HOME}', {moved}, 'Ann'), ('{HOME}', {kept}, 'Dan');
        insert into numbered (meridian_region, id, who) values ('{HOME}', 1, 'Dan')""",
        "confined",
    )
    cluster.ask(f"create backup schedule brief for database confined into location {LOCATION} with continuous = false")
    until("the schedule has made a backup", lambda: cluster.value(f"select last_full is not null {CONFINED_STATUS}"))

    cluster.ask(f"update random set meridian_region = '{ABROAD}' where id = {moved}", "confined")
    cluster.ask(f"insert into numbered (meridian_region, id, who) values ('{ABROAD}', 1, 'Ann')", "confined")
    erasure = "delete from random where who = 'Ann'; delete from numbered where who = 'Ann'"
    cluster.ask(f"set meridian.erasure = 'request 3'; {erasure}", "confined")
    in_a_week = "select older_backups_until between now() + '6 days' and now() + '9 days' from meridian_catalog.erasures"
    expect(cluster, "confined", {in_a_week: [(True,)]})

    job = Job(cluster, f"restore database confined from location {LOCATION}", "new_db_name = 'confined_again'")
    reports(job, "1 repeated, 1 matched no row")
    expect(cluster, "confined_again", {"select who from random union all select who from numbered": [("Dan",), ("Dan",)]})


def in_new_cluster(cluster: Cluster, sites: list[Site], moment: str) -> None:
    add_location(cluster, sites)
    restore(cluster, moment).succeed()
    expect(cluster, DATABASE, EXPECTED)

    store = sites[1].store
    for name in (name for name in store.names() if name.endswith(".ledger")):
        store.put(name, (store.get(name) or b"")[:-1])
    restore(cluster, moment, "new_db_name = 'kept'").fail("55000", ".ledger is damaged", "keep_erased")
    reports(restore(cluster, moment, "new_db_name = 'kept'", "keep_erased"), "are back")
    expect(cluster, "kept", {"select count(*) from customers": [(5,)]})
    if not any("keep_erased" in log.read_text() for log in cluster.logs()):
        raise Failure("a restore with keep_erased is not logged")


def until_jobs_end(cluster: Cluster) -> None:
    until("the jobs end", lambda: not cluster.value("select count(*) from meridian_catalog.backup_jobs where finished is null"))


def full_backups(cluster: Cluster) -> list[Any]:
    return [at for _, _, kind, at, _ in cluster.ask(f"show backups in location {LOCATION}") if kind == "full"]


def with_short_retention(cluster: Cluster, sites: list[Site]) -> None:
    """The ledger's files go with the last older backup, and the request stays in the view. A manual backup does not expire."""
    manual = Job(cluster, f"backup database confined into location {LOCATION}").succeed().moment
    assert manual
    options = "full = '@every 3 s', log_every = '1 s', retention = '8 s'"
    cluster.ask(f"create or replace backup schedule brief for database confined into location {LOCATION} with {options}")
    until("a ledger file is written", lambda: any(name.endswith(".ledger") for site in sites for name in site.store.names()))
    until("the schedule makes another backup", lambda: full_backups(cluster)[-1] > manual)
    scheduled = full_backups(cluster)[-1]
    until("the ledger expires", lambda: not any(name.endswith(".ledger") for site in sites for name in site.store.names()))

    shown = "select request, backed_up, older_backups_until from meridian_catalog.erasures"
    until("no backup is older than the request", lambda: cluster.ask(shown, "confined") == [("request 3", True, None)])

    until("that backup expires", lambda: scheduled not in full_backups(cluster))
    until_when = "select first_restorable, oldest_backup_until = 'infinity' from meridian_catalog.backup_series"
    expect(cluster, "confined", {f"{until_when} where database = 'confined'": [(manual, True)]})
    cluster.ask("drop backup schedule brief")
    until_jobs_end(cluster)
    Job(cluster, f"verify backup database confined in location {LOCATION} as of system time '{manual}'").succeed()

    series = cluster.value(f"select series {CONFINED_STATUS}")
    Job(cluster, f"drop backup series '{series}' in location {LOCATION} before now()").succeed()
    if (left := full_backups(cluster)) != [cluster.value(f"select first_restorable {CONFINED_STATUS}")] or manual in left:
        raise Failure(f"only the newest full backup must stay, and these do: {left}")
    Job(cluster, f"verify backup database confined in location {LOCATION}").succeed()


def drop_series(cluster: Cluster, sites: list[Site]) -> None:
    series = cluster.value(f"select series from meridian_catalog.backup_series where location = '{LOCATION}'")
    Job(cluster, f"drop backup series '{series}' in location {LOCATION}").succeed()
    if left := [name for site in sites for name in site.store.names()]:
        raise Failure(f"files outlive the last backup\n{left}")


def check_erasures(cluster: Cluster, home: Path) -> None:
    sites = [folder_site(home / "sites", region) for region in REGIONS]
    add_location(cluster, sites)
    cluster.ask(f'create database {DATABASE} primary region "{HOME}" regions "{ABROAD}"')
    cluster.ask(SCHEMA, DATABASE)
    moment = str(Job(cluster, f"backup database {DATABASE} into location {LOCATION}").succeed().moment)

    check_refusals(cluster)
    erase(cluster)
    in_same_cluster(cluster, moment)

    # The log continues from the backup, so it has the erasures and shows the reused key.
    cluster.ask(f"create backup schedule erasing for database {DATABASE} into location {LOCATION} with log_every = '1 s'")
    second = time.time()
    until("the log passes the erasures", lambda: all(log_passes(cluster, region, second) for region in REGIONS))
    safe = "backed_up, older_backups_until = 'infinity'"
    until(
        "the view shows that they are safe, and that the manual backup stays",
        lambda: set(requests(cluster, safe)) == {(True, True)},
    )
    cluster.ask("drop backup schedule erasing")
    until_jobs_end(cluster)

    keys = [site.key for site in sites]
    if [bool(markers.search(site, keys, {ABROAD: [PSEUDONYM]})[0]) for site in sites] != [False, True]:
        raise Failure("the new value of an update is not in its own region's bucket alone")

    after_swap(cluster, moment)
    with Cluster(home / "new", REGIONS * 3, base_port=SECOND_BASE_PORT) as new:
        in_new_cluster(new, sites, moment)
        new.check_health()
    drop_series(cluster, sites)

    with_restricted_keys(cluster)
    with_short_retention(cluster, sites)
