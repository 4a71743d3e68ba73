"""Erases rows of many kinds of table in many ways. A restore or a clone of the time before must then equal the original."""

from pathlib import Path

import psycopg

from cluster import Cluster, Failure

from .disaster import reports
from .erasure import ABROAD, HOME, LOCATION, add_location, expect
from .location import Job, folder_site

DATABASE = "kinds"
MARK = "set local meridian.erasure = 'kinds'"
PAIR = "(id int primary key, who text)"

# By the name of a table: the statements that create and fill it, and those that erase its rows in one marked transaction.
KINDS = {
    "heir": (
        f"""create table ancestor {PAIR}; create table heir (phone text) inherits (ancestor);
        insert into ancestor values (1, 'Dan'), (2, 'Ann'); insert into heir values (1, 'Ann', 1), (2, 'Dan', 2), (3, 'Eve', 3)""",
        "delete from ancestor where who = 'Ann'; update ancestor set who = 'x' where who = 'Eve'",
    ),
    "viewed": (
        f"""create table viewed {PAIR}; insert into viewed values (1, 'Ann'), (2, 'Dan'), (3, 'Eve');
        create view simple as select who, id from viewed""",
        "delete from simple where id = 1; update simple set who = 'x' where id = 3",
    ),
    "in_block": (
        f"create table in_block {PAIR}; insert into in_block values (1, 'Ann'), (2, 'Dan'), (3, 'Eve')",
        """do $$ declare rows cursor for select from in_block where id = 3 for update; begin
          begin delete from in_block where id = 2; raise 'undone'; exception when others then null; end;
          execute 'delete from in_block where id = 1';
          open rows; move rows; update in_block set who = 'x' where current of rows;
        end $$""",
    ),
    "at_commit": (
        f"""create table at_commit {PAIR}; insert into at_commit values (1, 'Ann'), (2, 'Ann'), (3, 'Dan');
        create function follow() returns trigger language plpgsql as
          $$ begin delete from at_commit where who = old.who; return null; end $$;
        create constraint trigger follow after delete on at_commit initially deferred for each row execute function follow()""",
        "delete from at_commit where id = 1",
    ),
    "indexed": (
        """create extension vector;
        create table indexed (id int primary key, who text, tags text[], face vector(2), stay int4range, photo text,
          unique (who) deferrable, exclude using gist (stay with &&));
        create index on indexed (lower(who)) include (tags) where id > 0; create index on indexed using gin (tags);
        create index on indexed using hnsw (face vector_l2_ops);
        insert into indexed select n, 'P' || n, array['t' || n], array[n, n]::vector, int4range(n, n + 1),
          (select string_agg(md5(n || '-' || i), '') from generate_series(1, 2000) i) from generate_series(1, 4) n""",
        """delete from indexed where id = 1; update indexed set who = 'x', tags = '{}', face = null where id = 2;
        update indexed set photo = reverse(photo) where id = 3""",
    ),
    "typed": (
        """create extension citext; create type mood as enum ('sad', 'none'); create type place as (street text, mood mood);
        create collation loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
        create table typed (a citext, b numeric, c text collate loose, d mood, mood mood, home place, primary key (a, b, c, d));
        insert into typed select who, 1.50, who, 'sad', 'sad', ('Elm', 'sad')::place from unnest('{Ann,Dan,Eve}'::text[]) who""",
        "delete from typed where a = 'ann'; update typed set mood = 'none', home = ('', 'none') where a = 'eve'",
    ),
    "everywhere": (
        f"create table everywhere {PAIR} locality global; insert into everywhere values (1, 'Ann'), (2, 'Dan'), (3, 'Eve')",
        "delete from everywhere where id = 1; update everywhere set who = 'x' where id = 3",
    ),
    "distributed": (
        """create table distributed (tenant text, id int, who text, primary key (tenant, id));
        select create_distributed_table('distributed', 'tenant');
        insert into distributed values ('a', 1, 'Ann'), ('b', 1, 'Dan'), ('c', 1, 'Eve')""",
        "delete from distributed where tenant = 'a'; update distributed set who = 'x' where tenant = 'c'",
    ),
    "parted": (
        """create table parted (id int primary key, who text, phone text) partition by hash (id);
        create table odd (phone text, who text, id int not null);
        alter table parted attach partition odd for values with (modulus 2, remainder 1);
        create table even partition of parted for values with (modulus 2, remainder 0);
        insert into parted select n, 'P' || n, n from generate_series(1, 12) n""",
        """delete from parted where id <= 4; update parted set who = 'x' where id between 5 and 8;
        insert into parted select generate_series(9, 11) on conflict (id) do update set phone = null""",
    ),
    "tree": (
        f"""create table tree (id int primary key, up int references tree on delete cascade,
          friend int default 0 references tree on delete set default) locality regional by row;
        insert into tree (meridian_region, id, up, friend) values ('{HOME}', 0, null, 0), ('{HOME}', 1, null, 0),
          ('{ABROAD}', 2, 1, 0), ('{HOME}', 3, 2, 0), ('{ABROAD}', 4, 0, 3)""",
        "delete from tree where id = 1",
    ),
    "bulk": (
        f"create table bulk {PAIR}; insert into bulk select n, 'P' || n from generate_series(1, 6000) n",
        "delete from bulk where id % 3 = 0; update bulk set who = 'x' || id where id % 3 = 1",
    ),
}

OTHERS = f"""
create table prepared {PAIR}; insert into prepared values (1, 'Ann'), (2, 'Dan');
create table by_function {PAIR}; insert into by_function values (1, 'Ann'), (2, 'Dan');
create table of_function (id int references by_function on delete cascade); insert into of_function values (1), (2);
create function forget(int) returns void language sql set meridian.erasure = 'kinds' as 'delete from by_function where id = $1';
create table repeated {PAIR}; insert into repeated select n, 'P' || n from generate_series(1, 30) n;

create table returned (id uuid primary key default gen_random_uuid(), who text) locality regional by row;
insert into returned (meridian_region, who) values ('{HOME}', 'Ann'), ('{HOME}', 'Dan');
create table accounts (id int primary key, email varchar(20) not null unique) locality regional by row;
insert into accounts (meridian_region, id, email) values ('{HOME}', 1, 'ann'), ('{HOME}', 2, 'eve'), ('{HOME}', 3, 'dan');

create table unlike (email citext primary key, number numeric unique, small smallint unique);
insert into unlike values ('Ann', 1, 1), ('Dan', 2, 2);
create table of_unlike (email citext references unlike, number int references unlike (number),
  small bigint references unlike (small));
insert into of_unlike values ('ANN', null, null), (null, 1, null), (null, null, 1), ('dan', 2, 2);

create table colors {PAIR}; insert into colors values (1, 'red');
create materialized view palette as select * from colors;
create materialized view digest as select * from simple;
create index on digest (who);
create materialized view stacked as select who from digest;
"""


def erase_others(cluster: Cluster) -> None:
    with cluster.connect(DATABASE, HOME) as client:
        client.execute(f"begin; {MARK}; delete from prepared where id = 1; prepare transaction 'erasure'")
        client.execute("commit prepared 'erasure'")
        client.execute("select forget(1)")

        # The plans are cached before the mark is set.
        client.execute("prepare blank (int) as update repeated set who = 'x' where id = $1")
        client.execute("prepare remove (int) as delete from repeated where id = $1")
        for number in range(-10, 10):
            client.execute(f"set meridian.erasure = '{'kinds' if number > 0 else ''}'")
            client.execute(f"execute blank ({number})")
            client.execute(f"execute remove ({2 * number + 9 * (number > 0)})")
        client.execute("reset meridian.erasure")

        client.execute("delete from of_unlike where email is distinct from 'dan'")
        client.execute(f"begin; {MARK}; delete from unlike where number = 1; commit")

        for region in (ABROAD, HOME):
            client.execute(f"update returned set meridian_region = '{region}' where who = 'Ann'")
        client.execute(f"update accounts set meridian_region = '{ABROAD}' where id < 3")
        erasure = "delete from returned where who = 'Ann'; update accounts set email = 'erased ' || id where id < 3"
        client.execute(f"begin; {MARK}; {erasure}; commit")


def compare(cluster: Cluster, copy: str) -> None:
    tables = [
        *KINDS,
        "ancestor",
        "prepared",
        "by_function",
        "of_function",
        "repeated",
        "of_unlike",
        "returned",
        "palette",
    ]
    queries = [f"select md5(string_agg(t::text, ',' order by t::text)), count(*) from {table} t" for table in tables]
    expect(cluster, copy, {query: cluster.ask(query, DATABASE) for query in queries})
    expect(
        cluster,
        copy,
        {"select count(*), count(*) filter (where email in ('ann', 'eve')) from accounts": [(3, 0)]},
    )

    for view in ("digest", "stacked"):
        try:
            raise Failure(f"a materialized view keeps erased rows\n{copy}: {cluster.ask(f'table {view}', copy)}")
        except psycopg.errors.ObjectNotInPrerequisiteState:
            cluster.ask(f"refresh materialized view {view}", copy)
    expect(cluster, copy, {"select who from stacked order by 1": [("Dan",), ("x",)]})


def check_kinds(cluster: Cluster, home: Path) -> None:
    sites = [folder_site(home / "sites", region) for region in (HOME, ABROAD)]
    add_location(cluster, sites)
    cluster.ask(f'create database {DATABASE} primary region "{HOME}" regions "{ABROAD}"')
    for schema in [*(schema for schema, _ in KINDS.values()), OTHERS]:
        cluster.ask(schema, DATABASE)
    moment = Job(cluster, f"backup database {DATABASE} into location {LOCATION}").succeed().moment

    for _, erasure in KINDS.values():
        cluster.ask(f"begin; {MARK}; {erasure}; commit", DATABASE)
    erase_others(cluster)

    cluster.ask(f"create database kinds_cloned template {DATABASE} as of system time '{moment}'")
    compare(cluster, "kinds_cloned")
    statement = f"restore database {DATABASE} from location {LOCATION} as of system time '{moment}'"
    reports(
        Job(cluster, statement, "new_db_name = 'kinds_restored'"),
        " 0 matched no row",
        'REFRESH: "digest", "stacked"',
    )
    compare(cluster, "kinds_restored")
