"""Checks the rows that selective statements read (`scripts/work`), in a database with regions, over a table of any layout."""

from collections import Counter

from work import drawn
from work.check import Checker
from work.session import Meridian, Postgres
from work.things import LAYOUTS

from .script import HOMES
from .servers import Servers

DATABASE = "selective"


def check(servers: Servers, seed: int, statements: int, counts: Counter[str]) -> bool:
    """Runs before any fault, because a statement that runs again reads its rows twice."""
    regions = f'primary region "{HOMES[0]}" regions "{HOMES[1]}"'
    for client, clauses in (servers.postgres("postgres"), ""), (servers.meridian(1, "app"), regions):
        with client:
            client.execute(f"create database {DATABASE} {clauses}")

    layout = list(LAYOUTS)[seed % len(LAYOUTS)]
    with servers.postgres(DATABASE) as postgres, servers.meridian(1, DATABASE) as meridian:
        # The planner assumes this distance on one machine. A busy one measures more, and a scan is then cheaper than look-ups.
        meridian.execute("set meridian.region_round_trip = '50ms'")
        checker = Checker(Postgres(postgres), Meridian(meridian))
        drawn.load(checker, layout)
        drawn.run(checker, seed, range(statements))

    print(f"selective statements of seed {seed}, layout {layout}: {checker.summary()}")
    counts["selective statements within their bound"] += checker.counts["within the bound"]
    return not checker.failed
