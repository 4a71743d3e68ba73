"""Publications as clients read them, and under concurrent changes. meridian/tests/sql/publications.slt covers the statements."""

import re
from concurrent.futures import ThreadPoolExecutor

import psycopg
from psycopg.rows import TupleRow

from .harness import Database, Scene, case, equal, same_rows

TABLES = """
create schema shop;
create table items (gone int, id int primary key, "Label" text, seen timestamptz, twice int generated always as (id * 2) stored);
alter table items drop gone;
create table shop.notes (code text not null unique, body text);
alter table shop.notes replica identity using index notes_code_key;
create table events (id int primary key, kind text) partition by range (id);
create table early partition of events default;
"""
PUBLICATIONS = """
create publication everything for all tables with (publish = 'insert');
create publication "Some" for table items (id, "Label") where (id > 1 and seen < '2030-01-01 00:00+02'),
    events (id, kind) where (kind in ('a', 'it''s')) with (publish_via_partition_root, publish = 'insert, truncate');
create publication of_schema for tables in schema shop;
comment on publication of_schema is 'the shop';
"""

# Subscribers 15 to 18 send these to a publisher of version 15. The last needs `origin = none`.
OF_SUBSCRIPTION = [
    "SELECT t.pubname FROM pg_catalog.pg_publication t WHERE t.pubname IN ({names})",
    "SELECT DISTINCT t.schemaname, t.tablename, t.attnames FROM pg_catalog.pg_publication_tables t WHERE t.pubname IN ({names})",
    """SELECT DISTINCT P.pubname AS pubname FROM pg_publication P, LATERAL pg_get_publication_tables(P.pubname) GPT
       JOIN pg_subscription_rel PS ON (GPT.relid = PS.srrelid OR GPT.relid IN (SELECT relid FROM pg_partition_ancestors(PS.srrelid)
       UNION SELECT relid FROM pg_partition_tree(PS.srrelid))), pg_class C JOIN pg_namespace N ON (N.oid = C.relnamespace)
       WHERE C.oid = GPT.relid AND P.pubname IN ({names})""",
]
OF_TABLE = [
    """SELECT DISTINCT (CASE WHEN (array_length(gpt.attrs, 1) = c.relnatts) THEN NULL ELSE gpt.attrs END)
       FROM pg_publication p, LATERAL pg_get_publication_tables(p.pubname) gpt, pg_class c
       WHERE gpt.relid = {oid} AND c.oid = gpt.relid AND p.pubname IN ( {names} )""",
    """SELECT a.attnum, a.attname, a.atttypid, a.attnum = ANY(i.indkey) FROM pg_catalog.pg_attribute a
       LEFT JOIN pg_catalog.pg_index i ON (i.indexrelid = pg_get_replica_identity_index({oid}))
       WHERE a.attnum > 0::pg_catalog.int2 AND NOT a.attisdropped AND a.attgenerated = '' AND a.attrelid = {oid} ORDER BY a.attnum""",
    """SELECT DISTINCT pg_get_expr(gpt.qual, gpt.relid) FROM pg_publication p, LATERAL pg_get_publication_tables(p.pubname) gpt
       WHERE gpt.relid = {oid} AND p.pubname IN ( {names} )""",
]
OF_DEBEZIUM = [
    "SELECT puballtables FROM pg_publication WHERE pubname = 'everything'",
    "SELECT schemaname, tablename FROM pg_publication_tables WHERE pubname = 'everything'",
]


def answers(database: Database) -> list[list[str]]:
    names = "'Some', 'of_schema'"
    with database.connect(options="-c TimeZone=UTC") as client:
        queries = [query.format(names=names) for query in OF_SUBSCRIPTION + OF_DEBEZIUM]
        for oid in client.execute("select unnest('{items,shop.notes,events}'::regclass[])::oid").fetchall():
            queries += [query.format(names=names, oid=oid[0]) for query in OF_TABLE]
        return [sorted(map(repr, client.execute(query))) for query in queries]


def descriptions(scene: Scene, database: Database) -> list[str]:
    """The output of psql, and the lines of a dump that concern publications."""
    commands = [f"--command={command}" for command in (r"\dRp+", r"\d items", r"\d shop.notes", r"\dn shop")]
    shown = scene.run("psql", "-XA", "-v", "ON_ERROR_STOP=1", database.url, *commands, env={"PGTZ": "UTC"})
    dump = scene.run("pg_dump", "--schema-only", "--no-owner", database.url, env={"PGTZ": "UTC"})
    owner = database.value("select current_user")
    shown = re.sub(rf"(?m)\b{owner}(?=\|[tf]|$)", "owner", shown)
    return shown.splitlines() + re.findall(".*PUBLICATION.*", dump)


@case(short=True, versions=(15, 18))
def clients_read_publications_as_in_postgres(scene: Scene) -> None:
    """The catalog queries of subscribers, Debezium, psql and pg_dump get the answers of PostgreSQL 15."""
    ours, theirs = scene.meridian(), scene.postgres(version=15)
    for database in (ours, theirs):
        database.run(TABLES + PUBLICATIONS)
    equal("the answers", answers(ours), answers(theirs))
    equal("psql and pg_dump", descriptions(scene, ours), descriptions(scene, theirs))


@case(versions=(15, 18))
def a_subscriber_copies_only_published_rows_and_columns(scene: Scene) -> None:
    """A subscriber gets the same from Meridian as from PostgreSQL, in its initial copy and afterwards."""
    inserts = """insert into items values ({0}, 'a', '2020-01-01'), ({0} + 1, 'b', '2040-01-01'), (-{0}, 'c', '2020-01-01');
        insert into events values ({0}, 'it''s'), (-{0}, 'b'); insert into shop.notes values ('{0}', 'x')"""
    options = "with (origin = none)" if scene.version > 15 else ""

    copies = []
    for source in (scene.meridian(), scene.postgres(version=15)):
        source.run(TABLES + PUBLICATIONS + inserts.format(10))
        copies.append(copy := scene.postgres())
        copy.run(TABLES)
        slot = scene.name("copy")
        if source.server is copy.server:
            # Within one server, CREATE SUBSCRIPTION would wait for its own transaction.
            source.run("select pg_create_logical_replication_slot(%s, 'pgoutput')", slot)
            options = "with (create_slot = false)"
        copy.run(f"""create subscription {slot} connection '{source.conninfo}' publication "Some", of_schema {options}""")
        copy.wait_for("select bool_and(srsubstate in ('r', 's')) from pg_subscription_rel")
        source.run(inserts.format(20))
        copy.wait_for("select count(*) from shop.notes", 2)
    same_rows(copies[0], copies[1], "items", "events", "shop.notes")


def outcome(client: psycopg.Connection[TupleRow], sql: str) -> str | None:
    try:
        client.execute(sql, prepare=True)
    except psycopg.Error as error:
        return error.sqlstate
    return None


@case(short=True)
def prepared_writes_follow_publications(scene: Scene) -> None:
    """A cached plan is refused once its table is published without an identity, and runs again afterwards."""
    database = scene.meridian()
    database.run(
        "create table t (id int primary key, n int); insert into t values (1, 0); alter table t replica identity nothing"
    )
    steps = [("select", None), ("create publication p for all tables", "55000"), ("alter table t replica identity full", None)]
    with database.connect() as client:
        for change, expected in steps:
            database.run(change)
            for _ in range(3):
                equal(f"an update after {change}", outcome(client, "update t set n = n + 1 where id = 1"), expected)


@case(short=True)
def a_column_is_not_dropped_while_it_is_being_published(scene: Scene) -> None:
    """Of two overlapping transactions, the second fails, whichever of them drops the column."""
    database = scene.meridian()
    database.run("create table t (a int, b int)")
    races = [
        ("create publication p for table t where (a > 0)", "alter table t drop a", "2BP01"),
        ("alter table t drop b", "create publication q for table t (b)", "42703"),
    ]
    waits = "select count(*) > 0 from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'"
    with database.connect() as one, database.connect() as other, ThreadPoolExecutor() as pool:
        for first, second, expected in races:
            with one.transaction():
                one.execute(first)
                result = pool.submit(outcome, other, second)
                database.wait_for(waits)
            equal(second, result.result(), expected)


@case()
def a_partition_is_guarded_by_a_router_that_has_not_loaded_its_parent(scene: Scene) -> None:
    """Direct and cascaded deletions are refused right after a restart."""
    database = scene.meridian()
    database.run("""create table owners (id int primary key); insert into owners values (1);
        create table pets (id int) partition by list (id); create table cats partition of pets default;
        alter table cats add foreign key (id) references owners on delete cascade; insert into cats values (1);
        create publication p for table pets""")
    for table in ("cats", "owners"):
        database.kill()
        database.start()
        database.refuses(f"delete from {table}", "55000")


@case()
def the_filters_of_regional_publications_divide_all_rows(scene: Scene) -> None:
    """Each row passes the reported filter of exactly one region, and the options are guarded."""
    database = scene.meridian(regions=("a", "b") * 3)
    database.run(f"alter database {database.name} set primary region a")
    database.run(f"alter database {database.name} add region b")
    database.run("""create table spread (id int, primary key (meridian_region, id)) locality regional by row;
        create table far (id int) locality regional by table in b; create table common (id int) locality global;
        insert into spread (id, meridian_region) values (1, 'a'), (2, 'b'), (-2, 'b');
        insert into far values (3); insert into common values (4)""")

    for region, expected in {"a": [1, 4], "b": [2, 3]}.items():
        database.run(f"create publication {region} for table spread where (id > 0), far, common with (region = '{region}')")
        filters = database.run("select tablename, rowfilter from pg_publication_tables where pubname = %s", region)
        rows = [row[0] for table, sql in filters for row in database.run(f"select id from {table} where {sql or 'true'}")]
        equal(f"the rows of region {region}", sorted(rows), expected)

    database.run("delete from spread where id = 1")
    database.run("alter publication a set (region = '', may_export)")
    database.refuses("delete from spread", "42P10")
    equal("the options", database.run("table meridian_catalog.publications order by 1"), [("a", None, True), ("b", "b", False)])

    database.refuses("alter publication a set (region = 'c')", "42704")
    database.refuses("alter publication b set (publish_via_partition_root)", "0A000")
    database.run("drop table far")
    database.refuses(f"alter database {database.name} drop region b", "2BP01", "publication")

    owner = scene.name("owner")
    database.run(f"create role {owner}; alter publication a owner to {owner}; alter table spread owner to {owner}")
    database.refuses(f"set role {owner}; alter publication a set table spread", "42501", "may_export")


def peek(database: Database, publication: str) -> list[bytes]:
    """Returns the messages about rows that the slot `s` has, without their relations."""
    sql = "select data from pg_logical_slot_peek_binary_changes('s', null, null, 'proto_version', '1', 'publication_names', %s)"
    return [data[:1] + data[5:] for (data,) in database.run(sql, publication) if data[:1] in b"IUD"]


@case()
def a_transaction_may_change_the_surroundings_of_its_rows(scene: Scene) -> None:
    """Rows arrive although their transaction renames a column of their root, drops their schema, or adds a filter."""
    database = scene.meridian()
    database.run("""create table m (id int primary key, v int) partition by range (id); create table m1 partition of m default;
        insert into m values (1, 5); create publication root for table m with (publish_via_partition_root);
        create publication everything for all tables; create publication filtered""")
    database.run("select pg_create_logical_replication_slot('s', 'pgoutput')")

    database.run(
        "begin; alter table m add w int; update m set w = 500; alter table m drop v; alter table m rename w to v; commit"
    )
    equal("the new value", [message.endswith(b"500") for message in peek(database, "root")], [True])

    database.run("""begin; create schema stage; create table stage.t (id int primary key); insert into stage.t values (1);
        alter table stage.t set schema public; drop schema stage; commit""")
    equal("the changes of all tables", [message[:1] for message in peek(database, "everything")], [b"U", b"I"])

    database.run("""begin; create table f (id int primary key); insert into f values (1); alter table f add c int;
        alter publication filtered add table f where (c > 0); insert into f values (2, 2); commit""")
    equal("the filtered rows", [message[-1:] for message in peek(database, "filtered")], [b"2"])


ALTERING = """
alter publication p drop table t; delete from t where id = 1
insert into t values (4, 4); alter publication p add table t (id); insert into t values (5, 5)
insert into t values (6, 6); alter publication p set table t; insert into t values (7, 7)
alter publication p set (publish = 'insert'); delete from t where id = 2; alter publication p set (publish = 'insert, delete')
delete from t where id = 3; alter publication p set table t where (id > 8); insert into t values (8, 8), (9, 9)
alter publication p add table u; insert into u values (1); alter publication p drop table u; insert into u values (2)
savepoint s; delete from t where id = 9; alter publication p drop table t; rollback to s; insert into t values (10, 10)
alter table t add c int; insert into t values (11); alter publication p set table t (id, c); insert into t values (12)
insert into t values (13); alter table t drop c cascade; insert into t values (14)
alter table t add d int; alter publication p set table t where (d > 0), u; insert into u values (4); alter publication p drop table u
alter table u add c int; alter publication p add table u where (c > 0); insert into u values (5, 5), (6, 0); alter table u drop c cascade
alter publication p add table u; insert into u values (3); drop table u
"""


def compare_streams(scene: Scene, schema: str, transactions: str) -> None:
    """The publication `p` must give the stream of PostgreSQL. Each line is a transaction."""
    streams = []
    for database in (scene.postgres(), scene.meridian()):
        database.run(schema)
        database.run("select pg_create_logical_replication_slot('s', 'pgoutput')")
        for transaction in transactions.strip().splitlines():
            database.run(f"begin; {transaction}; commit")
        streams.append(peek(database, "p"))
        database.run("select pg_drop_replication_slot('s')")
    equal("the changes", streams[1], streams[0])


@case()
def a_change_follows_the_publication_that_its_statement_saw(scene: Scene) -> None:
    """Transactions that alternate between rows and publications give the stream of PostgreSQL."""
    # The second publication keeps the tables logged.
    schema = """create table t (id int primary key, n int); create table u (id int primary key);
        insert into t values (1), (2), (3); create publication p for table t; create publication other for all tables"""
    compare_streams(scene, schema, ALTERING)


ROOT = """create table m (id int primary key, a int, b int, c int) partition by range (id);
    create table low partition of m for values from (0) to (100);
    create publication p for table m with (publish_via_partition_root)"""
DROPPING = """
alter table m add d int; insert into m values (1, 2, 3, 4, 5); alter table m drop a
alter table m add e int; insert into m values (2, 3, 4, 5, 6); alter table m drop e
alter publication p set table m (id, b)
alter table m add f int; insert into m values (3, 4, 5, 6, 7); alter publication p set table m (id); alter table m drop b, drop c
"""


@case()
def a_row_has_the_columns_that_its_transaction_drops_from_the_root(scene: Scene) -> None:
    """A column list still decides which of them are sent."""
    compare_streams(scene, ROOT, DROPPING)


FILLING = """
create table a (id int); insert into a values (1); alter publication p add table a
create table b as select 2 as id; alter publication p add table b; insert into b values (3)
create table high (like m); insert into high values (100); alter table m attach partition high default
create schema shop; alter publication p add tables in schema shop
create table c as select 4 as id; alter table c set schema shop
create table shop.d as select 5 as id
"""


@case()
def rows_of_a_new_table_are_sent_only_once_it_is_published(scene: Scene) -> None:
    """The table enters the publication by name, as a partition, or with its schema."""
    compare_streams(scene, ROOT, FILLING)


@case()
def restored_rows_arrive_as_insertions(scene: Scene) -> None:
    """No log has them."""
    database = scene.meridian(private=True)
    database.run("create table t (id int primary key); insert into t values (1), (2); create publication p for all tables")
    database.run(f"create backup location here at 'file://{scene.work}/backup'")
    database.run(f"backup database {database.name} into location here")
    database.run("select pg_create_logical_replication_slot('s', 'pgoutput')")

    options = f"into_db = '{database.name}', new_table_name = 'u'"
    database.run(f"restore database {database.name} tables (t) from location here with {options}")
    equal("the changes", [message[:1] + message[-1:] for message in peek(database, "p")], [b"I1", b"I2"])
