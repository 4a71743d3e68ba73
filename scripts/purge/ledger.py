"""A case for the erasure ledger, which holds the new values of marked updates."""

from pathlib import Path

from backup.location import LOCATION, Job, folder_site

from .markers import marker, search
from .trial import expect, trial_in


def marked_updates(work: Path) -> None:
    """The values that a marked update wrote leave the erasure ledger. Restores repeat the update, from the time before it only."""
    with trial_in(work) as trial:
        cluster, markers = trial.cluster, {"value": marker()}
        cluster.ask(f"create backup location {LOCATION} at {folder_site(work / 'sites', 'local').address}")
        cluster.ask("create table people (id int primary key, name text)")
        cluster.ask("insert into people values (1, 'Ann'), (2, 'Eve'), (3, 'Dan'), (4, 'Joe')")
        cluster.ask("create table pets (id int primary key, owner int references people); insert into pets values (1, 4), (2, 4)")

        def backup() -> str:
            return str(Job(cluster, f"backup database app into location {LOCATION}").succeed().moment)

        def restored(name: str, moment: str) -> list[object]:
            statement = f"restore database app from location {LOCATION} as of system time '{moment}'"
            Job(cluster, statement, f"new_db_name = '{name}'").succeed()
            return [name for (name,) in cluster.ask("select name from people order by id", name)]

        mark, before = "set meridian.erasure = 'request 1'", backup()
        cluster.ask(f"{mark}; update people set name = 'erased' where id = 1")
        cluster.ask("update people set name = 'Bob' where id = 1")
        cluster.ask("update pets set owner = 3 where id = 1; delete from pets where id = 2")
        cluster.ask(f"{mark}; delete from people where id = 4")
        between = backup()
        cluster.ask(f"{mark}; update people set name = '{markers['value']}' where id = 2")
        cluster.ask("update people set name = 'later' where id = 2")

        trial.start()
        trial.complete()
        expect("no file holds the value", search(cluster, markers), {})
        expect(
            "a value that a backup has copied is written again",
            restored("first", before),
            ["erased", None, "Dan"],
        )
        expect(
            "an earlier update is not repeated",
            restored("second", between),
            ["Bob", None, "Dan"],
        )
        expect("a row that had left its erased parent stays", cluster.ask("select * from pets", "first"), [(1, None)])

        # The versions since the last backup are gone too.
        incremental = Job(cluster, f"backup database app into location {LOCATION}", "incremental").succeed()
        expect("a full backup replaces the incremental one", incremental.kind, "full")
