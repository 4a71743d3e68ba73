"""PgBouncer logs clients in with the verifiers that `meridian_auth_query` gives to one role."""

import os
import tempfile
from functools import partial
from pathlib import Path

from cluster import BASE_PORT, LOOPBACK, run_script

from .scene import PASSWORD, Scene, expect, process, refused

PORT = BASE_PORT + 37
ASK = "select usename from meridian_auth_query('{}')"
CONFIGURATION = """
[databases]
* = host={host} port={router}
[pgbouncer]
listen_addr = {host}
listen_port = {port}
unix_socket_dir =
pool_mode = transaction
server_tls_sslmode = require
auth_type = scram-sha-256
auth_file = {folder}/users
auth_user = pgbouncer
auth_query = SELECT * FROM meridian_auth_query($1)
"""


def check_function(scene: Scene) -> None:
    for role in "bob", "watcher":
        refused(f"{role} asks", partial(scene.value_as, role, ASK.format("ana")), "needs the role pg_read_verifiers")
    with scene.log_in("clerk") as client:
        for statement in (
            "grant pg_read_verifiers to clerk",
            "create role helper in role pg_read_verifiers",
            "grant pgbouncer to clerk",
            "alter group pgbouncer add user clerk",
            "alter role pgbouncer password 'known'",
        ):
            refused(statement, partial(client.execute, statement), "must be superuser")
    with scene.log_in("pgbouncer") as client:
        names = ("ana", "expired", "barred", "no_password", "chief", "root", "nobody")
        expect("the roles with a verifier", [name for name in names if client.execute(ASK.format(name)).fetchall()], ["ana"])

        ((before,),) = scene.run("select clock_timestamp()::text")
        scene.run("revoke pg_read_verifiers from pgbouncer")
        refused("a former member asks", partial(client.execute, ASK.format("ana")), "permission denied")
        of_past = f"{ASK.format('ana')} as of system time '{before}'"
        refused("it asks about the past", partial(client.execute, of_past), "meridian_auth_query")
        scene.run("grant pg_read_verifiers to pgbouncer")


def pooler(scene: Scene) -> None:
    """Passwords work through PgBouncer in every database. Expired and barred roles, and superusers, do not get in."""
    run_script("packages.sh", "/usr/sbin/pgbouncer=pgbouncer")
    scene.run(f"""
        create user pgbouncer password '{PASSWORD}' in role pg_read_verifiers;
        create user watcher password '{PASSWORD}' in role pg_read_all_data, pg_monitor;
        create user expired password '{PASSWORD}' valid until '2020-01-01';
        create role barred password '{PASSWORD}';
        create user no_password;
        create user clerk password '{PASSWORD}' createrole;
        create user pooled password '{PASSWORD}'""")
    check_function(scene)

    # PgBouncer refuses to run as root, and its user may not see the cluster's folder.
    with tempfile.TemporaryDirectory() as name:
        (folder := Path(name)).chmod(0o755)
        (folder / "users").write_text(f'"pgbouncer" "{PASSWORD}"\n')
        (folder / "ini").write_text(CONFIGURATION.format(host=LOOPBACK, router=scene.port, port=PORT, folder=folder))
        as_user = ("-u", "nobody") if os.getuid() == 0 else ()
        with process(scene.home / "pgbouncer.log", PORT, "/usr/sbin/pgbouncer", *as_user, folder / "ini"):
            for database in "app", "eighteen":
                expect("the role gets in", scene.value_as("pooled", port=PORT, sslmode="disable", dbname=database), "pooled")
            scene.refuses("a wrong password", "authentication failed", "pooled", "wrong", port=PORT, sslmode="disable")
            for role in "expired", "barred", "chief":
                scene.refuses(role, "FATAL", role, port=PORT, sslmode="disable")

            scene.run("alter role pooled password 'another'")
            scene.refuses("the former password", "authentication failed", "pooled", port=PORT, sslmode="disable")
            expect("the new one", scene.value_as("pooled", password="another", port=PORT, sslmode="disable"), "pooled")
