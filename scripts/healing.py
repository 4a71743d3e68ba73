"""Self-healing on real processes: it keeps ranges available, and destroys nothing in doubt. test-healing.sh starts it."""

import json
import os
import shutil
import signal
import subprocess
import sys
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from cluster import BINARY, LOOPBACK, Cluster, Failure, until, work_folder

ROWS = 20_000
VALUE = "md5(id::text) || md5((-id)::text) || md5((id * 7)::text)"
SCRUB = "--scrub-every 3"
HEALING_S = 240
FILE_BYTES_MIN = 100_000
# More than the elections that a busy machine causes while twenty rows are inserted.
RESTARTS = 3
QUARANTINED = "meridian_cell_quarantined_replicas"


def expect(what: str, wanted: object, found: object) -> None:
    if wanted != found:
        raise Failure(f"{what}\nwanted {wanted!r}, found {found!r}")


def is_whole(cluster: Cluster) -> bool:
    return not cluster.value("select count(*) from meridian_catalog.ranges where state <> 'ok' or cardinality(replicas) <> 3")


def largest_file(cluster: Cluster, cell: int) -> Path | None:
    files = (cluster.home / cluster.name(cell)).glob("**/tables/*")
    return max((file for file in files if file.stat().st_size > FILE_BYTES_MIN), key=os.path.getsize, default=None)


def fill(cluster: Cluster) -> None:
    """Makes a table whose rows share one file in each cell, and belong to several ranges."""
    cluster.ask("create table wide (id int primary key, v text)")
    cluster.ask(f"insert into wide select id, {VALUE} from generate_series(1, {ROWS}) id")
    cluster.ask("alter table wide split at values (1), (5000), (10000), (15000)")
    until("the rows reach files", lambda: all(largest_file(cluster, cell) for cell in cluster.cells))


def damage(cluster: Cluster, cell: int) -> None:
    path = largest_file(cluster, cell)
    assert path
    with path.open("r+b") as file:
        file.seek(path.stat().st_size // 3)
        file.write(b"damage")


def heal(cluster: Cluster, victims: list[int], voters_min: int) -> None:
    """Reads and writes the table until the damaged files are gone and all ranges are whole."""

    def has_healed() -> bool:
        expect("all rows are readable", (ROWS, ROWS * 96), cluster.ask("select count(*), sum(length(v)) from wide")[0])
        cluster.ask("update wide set v = v where id in (10, 6000, 12000)")
        fewest = cluster.value("select min(cardinality(replicas)) from meridian_catalog.ranges")
        expect(f"every range keeps {voters_min} voters", True, fewest >= voters_min)
        logs = [(cluster.home / f"{cluster.name(cell)}.log").read_text() for cell in victims]
        return all("a damaged file is gone" in log for log in logs) and is_whole(cluster)

    until("the cluster heals", has_healed, HEALING_S, poll_s=1)
    expect("all rows are intact", ROWS, cluster.value(f"select count(*) from wide where v = {VALUE}"))
    cluster.check_health()


def two_damaged(home: Path) -> None:
    """The same block is damaged in the leaseholder and in a follower, and there is no spare cell."""
    with Cluster(home, cell_arguments=SCRUB) as cluster:
        fill(cluster)
        # The restart empties the caches.
        cluster.kill_all()
        cluster.start()
        cluster.ask("select * from wide where id in (1, 5000, 10000, 15000)")
        holder = cluster.cell_at(
            cluster.value(
                "select address from meridian_catalog.ranges join meridian_catalog.cells on leaseholder = 's' || store_id "
                "where domicile <> 'system' group by 1 order by count(*) desc"
            )
        )

        victims = [holder, holder % 3 + 1]
        for cell in victims:
            damage(cluster, cell)
        heal(cluster, victims, voters_min=2)


def spare_cell(home: Path) -> None:
    """With a fourth cell, no range ever has fewer than three voters."""
    with Cluster(home, cell_arguments=SCRUB) as cluster:
        fill(cluster)
        cluster.regions = ("local",) * 4
        cluster.start()
        damage(cluster, 2)
        heal(cluster, [2], voters_min=3)


def quarantine(cluster: Cluster, action: str, *options: str) -> subprocess.CompletedProcess[str]:
    """Runs `meridian cell quarantine` against cell 3."""
    where = [f"{LOOPBACK}:{cluster.base_port + 3}", "--certs", f"{cluster.home}/certs/admin"]
    command = [BINARY, "cell", "quarantine", action, *where, *options]
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)


def await_leaders(cluster: Cluster) -> None:
    """Commits a write in the range of the catalog and in that of the table, so both have held their elections."""
    cluster.ask("comment on table t is 'written'")
    cluster.ask("insert into t values (100, 'kept') on conflict (k) do update set v = 'kept'")


def lose_commits(cluster: Cluster) -> None:
    """Cells 2 and 3 acknowledge rows. Cell 2 then comes back from an older copy of its store, and goes on with cell 1."""
    store, copy = cluster.home / "cell2", cluster.home / "copy"
    cluster.kill(1)
    # The copy must include the elections. Otherwise the next leader may reuse a term, and only a comparison finds the loss.
    await_leaders(cluster)
    os.kill(cluster.running()[2], signal.SIGSTOP)
    shutil.copytree(store, copy)
    os.kill(cluster.running()[2], signal.SIGCONT)

    for key in range(20):
        cluster.ask(f"insert into t values ({key}, 'lost', array[{key}]) on conflict do nothing")
    cluster.ask("delete from t where k = 0")
    # A replica exports only the commits that it has applied. Cell 3 makes them durable when it stops.
    caught_up = "select count(*) from meridian_catalog.replica_lag where domicile <> 'system' and entries_behind = 0"
    until("cell 3 applies the commits", lambda: cluster.value(caught_up) == 2)
    # In the other order, cell 3 would hand over its leases, which starts new terms.
    cluster.kill(2)
    cluster.kill(3, how=signal.SIGTERM)

    shutil.rmtree(store)
    copy.rename(store)
    # Each restart starts a term. If cell 3's log ended in a later one, it could be elected and have the other two quarantined.
    for _ in range(RESTARTS):
        cluster.kill(1, 2)
        replace(cluster, regions=("local",) * 2).start()
        await_leaders(cluster)
    expect("the majority has lost the rows", 1, cluster.value("select count(*) from t"))


def old_store(home: Path) -> None:
    """The only replica with acknowledged commits is quarantined, and the manual's steps bring its rows back."""
    with Cluster(home) as cluster:
        cluster.ask("create table t (k int primary key, v text, a int[]); create index on t (v)")
        lose_commits(cluster)
        cluster.start()
        removed = "select count(*) from meridian_catalog.table_ranges where table_name = 't' and cardinality(replicas) = 2"
        until("the range removes the quarantined replica", lambda: cluster.value(removed))
        cluster.kill(3)
        cluster.start()

        with suppress(Failure):
            cluster.administer("compare")
        ranges = [line.split()[0] for line in quarantine(cluster, "list").stdout.splitlines()[1:]]
        expect("the metric counts the quarantined replicas", len(ranges), cluster.counter(QUARANTINED))
        abroad = quarantine(cluster, "export", "--range", ranges[0], "--region", "abroad")
        expect("no row leaves its region", ("", True), (abroad.stdout, "may not leave" in abroad.stderr))
        expect("a discard needs --yes", 1, quarantine(cluster, "discard", "--range", ranges[0]).returncode)

        lines = "".join(quarantine(cluster, "export", "--range", number, "--region", "local").stdout for number in ranges)
        deleted = [row["row"] for row in map(json.loads, lines.splitlines()) if row.get("table") == "t" and row["deleted"]]
        expect("a deletion is exported with its key", [{"k": "0"}], deleted)
        with cluster.connect("app") as client:
            client.execute("create table salvage (line jsonb)")
            with client.cursor().copy(r"copy salvage from stdin (format csv, quote e'\x01', delimiter e'\x02')") as copy:
                copy.write(lines)
            client.execute("""
                insert into t select r.*
                from (select distinct on (line->>'key') line from salvage where line->>'table' = 't'
                      order by line->>'key', (line->>'written_at')::timestamptz desc) newest,
                     jsonb_populate_record(null::t, line->'row') r
                where line->>'deleted' = 'false'
                except select * from t""")
        expect("the rows are back", 19, cluster.value("select count(*) from t where v = 'lost' and a[1] = k"))

        for number in ranges:
            quarantine(cluster, "discard", "--range", number, "--yes").check_returncode()
        until("the replicas are rebuilt", lambda: is_whole(cluster), HEALING_S)
        expect("the alert ends", 0, cluster.counter(QUARANTINED))


def await_heartbeats(cluster: Cluster, cell: int, count: int) -> None:
    last = f"select heartbeat from meridian_catalog.cells where address = '{LOOPBACK}:{cluster.base_port + cell}'"
    seen = set()

    def has_enough() -> bool:
        seen.add(cluster.value(last))
        return len(seen) > count

    until(f"cell {cell} sends heartbeats", has_enough)


def launch(cluster: Cluster, cell: int, command: list[str], awaited: str) -> None:
    """Starts one cell, and waits for a line of its log instead of a majority."""
    log = cluster.home / f"{cluster.name(cell)}.log"
    with log.open("w") as output:
        process = subprocess.Popen(command, stdout=output, stderr=output)
    (cluster.home / f"{cluster.name(cell)}.pid").write_text(str(process.pid))
    until(f"cell {cell} logs {awaited!r}", lambda: awaited in log.read_text())


def volume_snapshot(home: Path) -> None:
    """A snapshot of the running cell 2 is refused in either order of starts, though only the restarted cell 3 remembers better."""
    store, copy, original, log = home / "cell2", home / "copy", home / "original", home / "cell2.log"
    with Cluster(home) as cluster:
        commands = {cell: Path(f"/proc/{pid}/cmdline").read_text().split("\0")[:-1] for cell, pid in cluster.running().items()}
        cluster.ask("create table t (k int primary key)")
        os.kill(cluster.running()[2], signal.SIGSTOP)
        shutil.copytree(store, copy)
        os.kill(cluster.running()[2], signal.SIGCONT)
        # Cell 2 writes a checkpoint and announces it. Cell 3 then reads it and stores it.
        await_heartbeats(cluster, 2, 3)
        await_heartbeats(cluster, 3, 3)

        cluster.kill(3)
        cluster.ask("insert into t select generate_series(1, 100) on conflict do nothing")
        cluster.kill(1, 2)
        store.rename(original)
        copy.rename(store)

        for first, second in (3, 2), (2, 3):
            launch(cluster, first, commands[first], "the cell runs")
            launch(cluster, second, commands[second], "listening")
            until("the snapshot is refused", lambda: 2 not in cluster.running(), 60)
            expect("the refusal names the remedy", True, "or with an empty --store" in log.read_text().splitlines()[-1])
            cluster.kill(3)

        shutil.rmtree(store)
        original.rename(store)
        cluster.start()
        expect("no commit is lost", 100, cluster.value("select count(*) from t"))
        expect("no replica is quarantined", 0, cluster.counter(QUARANTINED))


def main() -> None:
    scenarios = {scenario.__name__: scenario for scenario in (two_damaged, spare_cell, old_store, volume_snapshot)}
    for name in sys.argv[1:] or scenarios:
        with work_folder() as work:
            scenarios[name](work)
        print(f"ok: {name}")


if __name__ == "__main__":
    main()
