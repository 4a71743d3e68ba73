"""Stands between the routers and an S3 server on loopback, and makes requests fail as a real bucket does.

Requests pass with their headers unchanged, `Host` included, so their signatures stay valid.
"""

import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from enum import Enum
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from random import Random

from cluster import LOOPBACK

from .bucket import REQUEST_TIMEOUT_S

DELAY_S_MAX = 1.5
# They describe one connection, and the proxy has two.
HOP_HEADERS = ("connection", "keep-alive", "transfer-encoding", "content-length", "expect")


class Fault(Enum):
    DELAY = "delayed"
    # The server never sees the request.
    CUT_REQUEST = "cut before the server"
    # The server has done it, and the client cannot know.
    CUT_ANSWER = "cut after the server"
    CUT_BODY = "cut within the answer"
    SLOW_DOWN = "503"
    TOO_MANY = "429"
    # Only writes meet this one.
    FULL = "507"
    # The connection stays open without an answer, until the faults change.
    SILENCE = "unanswered"


REFUSALS = {Fault.SLOW_DOWN: "SlowDown", Fault.TOO_MANY: "TooManyRequests", Fault.FULL: "XMinioStorageFull"}
# The share of requests that meets each fault.
Shares = dict[Fault, float]
FLAKY: Shares = {
    Fault.DELAY: 0.08,
    Fault.CUT_REQUEST: 0.04,
    Fault.CUT_ANSWER: 0.04,
    Fault.CUT_BODY: 0.04,
    Fault.SLOW_DOWN: 0.04,
    Fault.TOO_MANY: 0.04,
}


class Proxy(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, upstream_port: int, seed: int) -> None:
        super().__init__((LOOPBACK, 0), Handler)
        self.upstream_port, self.random = upstream_port, Random(seed)
        self.changed = threading.Condition()
        self.shares: Shares = {}
        # Only requests with this in their path fail.
        self.only = ""
        self.met: Counter[Fault] = Counter()
        self.requests = 0
        # Runs when the server has answered and the client has not heard it yet.
        self.before_answer: Callable[[], None] = lambda: None

    def set(self, shares: Shares, only: str = "") -> None:
        with self.changed:
            self.shares, self.only = shares, only
            self.changed.notify_all()

    @contextmanager
    def failing(self, shares: Shares, only: str = "") -> Iterator[None]:
        before = self.shares, self.only
        self.set(shares, only)
        try:
            yield
        finally:
            self.set(*before)

    def draw(self, method: str, path: str) -> Fault | None:
        with self.changed:
            self.requests += 1
            point = self.random.random()
            for fault, share in self.shares.items() if self.only in path else ():
                point -= share
                if point < 0 and (fault != Fault.FULL or method in ("PUT", "POST")):
                    self.met[fault] += 1
                    return fault
                if point < 0:
                    break
        return None

    def await_end_of_silence(self) -> None:
        with self.changed:
            self.changed.wait_for(lambda: Fault.SILENCE not in self.shares)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Proxy

    def handle(self) -> None:
        # Tests kill clients in the middle of a request.
        with suppress(OSError, HTTPException):
            super().handle()

    def log_message(self, format: str, *args: object) -> None:
        pass

    def relay(self) -> None:
        body = self.read_body()
        fault = self.server.draw(self.command, self.path)
        if fault == Fault.SILENCE:
            self.server.await_end_of_silence()
        if fault in (Fault.SILENCE, Fault.CUT_REQUEST):
            self.close_connection = True
            return
        if fault and (code := REFUSALS.get(fault)):
            error = f"<Error><Code>{code}</Code><Message>refused by the proxy</Message></Error>".encode()
            self.answer(int(fault.value), [("Content-Type", "application/xml")], str(len(error)), error)
            return
        if fault == Fault.DELAY:
            time.sleep(self.server.random.uniform(0, DELAY_S_MAX))

        with closing(HTTPConnection(LOOPBACK, self.server.upstream_port, timeout=REQUEST_TIMEOUT_S)) as upstream:
            headers = {name: value for name, value in self.headers.items() if name.lower() not in HOP_HEADERS}
            upstream.request(self.command, self.path, body or None, headers)
            answer = upstream.getresponse()
            content = answer.read()
        self.server.before_answer()

        if fault == Fault.CUT_ANSWER or fault == Fault.CUT_BODY and not content:
            self.close_connection = True
            return
        length = answer.getheader("Content-Length", "0") if self.command == "HEAD" else str(len(content))
        if fault == Fault.CUT_BODY:
            content, self.close_connection = content[: len(content) // 2], True
        self.answer(answer.status, answer.getheaders(), length, content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = relay

    def read_exactly(self, length: int) -> bytes:
        """Half a request is not passed on, where it might be stored as a whole one."""
        if len(content := self.rfile.read(length)) < length:
            raise ConnectionAbortedError
        return content

    def read_body(self) -> bytes:
        if self.headers.get("Transfer-Encoding") != "chunked":
            return self.read_exactly(int(self.headers.get("Content-Length", 0)))
        chunks: list[bytes] = []
        while line := self.rfile.readline():
            length = int(line.partition(b";")[0], 16)
            chunks.append(self.read_exactly(length + 2)[:-2])
            if not length:
                return b"".join(chunks)
        raise ConnectionAbortedError

    def answer(self, status: int, headers: list[tuple[str, str]], length: str, content: bytes) -> None:
        self.send_response_only(status)
        for name, value in headers:
            if name.lower() not in HOP_HEADERS:
                self.send_header(name, value)
        self.send_header("Content-Length", length)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(content)


@contextmanager
def proxy(upstream_port: int, seed: int) -> Iterator[Proxy]:
    with Proxy(upstream_port, seed) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.set({})
            server.shutdown()
