"""Clients behind a real HAProxy, which names their addresses by the PROXY protocol."""

import json
import socket
import struct
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from http.client import HTTPSConnection

from cluster import BASE_PORT, LOOPBACK, until

from .scene import BALANCER, PASSWORD, PROXIED_CONSOLE_PORT, PROXIED_SQL_PORT, Scene, expect, process, refused
from .verdicts import PROTOCOL_3, tls_client, verdict

V1_PORT, V2_PORT, CONSOLE_PORT = (BASE_PORT + offset for offset in (70, 71, 72))
OFFICE, STREET = "127.1.0.5", "127.2.0.5"
CONFIGURATION = f"""
defaults
  mode tcp
  timeout connect 10s
  timeout client 2m
  timeout server 2m
  default-server source {BALANCER} check inter 100ms
listen v1
  bind {LOOPBACK}:{V1_PORT}
  server router {LOOPBACK}:{PROXIED_SQL_PORT} send-proxy
listen v2
  bind {LOOPBACK}:{V2_PORT}
  server router {LOOPBACK}:{PROXIED_SQL_PORT} send-proxy-v2 proxy-v2-options crc32c
listen console
  bind {LOOPBACK}:{CONSOLE_PORT}
  server router {LOOPBACK}:{PROXIED_CONSOLE_PORT} send-proxy-v2
"""
PARAMETERS = b"user\0ana\0database\0app\0\0"
START_UP = struct.pack("!II", 8 + len(PARAMETERS), PROTOCOL_3) + PARAMETERS


def first_byte(port: int, source: str, data: bytes) -> bytes:
    with socket.create_connection((LOOPBACK, port), 30, (source, 0)) as stream, suppress(ConnectionResetError):
        stream.sendall(data)
        return stream.recv(1)
    return b""


def console_status(source: str) -> int:
    with closing(HTTPSConnection(LOOPBACK, CONSOLE_PORT, source_address=(source, 0), context=tls_client())) as browser:
        body = json.dumps({"user": "ana", "password": PASSWORD, "database": "app"})
        headers = {"Origin": f"https://{LOOPBACK}:{CONSOLE_PORT}", "Content-Type": "application/json"}
        browser.request("POST", "/api/log-in", body, headers)
        return browser.getresponse().status


def check_port(scene: Scene, port: int) -> None:
    for tls in (None, tls_client()):
        found = [verdict(port, "ana", "app", source, tls) for source in (OFFICE, STREET)]
        expect("rules see the client's address", found, ["needs a password", "no rule"])

    direct = tls_client()
    direct.set_alpn_protocols(["postgresql"])
    with direct.wrap_socket(socket.create_connection((LOOPBACK, port), 30, (OFFICE, 0))) as stream:
        stream.sendall(START_UP)
        expect("direct TLS", stream.recv(1), b"R")

    with scene.log_in("bob", port=port, channel_binding="require") as client, ThreadPoolExecutor() as pool:
        ends = client.execute("select host(inet_client_addr()), inet_server_port()").fetchall()
        expect("the session has the client's ends", ends, [(LOOPBACK, port)])
        sleep = pool.submit(client.execute, "select pg_sleep(300)")
        until(
            "the statement runs", lambda: scene.run("select pid from pg_stat_activity where usename = 'bob' and state = 'active'")
        )
        client.cancel()
        refused("a cancelled statement", sleep.result, "canceling statement")


def balancer(scene: Scene) -> None:
    """Both versions of the header, with direct TLS, cancel requests and the console. Nobody else can name an address."""
    scene.set_rules("host all ana 127.1.0.0/16 scram-sha-256\nhost all bob 127.0.0.1/32 scram-sha-256")
    (scene.home / "haproxy.cfg").write_text(CONFIGURATION)
    with process(scene.home / "haproxy.log", V1_PORT, "/usr/sbin/haproxy", "-db", "-f", scene.home / "haproxy.cfg"):
        for port in (V1_PORT, V2_PORT):
            check_port(scene, port)
        expect(
            "the console passes the browser's address on", [console_status(own) == 200 for own in (OFFICE, STREET)], [True, False]
        )
    expect("health checks are not logged", "proxied port was refused" in scene.logs(), False)

    header = f"PROXY TCP4 {OFFICE} {LOOPBACK} 4000 5432\r\n".encode()
    expect("a listed sender is believed", first_byte(PROXIED_SQL_PORT, BALANCER, header + START_UP), b"R")
    expect("an unlisted sender is not", first_byte(PROXIED_SQL_PORT, STREET, header + START_UP), b"")
    expect("the header is required", first_byte(PROXIED_SQL_PORT, BALANCER, START_UP), b"")
    expect("the ordinary port takes no header", first_byte(scene.port, BALANCER, header + START_UP) == b"R", False)
    for words in ("the sender is not in --proxies", "an unexpected PROXY header"):
        expect(f"the log says: {words}", words in scene.logs(), True)
