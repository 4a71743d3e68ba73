"""The cases of the purge's proof. Each gets an empty folder, and starts its own cluster there."""

import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import psycopg

from cluster import BINARY, ROUTER, Cluster, Failure, connect, until

from .faults import killing_at_steps, writing
from .markers import PLACES, Markers, fill, marker, search
from .trial import Purge, Trial, expect, trial_in

SPLIT_BYTES = 200_000
# The size of the rows at which a columnar file ends.
SEGMENT_KILOBYTES = 16 * 1024
# The rows of a dropped table are erased a minute after the drop.
ERASE_AFTER_S = 60
# The steps that MERIDIAN_PURGE_SKIP can leave out, each with a marker that must then remain.
STEPS = {
    "statistics": "statistic",
    "dropped-columns": "dropped column",
    "dropped-tables": "dropped table",
    "boundaries": "boundary",
    "notifications": "notification",
    "collect": "key",
    "records": "abandoned transaction",
    "cut-log": "key",
    "rewrite-log": "key",
    "journals": "key",
    "tables": "key",
    "columns": "columnar replica",
}
# The other steps of a purge.
UNMARKED_STEPS = ("materialized-views", "positions")
# This cell's router abandons a transaction.
VICTIM = 3


def plant(trial: Trial) -> Markers:
    """Writes and deletes all markers. It leaves VICTIM down, so that cell has missed the deletions."""
    markers = Markers(trial.cluster)
    markers.write()
    markers.abandon_transaction(VICTIM)
    markers.delete()
    trial.step_clocks(ERASE_AFTER_S)
    expect("every marker is found before the purge", sorted(markers.found()), sorted(PLACES))
    return markers


def expect_gone(markers: Markers, purge: Purge) -> None:
    expect("no marker is in any file", markers.found(), {})
    expect("the attestation holds no marker", [text for text in markers.deleted.values() if text in str(purge)], [])
    expect("the other rows are unchanged", markers.remaining_rows(), markers.expected_rows())


def proof(work: Path) -> None:
    """Markers are found before a purge and not after it. One cell is down, and makes it incomplete until it returns."""
    with trial_in(work) as trial:
        cluster, markers = trial.cluster, plant(trial)
        cluster.start()

        trial.start()
        trial.await_purge("the purge has a horizon", Purge.wait_for_age)
        cluster.kill(VICTIM)
        trial.await_purge("the other cells have signed", lambda purge: purge.attestation)
        purge = trial.await_named(VICTIM)
        expect("the attestation without that cell is refused", trial.refusal(purge.attestation) is not None, True)
        expect("a silent cell leaves purged_before empty", purge.purged_before, None)
        expect("it still has its markers", "key" in markers.found([VICTIM]), True)
        until("the record rests while the cell is silent", trial.is_resting)

        cluster.start()
        purge = trial.complete()
        expect_gone(markers, purge)
        forged = (purge.attestation or "").replace('"app"', '"other"')
        expect("an altered attestation is refused", trial.refusal(forged) is not None, True)
        expect("a missing attestation is explained", "is empty" in (trial.refusal(None) or ""), True)
        astray = subprocess.run([BINARY, "cell", "search", "--store", work / "certs", marker()], capture_output=True, check=False)
        expect("a search of a directory without a store fails", astray.returncode, 1)


def repeated(work: Path) -> None:
    """A second purge removes the rows that the first one has compacted while they were live."""
    with trial_in(work) as trial:
        markers = Markers(trial.cluster)
        markers.write()
        trial.start()
        trial.complete()
        never_live = {"notification", "aborted transaction", "abandoned transaction", "change log", "long change log"}
        expected = set(PLACES) - never_live
        expect("the first purge keeps the live markers", sorted(markers.found()), sorted(expected))

        markers.delete()
        trial.start()
        expect_gone(markers, trial.complete())


def large(work: Path) -> None:
    """The deleted rows fill more than a range, so their ranges split at deleted keys again until the rows are collected."""
    with trial_in(work, arguments=f"--split-bytes {SPLIT_BYTES}") as trial:
        cluster, markers = trial.cluster, {"key": marker()}
        with connect(cluster.url(1)) as client:
            client.execute("create table events (name text primary key, filler text); insert into events values ('0'), ('~')")
            fill(client, "events", markers["key"], 300, 2 * SPLIT_BYTES // 300)
        ranges = "select count(*) from meridian_catalog.table_ranges where table_name = 'events'"
        until("the table has split", lambda: cluster.value(ranges) > 1)
        cluster.ask("delete from events where filler is not null")
        expect("the key is found before the purge", sorted(search(cluster, markers)), ["key"])

        trial.start()
        trial.complete()
        expect("no boundary holds it afterwards", search(cluster, markers), {})


def plant_segment_bound(cluster: Cluster, text: str) -> None:
    """Makes a deleted key the bound of two columnar files. A cell rebuilds such files by itself, but keeps their bounds."""
    with connect(cluster.url(1)) as client:
        client.execute("create table orders (name text primary key, filler text)")
        fill(client, "orders", "0", SEGMENT_KILOBYTES * 5 // 8, 1024)
        fill(client, "orders", text, SEGMENT_KILOBYTES // 2, 1024)
        client.execute("alter table orders set columnar replica 1")
    until("the replicas are built", lambda: cluster.value("select bool_and(available) from meridian_catalog.columnar_replicas"))
    cluster.ask("delete from orders where name >= 'A'")


def segments(work: Path) -> None:
    """A deleted key is the bound of a columnar file."""
    with trial_in(work) as trial:
        cluster, markers = trial.cluster, {"bound": marker()}
        plant_segment_bound(cluster, markers["bound"])
        expect("the key is found before the purge", sorted(search(cluster, markers)), ["bound"])

        trial.start()
        trial.complete()
        expect("no file holds it afterwards", search(cluster, markers), {})


def leave_out(work: Path, step: str) -> None:
    with trial_in(work, left_out=step) as trial:
        markers = plant(trial)
        trial.cluster.start()
        if step == "dropped-tables":
            # The table that `plant` has dropped is erased by now.
            trial.cluster.ask(f"create table late as select '{markers.deleted['dropped table']}' as name")
            trial.cluster.ask("drop table late")
        if step == "columns":
            plant_segment_bound(trial.cluster, markers.deleted["columnar replica"])
        trial.start()
        purge = trial.await_end()

        found = sorted(markers.found())
        expect(f"without `{step}`, these remain: {', '.join(found)}", STEPS[step] in found, True)
        expect("that purge does not claim to be complete", (purge.state, purge.purged_before), ("incomplete", None))
        expect("its attestation is refused", trial.refusal(purge.attestation) is not None, True)


def kills(work: Path) -> None:
    """Under load, each step kills the router or cell that first begins it."""
    with trial_in(work, has_router=True) as trial:
        cluster, markers = trial.cluster, plant(trial)
        cluster.start()

        with writing(cluster), killing_at_steps(cluster) as killed:
            with suppress(psycopg.OperationalError), connect(cluster.url(ROUTER)) as client:
                client.execute("purge database app with detached")
            trial.await_end()
        expect(f"each step was interrupted: {killed}", sorted(killed), sorted([*STEPS, *UNMARKED_STEPS]))
        expect_gone(markers, trial.complete())


def absent(work: Path) -> None:
    """A cell misses the deletions, and is still down when the purge must move a boundary."""
    with trial_in(work) as trial:
        markers = plant(trial)
        trial.start()
        trial.await_named(VICTIM)
        trial.cluster.start()
        expect_gone(markers, trial.complete())


def exceptions(work: Path) -> None:
    """A manual split point and a stale materialized view make a purge incomplete, until a person removes them."""
    with trial_in(work) as trial:
        cluster, markers = trial.cluster, {"split point": marker(), "view": marker()}
        cluster.ask("create table customers (name text primary key)")
        cluster.ask(f"insert into customers values ('{markers['split point']}')")
        cluster.ask(f"alter table customers split at values ('{markers['split point']}')")
        cluster.ask(f"create table notes (note text); insert into notes values ('{markers['view']}')")
        cluster.ask("create materialized view digest as select note from notes")
        cluster.ask("delete from customers; delete from notes")

        with ThreadPoolExecutor() as pool:
            statement = pool.submit(cluster.ask, "purge database app")
            purge = trial.await_end()
        expect("the statement fails", getattr(statement.exception(), "sqlstate", None), "55000")
        expect(f"both are named: {purge.incomplete_because}", (purge.names("customers"), purge.names("digest")), (True, True))
        expect("the names hold no value", [text for text in markers.values() if text in str(purge)], [])
        expect("the attestation is refused", trial.refusal(purge.attestation) is not None, True)
        expect("both values remain", sorted(search(cluster, markers)), sorted(markers))

        cluster.ask("alter table customers unsplit all")
        cluster.ask("refresh materialized view digest")
        trial.start()
        trial.complete()
        expect("the next purge removes both", search(cluster, markers), {})


def slot(work: Path) -> None:
    """A replication slot holds a scheduled purge back by name, and still delivers every change."""
    with trial_in(work) as trial:
        cluster, markers = trial.cluster, {"row": marker()}
        cluster.ask("create table notes (id int primary key, note text)")
        with connect(cluster.url(1)) as client:
            client.execute("set meridian.slot_retention = 86400")
            client.execute("select pg_create_logical_replication_slot('billing', 'test_decoding')")
        cluster.ask(f"insert into notes values (1, '{markers['row']}')")
        cluster.ask("delete from notes")

        cluster.ask("alter database app set purge every '7 days'")
        purge = trial.await_purge("the slot is named", lambda purge: "billing" in (purge.held_back_by or ""))
        expect(f"the purge waits for: {purge.held_back_by}", purge.state, "running")

        changes = "select data from pg_logical_slot_get_changes('billing', null, null)"
        delivered = " ".join(data for (data,) in cluster.ask(changes))
        expect("the slot delivers both changes", (markers["row"] in delivered, "DELETE" in delivered), (True, True))

        def consume(purge: Purge) -> bool:
            cluster.ask(changes)
            return purge.finished is not None

        trial.await_purge("the purge follows the consumer", consume)
        trial.complete()
        expect("the row is gone", search(cluster, markers), {})
        cluster.ask("insert into notes values (2, 'later')")
        until("the slot still works", lambda: any("later" in data for (data,) in cluster.ask(changes)))
        print("ok   the slot still works")


def leave(trial: Trial, database: str, before: list[str], change: str, by_cell: bool = False) -> None:
    """`change` forbids the region `uk` to store the rows of `eu`. `by_cell` purges the cells there instead of the database."""
    cluster, markers = trial.cluster, {"row": marker()}
    home, abroad = ([cell for cell, its in cluster.cells.items() if its == region] for region in ("eu", "uk"))
    summary: dict[str, object] = {}

    def await_verdict(verdict: str) -> None:
        def has_verdict() -> bool:
            summary.update(cluster.value("select meridian_residency_report()->'summary'", database))
            return summary["verdict"] == verdict

        try:
            until(f"the verdict is {verdict}", has_verdict, poll_s=2)
        except Failure as failure:
            raise Failure(f"{failure}\n{summary['findings']}") from None
        print(f"ok   {database}: the report says `{verdict}`")

    for statement in (f"create database {database} primary region eu regions uk", *before):
        cluster.ask(statement)
    cluster.ask("create table people (name text primary key) locality regional by table in eu", database)
    cluster.ask(f"insert into people values ('{markers['row']}')", database)
    until("a replica abroad has the row", lambda: search(cluster, markers, abroad), poll_s=2)

    cluster.ask(change)
    replicas = f"select count(*) from meridian_catalog.ranges where domicile = '{database}/eu' and 'uk' = any(replica_regions)"
    until("the replicas have left", lambda: cluster.value(replicas) == 0)
    await_verdict("leaving")
    expect("the row is still in files abroad", sorted(search(cluster, markers, abroad)), ["row"])

    if by_cell:
        for cell in abroad:
            trial.purge_cell(cell)
    else:
        trial.start(database)
        trial.complete(database)
    await_verdict("clean")
    report = cluster.value("select meridian_residency_report()::text", database)
    expect("the report is accepted offline, from a pipe", trial.refusal(report), None)
    expect("the row is at home only", [sorted(search(cluster, markers, cells)) for cells in (home, abroad)], [["row"], []])


def residency(work: Path) -> None:
    """A residency report goes from `leaving` to `clean` on the same cells, also after a region has left a super region."""
    with trial_in(work, ["eu"] * 3 + ["uk"] * 3, f"--memory {256 << 20}") as trial:
        leave(trial, "restricted", [], "alter database restricted placement restricted")
        union = ["alter database former add super region europe values eu, uk"]
        leave(trial, "former", union, "alter database former alter super region europe values eu")


def cell_command(work: Path) -> None:
    """`meridian cell purge` alone takes a residency report from `leaving` to `clean`."""
    with trial_in(work, ["eu"] * 3 + ["uk"] * 3, f"--memory {256 << 20}") as trial:
        leave(trial, "restricted", [], "alter database restricted placement restricted", by_cell=True)
