"""Subscriptions reach PostgreSQL with each authentication method and TLS mode that managed services use."""

import os
from pathlib import Path

from .harness import Database, Scene, case, equal, same_rows
from .servers import Postgres

TABLE = "create table t (id int primary key, payload text)"
PASSWORD = "open:sesame"
# Each role's kind of connection and its authentication method.
ROLES = {
    "by_scram": ("hostssl", "scram-sha-256"),
    "by_md5": ("hostssl", "md5"),
    "by_password": ("hostssl", "password"),
    "by_certificate": ("hostssl", "cert"),
    "unencrypted": ("hostnossl", "scram-sha-256"),
}


def make_certificate(scene: Scene, path: Path, *signing: str) -> None:
    """Writes PATH.key and PATH.crt, which is self-signed unless `signing` has options for `openssl x509`."""
    request = ["openssl", "req", "-newkey", "rsa:2048", "-nodes", "-subj", f"/CN={path.name}", "-keyout", f"{path}.key"]
    if signing:
        scene.run(*request, "-addext", "subjectAltName=DNS:localhost", "-out", f"{path}.csr")
        scene.run("openssl", "x509", "-req", "-in", f"{path}.csr", *signing, "-out", f"{path}.crt")
    else:
        scene.run(*request, "-x509", "-out", f"{path}.crt")
    os.chown(f"{path}.key", path.parent.stat().st_uid, -1)


def serve_certificate(source: Database, name: str, protocol: str) -> None:
    settings = {"ssl": "on", "ssl_ca_file": "ca.crt", "ssl_max_protocol_version": protocol}
    for setting, value in (settings | {"ssl_cert_file": f"{name}.crt", "ssl_key_file": f"{name}.key"}).items():
        source.run(f"alter system set {setting} = '{value}'")
    source.run("select pg_reload_conf()")
    source.wait_for("show ssl_cert_file", f"{name}.crt")


def secure(scene: Scene, source: Database) -> Path:
    """Creates the roles, the certificates and a password file, and returns the folder of the files."""
    assert isinstance(source.server, Postgres)
    data = source.server.data
    by_authority = ("-CA", f"{data}/ca.crt", "-CAkey", f"{data}/ca.key")
    make_certificate(scene, data / "ca")
    make_certificate(scene, data / "self_signed")
    make_certificate(scene, data / "named", *by_authority, "-sha384", "-copy_extensions", "copy")
    make_certificate(scene, data / "by_certificate", *by_authority)

    rules = ["host all root 127.0.0.1/32 scram-sha-256"]
    for role, (kind, method) in ROLES.items():
        encryption = "md5" if method == "md5" else "scram-sha-256"
        source.run(f"set password_encryption = '{encryption}'; create user {role} replication password '{PASSWORD}'")
        rules.append(f"{kind} all {role} 127.0.0.1/32 {method}")
    (data / "pg_hba.conf").write_text("\n".join(rules))

    (data / "passfile").touch(0o600)
    (data / "passfile").write_text(f"localhost:{source.port}:*:by_scram:" + PASSWORD.replace(":", "\\:"))
    return data


@case(versions=(15, 18))
def every_kind_of_log_in_works(scene: Scene) -> None:
    """SCRAM with channel binding and client certificates under each sslmode; MD5 and clear text only with a verified server."""
    source, target = scene.postgres(private=True), scene.meridian()
    source.run(f"{TABLE}; grant select on t to public; create publication p for table t")
    target.run(TABLE)

    def subscribe(options: str) -> str:
        usual = f"host=localhost hostaddr=127.0.0.1 port={source.port} dbname={source.name} user=by_scram password={PASSWORD}"
        return f"create subscription s connection $${usual} {options}$$ publication p"

    def accepts(options: str) -> None:
        target.run(f"{subscribe(options)} with (enabled = false)")
        target.run("drop subscription s")

    def refuses(options: str, regex: str) -> None:
        target.refuses(subscribe(options), "08006", regex)

    refuses("sslmode=require", "does not offer")
    data = secure(scene, source)
    root = f"sslrootcert={data}/ca.crt"

    serve_certificate(source, "self_signed", "TLSv1.3")
    accepts(f"sslmode=verify-ca sslrootcert={data}/self_signed.crt")
    refuses(f"sslmode=require {root}", "set sslrootcert")
    refuses(f"user=unencrypted {root}", "set sslrootcert")

    # This certificate has no extensions, and before OpenSSL 3.2 it is of version 1.
    serve_certificate(source, "by_certificate", "TLSv1.2")
    accepts("sslmode=require channel_binding=require")

    serve_certificate(source, "named", "TLSv1.3")
    for login in (f"user=by_md5 sslmode=verify-full {root}", f"user=by_password sslmode=require {root}", "user=unencrypted"):
        accepts(login)
        refuses(f"{login} password=wrong", "password authentication failed")
    for role in ("by_md5", "by_password"):
        refuses(f"user={role} sslmode=require", "only a verified server")
    accepts(f"user=by_certificate sslcert={data}/by_certificate.crt sslkey={data}/by_certificate.key")
    accepts(f"password='' passfile={data}/passfile sslmode=allow")
    accepts(f"host=127.0.0.1 sslmode=verify-ca {root} target_session_attrs=read-write")
    accepts(f"host={scene.work},localhost hostaddr=,127.0.0.1 channel_binding=disable")
    if scene.version >= 17:
        accepts("sslmode=require sslnegotiation=direct")
    refuses("password=''", "asks for a password")
    refuses("sslmode=disable", "pg_hba.conf")
    refuses("user=unencrypted sslmode=require", "pg_hba.conf")
    refuses("user=by_password channel_binding=require", "SCRAM-SHA-256-PLUS")
    refuses(f"host=127.0.0.1 sslmode=verify-full {root}", "alternative names")
    refuses("sslrootcert=system", "set sslrootcert")

    target.run(subscribe(f"sslmode=verify-full channel_binding=require sslrootcert='{(data / 'ca.crt').read_text()}'"))
    for key in (1, 2):
        source.run("insert into t values (%s, repeat('x', 2000000))", key)
        same_rows(source, target, "t")
    equal("the password is logged", PASSWORD in target.log(), False)
