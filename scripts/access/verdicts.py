"""Random rules, maps and logins get the same verdicts from Meridian and from PostgreSQL."""

import ipaddress
import os
import socket
import ssl
import struct
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from random import Random
from typing import Any

from cryptography import x509
from psycopg import sql

from cluster import BASE_PORT, LOOPBACK, Client, Failure, connect, start_postgres, stop_postgres, until

from . import pki
from .scene import ROOT_RULE, Scene, expect

POSTGRES_PORT = BASE_PORT + 31
SSL_REQUEST, PROTOCOL_3 = 80_877_103, 3 << 16
# A superuser is no member of the groups. `nobody` does not exist.
ROLES = {"eva": "in role team", "team": "in role crew", "crew": "", "all": "", "+team": "", "a b": "", "boss": "superuser"}
LOGINS = [*ROLES, "nobody"]
DATABASES = ["app", "eva", "team", "crew", "all", "sameuser", "replication", "a b", "a,b#"]
ROLE_WORDS = ["all", '"all"', "eva", "+team", "+crew", '"+team"', "+nobody", '"a b"', "nobody", "boss", "Eva", 'e"v"a']
DATABASE_WORDS = ["all", '"all"', "app", "sameuser", '"sameuser"', "samerole", "samegroup", "replication", '"replication"']
DATABASE_WORDS += ['"a b"', '"a,b#"', "team"]
EXPRESSIONS = ["/^e", "/a$", '"/^[a-c]{1,3}"', "/ea", r"/^\w+$", "/(?i)^EVA"]
NETWORKS = ["all", "0.0.0.0/0", "::/0", "127.0.0.0/8", "127.1.0.0/16", "127.1.2.3/32", "127.2.2.9/23", "127.0.0.3 255.0.0.255"]
ADDRESSES = ["127.0.0.1", "127.1.2.3", "127.1.9.9", "127.2.3.3"]
BLANKS = [" ", " ", "\t", "  \t ", " \\\n ", " \\\r\n"]
NAMES = ["eva", "eva@shop", "team@shop", "all@shop", "+team@shop", "a b", "nobody@shop"]
IDENTITY_WORDS = ["eva", "eva@shop", '"a b"', "/@shop$", "/^(.*)@shop$", "/^(e)", '"CN=eva,O=Shop"', '"/^CN=(.*),O=Shop$"']
REFUSALS = {
    "rejects connection": "rejected",
    "no pg_hba.conf entry": "no rule",
    "requires a valid client certificate": "needs a certificate",
    "certificate authentication failed": "not mapped",
    "may not log in as": "not mapped",
}


@contextmanager
def start_up(port: int, role: str, database: str, address: str, tls: ssl.SSLContext | None) -> Iterator[socket.socket]:
    """A connection that has sent its start-up packet."""
    with ExitStack() as stack:
        stream = stack.enter_context(socket.create_connection((LOOPBACK, port), 30, (address, 0)))
        if tls:
            stream.sendall(struct.pack("!II", 8, SSL_REQUEST))
            expect("the server offers TLS", stream.recv(1), b"S")
            stream = stack.enter_context(tls.wrap_socket(stream))
        parameters = f"user\0{role}\0database\0{database}\0\0".encode()
        stream.sendall(struct.pack("!II", 8 + len(parameters), PROTOCOL_3) + parameters)
        yield stream


def verdict(port: int, role: str, database: str, address: str, tls: ssl.SSLContext | None) -> str:
    """The server's first answer to a start-up packet."""
    with start_up(port, role, database, address, tls) as stream, stream.makefile("rb") as answer:
        kind, length = struct.unpack("!cI", answer.read(5))
        body = answer.read(length - 4)
    if kind == b"R":
        return {0: "admitted", 10: "needs a password"}[int.from_bytes(body[:4])]
    text = body.decode()
    return next((name for words, name in REFUSALS.items() if words in text), "admitted" if "does not exist" in text else text)


def tls_client(files: dict[str, str] | None = None) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if files:
        context.load_cert_chain(files["sslcert"], files["sslkey"])
    return context


@dataclass
class Writer:
    """Writes random texts, in the forms in which people save them."""

    random: Random
    # PostgreSQL 15 has regular expressions only for the identities of a map, and no groups there.
    is_18: bool

    def line(self, *fields: str) -> str:
        text = self.random.choice(["", " ", "\t"]) + "".join(field + self.random.choice(BLANKS) for field in fields)
        return text + self.random.choice(["\n", "\r\n", '# a "comment\n', "\n\n# host all all all reject\n"])

    def words(self, choices: list[str]) -> str:
        chosen = self.random.sample(choices + EXPRESSIONS * self.is_18 + ["all"] * 4, self.random.randint(1, 3))
        return self.random.choice([",", ", ", ",\t"]).join(chosen)

    def rules(self) -> str:
        text = ROOT_RULE
        for _ in range(self.random.randint(1, 8)):
            kind = self.random.choice(["host", "hostssl", "hostssl", "hostnossl"])
            methods = ["reject", "scram-sha-256", "md5"] + ["scram-sha-256 clientcert=verify-ca"] * 2 * (kind == "hostssl")
            network, method = self.random.choice(NETWORKS), self.random.choice(methods)
            text += self.line(kind, self.words(DATABASE_WORDS), self.words(ROLE_WORDS), network, method)
        return text

    def maps(self) -> str:
        roles = ["eva", "team", '"a b"', r"\1", r"\1va"] + (ROLE_WORDS + EXPRESSIONS) * self.is_18
        lines: list[str] = []
        while len(lines) < 6:
            identity, role = self.random.choice(IDENTITY_WORDS), self.random.choice(roles)
            # PostgreSQL stops at a line whose back reference has no group, and Meridian goes on.
            if r"\1" not in role or "(" in identity or "/" not in identity:
                lines.append(self.line(self.random.choice(["m", "m", "other"]), identity, role))
        return "".join(lines)


@dataclass
class Servers:
    scene: Scene
    postgres: Client
    data: Path
    url: str

    def load(self, rules: str, maps: str) -> None:
        self.scene.set("ident", maps)
        self.scene.set("hba", rules)

        def loaded() -> Any:
            with connect(self.url) as client:
                return client.execute("select pg_conf_load_time()").fetchall()

        before = loaded()
        (self.data / "pg_hba.conf").write_bytes(rules.encode())
        (self.data / "pg_ident.conf").write_bytes(maps.encode())
        self.postgres.execute("select pg_reload_conf()")
        until("PostgreSQL reloads", lambda: loaded() != before, poll_s=0.02)

        for query in (
            "select line_number, type, database, user_name, address, netmask, auth_method, error from pg_hba_file_rules",
            "select line_number, map_name, sys_name, pg_username, error from pg_ident_file_mappings",
        ):
            expect(f"{query}\n{rules}\n{maps}", self.scene.run(query), self.postgres.execute(query).fetchall())

    def compare(self, role: str, database: str, address: str, tls: ssl.SSLContext | None, texts: str) -> str:
        ours, theirs = (verdict(port, role, database, address, tls) for port in (self.scene.port, POSTGRES_PORT))
        expect(f"the verdicts agree\n{role!r} to {database!r} from {address}, TLS {bool(tls)}, under\n{texts}", ours, theirs)
        return ours


@contextmanager
def servers(scene: Scene, authority: pki.Holder) -> Iterator[Servers]:
    folder = scene.home / "postgres"
    folder.mkdir()
    (folder / "ca.crt").write_text(authority.pem)
    authority.issue("server", [x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address(LOOPBACK))])]).save(
        folder / "own"
    )
    files = {"ssl_ca_file": "ca.crt", "ssl_cert_file": "own.crt", "ssl_key_file": "own.key"}
    url = start_postgres("test", folder, "ssl=on", *(f"{name}='{folder}/{file}'" for name, file in files.items()))
    try:
        with connect(url) as postgres:
            for client in (postgres, scene.admin):
                for role, options in reversed(ROLES.items()):
                    client.execute(sql.SQL(f"create user {{}} password 'x' {options}").format(sql.Identifier(role)))
            scene.set("client_ca", authority.pem)
            yield Servers(scene, postgres, folder / "test", url)
    finally:
        stop_postgres(folder)


def verdicts(scene: Scene) -> None:
    """Random rules and maps give PostgreSQL's verdicts. SEED and ROUNDS choose them, and POSTGRES_BIN the version."""
    authority, random, anonymous = pki.authority("Shop CA"), Random(int(os.environ.get("SEED", "1"))), tls_client()
    holders = {name: tls_client(authority.issue(name).save(scene.home / f"holder{at}")) for at, name in enumerate(NAMES)}
    seen: Counter[str] = Counter()
    with servers(scene, authority) as both:
        writer = Writer(random, both.postgres.info.server_version >= 180_000)
        for _ in range(int(os.environ.get("ROUNDS", "12"))):
            both.load(rules := writer.rules(), "")
            for _ in range(25):
                role, database, address = random.choice(LOGINS), random.choice(DATABASES), random.choice(ADDRESSES)
                tls = random.choice([None, anonymous])
                found = both.compare(role, database, address, tls, rules)
                seen[found] += 1
                explained = f"select count(*) from meridian_explain_login({{}}, {{}}, {{}}, {bool(tls)}) where matches"
                expect("the explanation agrees", scene.run(explained, role, database, address), [(int(found != "no rule"),)])

            option = random.choice(["", "map=m", "map=m", "map=m", "map=m clientname=DN"])
            both.load(f"{ROOT_RULE}hostssl all all all cert {option}\n", maps := writer.maps())
            for _ in range(15):
                name, role = random.choice(NAMES), random.choice([role for role in LOGINS if role != "boss"])
                seen[both.compare(role, "postgres", LOOPBACK, holders[name], f"{option}, as {name}\n{maps}")] += 1

    if len(seen) != 6:
        raise Failure(f"some verdicts never occurred: {seen}")
    print(f"     {dict(seen)}")
