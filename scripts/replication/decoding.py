"""Runs scripts on PostgreSQL and on Meridian, and compares what the slot functions and `test_decoding` answer."""

from difflib import unified_diff
from pathlib import Path

import psycopg

from cluster import Failure

from .harness import TEXT_FORMATS, Database, Scene, case

SCRIPTS = Path(__file__).with_name("decoding_scripts")
PLAIN = "'include-xids', '0', 'skip-empty-xacts', '1'"


def transcript(database: Database, script: str) -> list[str]:
    """Returns each line of a script, followed by its rows or its SQLSTATE."""
    lines = []
    with database.connect(options=TEXT_FORMATS) as client:
        for statement in script.replace(":plain", PLAIN).splitlines():
            lines.append(statement)
            try:
                cursor = client.execute(statement)
                lines += [f"    {row}" for row in (cursor.fetchall() if cursor.description else [])]
            except psycopg.Error as error:
                if not statement.endswith("-- fails"):
                    raise Failure(f"{statement}\n{error}") from error
                lines.append(f"    ERROR {error.sqlstate}")
    return lines


def compare(scene: Scene, name: str) -> None:
    script = (SCRIPTS / f"{name}.sql").read_text()
    expected, actual = transcript(scene.postgres(), script), transcript(scene.meridian(), script)
    if actual != expected:
        raise Failure("\n".join([f"{name}.sql differs", *unified_diff(expected, actual, "PostgreSQL", "Meridian", lineterm="")]))


@case(short=True)
def decoded_rows_match(scene: Scene) -> None:
    """Types, quoting and replica identities are decoded as in PostgreSQL."""
    compare(scene, "rows")


@case(short=True)
def decoded_transactions_match(scene: Scene) -> None:
    """A transaction arrives with every change, in the order of its statements."""
    compare(scene, "order")


@case()
def decoded_schema_changes_match(scene: Scene) -> None:
    """Each change is decoded by the schema of its time."""
    compare(scene, "schema_changes")


@case(short=True)
def slot_functions_match(scene: Scene) -> None:
    """The functions on slots give PostgreSQL's results and errors."""
    compare(scene, "functions")
    # This is not compared, because PostgreSQL answers 42501 from 15.19 on, where `output_plugin_libraries` omits the plugin.
    scene.meridian().refuses("select pg_create_logical_replication_slot('other', 'no_such_plugin')", "58P01")
