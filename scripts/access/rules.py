"""Changes of the rules: they reach every router at once, lock nobody out, and survive a crash and a restore."""

import hashlib
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from cluster import SECOND_BASE_PORT, Cluster, Failure, connect, until

from .scene import ROOT_RULE, Scene, expect, refused

STORED = "select value from meridian_catalog.access_settings where name = 'meridian.hba'"


def changes(scene: Scene) -> None:
    """A change holds at another router when it returns. A bad line is named, and changes nothing."""
    expect(
        "without rules a password is enough", scene.value_as("bob", "select system_user", dbname="eighteen"), "scram-sha-256:bob"
    )
    with scene.log_in("bob") as earlier:
        for _ in range(10):
            scene.set_rules("host all bob all scram-sha-256")
            expect("the new rule admits", scene.value_as("bob"), "bob")
            scene.set_rules("host all +staff all scram-sha-256")
            scene.refuses("the new rule refuses", "no pg_hba.conf entry", "bob")
        earlier.execute("select 'an open session stays'")

        for statement in ("alter system reset meridian.hba", "drop token provider if exists x"):
            refused(statement, partial(earlier.execute, statement), "must be superuser")
        for source in ("pg_hba_file_rules", "meridian_catalog.access_settings", "meridian_explain_login('a', 'b', '::1')"):
            refused(source, partial(earlier.execute, f"select * from {source}"), "permission denied")

    expect(
        "a member gets in", scene.value_as("ana", "select rule_line from meridian_catalog.logins where pid = pg_backend_pid()"), 2
    )
    warnings: list[str | None] = []
    with connect(scene.cluster.url(2)) as other, other.transaction(force_rollback=True):
        other.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
        other.execute(f"alter system set meridian.hba = '{ROOT_RULE} host app +staf all reject'")
    expect("a misspelt name is reported", warnings, ['line 2 of meridian.hba names role "staf", which does not exist'])

    before = scene.run(STORED)
    refused("a bad line", lambda: scene.set_rules("\nhost all all all trust"), 'line 3 of meridian.hba: method "trust"')
    refused("a long text", lambda: scene.set_rules("#" * (1 << 20)), "exceeds")
    with scene.admin.transaction(force_rollback=True):
        scene.set_rules("host all all all reject")
    expect("nothing has changed", (scene.run(STORED), scene.value_as("ana")), (before, "ana"))
    digest = hashlib.sha256(before[0][0].encode()).hexdigest()
    until("the audit log has the change", lambda: f"meridian.hba=sha256:{digest}" in scene.logs())

    def create_and_log_in(number: int) -> object:
        with connect(scene.cluster.url(2)) as other:
            other.execute(f"create user new{number} password 'x' in role staff")
        return scene.value_as(f"new{number}", password="x")

    with ThreadPoolExecutor(4) as pool:
        expect("new roles log in at once", list(pool.map(create_and_log_in, range(8))), [f"new{n}" for n in range(8)])


def lock_out(scene: Scene) -> None:
    """No rule locks out its author by accident, or the holder of the admin certificate at all."""
    nobody = "host all all all reject"
    refused("the author is protected", lambda: scene.set("hba", nobody), "your own connection could not log in")
    scene.run("set meridian.force_access_rules = on")
    scene.set("hba", nobody)
    scene.run("reset meridian.force_access_rules")

    password = (scene.home / "password").read_text().strip()
    scene.refuses("the rule holds for a superuser", "rejects connection", "root", password)
    expect("the admin certificate gets in", scene.value_as("root", password=password, **scene.admin_certificate), "root")
    expect("it does so for every role", scene.value_as("bob", **scene.admin_certificate), "bob")
    scene.refuses("it still needs the password", "password authentication failed", "root", "wrong", **scene.admin_certificate)
    of_router = {"sslcert": f"{scene.home}/certs/router/node.crt", "sslkey": f"{scene.home}/certs/router/node.key"}
    scene.refuses("another certificate of the cluster does not", "rejects connection", "root", password, **of_router)

    expect("the reset prints the rules", nobody in scene.cluster.administer("access", "reset"), True)
    expect("all is as without rules", (scene.value_as("bob"), scene.run(STORED)), ("bob", []))


def restore(scene: Scene) -> None:
    """Rules survive the death of all cells. RESTORE CLUSTER brings them and the audit settings back, unless it is told not to."""
    rules = "host all ana all scram-sha-256"
    scene.set_rules(rules)
    location = f"create backup location vault at 'file://{scene.home}/vault'"
    scene.run(location)
    scene.run("alter system set pgaudit.log = 'role'")
    scene.run("alter system set pgaudit.log_relation = on")
    scene.run("backup cluster into location vault")
    scene.run("alter system reset pgaudit.log")
    scene.run("alter system reset pgaudit.log_relation")

    with Cluster(scene.home / "second", base_port=SECOND_BASE_PORT) as second:
        second.ask(location)
        second.ask("alter system set pgaudit.log_relation = off")
        restore_cluster = "restore cluster from location vault with skip_existing"
        said = str(second.ask(f"{restore_cluster}, login_rules = false", "postgres"))
        if "login_rules is off" not in said or second.value(STORED):
            raise Failure(f"a restore with login_rules = false must leave the rules out, and say so\n{said}")
        for remark in [
            'own audit settings: "pgaudit.log_relation"',
            'role "root" already exists, and keeps its present password',
        ]:
            expect(f"the restore says: {remark}", remark in said, True)
        is_logged = any('command="RESTORE"' in log.read_text() for log in second.logs())
        expect("the audit log has the restore", is_logged, True)
        second.ask("alter system set meridian.ident = 'unused a b'")
        second.ask(restore_cluster, "postgres")

        second.kill_all()
        second.start()
        expect("the rules are restored", second.value(STORED), ROOT_RULE + rules)
        audit = "select current_setting('pgaudit.log'), current_setting('pgaudit.log_relation')"
        expect("so are the audit settings that the cluster has not set", second.ask(audit), [("role", "off")])
        options: dict[str, Any] = {"port": second.sql_port(2), "sslmode": "disable"}
        expect("they admit", scene.value_as("ana", **options), "ana")
        scene.refuses("they refuse", "no pg_hba.conf entry", "bob", **options)
