"""Searches everything that a cluster shows or exports for the password of a subscription.

Each place must contain a harmless marker, which proves that the search can read it.
"""

import ctypes
import re
import socketserver
from contextlib import suppress
from pathlib import Path
from threading import Thread

import psycopg

from cluster import LOOPBACK, Client, until

from .harness import Scene, case, equal, same_rows

PASSWORD = "kingfisher4711"
MARKER = "nuthatch"
# Views that show only the present or the asking session.
OF_THE_MOMENT = "select query from pg_stat_activity union all select statement from pg_prepared_statements"
VIEWS = """select oid::regclass::text from pg_class where relkind in ('r', 'v') and (relnamespace = 'meridian_catalog'::regnamespace
    or relnamespace = 'pg_catalog'::regnamespace and relname ~ 'subscription|stat_|description|database|setting|locks')"""
ZSTD_MAGIC = bytes.fromhex("28b52ffd")
BLOCK_BYTES_MAX = 16 << 20


class Collector(socketserver.StreamRequestHandler):
    """Speaks enough of HTTP/2 to accept exported traces, and keeps their bytes."""

    received = bytearray()
    PREFACE_BYTES, HEADER_BYTES = 24, 9
    DATA, HEADERS, SETTINGS, WINDOW_UPDATE = 0, 1, 4, 8
    ACK, END_STREAM, END_HEADERS = 1, 1, 4

    def send(self, kind: int, flags: int = 0, stream: bytes = bytes(4), payload: bytes = b"") -> None:
        self.wfile.write(len(payload).to_bytes(3) + bytes([kind, flags]) + stream + payload)

    def handle(self) -> None:
        window = (1 << 30).to_bytes(4)
        with suppress(ConnectionError):
            self.rfile.read(self.PREFACE_BYTES)
            self.send(self.SETTINGS, payload=b"\x00\x04" + window)
            self.send(self.WINDOW_UPDATE, payload=window)
            while len(header := self.rfile.read(self.HEADER_BYTES)) == self.HEADER_BYTES:
                payload, kind, flags, stream = (
                    self.rfile.read(int.from_bytes(header[:3])),
                    header[3],
                    header[4],
                    header[5:],
                )
                if kind == self.SETTINGS and not flags & self.ACK:
                    self.send(self.SETTINGS, self.ACK)
                if kind == self.DATA:
                    self.received.extend(payload)
                if kind == self.DATA and flags & self.END_STREAM:
                    # Status 200, an empty message, and gRPC's status 0.
                    self.send(self.HEADERS, self.END_HEADERS, stream, b"\x88")
                    self.send(self.DATA, 0, stream, bytes(5))
                    self.send(
                        self.HEADERS,
                        self.END_HEADERS | self.END_STREAM,
                        stream,
                        b"\x00\x0bgrpc-status\x010",
                    )


def start_collector(scene: Scene) -> str:
    server = scene.stack.enter_context(socketserver.ThreadingTCPServer((LOOPBACK, 0), Collector))
    Thread(target=server.serve_forever).start()
    scene.stack.callback(server.shutdown)
    return f"http://{LOOPBACK}:{server.server_address[1]}"


def unpacked(folder: Path) -> bytes:
    """Returns the bytes of all files, and the contents of the compressed blocks in them."""
    zstd, block = (
        ctypes.CDLL("libzstd.so.1"),
        ctypes.create_string_buffer(BLOCK_BYTES_MAX),
    )
    parts = [b"".join(file.read_bytes() for file in folder.rglob("*") if file.is_file())]
    for start in re.finditer(re.escape(ZSTD_MAGIC), parts[0]):
        rest = parts[0][start.start() :]
        if (size := zstd.ZSTD_findFrameCompressedSize(rest, ctypes.c_size_t(len(rest)))) > 0:
            length = zstd.ZSTD_decompress(block, ctypes.c_size_t(BLOCK_BYTES_MAX), rest, ctypes.c_size_t(size))
            parts.append(ctypes.string_at(block, max(length, 0)))
    return b"".join(parts)


def fields(report: psycopg.errors.Diagnostic) -> list[str | None]:
    """The server's own words. libpq adds an excerpt of the client's statement to a message with a position."""
    return [
        report.message_primary,
        report.message_detail,
        report.message_hint,
        report.context,
        report.internal_query,
    ]


def failing_statements(conninfo: str, url: str) -> list[str]:
    create, other = (
        f"create subscription {MARKER}_2 connection",
        f"alter subscription {MARKER} connection",
    )
    malformed = [
        f"{conninfo} {PASSWORD}",
        f"{conninfo} {PASSWORD}=1",
        f"{conninfo} password=''{PASSWORD}",
        f"{conninfo} password='{PASSWORD}'",
        f"{conninfo} sslmode= password={PASSWORD}",
        f"{conninfo} dbname= password={PASSWORD}",
        f"{conninfo} dbname={url}",
        url.replace(PASSWORD, f"{PASSWORD}%zz"),
        url.replace("postgresql", "postgresq"),
        f"{url}?{PASSWORD}",
    ]
    return [
        *(f"{create} '{text}' publication p" for text in malformed),
        *(f"{other} '{text}'" for text in malformed),
        f"{create} '{conninfo}wrong' publication p",
        f"{create} '{url}_missing' publication p",
        f"{create} '{url}' publication p with (binary)",
        f"{create} '{url}' publication p with (slot_name = {MARKER})",
        f"{create} '{url}' publication",
        f"{create} '{url}",
        f'{create} "{url}" publication p',
        f"explain {create} '{url}' publication p; select 1 / 0",
        f"prepare later as {create} '{url}_missing' publication p; execute later",
        f"alter subscription {MARKER} '{url}'",
        f"do $$ begin {create} '{url}_missing' publication p; end $$",
        f"alter subscription missing connection '{url}'",
        f"set role pg_monitor; {other} '{url}'",
        f"begin read only; {other} '{url}'",
    ]


@case(short=True)
def no_output_has_the_password(scene: Scene) -> None:
    """Errors, logs, views, metrics, traces, dumps and backups lack the password, also after failing statements."""
    source = scene.postgres()
    target = scene.meridian(cell_arguments=f"--otlp-endpoint {start_collector(scene)} --otlp-sample 1")
    role, table = scene.name(MARKER), "create table t (id int primary key)"
    source.run(f"create user {role} superuser password '{PASSWORD}'; {table}; create publication p for table t")
    conninfo = f"host={LOOPBACK} port={source.port} dbname={source.name} user={role} password={PASSWORD}"
    url = f"postgresql://{role}:{PASSWORD}@{LOOPBACK}:{source.port}/{source.name}"
    messages: list[object] = []
    activity: list[object] = []

    def succeeds(client: Client, sql: str) -> bool:
        error = None
        try:
            client.execute(sql, prepare=";" not in sql)
        except psycopg.Error as raised:
            messages.append(error := fields(raised.diag))
        activity.append(observer.execute(OF_THE_MOMENT).fetchall())
        if error:
            client.execute("rollback")
        activity.append(client.execute(OF_THE_MOMENT).fetchall())
        return error is None

    with target.connect() as client, target.connect() as observer:
        client.add_notice_handler(lambda notice: messages.append(fields(notice)))
        client.execute(
            f"{table}; create extension pg_stat_statements; set log_statement = 'all'; set log_min_duration_statement = 0"
        )
        for sql, state in [
            (
                f"create subscription {MARKER} connection '{url}' publication p",
                "streaming",
            ),
            (
                f"do $$ begin alter subscription {MARKER} connection '{url}?password={PASSWORD}wrong'; end $$",
                "failed",
            ),
            (
                f"select 1; alter subscription {MARKER} connection '{conninfo}'",
                "streaming",
            ),
        ]:
            equal(sql, succeeds(client, sql) or messages[-1], True)
            target.wait_for("select state from meridian_catalog.subscriptions", state)
            activity.append(observer.execute("table meridian_catalog.subscriptions").fetchall())
        equal(
            "statements that succeed",
            [sql for sql in failing_statements(conninfo, url) if succeeds(client, sql)],
            [],
        )
        views = [client.execute(f"select v::text from {view} v").fetchall() for (view,) in client.execute(VIEWS).fetchall()]

    source.run("insert into t values (1)")
    same_rows(source, target, "t")
    target.run(f"create backup location here at 'file://{scene.work}/backup'")
    target.run("backup cluster into location here")
    target.run("select 1 as last_statement")
    until("the last trace has arrived", lambda: b"last_statement" in Collector.received)
    until(
        "the gauges are set",
        lambda: target.cluster.metric("meridian_subscription_failing"),
    )
    places = {
        "messages": messages,
        "activity": activity,
        "views": views,
        "log": target.log(),
        "metrics": target.cluster.http_get(1, "/metrics"),
        "traces": Collector.received,
        "backup": unpacked(scene.work / "backup"),
        "dump": scene.run("pg_dump", target.url),
    }
    for place, contents in places.items():
        text = repr(contents)
        equal(f"the marker is in: {place}", MARKER in text, True)
        equal(
            f"the password in: {place}",
            [text[max(at.start() - 200, 0) : at.end()] for at in re.finditer(PASSWORD, text)],
            [],
        )

    # A connection string without a password must not inherit the stored one.
    target.run(f"alter subscription {MARKER} connection '{url.replace(f':{PASSWORD}', '')}'")
    target.wait_for("select state = 'failed' and error like '%password%' from meridian_catalog.subscriptions")
