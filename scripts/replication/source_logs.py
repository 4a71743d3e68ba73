"""A subscription knows whose log it reads, and follows its source through a failover only if nothing is missing."""

import re
import shutil
from collections.abc import Callable
from dataclasses import dataclass, replace

from cluster import BINARY, LOOPBACK, until

from .apply import STATE, Pair, catch_up, uncommitted
from .harness import Database, Scene, case, equal
from .servers import POLL_S, Postgres

SCHEMA = "create table t (id int primary key, origin text); create table u (like t including all)"
ORIGINS = "select origin, count(*) from t group by origin order by origin"
SYNCHRONIZED = "select count(*) = 1 from pg_replication_slots where synced and not temporary"


def insert(database: Database, origin: str, ids: range, table: str = "t") -> None:
    with database.connect() as client:
        for key in ids:
            client.execute(f"insert into {table} values (%s, %s)", (key, origin))


def accept(pair: Pair, regex: str) -> None:
    """Follows the error's advice."""
    pair.alter(re.findall(r"SET \(source_log.*?\)", pair.stops(regex))[0])


def standby_of(scene: Scene, primary: Database) -> Database:
    """Starts a standby that synchronizes the failover slots."""
    assert isinstance(primary.server, Postgres)
    port = scene.servers.reserve([0], scene.stack)
    server = replace(primary.server, home=scene.servers.work / scene.name("standby"), port=port)
    server.home.mkdir()
    scene.run("pg_basebackup", "-d", primary.url, "-D", server.data, "-R", "-C", "-S", "standby", "-c", "fast", "--no-sync")
    with (server.data / "postgresql.conf").open("a") as file:
        file.write("hot_standby_feedback = on\nsync_replication_slots = on\n")
    shutil.copy(primary.server.home / "password", server.home)
    owner = primary.server.data.stat()
    scene.run("chown", "-R", f"{owner.st_uid}:{owner.st_gid}", server.home)
    return Database(scene.stack.enter_context(server), primary.name, port)


@dataclass
class Failover:
    pair: Pair
    standby: Database

    def promote(self) -> Database:
        """Ends the primary while the subscription is disabled, so that the new one can write first."""
        self.pair.alter("disable")
        self.pair.source.kill()
        self.standby.start()
        self.standby.run("select pg_promote()")
        self.pair.source = self.standby
        return self.standby


def subscribe_with_failover(scene: Scene, publication: str = "for all tables") -> Failover:
    pair = Pair(primary := scene.postgres(private=True), scene.meridian(), SCHEMA)
    primary.run(f"create publication p {publication}")
    standby = standby_of(scene, primary)
    hosts = f"{primary.conninfo} host={LOOPBACK},{LOOPBACK} port={primary.port},{standby.port} target_session_attrs=read-write"
    pair.target.run(f"create subscription s connection '{hosts}' publication p with (failover)")

    def is_synchronized() -> bool:
        primary.run("select pg_log_standby_snapshot()")
        return bool(standby.value(SYNCHRONIZED))

    until("the standby has the slot", is_synchronized, poll_s=POLL_S)
    return Failover(pair, standby)


@case(versions=(18,))
def a_subscription_follows_a_complete_standby(scene: Scene) -> None:
    """The standby has the whole log and a synchronized slot. The option can also be changed later."""
    failover = subscribe_with_failover(scene)
    pair = failover.pair
    insert(pair.source, "old", range(50))
    pair.agree("t")
    pair.alter("disable")
    end = pair.source.value("select pg_current_wal_lsn()::text")
    failover.standby.wait_for(f"select pg_last_wal_replay_lsn() >= '{end}'")

    insert(failover.promote(), "new", range(50, 100))
    pair.alter("enable")
    pair.agree("t")
    for wanted in False, True:
        pair.alter(f"set (failover = {wanted})")
        pair.source.wait_for("select failover from pg_replication_slots where slot_name = 's'", wanted)
    insert(pair.source, "new", range(100, 110))
    pair.agree("t")


@case(versions=(18,))
def a_fork_before_the_position_stops_a_subscription(scene: Scene) -> None:
    """The standby lacks the last commits. Once the user accepts that, no row of the new primary is skipped."""
    failover = subscribe_with_failover(scene)
    pair = failover.pair
    failover.standby.kill()
    insert(pair.source, "old", range(100))
    pair.agree("t")

    insert(failover.promote(), "new", range(100, 400))
    pair.alter("enable")
    pair.stops("timeline 2 forks at")
    pair.alter("set (source_log = '1/2')")
    accept(pair, "timeline 2 forks at")
    pair.target.wait_for("select count(*) from t", 400)
    equal("the rows", pair.target.run(ORIGINS), [("new", 300), ("old", 100)])


@case(versions=(18,))
def a_fork_before_a_copy_stops_a_subscription(scene: Scene) -> None:
    """One table is copied after the fork, while another's copy holds the stream before it."""
    failover = subscribe_with_failover(scene, "")
    pair = failover.pair
    pair.alter("disable")
    pair.source.run("alter publication p add table t, u; insert into u values (0)")
    end = pair.source.value("select pg_current_wal_lsn()::text")
    failover.standby.wait_for(f"select pg_last_wal_replay_lsn() >= '{end}'")
    failover.standby.kill()

    insert(pair.source, "old", range(100))
    with uncommitted(pair.target, "insert into u values (0)"):
        pair.alter("refresh publication")
        pair.alter("enable")
        pair.target.wait_for("select tables_copied from meridian_catalog.subscriptions", 1)
        insert(failover.promote(), "new", range(100, 400))
    pair.alter("enable")
    accept(pair, "timeline 2 forks at")
    pair.target.wait_for("select count(*) from t", 400)
    pair.agree("u")


def subscribe_and_copy(scene: Scene) -> tuple[Pair, Callable[[], None]]:
    """Takes a cold copy of the source. Returns a function that disables the subscription and restores that copy."""
    pair = Pair(scene.postgres(private=True), scene.meridian(), f"{SCHEMA}; create table unpublished (id int)")
    pair.subscribe("for table t")
    pair.source.run("create publication q for table u")
    insert(pair.source, "old", range(1))
    pair.agree("t")

    server = pair.source.server
    assert isinstance(server, Postgres)
    data, copy = server.data, server.home / "copy"
    server.control("stop")
    scene.run("cp", "-a", data, copy)
    server.start()

    def restore() -> None:
        pair.alter("disable")
        pair.source.kill()
        shutil.rmtree(data)
        scene.run("cp", "-a", copy, data)
        pair.source.start()

    return pair, restore


@case(versions=(15, 18))
def a_restored_source_stops_a_subscription(scene: Scene) -> None:
    """It has lost an applied transaction, and writes past the position before the worker connects."""
    pair, restore = subscribe_and_copy(scene)
    pair.source.run("insert into t select generate_series(1, 1000), 'lost'")
    pair.agree("t")
    pair.alter("add publication q")
    pair.agree("t")

    for table in "t", "unpublished":
        restore()
        for first in range(2000, 12000, 100):
            pair.source.run(f"insert into {table} select generate_series({first}, {first + 99})")
        for _ in range(2):
            pair.alter("enable")
            pair.stops("log has been rewritten.*create the subscription again")
    equal("the rows", pair.target.value("select count(*) from t"), 1001)


@case(versions=(15, 18))
def a_restore_matters_only_for_published_changes(scene: Scene) -> None:
    """Only keep-alives have moved the position since the copy."""
    pair, restore = subscribe_and_copy(scene)
    fill = "insert into unpublished select generate_series(1, 20000)"
    pair.source.run("insert into unpublished select generate_series(1, 5000)")
    catch_up(pair.source, pair.target)

    restore()
    insert(pair.source, "new", range(1, 2))
    pair.source.run(fill)
    pair.alter("enable")
    pair.stops("has never arrived")

    restore()
    pair.source.run(fill)
    insert(pair.source, "new", range(1, 2))
    pair.alter("enable")
    pair.agree("t")


@case(versions=(15, 18))
def a_slot_that_falls_back_stops_nothing(scene: Scene) -> None:
    """The source crashes after a transaction, a skipped one, and changes of the publications."""
    pair = Pair(scene.postgres(private=True), scene.meridian(), SCHEMA)
    pair.subscribe("for table t")

    def crash(then: str = "select") -> None:
        catch_up(pair.source, pair.target)
        pair.alter("disable")
        pair.source.run(then)
        pair.source.kill()
        pair.source.start()

    insert(pair.source, "old", range(3))
    crash()
    pair.alter("enable")
    pair.agree("t")

    for database in pair.target, pair.source:
        insert(database, "both", range(3, 4))
    pair.skip("could not apply")
    crash()
    pair.alter("enable")

    # The new publication did not exist at the last transaction, and the old one is gone just after the position.
    insert(pair.source, "old", range(4, 5))
    insert(pair.source, "old", range(3), "u")
    pair.source.run("create publication q for table t, u")
    crash("drop publication p; insert into t values (5)")
    pair.alter("set publication q")
    pair.alter("enable")
    pair.agree("t", "u")

    pair.source.run("create publication r for table t, u")
    catch_up(pair.source, pair.target)
    pair.alter("set publication r")
    crash()
    pair.alter("enable")
    insert(pair.source, "new", range(6, 9))
    pair.agree("t", "u")


def another_system_stops(scene: Scene, first: Database, second: Database) -> None:
    pair = Pair(first, scene.meridian(), SCHEMA)
    pair.subscribe()
    insert(first, "old", range(3))
    pair.agree("t")

    second.run(f"create table other (); {SCHEMA}; create publication p for table t, u")
    insert(second, "old", range(3))
    second.run("select pg_create_logical_replication_slot('s', 'pgoutput')")
    insert(second, "new", range(3, 6))
    pair.alter(f"connection '{second.conninfo}'")
    pair.stops("the source has the system identifier")
    pair.alter(f"connection '{first.conninfo}'")
    pair.target.wait_for(STATE, "streaming")

    pair.alter(f"connection '{second.conninfo}'")
    accept(pair, "the source has the system identifier")
    pair.source = second
    pair.agree("t")


@case()
def another_server_stops_a_subscription(scene: Scene) -> None:
    """It has a slot of the same name. The user can return to the first server, or accept the second."""
    another_system_stops(scene, scene.postgres(), scene.postgres(private=True))


@case()
def meridian_has_a_log_of_its_own(scene: Scene) -> None:
    """The same, from Meridian to PostgreSQL, whose positions are far lower."""
    another_system_stops(scene, scene.meridian(), scene.postgres())


@case()
def failover_needs_a_source_that_has_it(scene: Scene) -> None:
    """PostgreSQL 15 has no such slots, and all of Meridian's are."""
    for source, has_failover in (scene.postgres(), False), (scene.meridian(), True):
        pair = Pair(source, scene.meridian(), SCHEMA)
        source.run("create publication p for all tables; insert into t values (1)")
        create = f"create subscription s connection '{source.conninfo}' publication p with (failover = {{}})"
        if not has_failover:
            pair.target.refuses(create.format(True), "0A000", "PostgreSQL 17")
        pair.target.run(create.format(has_failover))
        pair.agree("t")
    pair.target.refuses("alter subscription s set (source_log = '7')", "22023")


@case(versions=(15, 18))
def migrate_asks_for_a_failover_slot(scene: Scene) -> None:
    """It does so only where the source has such slots."""
    source, target = scene.postgres(), scene.meridian()
    target = replace(target, name=scene.name("moved"))
    source.run(SCHEMA)
    scene.databases.append(target)
    scene.run(BINARY, "migrate", "start", "--from", source.url, "--to", target.url)
    slots = source.run("select to_jsonb(s) -> 'failover' from pg_replication_slots s where not temporary")
    equal("the slots", slots, [(scene.version >= 17 or None,)])
