"""A change stream takes no row across a border. Each confined value is a marker, which must not show up in traffic or files abroad."""

import re
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import psycopg

from cluster import Failure, until

from .consumer import Consumer
from .harness import Database, Scene, case, equal
from .publications import peek
from .replica import Replica

REGIONS = ("paris", "dublin", "ohio") * 3
PEOPLE = "create table people (id uuid primary key default gen_random_uuid(), name text) locality regional by row"


@dataclass
class World:
    """One database through the router of each region, and the record of all messages between regions."""

    paris: Database
    dublin: Database
    ohio: Database
    tap: Path

    def destinations(self, marker: str) -> set[str]:
        found = set()
        with self.tap.open("rb") as tap:
            while len(head := tap.readline().split(b" ")) == 4:
                if marker.encode() in tap.read(int(head[3]) + 1):
                    found.add(head[1].decode())
        return found

    def check_absent_from_ohio(self, marker: str) -> None:
        equal(f"{marker} was sent abroad", "ohio" in self.destinations(marker), False)
        home = self.ohio.cluster.home
        files = [path for pattern in ("cell[369]/**/*", "cell[369].log") for path in home.glob(pattern) if path.is_file()]
        equal("the cells' stores are found", len(files) > 3, True)
        for path in files:
            with suppress(FileNotFoundError):
                equal(f"{marker} is in a file abroad\n{path}", marker.encode() in path.read_bytes(), False)


def start(scene: Scene, placement: str = "") -> World:
    tap = scene.work / scene.name("tap")
    admin = scene.meridian(REGIONS, f"--tap-file {tap}")
    admin.run(f"create database world primary region paris regions dublin, ohio {placement}")
    database = Database(admin.server, "world", admin.port)
    return World(database, database.at(2), database.at(3), tap)


def subscribe(database: Database, name: str, definition: str) -> Replica:
    replica = Replica(name)
    replica.subscribe(database, definition)
    return replica


@contextmanager
def refusal(pattern: str) -> Iterator[None]:
    try:
        yield
    except psycopg.errors.InsufficientPrivilege as error:
        equal(f"the refusal matches {pattern}\n{error}", bool(re.search(pattern, str(error), re.DOTALL)), True)
    else:
        raise Failure(f"the stream was not refused: {pattern}")


def names(replica: Replica, database: Database, table: str = "people") -> list[str]:
    replica.catch_up(database)
    return sorted(name.decode() for name in replica.column(table, "name"))


@case()
def restricted_rows_stream_only_at_home(scene: Scene) -> None:
    """Each region streams its own rows, a move leaves one stream for another, and only may_export crosses the border."""
    world = start(scene, "placement restricted")
    paris, ohio = world.paris, world.ohio
    paris.run(f"{PEOPLE}; create table everywhere (name text primary key) locality global")
    at_home = subscribe(paris, "at_home", "for all tables with (region = 'paris')")
    abroad = subscribe(ohio, "abroad", "for all tables with (region = 'ohio')")
    whole = subscribe(ohio, "whole", "for table people")
    misplaced = subscribe(ohio, "misplaced", "for table people with (region = 'paris')")

    paris.run("insert into people (name) values ('QZXParisMarker'), ('mover'); insert into everywhere values ('global')")
    ohio.run("insert into people (name) values ('american')")
    paris.run("update people set meridian_region = 'ohio' where name = 'mover' and meridian_region = 'paris'")
    equal("the rows of paris", (names(at_home, paris), at_home.column("everywhere", "name")), (["QZXParisMarker"], [b"global"]))
    equal("the rows of ohio", (names(abroad, ohio), abroad.column("everywhere", "name")), (["american", "mover"], []))

    for replica in whole, misplaced:
        with refusal('"people" in region "ohio".*RESTRICTED'):
            replica.catch_up(ohio)
    ohio.run("select pg_create_logical_replication_slot('text', 'test_decoding')")
    ohio.refuses("select pg_logical_slot_get_changes('text', null, null)", "42501")
    world.check_absent_from_ohio("QZXParisMarker")

    ohio.run("alter publication whole set (may_export)")
    equal("the exported rows", names(whole, ohio), ["QZXParisMarker", "american", "mover"])
    equal("a move is one update", (whole.kinds["D"], whole.kinds["U"]), (0, 1))
    equal("the tap sees an export", world.destinations("QZXParisMarker"), {"ohio"})


@case(versions=(15, 18))
def a_subscriber_copies_nothing_for_a_refused_stream(scene: Scene) -> None:
    """The refusal comes before the initial copy. It spares other publications, and ends with may_export."""
    world = start(scene, "placement restricted")
    world.paris.run(f"{PEOPLE}; insert into people (name) values ('QZXParisMarker')")
    world.ohio.run("insert into people (name) values ('american')")
    world.paris.run("create publication whole for table people; create publication own for table people with (region = 'ohio')")

    def subscriber(publication: str) -> Database:
        database = scene.postgres()
        database.run("create table people (id uuid primary key, name text)")
        database.run(f"create subscription {publication} connection '{world.ohio.conninfo}' publication {publication}")
        return database

    regional, whole = subscriber("own"), subscriber("whole")
    everybody = "select string_agg(name, ' ' order by name collate \"C\") from people"
    regional.wait_for(everybody, "american")
    until("the subscriber is refused", lambda: 'would store rows of table "people" in region "ohio"' in whole.log())
    equal("the copied rows", whole.value(everybody), None)
    world.check_absent_from_ohio("QZXParisMarker")

    world.ohio.run("alter publication whole set (may_export)")
    whole.wait_for(everybody, "QZXParisMarker american")


@case()
def an_export_takes_only_what_is_published_and_may_travel(scene: Scene) -> None:
    """Protected columns, unlisted columns and neighbouring tables stay at home under may_export, also across a TRUNCATE."""
    world = start(scene, "placement restricted")
    paris, ohio = world.paris, world.ohio
    paris.run("create policy module homes from builtin 'by-country' with (paris = 'FR', otherwise = 'ohio', stay = 'iban')")
    paris.run("""create table people (id uuid primary key default gen_random_uuid(), name text, country text, iban text, note text)
        residency homes(country); create index on people (iban)""")
    tables = [f"t{number}" for number in range(20)]
    paris.run(";".join(f"create table {table} (name text primary key)" for table in tables))
    unpublished = tables.pop(10)
    whole = subscribe(ohio, "whole", "for table people with (may_export)")
    listed = subscribe(ohio, "listed", f"for table people (id, name), {', '.join(tables)} with (may_export)")

    insert = "insert into people (name, country, iban, note) values ('first', 'FR', 'QZXMarker', repeat('QZXMarker', 1000))"
    paris.run(f"{insert}; insert into {unpublished} values ('QZXMarker')")
    paris.run("truncate people")
    paris.run(insert)
    paris.run("update people set name = 'second' where meridian_region = 'paris'")
    equal("the listed columns", names(listed, ohio), ["second"])
    for statement in ("select", "alter table people drop iban", "drop table people", "drop policy module homes"):
        paris.run(statement)
        with refusal("does not let rows travel.*iban"):
            whole.catch_up(ohio)
    world.check_absent_from_ohio("QZXMarker")


@case()
def no_kind_of_change_log_takes_a_protected_column_abroad(scene: Scene) -> None:
    """Covers old rows, overwritten rows, large values, long logs, updates in the cell, and logs beside a schema change."""
    world = start(scene, "placement restricted")
    paris, ohio = world.paris, world.ohio
    paris.run("create policy module homes from builtin 'by-country' with (paris = 'FR', otherwise = 'ohio', stay = 'iban')")
    paris.run("""create table people (id uuid primary key default gen_random_uuid(), name text, country text default 'FR',
        iban text) residency homes(country); create index on people (iban)""")
    paris.run("create publication listed for table people (id, name) with (may_export, publish = 'insert')")
    ohio.run("select pg_create_logical_replication_slot('s', 'pgoutput')")

    def insert(count: int, iban: str = "'QZXMarker'") -> str:
        return f"insert into people (name, iban) select 'QZXName', {iban} from generate_series(1, {count})"

    paris.run(insert(1))
    at_home = "where meridian_region = 'paris'"
    paris.run(f"update people set iban = iban || '!' {at_home} and id = %s", paris.value(f"select id from people {at_home}"))
    paris.run("alter table people replica identity full")
    large = "repeat('QZXMarker', 500)"
    for transaction in (
        f"{insert(1, large)}; update people set name = 'other' {at_home}",
        f"{insert(1)}; update people set iban = null {at_home}; delete from people {at_home}",
        f"{insert(1)}; alter table people add note text; {insert(1)}",
        f"{insert(1)}; alter publication listed set (publish = 'insert, truncate'); {insert(1)}",
        f"{insert(200, f'left({large}, 2000)')}; truncate people",
    ):
        paris.run(f"begin; {transaction}; commit")

    equal("the inserted rows", sum(message.endswith(b"QZXName") for message in peek(ohio, "listed")), 207)
    equal("the tap sees the logs", "ohio" in world.destinations("QZXName"), True)
    world.check_absent_from_ohio("QZXMarker")


@case()
def a_later_export_covers_only_what_is_still_published(scene: Scene) -> None:
    """A superuser narrows a refused publication, and then lets it export. The slot's earlier changes stay at home."""
    world = start(scene, "placement restricted")
    paris, ohio = world.paris, world.ohio
    paris.run("create table people (name text primary key, iban text)")
    narrowed = {"columns": "people (name)", "filtered": "people where (name = 'public')"}
    replicas = [subscribe(ohio, name, "for table people") for name in narrowed]
    paris.run("insert into people values ('private', 'QZXMarker')")

    for replica, table in zip(replicas, narrowed.values(), strict=True):
        paris.run(f"alter publication {replica.publication} set table {table}")
        paris.run(f"alter publication {replica.publication} set (may_export)")
        with refusal("RESTRICTED"):
            replica.catch_up(ohio)
    world.check_absent_from_ohio("QZXMarker")

    paris.run("alter publication columns set table people")
    equal("the rows after a full approval", names(replicas[0], ohio), ["private"])


@case()
def a_new_super_region_stops_streams_outside_it(scene: Scene) -> None:
    """A member streams the rows of another member. An outsider's stream ends when the border appears, even for older changes."""
    world = start(scene)
    paris, dublin, ohio = world.paris, world.dublin, world.ohio
    paris.run(PEOPLE)
    member, running, lagging = (
        subscribe(database, name, "for table people")
        for database, name in [(dublin, "member"), (ohio, "running"), (ohio, "lagging")]
    )
    with ThreadPoolExecutor() as pool:
        end = time.monotonic() + 120
        follower = pool.submit(running.follow, ohio, lambda _: time.monotonic() > end)
        paris.run("insert into people (name) values ('early')")
        until("the unconfined row arrives", lambda: running.applied)
        paris.run("alter database world add super region eu values paris, dublin")
        paris.run("insert into people (name) values ('QZXMarker')")
        with refusal('"people" in region "ohio".*super region'):
            follower.result()

    with refusal("super region"):
        lagging.catch_up(ohio)
    equal("the transactions of the lagging stream", lagging.applied, {})
    equal("the member's rows", names(member, dublin), ["QZXMarker", "early"])
    equal("the tap sees the member's", world.destinations("QZXMarker"), {"dublin"})
    world.check_absent_from_ohio("QZXMarker")

    paris.run("alter database world drop super region eu")
    equal("the stream continues without a gap", names(running, ohio), ["QZXMarker", "early"])


@case()
def a_publication_follows_the_members_of_a_super_region(scene: Scene) -> None:
    """A move between members is an update, the initial copy is limited too, and a member's rows come and go with it."""
    world = start(scene, "placement restricted")
    paris, dublin, ohio = world.paris, world.dublin, world.ohio
    paris.run("alter database world add super region eu values paris, dublin")
    paris.run(PEOPLE)
    replica = subscribe(paris, "eu", "for table people with (region = 'eu')")
    paris.run("insert into people (name) values ('QZXMarker'), ('mover'), ('emigrant')")
    ohio.run("insert into people (name) values ('american')")
    paris.run("update people set meridian_region = 'dublin' where name = 'mover' and meridian_region = 'paris'")
    paris.run("update people set meridian_region = 'ohio' where name = 'emigrant' and meridian_region = 'paris'")
    european = ["QZXMarker", "mover"]
    equal("the rows through another member", names(replica, dublin), european)
    equal("the changes", [replica.kinds[kind] for kind in "IUD"], [3, 1, 1])
    ohio.refuses("select pg_replication_slot_advance('eu', pg_current_wal_lsn())", "55000", "belongs to region")

    snapshot = Consumer(scene, dublin).ask("CREATE_REPLICATION_SLOT copier LOGICAL pgoutput")[2]
    for limit in f"begin; set transaction snapshot '{snapshot}'", "set meridian.snapshot_region = eu; begin read only":
        equal(limit, sorted(name for (name,) in dublin.run(f"{limit}; select name from people")), european)
    subscriber = scene.postgres()
    subscriber.run("create table people (id uuid primary key, name text)")
    subscriber.run(f"create subscription sub connection '{paris.conninfo}' publication eu")
    subscriber.wait_for('select array_agg(name order by name collate "C") from people', european)
    subscriber.run("drop subscription sub")
    world.check_absent_from_ohio("QZXMarker")

    paris.refuses("alter database world drop super region eu", "2BP01", "publication")
    paris.run("alter database world alter super region eu values paris, dublin, ohio")
    equal("the rows after a region has joined", names(replica, paris), ["QZXMarker", "american", "emigrant", "mover"])
    leave = "alter database world alter super region eu values paris, dublin"
    paris.refuses(leave, "2BP01", "publication")
    paris.run("alter publication eu set (may_export)")
    paris.run(leave)
    equal("the rows after it has left", names(replica, paris), european)


@case()
def the_slot_of_a_super_region_survives_a_member(scene: Scene) -> None:
    """Another member serves the slot, with the changes of the lost region."""
    world = start(scene)
    world.paris.run("alter database world add super region wide values paris, dublin, ohio survive region failure")
    world.paris.run(PEOPLE)
    replica = subscribe(world.dublin, "wide", "for table people with (region = 'wide')")
    world.dublin.run("insert into people (name) values ('first')")
    equal("the rows at home", names(replica, world.dublin), ["first"])

    world.dublin.run("insert into people (name) values ('second')")
    world.paris.cluster.kill(2, 5, 8)
    world.paris.cluster.ask("update people set name = 'third' where name = 'first'", "world")
    equal("the rows elsewhere", names(replica, world.paris), ["second", "third"])


@case()
def a_new_locality_moves_rows_between_regional_streams(scene: Scene) -> None:
    """A table that moves leaves one regional stream and enters another. A stream of all regions ends at a new policy."""
    world = start(scene)
    paris, ohio = world.paris, world.ohio
    paris.run("alter database world add super region everywhere values paris, dublin, ohio")
    paris.run("create table people (id uuid primary key default gen_random_uuid(), name text)")
    paris.run("create policy module homes from builtin 'by-country' with (paris = 'FR', otherwise = 'ohio')")
    french = subscribe(paris, "french", "for all tables with (region = 'paris')")
    american = subscribe(ohio, "american", "for all tables with (region = 'ohio')")
    whole = subscribe(paris, "whole", "for all tables")

    paris.run("insert into people (name) values ('FR'), ('US')")
    paris.run("alter table people set locality regional by table in ohio")
    equal("after the move", (names(french, paris), names(american, ohio)), ([], ["FR", "US"]))
    equal("the whole stream", (names(whole, paris), len(whole.applied)), (["FR", "US"], 1))

    paris.run("alter table people set locality regional by table in primary region")
    equal("after the way back", (names(french, paris), names(american, ohio)), (["FR", "US"], []))
    paris.run("alter table people set residency homes(name)")
    equal("under the policy", (names(french, paris), names(american, ohio)), (["FR"], ["US"]))
    with refusal("residency policy"):
        whole.catch_up(paris)


@case()
def a_cascade_abroad_is_decoded_by_the_altered_table(scene: Scene) -> None:
    """A remote task logs the descriptor that its transaction has changed."""
    world = start(scene, "placement restricted")
    paris, ohio = world.paris, world.ohio
    paris.run("create table parents (id int primary key) locality global; insert into parents values (1)")
    paris.run("""create table children (id uuid primary key default gen_random_uuid(),
        parent int references parents on update cascade, v int) locality regional by row""")
    american = subscribe(ohio, "american", "for table children with (region = 'ohio')")
    ohio.run("insert into children (parent, v) values (1, 1)")

    paris.run("begin; alter table children alter v type text, add w int default 7; update parents set id = 2; commit")
    american.catch_up(ohio)
    equal("the row", [american.column("children", name) for name in ("parent", "w")], [[b"2"], [b"7"]])
