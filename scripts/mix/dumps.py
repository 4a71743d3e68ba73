"""Restores Meridian's pg_dump into Meridian and into PostgreSQL.

The reference is PostgreSQL's own dump, restored into PostgreSQL. The original would not do, because a restore refreshes
materialized views, and that can even fail.
"""

import os
import re
import subprocess
from collections import Counter

from cluster import Failure, connect

from .answers import ask, difference
from .catalog import CATALOG, stored_tables
from .script import listed
from .servers import Servers

PROGRAMS = "/usr/lib/postgresql/15/bin"
TIMEOUT_S = 900
VIEWS = """select attrelid::regclass::text, array_agg(attname::text) from pg_attribute join pg_class c on c.oid = attrelid
    where relkind = 'v' and relname ~ '^v\\d+$' and attnum > 0 group by 1 order by 1"""


def run(program: str, *arguments: str, script: str = "", options: str = "") -> subprocess.CompletedProcess[str]:
    command, settings = [f"{PROGRAMS}/{program}", *arguments], os.environ | {"PGOPTIONS": options, "PGCLIENTENCODING": "UTF8"}
    try:
        done = subprocess.run(
            command, input=script, env=settings, capture_output=True, encoding="utf-8", timeout=TIMEOUT_S, check=False
        )
    except subprocess.TimeoutExpired:
        raise Failure(f"{program} does not end") from None
    if done.returncode:
        raise Failure(f"{program} fails\n{done.stderr}")
    return done


def restore(dump: str, url: str) -> list[str]:
    """Returns the errors, each beginning with its SQLSTATE."""
    return re.findall(r"ERROR: +(.*)", run("psql", "-Xq", "-v", "VERBOSITY=verbose", "-d", url, script=dump).stderr)


def check(servers: Servers, database: str, counts: Counter[str]) -> None:
    reference, copy = f"{database}_reference", f"{database}_dumped"
    with servers.postgres(database) as postgres, servers.meridian(1, database) as meridian:
        for client, name in (postgres, reference), (postgres, copy), (meridian, copy):
            if (answer := ask(client, f"create database {name}")).code:
                raise Failure(f"a database cannot be created\n{answer}")

    expected = restore(run("pg_dump", servers.postgres_url(database)).stdout, servers.postgres_url(reference))
    dump = run("pg_dump", "-N", "ledger", servers.cluster.url(2, database), options="-c meridian.plain_dump=on").stdout
    servers.last_dump.write_text(dump)

    with servers.postgres(reference) as theirs:
        relations = stored_tables(theirs) | {name: columns for name, columns in theirs.execute(VIEWS)}
        # A dump omits a region column that a policy fills.
        rows = [
            f"table {name}" if columns == ["line"] else listed([it for it in columns if it != "meridian_region"], name)
            for name, columns in relations.items()
        ]
        answers = {query: ask(theirs, query) for query in CATALOG + rows}

    for server, url in ("PostgreSQL", servers.postgres_url(copy)), ("Meridian", servers.cluster.url(1, copy)):
        errors = restore(dump, url)
        if sorted(error[:5] for error in errors) != sorted(error[:5] for error in expected):
            raise Failure("\n".join([f"the dump does not restore into {server}", *errors[:5], f"expected: {expected}"]))
        with connect(url) as restored:
            for query, answer in answers.items():
                if found := difference(query, ask(restored, query), answer):
                    raise Failure(f"the dump differs in {server}: {found}\nin: {query}")
        counts["dumps restored"] += 1
