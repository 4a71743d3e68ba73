"""Cases for the job's own steps, which remove deleted values from live keys before the cells do their part."""

import threading
from pathlib import Path

import psycopg

from cluster import connect, until

from .markers import marker, search
from .trial import expect, trial_in


def boundaries(work: Path) -> None:
    """Boundaries of co-located tables and of an index move off a deleted tenant, while clients keep their ranges busy."""
    with trial_in(work) as trial:
        cluster, markers = trial.cluster, {"tenant": "m" + marker()[1:], "isolated": "t" + marker()[1:]}
        tenant, isolated = markers.values()
        for table in ("orders", "lines"):
            cluster.ask(f"create table {table} (tenant text, id int, n int default 0, primary key (tenant, id))")
            cluster.ask(f"select create_distributed_table('{table}', 'tenant')")
            cluster.ask(f"insert into {table} select unnest(array['a', '{tenant}', 'p', '{isolated}', 'z']), 1")
        cluster.ask("create index by_tenant on orders (id, tenant)")
        cluster.ask(f"alter table orders split at values ('{tenant}')")
        cluster.ask(f"alter index by_tenant split at values (1, '{tenant}')")
        cluster.ask("alter table orders unsplit all")
        cluster.ask("alter index by_tenant unsplit all")
        cluster.ask(f"select isolate_tenant_to_new_shard('orders', '{isolated}', 'CASCADE')")
        for table in ("orders", "lines"):
            cluster.ask(f"delete from {table} where tenant in ('{tenant}', '{isolated}')")

        stop, errors, updates = threading.Event(), list[psycopg.Error](), list[None]()

        def update() -> None:
            with connect(cluster.url(1)) as client:
                while not stop.wait(0.02):
                    try:
                        client.execute("update orders set n = n + 1")
                        updates.append(None)
                    except psycopg.Error as error:
                        errors.append(error)

        writer = threading.Thread(target=update)
        writer.start()
        try:
            trial.start()
            trial.await_purge("the boundaries have moved", lambda purge: purge.step == "collect")
        finally:
            stop.set()
            writer.join()
        expect("no update has failed", errors, [])
        expect("no update is lost", cluster.ask("select distinct n from orders"), [(len(updates),)])

        purge = trial.await_end()
        expect(f"only the tenant is named: {purge.incomplete_because}", len(purge.incomplete_because or []), 1)
        expect("only that tenant remains", (purge.names("isolated"), list(search(cluster, markers))), (True, ["isolated"]))

        cluster.ask(f"select meridian_release_tenant('orders', '{isolated}')")
        trial.start()
        trial.complete()
        expect("the next purge removes it", search(cluster, markers), {})


def columns(work: Path) -> None:
    """Dropped columns leave the rows of every region, also rows that a client has locked. A paused purge continues."""
    with trial_in(work, ["eu"] * 3 + ["uk"] * 3, f"--memory {256 << 20}") as trial:
        cluster, markers = trial.cluster, {"eu": marker(), "uk": marker()}
        cluster.ask("create database shop primary region eu regions uk placement restricted")
        for region, text in markers.items():
            rows = f"select i, '{text}', repeat('x', case i when 7 then 50000 else 9 end) from generate_series(1, 300) i"
            for statement in (
                f"create table in_{region} (id int primary key, secret text, note text) locality regional by table in {region}",
                f"insert into in_{region} {rows}",
                f"analyze in_{region}",
                f"alter table in_{region} drop column secret",
            ):
                cluster.ask(statement, "shop", region)

        def digests() -> list[object]:
            return [cluster.ask(f"select count(*), sum(length(note)) from in_{region}", "shop", region) for region in markers]

        before = digests()
        with cluster.connect("shop", "uk") as client, client.transaction():
            client.execute("select from in_uk where id = 100 for update")
            trial.start("shop")
            purge = trial.await_purge("the locked table is named", lambda purge: "in_uk" in (purge.held_back_by or ""), "shop")
            cluster.ask(f"pause job {purge.job_id}")
            trial.await_purge("it is paused", lambda purge: purge.state == "paused", "shop")
            cluster.ask(f"resume job {purge.job_id}")

        trial.complete("shop")
        expect("no file holds the column", search(cluster, markers), {})
        expect("the other columns are intact", digests(), before)
        until("the gauge has followed", lambda: max(cluster.metric("meridian_purge_age_seconds") or [1e9]) < 3600)


def views(work: Path) -> None:
    """A materialized view is named only if its tables have changed. A refresh during the purge lets it complete."""
    with trial_in(work) as trial:
        cluster, markers = trial.cluster, {"view": marker()}
        cluster.ask(f"create table notes (note text); insert into notes values ('{markers['view']}'), ('kept')")
        cluster.ask("create table colors (name text); insert into colors values ('red')")
        cluster.ask("create materialized view digest as select note from notes")
        cluster.ask("create materialized view palette as select name from colors")
        cluster.ask("analyze digest")
        cluster.ask("delete from notes where note <> 'kept'")

        trial.start()
        until("the purge collects", lambda: (purge := trial.newest()) and purge.step == "collect")
        named = cluster.value("select incomplete_because from meridian_catalog.purges")
        expect("only the stale view is named", ["digest" in name for name in named], [True])

        cluster.ask("refresh materialized view digest")
        trial.complete()
        expect("the second round has removed its rows and their statistics", search(cluster, markers), {})


def stacked_views(work: Path) -> None:
    """A materialized view that has read a stale one is named too, so a refresh of the first alone completes no purge."""
    with trial_in(work) as trial:
        cluster, markers = trial.cluster, {"view": marker()}
        cluster.ask(f"create table notes (note text); insert into notes values ('{markers['view']}')")
        cluster.ask("create materialized view digest as select note from notes")
        cluster.ask("create materialized view summary as select note from digest")
        cluster.ask("delete from notes")

        trial.start()
        until("the purge collects", lambda: (purge := trial.newest()) and purge.step == "collect")
        cluster.ask("refresh materialized view digest")
        purge = trial.await_end()
        expect("the second view still has the row", sorted(search(cluster, markers)), ["view"])
        expect(f"it is named: {purge.incomplete_because}", purge.names("summary"), True)


def late_statistics(work: Path) -> None:
    """An ANALYZE has read rows before their deletion, and stores the table's first statistics while the purge collects."""
    with trial_in(work) as trial:
        cluster, markers = trial.cluster, {"statistic": marker()}
        cluster.ask("create table visits (city text)")
        cluster.ask(f"insert into visits select '{markers['statistic']}' from generate_series(1, 5)")

        with cluster.connect("app") as client, client.transaction():
            client.execute("analyze visits")
            cluster.ask("delete from visits")
            trial.start()
            until("the purge collects", lambda: (purge := trial.newest()) and purge.step == "collect")

        trial.complete()
        expect("no file holds the statistics", search(cluster, markers), {})


def late_drops(work: Path) -> None:
    """Tables with a dropped column are dropped and truncated after the start, before the purge has rewritten their rows."""
    with trial_in(work) as trial:
        cluster, markers = trial.cluster, {table: marker() for table in ("locked", "dropped", "truncated")}
        for table, text in markers.items():
            cluster.ask(f"create table {table} (id int primary key, secret text); insert into {table} values (1, '{text}')")
            cluster.ask(f"alter table {table} drop column secret")

        with cluster.connect("app") as client, client.transaction():
            client.execute("select from locked for update")
            trial.start()
            trial.await_purge("the locked table is named", lambda purge: '"locked"' in (purge.held_back_by or ""))
            cluster.ask("drop table dropped")
            cluster.ask("truncate truncated")

        trial.complete()
        expect("no file holds the columns", search(cluster, markers), {})
