#!/usr/bin/env python3
"""Who gets in, and what becomes of a client that vanishes.

`log_ins.py OPEN_URL STRICT_URL CERTS` takes a superuser's URLs of two routers of one cluster, and the cluster's folder of certificates.
The second router runs with --max-connections 8, --require-tls and --require-superuser-certificate.
"""

import ctypes
import resource
import socket
import ssl
import struct
import sys
from concurrent.futures import ThreadPoolExecutor

import psycopg
from psycopg.conninfo import conninfo_to_dict

OPEN, STRICT, CERTS = sys.argv[1:]
GUEST = {"user": "guest", "password": "x"}
SO_ATTACH_FILTER = 26


def connect(url, **options):
    return psycopg.connect(url, autocommit=True, **options)


def attempt(url, **options):
    """A connection, or the text of its refusal."""
    try:
        return connect(url, **options)
    except psycopg.OperationalError as error:
        return str(error)


def refused(text, url, **options):
    answer = attempt(url, **options)
    assert text in str(answer), f"wanted {text!r}, got {answer!r}"


def certificate(name):
    return {"sslcert": f"{CERTS}/{name}/node.crt", "sslkey": f"{CERTS}/{name}/node.key"}


def dial(url):
    parts = conninfo_to_dict(url)
    return socket.create_connection((parts["host"], parts["port"]), timeout=60)


def exchange(stream, kind, body):
    stream.sendall(kind + struct.pack("!I", 4 + len(body)) + body)
    return stream.recv(4096)


def superusers_show_an_admin_certificate():
    refused("must show an admin certificate", STRICT)
    refused("must show an admin certificate", STRICT, **certificate("router"))
    refused("must show an admin certificate", STRICT, user="deputy", password="x")
    refused("password authentication failed", STRICT, password="wrong", **certificate("admin"))
    refused("requires TLS", STRICT, sslmode="disable", **GUEST)


def limits_hold_in_a_storm_and_keep_slots_for_superusers():
    with ThreadPoolExecutor(40) as pool:
        answers = list(pool.map(lambda _: attempt(STRICT, **GUEST), range(40)))
    assert sum("slots are reserved" in str(answer) for answer in answers) == 35, answers

    admins = [connect(STRICT, **certificate("admin")) for _ in range(3)]
    assert admins[0].execute("show max_connections").fetchone() == ("8",)
    refused("too many clients already", STRICT, **certificate("admin"))


def roles_and_databases_have_limits():
    with connect(OPEN, user="single", password="x"):
        refused('too many connections for role "single"', OPEN, user="single", password="x")
    refused('too many connections for database "closed"', OPEN, dbname="closed", **GUEST)
    connect(OPEN, dbname="closed").close()


def a_proof_can_be_bound_to_the_certificate():
    for mode in ("require", "disable"):
        connect(OPEN, channel_binding=mode).close()


def salt_over_direct_tls(url, role):
    context = ssl.create_default_context(cafile=f"{CERTS}/ca/ca.crt")
    context.set_alpn_protocols(["postgresql"])
    with context.wrap_socket(dial(url), server_hostname="localhost") as stream:
        assert stream.selected_alpn_protocol() == "postgresql"
        exchange(stream, b"", b"\0\3\0\0user\0" + role + b"\0\0")
        first = b"n,,n=,r=nonce"
        return exchange(stream, b"p", b"SCRAM-SHA-256\0" + struct.pack("!I", len(first)) + first).split(b",s=")[1]


def salts_do_not_tell_which_roles_exist():
    salt = salt_over_direct_tls
    assert salt(OPEN, b"nobody") == salt(STRICT, b"nobody") != salt(OPEN, b"other")


def an_old_protocol_gets_an_answer():
    with dial(OPEN) as stream:
        assert b"unsupported frontend protocol 2.0" in exchange(stream, b"", b"\0\2\0\0\0")


def silent_sockets_keep_nobody_out():
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    silent = [dial(OPEN) for _ in range(1_050)]
    connect(OPEN, connect_timeout=30).close()
    assert silent[0].recv(1) == b""


def a_client_that_vanishes_loses_its_locks():
    lost = connect(OPEN)
    lost.execute("set tcp_keepalives_idle = 1; set tcp_keepalives_interval = 1; set tcp_keepalives_count = 2")
    lost.execute("begin; update held set v = 'lost'")

    # The socket acknowledges the last answer. Then a filter of one instruction drops every packet, as if the host had lost power.
    stream = socket.fromfd(lost.fileno(), socket.AF_INET, socket.SOCK_STREAM)
    stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
    drop_all = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))
    stream.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(drop_all)))

    with connect(OPEN, options="-c lock_timeout=60s") as other:
        assert other.execute("select v from held for update").fetchone() == ("kept",)


with connect(OPEN) as admin:
    admin.execute("""
        create role guest login password 'x';
        create role single login password 'x' connection limit 1;
        create role deputy login password 'x' noinherit in role root;
        create table held (v text); insert into held values ('kept')""")
    admin.execute("create database closed connection limit 0")

superusers_show_an_admin_certificate()
limits_hold_in_a_storm_and_keep_slots_for_superusers()
roles_and_databases_have_limits()
a_proof_can_be_bound_to_the_certificate()
salts_do_not_tell_which_roles_exist()
an_old_protocol_gets_an_answer()
silent_sockets_keep_nobody_out()
a_client_that_vanishes_loses_its_locks()
