"""A replication client over libpq that records what it receives, and the rules that real consumers rely on."""

import select
import struct
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import psycopg
from psycopg import pq

from cluster import Failure

from .harness import Database, Scene

PGOUTPUT_OPTIONS = "proto_version '1', publication_names 'p'"
RECEIVE_TIMEOUT_S = 120


def lsn_text(position: int) -> str:
    return f"{position >> 32:X}/{position & 0xFFFFFFFF:X}"


@dataclass(frozen=True)
class Frame:
    """A message with the two positions of its header. A keep-alive has no data."""

    start: int
    end: int
    data: bytes = b""
    wants_reply: bool = False

    @property
    def kind(self) -> str:
        return self.data[:1].decode() or "k"


class Consumer:
    def __init__(self, scene: Scene, database: Database, **options: Any) -> None:
        self.client = database.connect(replication="database", **options)
        self.link = self.client.pgconn
        scene.stack.callback(self.client.close)

    def ask(self, command: str) -> tuple[Any, ...]:
        """Returns the first row, if there is one."""
        cursor = self.client.execute(command)
        return cursor.fetchall()[0] if cursor.description else ()

    def start(self, slot: str, position: int = 0, options: str = PGOUTPUT_OPTIONS) -> None:
        result = self.link.exec_(f"START_REPLICATION SLOT {slot} LOGICAL {lsn_text(position)} ({options})".encode())
        if result.status != pq.ExecStatus.COPY_BOTH:
            raise psycopg.errors.error_from_result(result)

    def receive(self) -> Frame | None:
        """Returns None when the server has ended the stream in order."""
        while not (received := self.link.get_copy_data(1))[0]:
            if not select.select([self.link.socket], [], [], RECEIVE_TIMEOUT_S)[0]:
                raise Failure("the stream is silent")
            self.link.consume_input()

        data = bytes(received[1])
        if data[:1] == b"w":
            return Frame(int.from_bytes(data[1:9]), int.from_bytes(data[9:17]), data[25:])
        if data[:1] == b"k":
            return Frame(0, int.from_bytes(data[1:9]), wants_reply=bool(data[17]))
        while result := self.link.get_result():
            if result.status != pq.ExecStatus.COMMAND_OK:
                raise psycopg.errors.error_from_result(result)
        return None

    def until(self, is_last: Callable[[Frame], object]) -> list[Frame]:
        frames, end = [], time.monotonic() + RECEIVE_TIMEOUT_S
        while time.monotonic() < end and (frame := self.receive()):
            frames.append(frame)
            if is_last(frame):
                return frames
        raise Failure(f"an expected message has not arrived\nthe last ones are {frames[-3:]}")

    def through(self, marker: bytes) -> list[Frame]:
        """Reads up to the commit of the transaction that contains these bytes."""
        return self.until(lambda frame: marker in frame.data) + self.until(lambda frame: frame.kind == "C")

    def send(self, data: bytes) -> None:
        self.link.put_copy_data(data)
        self.link.flush()

    def confirm(self, position: int) -> None:
        """Also asks for a keep-alive."""
        self.send(struct.pack(">cQQQq?", b"r", position, position, position, 0, True))

    def stop(self) -> None:
        self.link.put_copy_end()
        self.link.flush()
        while self.receive():
            pass


def check_positions(frames: Sequence[Frame]) -> None:
    """A consumer may confirm any position that it has seen, and may skip a row whose position is not above the previous row's."""
    seen = commit = row = 0
    for frame in frames:
        if frame.kind == "B":
            commit, row = int.from_bytes(frame.data[1:9]), frame.start
        elif frame.kind in "IUDT":
            if not row < frame.start < commit:
                raise Failure(f"a row has no position of its own\n{frame}")
            row = frame.start
        elif frame.kind == "C":
            if seen > commit:
                raise Failure(f"a position was announced before its transactions\n{frame}")
            if not int.from_bytes(frame.data[2:10]) == commit < int.from_bytes(frame.data[10:18]) == frame.start:
                raise Failure(f"a transaction does not end after its commit\n{frame}")
        seen = max(seen, frame.start, frame.end)
