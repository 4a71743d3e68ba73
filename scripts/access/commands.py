"""The commands that take a URL verify their server as libpq does, and give an unverified one neither password nor token."""

import os
import socket
import ssl
import struct
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

from cluster import BINARY, LOOPBACK, Failure

from . import pki
from .scene import Scene, expect
from .tokens import ISSUER, MAPS, RULE, Key, key_set
from .verdicts import SSL_REQUEST

CLEAR_TEXT, MD5 = struct.pack("!I", 3), struct.pack("!I", 5) + b"salt"
UNVERIFIED = "only a verified server"
WAIT_S = 30


def run(home: Path, words: str, *arguments: str, **variables: str) -> None:
    """Runs a command with only these variables of libpq. Its output must contain the words."""
    env = {name: value for name, value in os.environ.items() if not name.startswith("PG")} | {"HOME": str(home)} | variables
    done = subprocess.run([BINARY, *arguments], env=env, capture_output=True, text=True, timeout=WAIT_S, check=False)
    if words not in done.stdout + done.stderr:
        raise Failure(f"meridian {arguments[0]} with {list(variables)} does not say {words!r}: {done.stdout}{done.stderr}")


def ask_for_password(listener: socket.socket, tls: ssl.SSLContext, request: bytes) -> bytes:
    """Serves one client, and returns its answer to the request."""
    with ExitStack() as stack, suppress(ssl.SSLError, ConnectionError):
        stream = stack.enter_context(listener.accept()[0])
        if stream.recv(4096) == struct.pack("!II", 8, SSL_REQUEST):
            stream.sendall(b"S")
            stream = stack.enter_context(tls.wrap_socket(stream, server_side=True))
            stream.recv(4096)
        stream.sendall(b"R" + struct.pack("!I", len(request) + 4) + request)
        return stream.recv(4096)
    return b""


def false_server(scene: Scene) -> None:
    """No command sends the password, or its MD5 hash, to a server that it has not verified."""
    files, tls = pki.authority("Impostor").issue("db").save(scene.home / "false"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(files["sslcert"], files["sslkey"])
    root = f"{scene.home}/certs/ca/ca.crt"

    with socket.create_server((LOOPBACK, 0)) as listener, ThreadPoolExecutor(1) as server:
        listener.settimeout(WAIT_S)
        url = f"postgresql://root:secret@{LOOPBACK}:{listener.getsockname()[1]}/app"

        def check(request: bytes, words: str, *arguments: str, **variables: str) -> None:
            answer = server.submit(ask_for_password, listener, tls, request)
            try:
                run(scene.home, words, *arguments, **variables)
            finally:
                expect(f"what meridian {arguments[0]} tells a false server", answer.result(), b"")

        for command in (
            ["status", "--url"],
            ["whatif", "--lose", "region=local", "--url"],
            ["explain", "--svg", f"{scene.home}/plan.svg", "select 1", "--url"],
            ["residency", "report", "--url"],
            ["policy", "load", root, "--url"],
            ["workload", "ledger", "--url"],
            ["workload", "tpcc", "--clients", "1", "--url"],
            ["migrate", "assess", "--to", url, "--from"],
        ):
            check(CLEAR_TEXT, UNVERIFIED, *command, f"{url}?sslmode=require")
        for mode in ("disable", "prefer", "require"):
            check(CLEAR_TEXT, UNVERIFIED, "status", "--url", f"{url}?sslmode={mode}")
            check(MD5, UNVERIFIED, "status", "--url", f"{url}?sslmode={mode}")
        check(CLEAR_TEXT, UNVERIFIED, "status", "--url", f"{url}?sslmode=disable", PGSSLROOTCERT=root)
        check(CLEAR_TEXT, "set sslrootcert", "status", "--url", url, PGSSLMODE="verify-full")
        check(CLEAR_TEXT, "set sslrootcert", "status", "--url", f"{url}?sslmode=require", PGSSLROOTCERT=root)
        run(scene.home, "PGSSLCRL is not supported", "status", "--url", url, PGSSLCRL=root)


def verified_server(scene: Scene) -> None:
    """Commands verify a router by the URL's options or by libpq's variables, and then log in with a token too."""
    key, root = Key("rsa"), f"{scene.home}/certs/ca/ca.crt"
    scene.run("create token provider corp issuer {} audience 'shop' with (keys = {})", ISSUER, key_set(key))
    scene.set("ident", MAPS)
    scene.set_rules(RULE)

    def explain(words: str, options: str, **variables: str) -> None:
        url = f"host={LOOPBACK} port={scene.port} user=ana dbname=app {options}"
        command = ["explain", "--svg", f"{scene.home}/plan.svg", "--url", url, "select * from no_such_table"]
        run(scene.home, words, *command, **{"PGPASSWORD": key.token()} | variables)

    logged_in = '"no_such_table" does not exist'
    explain(logged_in, f"sslmode=verify-full sslrootcert={root}")
    explain(logged_in, "", PGSSLMODE="verify-full", PGSSLROOTCERT=root)
    explain(logged_in, "sslmode=require", PGSSLROOTCERT=root)
    explain(logged_in, f"sslmode=verify-ca sslrootcert={root} host=other hostaddr={LOOPBACK}")
    explain("alternative names", f"sslmode=verify-full sslrootcert={root} host=other hostaddr={LOOPBACK}")
    explain(UNVERIFIED, "sslmode=require")
    explain("hint: Fetch a new token", f"sslmode=verify-full sslrootcert={root}", PGPASSWORD=key.token(exp=1))
