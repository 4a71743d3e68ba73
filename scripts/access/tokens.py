"""Logins with tokens: from a real OpenID provider whose keys rotate, and every kind of bad token, which PyJWT makes."""

import base64
import hmac
import ipaddress
import json
import re
import ssl
import struct
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any
from urllib.request import HTTPSHandler, ProxyHandler, Request, build_opener

import jwt
import psycopg
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from jwt.algorithms import ECAlgorithm, OKPAlgorithm, RSAAlgorithm
from psycopg import sql

from cluster import BASE_PORT, LOOPBACK, ROUTER, Failure, until

from . import pki
from .scene import ROOT_RULE, Scene, expect, process, refused
from .verdicts import start_up, tls_client

PROVIDER_PORT = BASE_PORT + 37
ISSUER = f"https://{LOOPBACK}:{PROVIDER_PORT}"
RULE = "hostssl all all all jwt provider=corp map=people"
MAPS = r"""
people  /^([a-z]+)$     \1
people  group:analysts  etl
people  boss@shop       chief
"""


@dataclass
class Key:
    name: str
    algorithm: str = "RS256"

    def __post_init__(self) -> None:
        makers: dict[str, Any] = {
            "ES256": partial(ec.generate_private_key, ec.SECP256R1()),
            "EdDSA": ed25519.Ed25519PrivateKey.generate,
        }
        self.private: Any = makers.get(self.algorithm, partial(rsa.generate_private_key, 65537, 2048))()

    def jwk(self, is_private: bool = False) -> dict[str, Any]:
        kinds: dict[str, Any] = {"RS256": RSAAlgorithm, "ES256": ECAlgorithm, "EdDSA": OKPAlgorithm}
        text = kinds[self.algorithm].to_jwk(self.private if is_private else self.private.public_key())
        members = {name: value for name, value in json.loads(text).items() if name != "key_ops"}
        return members | {"kid": self.name, "alg": self.algorithm, "use": "sig"}

    def token(self, header: dict[str, Any] | None = None, algorithm: str = "", **changes: Any) -> str:
        """A good token for ana, with changed claims. None removes a claim."""
        claims = {"iss": ISSUER, "aud": "shop", "sub": "ana", "exp": int(time.time()) + 600} | changes
        claims = {name: value for name, value in claims.items() if value is not None}
        return jwt.encode(claims, self.private, algorithm or self.algorithm, {"kid": self.name} | (header or {}))


def key_set(*keys: Key, **members: str) -> str:
    return json.dumps({"keys": [key.jwk() for key in keys]} | members)


def encoded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def check_logs(scene: Scene, tokens: list[str]) -> None:
    logs = scene.logs()
    if any(part in logs for token in tokens for part in token.split(".") if len(part) > 12):
        raise Failure("a log holds a part of a token")


def bad_tokens(key: Key) -> dict[str, tuple[str, str]]:
    """Each with the words of its refusal."""
    now, stranger = int(time.time()), Key(key.name)
    header, claims, signature = key.token().split(".")
    public = key.private.public_key().public_bytes(pki.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
    by_hmac = encoded(json.dumps({"alg": "HS256", "kid": key.name}).encode()) + "." + claims
    return {
        "expired": (key.token(exp=now - 90), "expired"),
        "early": (key.token(nbf=now + 300), "not valid yet"),
        "endless": (key.token(exp=None), "missing or malformed"),
        "with a text for its end": (key.token(exp="never"), "missing or malformed"),
        "for another service": (key.token(aud="mail"), "another audience"),
        "for no service": (key.token(aud=None), "missing or malformed"),
        "with an empty audience": (key.token(aud=[]), "another audience"),
        "of another issuer": (key.token(iss=ISSUER + "/"), "another issuer"),
        "of several issuers": (key.token(iss=[ISSUER, "other"]), "another issuer"),
        "without a subject": (key.token(sub=None), "identity_claim"),
        "with a subject of two lines": (key.token(sub="ana\nbob"), "identity_claim"),
        "signed by a stranger": (stranger.token(), "no key of the provider"),
        "with its own key": (stranger.token({"jwk": stranger.jwk(), "jku": f"{ISSUER}/keys"}), "no key of the provider"),
        "with another algorithm than its key's": (key.token(algorithm="PS256"), "no key of the provider"),
        "with changed claims": (f"{header}.{key.token(sub='bob').split('.')[1]}.{signature}", "no key of the provider"),
        "without a signature": (f"{header}.{claims}.", "no key of the provider"),
        "unsigned": (encoded(b'{"alg":"none"}') + f".{claims}.", "not a JSON Web Token"),
        "with the public key as an HMAC secret": (
            f"{by_hmac}.{encoded(hmac.digest(public, by_hmac.encode(), 'sha256'))}",
            "not a JSON Web Token",
        ),
        "with a critical extension": (key.token({"crit": ["exp"]}), "not a JSON Web Token"),
        "a password": ("a-password-that-is-no-token", "not a JSON Web Token"),
    }


def tokens(scene: Scene) -> None:
    """Good tokens log in, and each kind of bad token is refused. No log holds a token."""
    key, others = Key("rsa"), [Key("ecdsa", "ES256"), Key("edwards", "EdDSA")]
    create = "create token provider corp issuer {} audience 'shop' with (keys = {}, groups_claim = 'realm.groups')"
    refused("a private key", lambda: scene.run(create, ISSUER, json.dumps({"keys": [key.jwk(True)]})), "private")
    refused("a rule without its provider", lambda: scene.set_rules(RULE), "CREATE TOKEN PROVIDER")
    scene.run(create, ISSUER, key_set(key, *others))
    scene.set("ident", MAPS)
    scene.set_rules(RULE)
    refused("a provider in use", lambda: scene.run("drop token provider corp"), "line 2 of meridian.hba needs")

    many_groups = {"groups": [f"department-{number:05}" for number in range(2_000)] + ["analysts"]}
    good = [("ana", own.token()) for own in (key, *others)] + [
        ("ana", key.token(aud=["mail", "shop"], exp=int(time.time()) - 20) + "\n"),
        ("etl", key.token(realm=many_groups)),
        ("chief", key.token(sub="boss@shop")),
    ]
    for role, token in good:
        expect("a good token logs in", scene.value_as(role, password=token), role)
    bad = bad_tokens(key)
    for what, (token, words) in bad.items():
        scene.refuses(f"a token that is {what}", words, "ana", token)

    for role, subject in [("bob", "ana"), ("etl", "group:analysts"), ("chief", "chief"), ("admins", "admins")]:
        scene.refuses(f"{subject} as {role}", "may not log in as", role, key.token(sub=subject))
    scene.refuses("a missing role", "does not exist", "zoe", key.token(sub="zoe"))
    scene.refuses("NOLOGIN", "not permitted to log in", "staff", key.token(sub="staff"))
    scene.refuses("a token without TLS", "no pg_hba.conf entry", "ana", key.token(), sslmode="disable")

    scene.run("alter role etl valid until '2000-01-01'")
    scene.run("alter role etl set pgaudit.log = 'read'")
    with scene.log_in("etl", key.token(sub="Ana Lopez", realm={"groups": "analysts"}), dbname="eighteen") as client:
        expect("the session knows the person", client.execute("select system_user").fetchall(), [("jwt:Ana Lopez",)])
        listed = f"select auth_method, identity from meridian_catalog.logins where pid = {client.info.backend_pid}"
        expect("other routers list the person", scene.run(listed), [("jwt", "Ana Lopez")])
        expect("other roles do not see that", scene.value_as("ana", f"select count(*) from ({listed}) l", key.token()), 0)
    until("the audit log names the person", lambda: re.search("identity.*Ana Lopez.*class.*READ", scene.logs()))
    scene.run("alter role etl valid until 'infinity'")
    check_logs(scene, [token for _, token in good] + [token for token, _ in bad.values()])


def key_forms(scene: Scene) -> None:
    """A key's numbers may have leading zeros, padding, or the standard alphabet of base64."""
    create = "create or replace token provider corp issuer {} audience 'shop' with (keys = {})"
    rsa_key, ec_key = Key("rsa"), Key("ecdsa", "ES256")
    scene.run(create, ISSUER, key_set(rsa_key))
    scene.set("ident", MAPS)
    scene.set_rules(RULE)

    for key, names in [(rsa_key, "ne"), (ec_key, "xy")]:
        numbers = {name: base64.urlsafe_b64decode(key.jwk()[name] + "==") for name in names}
        for zeros, encode in [(b"\0", base64.urlsafe_b64encode), (b"", base64.urlsafe_b64encode), (b"", base64.b64encode)]:
            members = {name: encode(zeros + number).decode() for name, number in numbers.items()}
            scene.run(create, ISSUER, json.dumps({"keys": [key.jwk() | members]}))
            expect(f"a key with {members}", scene.value_as("ana", password=key.token()), "ana")


def late_proofs(scene: Scene) -> None:
    """A client that holds its token back cannot outlast a change, and the author of a change of a provider is protected."""
    key = Key("rsa")
    create = "create or replace token provider corp issuer {} audience {} with (keys = {})"
    scene.run(create, ISSUER, "shop", key_set(key))
    scene.set("ident", MAPS)
    scene.set_rules(RULE)

    for change, words in [
        ("comment on role late is 'harmless'", "server_version"),
        ("alter role late nologin", "not permitted to log in"),
        ("drop role late", "does not exist"),
        ("grant admins to late", "may not log in as"),
        ("alter role late createrole", "may not log in as"),
        (
            f"alter system set meridian.hba = '{ROOT_RULE} hostssl all chief all jwt provider=corp map=people'",
            "no pg_hba.conf entry",
        ),
    ]:
        scene.run("drop role if exists late; create user late")
        with start_up(scene.port, "late", "app", LOOPBACK, tls_client()) as stream:
            expect("the router asks for the token", stream.recv(9), b"R" + struct.pack("!II", 8, 3))
            scene.run(change)
            token = key.token(sub="late").encode() + b"\0"
            stream.sendall(b"p" + struct.pack("!I", 4 + len(token)) + token)
            expect(f"the login after {change}", words.encode() in stream.recv(8192), True)

    with scene.log_in("chief", key.token(sub="boss@shop")) as client:
        client.execute("set role admins")
        typo = sql.SQL(create).format(ISSUER, "shopp", key_set(key))
        refused("a typo in one's own provider", lambda: client.execute(typo), "your own connection")


def key_files(scene: Scene) -> None:
    """Each router reads its own file of keys, which may name the issuer."""
    first, second, file = Key("first"), Key("second"), scene.home / "keys/cluster.json"
    create = "create token provider corp audience 'shop' with (keys_file = {})"
    refused("a path", lambda: scene.run(create, "../password"), "plain name")
    file.write_text(key_set(first, issuer=ISSUER))
    scene.run(create, file.name)
    scene.set_rules("hostssl all all all jwt provider=corp")

    expect("a key of the file", scene.value_as("ana", password=first.token()), "ana")
    scene.refuses("another cluster's issuer", "another issuer", "ana", first.token(iss="https://other"))
    scene.refuses("a router without the file", "not available", "ana", first.token(), port=scene.cluster.sql_port(2))
    file.write_text(key_set(second, issuer=ISSUER))
    until("the new key is read", lambda: is_admitted(scene, second.token()))
    scene.refuses("a withdrawn key", "no key of the provider", "ana", first.token())


def is_admitted(scene: Scene, token: str) -> bool:
    try:
        return bool(scene.value_as("ana", password=token) == "ana")
    except psycopg.OperationalError:
        return False


@contextmanager
def provider(folder: Path, *keys: Key) -> Iterator[None]:
    (folder / "keys.json").write_text(json.dumps({"keys": [key.jwk(True) for key in keys]}))
    with process(
        folder / "provider.log", PROVIDER_PORT, "node", Path(__file__).parent / "provider/server.js", PROVIDER_PORT, folder
    ):
        yield


def issued_token(authority: pki.Holder) -> str:
    opener = build_opener(ProxyHandler({}), HTTPSHandler(context=ssl.create_default_context(cadata=authority.pem)))
    headers = {"Authorization": "Basic " + base64.b64encode(b"ana:secret").decode()}
    with opener.open(Request(f"{ISSUER}/token", b"grant_type=client_credentials", headers)) as answer:
        return str(json.load(answer)["access_token"])


def rotation(scene: Scene) -> None:
    """A router discovers an OpenID provider's keys, follows their rotation, and keeps them while the provider is down."""
    folder, authority, old, new = scene.home / "provider", pki.authority("Web CA"), Key("old"), Key("new")
    folder.mkdir()
    authority.issue("id", [x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address(LOOPBACK))])]).save(folder / "server")
    warnings: list[str] = []
    scene.admin.add_notice_handler(lambda notice: warnings.append(notice.message_primary or ""))
    create = "create or replace token provider corp issuer {} audience 'shop'"
    is_failing = partial(scene.cluster.metric, "meridian_token_keys_failing", cells=[ROUTER])

    with provider(folder, old):
        scene.run(create, ISSUER)
        expect("an unknown CA is reported", "option ca" in warnings.pop(), True)
        until("the metric shows the failure", lambda: is_failing() == [1])
        scene.run(create + " with (ca = {})", ISSUER + "/", authority.pem)
        expect("an inexact issuer is reported", "must be exactly" in warnings.pop(), True)
        scene.run(create + " with (ca = {})", ISSUER, authority.pem)
        scene.set_rules("hostssl all all all jwt provider=corp")
        until("the keys are loaded", lambda: is_failing() == [0])
        first = issued_token(authority)
        expect("the provider's token logs in", (is_admitted(scene, first), warnings), (True, []))

    with provider(folder, new):
        second = issued_token(authority)
        expect("a token of the new key logs in at once", is_admitted(scene, second), True)
        scene.refuses("a token of the withdrawn key", "no key of the provider", "ana", first)
    expect("the keys hold while the provider is down", is_admitted(scene, second), True)
    check_logs(scene, [first, second])


def session_max(scene: Scene) -> None:
    """A session ends when it reaches its provider's limit, and its transaction is rolled back."""
    key = Key("rsa")
    create = "create token provider corp issuer {} audience 'shop' with (keys = {}, session_max = '1 minute')"
    scene.run(create, ISSUER, key_set(key))
    scene.run("create table notes (id int primary key); grant all on notes to ana")
    scene.set_rules("hostssl all all all jwt provider=corp")
    client = scene.log_in("ana", key.token())
    client.execute("begin; insert into notes values (1)")
    refused("a session past its limit", lambda: client.execute("select pg_sleep(300)"), "session_max")
    expect("nothing of it is kept", scene.run("table notes"), [])
