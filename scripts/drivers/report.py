"""Writes each test's outcome to the file DRIVERS_REPORT as it ends, so that a suite that hangs still has a score. A plugin of pytest."""

import json
import os
from pathlib import Path

import pytest

# This test expects rows in the order of their insertion, and leaves its table behind for the rest of its class if it fails.
RUN_LAST = "test_executemany_client_failure_in_transaction"


def record(name, passed, error=""):
    with open(os.environ["DRIVERS_REPORT"], "a") as report:
        print(json.dumps([name, passed, error]), file=report)


@pytest.hookimpl(tryfirst=True)
def pytest_sessionstart():
    """SQLAlchemy's set-up creates the extensions citext and hstore, which its dialect suite does not use."""
    if Path("lib/sqlalchemy").exists():
        from sqlalchemy.dialects.postgresql import provision

        provision._extensions.clear()


def pytest_collection_modifyitems(items):
    items.sort(key=lambda item: item.name == RUN_LAST)


def pytest_runtest_logreport(report):
    # The names of SQLAlchemy's classes end with the server's version.
    name = "::".join(part.split("_postgresql+")[0] for part in report.nodeid.split("::"))
    if report.failed:
        crash = getattr(report.longrepr, "reprcrash", None)
        record(name, False, crash.message if crash else str(report.longrepr))
    elif report.passed and report.when == "call":
        record(name, True)
