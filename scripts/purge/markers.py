"""Writes random markers into each kind of place, deletes them, and searches the cells' files for them."""

import secrets
import string
import subprocess
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from cluster import BINARY, Client, Cluster, Failure, connect, until

# Tables omit the prefix that a key shares with its neighbour, so the search looks for the pieces of a marker.
PIECE_CHARS, PIECES = 12, 3
EXIT_FOUND = 3
# A locking scan over more than 256 buffered rows makes their transaction store them as intents.
ABORTED_ROWS, ABORTED_ROW_BYTES = 300, 32
# The design's eight kinds of place come first.
PLACES = (
    *("key", "index", "value", "dropped column", "statistic", "boundary", "notification", "aborted transaction"),
    *("large value", "dropped table", "columnar replica", "abandoned transaction"),
    *("change log", "long change log"),
)


def marker() -> str:
    return "".join(secrets.choice(string.ascii_letters) for _ in range(PIECE_CHARS * PIECES))


def without_zeros(file: Path) -> bytes:
    """Journals and logs are preallocated, so most of their bytes need no search."""
    return file.read_bytes().translate(None, b"\0")


def search(cluster: Cluster, markers: dict[str, str], cells: Iterable[int] = ()) -> dict[str, set[Path]]:
    """Returns the files that hold a piece of each marker, by the marker's name.

    `meridian cell search` undoes compression. The raw bytes are also read here, so that the proof does not rest on the binary alone.
    """
    names = {text[at : at + PIECE_CHARS]: name for name, text in markers.items() for at in range(0, len(text), PIECE_CHARS)}
    names |= {text[-PIECE_CHARS:]: name for name, text in markers.items()}
    found: dict[str, set[Path]] = {}
    for store in (cluster.home / cluster.name(cell) for cell in cells or cluster.cells):
        command: list[str | Path] = [
            BINARY,
            "cell",
            "search",
            "--store",
            store,
            *(text[-PIECE_CHARS:] for text in markers.values()),
        ]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode not in (0, EXIT_FOUND):
            raise Failure(f"meridian cell search has failed\n{done.stderr}")
        for piece, path in (line.split("\t") for line in done.stdout.splitlines()):
            found.setdefault(names[piece], set()).add(store / path)

        for file in store.rglob("*"):
            with suppress(FileNotFoundError, IsADirectoryError):
                content = without_zeros(file)
                for piece in (piece for piece in names if piece.encode() in content):
                    found.setdefault(names[piece], set()).add(file)
    return found


class Markers:
    """One marker for each of PLACES, and one in a row that stays."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.deleted = {place: marker() for place in PLACES}
        self.live = marker()

    def write(self) -> None:
        of = self.deleted
        with connect(self.cluster.url(1)) as client:
            client.execute("""
                create table people (name text primary key, mail text unique, note text, secret text, document text);
                create table visits (id int primary key, city text);
                create table events (name text primary key, filler text);
                create table drafts (name text primary key, filler text);
                create table sales (id int primary key, buyer text);
                create table former (name text);
                create table outbox (name text primary key, filler text);
                create publication outgoing for table outbox""")
            insert = "insert into people values (%s, %s, %s, %s, %s)"
            client.execute(insert, [of["key"], None, None, None, None])
            client.execute(insert, ["deleted", of["index"], None, None, of["large value"] + secrets.token_hex(20_000)])
            client.execute(insert, ["corrected", None, of["value"], None, None])
            client.execute(insert, ["kept", None, self.live, of["dropped column"], None])
            client.execute("insert into former values (%s)", [of["dropped table"]])

            visits = "insert into visits select i, case when i <= 50 then %s else 'Paris' end from generate_series(1, 60) i"
            client.execute(visits, [of["statistic"]])
            client.execute("analyze visits")
            client.execute("insert into sales values (1, %s), (2, 'other')", [of["columnar replica"]])
            client.execute("alter table sales set columnar replica 1")

            # UNSPLIT leaves an ordinary boundary, which stays until its ranges have been idle for ten minutes.
            client.execute("insert into events values ('0', null), (%s, 'gone'), ('~', null)", [of["boundary"]])
            client.execute(f"alter table events split at values ('{of['boundary']}')")
            client.execute("alter table events unsplit all")
            with client.transaction(force_rollback=True):
                write_intents(client, of["aborted transaction"])

            # Only logs hold these markers. A row that stays carries the first, and a flush gives the second a key of its own.
            with client.transaction():
                client.execute("insert into outbox values ('carrier', %s)", [of["change log"]])
                client.execute("update outbox set filler = null where name = 'carrier'")
            with client.transaction():
                client.execute("insert into outbox values ('flushed', %s)", [of["long change log"]])
                client.execute("update outbox set filler = null where name = 'flushed'")
                write_intents(client, "plain")
                client.execute("delete from drafts")

        self.await_derived()

    def await_derived(self) -> None:
        value = self.cluster.value
        common = "select most_common_vals::text from pg_stats where tablename = 'visits' and attname = 'city'"
        until("the statistics hold a marker", lambda: self.deleted["statistic"] in (value(common) or ""))
        until("the columnar replica is built", lambda: value("select available from meridian_catalog.columnar_replicas"))

    def abandon_transaction(self, cell: int) -> None:
        """Kills the cell while its router has an open transaction, and a notification that it has not deleted yet. The cell stays down."""
        client = connect(self.cluster.url(cell))
        # No other router may notify, because it would delete this notification along with its own.
        client.execute("select pg_notify('people', %s)", [self.deleted["notification"]])
        client.execute("begin")
        write_intents(client, self.deleted["abandoned transaction"])
        self.cluster.kill(cell)
        client.close()

    def delete(self) -> None:
        for statement in (
            "delete from people where name not in ('corrected', 'kept')",
            "update people set note = 'right' where name = 'corrected'",
            "alter table people drop column if exists secret",
            "delete from visits where id <= 50",
            "delete from events where filler is not null",
            "delete from sales where id = 1",
            "drop table if exists former",
        ):
            self.cluster.ask(statement)

    def found(self, cells: Iterable[int] = ()) -> dict[str, set[Path]]:
        """Returns the deleted markers that these cells still store. The live one shows that the search can find anything."""
        found = search(self.cluster, self.deleted | {"live": self.live}, cells)
        if not found.pop("live", None):
            raise Failure("the search does not find a live row")
        return found

    def remaining_rows(self) -> list[object]:
        queries = (
            "select name, note from people order by 1",
            "select count(*) from visits",
            "select name from events order by 1",
        )
        return [self.cluster.ask(query) for query in (*queries, "select * from sales", "select count(*) from drafts")]

    def expected_rows(self) -> list[object]:
        return [[("corrected", "right"), ("kept", self.live)], [(10,)], [("0",), ("~",)], [(2, "other")], [(0,)]]


def fill(client: Client, table: str, prefix: str, rows: int, row_bytes: int) -> None:
    filler = f"(select string_agg(md5(i || '.' || j), '') from generate_series(1, {row_bytes // 32}) j)"
    client.execute(f"insert into {table} select %s || i, {filler} from generate_series(1, {rows}) i", [prefix])


def write_intents(client: Client, text: str) -> None:
    fill(client, "drafts", text, ABORTED_ROWS, ABORTED_ROW_BYTES)
    client.execute("select from drafts for update")
