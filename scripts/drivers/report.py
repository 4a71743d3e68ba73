"""Writes each test's outcome to the file DRIVERS_REPORT as it ends, so that a suite that hangs still has a score. A plugin of pytest."""

import json
import os


def record(name, passed, error=""):
    with open(os.environ["DRIVERS_REPORT"], "a") as report:
        print(json.dumps([name, passed, error]), file=report)


def pytest_runtest_logreport(report):
    # The names of SQLAlchemy's classes end with the server's version.
    name = "::".join(part.split("_postgresql+")[0] for part in report.nodeid.split("::"))
    if report.failed:
        crash = getattr(report.longrepr, "reprcrash", None)
        record(name, False, crash.message if crash else str(report.longrepr))
    elif report.passed and report.when == "call":
        record(name, True)
