"""Runs suites against Meridian and PostgreSQL, and prints which share of PostgreSQL's passes Meridian passes."""

import argparse
import collections
import fnmatch
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from urllib.parse import urlsplit

from suites import CACHE, HERE, SUITES

CAUSES_SHOWN = 15


class Server:
    """A server, with a new database for one suite."""

    def __init__(self, url, suite):
        parts = urlsplit(url)
        self.host, self.port, self.user, self.password = parts.hostname, parts.port, parts.username, parts.password
        self.database = f"suite_{suite.name}"
        self.url = parts._replace(path=self.database).geturl()

        statements = ["-c", f"drop database if exists {self.database}", "-c", f"create database {self.database}"]
        subprocess.run(["psql", "-Xq", "-v", "ON_ERROR_STOP=1", url, *statements], check=True, stderr=subprocess.DEVNULL)
        for statement in suite.setup:
            subprocess.run(["psql", "-Xq", self.url, "-c", statement], stderr=subprocess.DEVNULL)

    def environment(self):
        return {"PGHOST": self.host, "PGPORT": str(self.port), "PGUSER": self.user, "PGPASSWORD": self.password,
                "PGDATABASE": self.database, "PGSSLMODE": "disable"}


def run(suite, url, stem, options):
    """Returns the error of each test, None for one that passed, and whether the suite ended in time."""
    server, log, report = Server(url, suite), stem.with_suffix(".log"), stem.with_suffix(".report")
    report.unlink(missing_ok=True)
    environment = {**os.environ, **server.environment(), **suite.environment(server), "PYTHONPATH": str(HERE),
                   "PYTHONDONTWRITEBYTECODE": "1", "DRIVERS_REPORT": str(report)}

    with open(log, "w") as output:
        process = subprocess.Popen(suite.command(server, options.only.split()), cwd=suite.directory, env=environment,
                                   stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True)
    try:
        process.wait(options.seconds)
    except subprocess.TimeoutExpired:
        pass
    finally:
        has_ended = process.poll() is not None
        if not has_ended:
            os.killpg(process.pid, signal.SIGKILL)

    errors = {}
    for name, passed, error in suite.results(log, report):
        if errors.get(name) is None:
            errors[name] = None if passed else error
    stem.with_suffix(".json").write_text(json.dumps(errors, indent=0))
    return errors, has_ended


def cause(error):
    """The line of an error that says most."""
    said = re.search(r"ERROR: .*", error) or re.search(r"\S.*", error)
    return said.group()[:150] if said else "a part of the test failed"


def score(suite, reference, errors):
    """Prints the share and the most frequent causes of failures; returns the share in percent."""
    patterns = suite.left_out()
    passes = [name for name, error in reference.items() if error is None]
    counted = [name for name in passes if not any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)]
    failures = [errors.get(name, "not run") for name in counted if errors.get(name, "not run") is not None]

    share = 100 * (len(counted) - len(failures)) / max(len(counted), 1)
    print(f"{suite.name} {suite.version}: {len(counted) - len(failures)} of {len(counted)} ({share:.1f} %),",
          f"{len(passes) - len(counted)} left out")
    for text, count in collections.Counter(map(cause, failures)).most_common(CAUSES_SHOWN):
        print(f"  {count:5} {text}")
    return share


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("suites", nargs="*", metavar="SUITE", help=f"{', '.join(SUITES)}; none: all")
    parser.add_argument("--only", default="", help="files, packages or applications to run, as the suite names them")
    parser.add_argument("--seconds", type=int, default=3600, help="how long a suite may take on one server")
    parser.add_argument("--at-least", type=float, default=0, metavar="PERCENT", help="fails below this share")
    parser.add_argument("--logs", type=Path, help="where output and outcomes are kept; a new temporary directory")
    parser.add_argument("--reuse", action="store_true", help="takes PostgreSQL's outcomes from an earlier run with the same --logs")
    parser.add_argument("--install", action="store_true", help="only installs the suites")
    for server in ("meridian", "postgres"):
        parser.add_argument(f"--{server}", metavar="URL", help=argparse.SUPPRESS)
    options = parser.parse_args()
    for name in set(options.suites) - set(SUITES):
        parser.error(f"no suite {name}; there are {', '.join(SUITES)}")
    suites = [SUITES[name] for name in options.suites or SUITES]

    if options.install:
        CACHE.mkdir(parents=True, exist_ok=True)
        for suite in suites:
            suite.install()
        return 0

    logs = (options.logs or Path(tempfile.mkdtemp(prefix="meridian-drivers."))).resolve()
    logs.mkdir(parents=True, exist_ok=True)
    print(f"logs: {logs}")
    is_good = True
    for suite in suites:
        earlier = logs / f"{suite.name}-postgres.json"
        if options.reuse and earlier.exists():
            reference, is_whole = json.loads(earlier.read_text()), True
        else:
            reference, is_whole = run(suite, options.postgres, earlier.with_suffix(""), options)
        errors, has_ended = run(suite, options.meridian, logs / f"{suite.name}-meridian", options)
        is_good &= score(suite, reference, errors) >= options.at_least and None in reference.values()
        if not (is_whole and has_ended):
            print(f"  cut off after {options.seconds} s on {'Meridian' if is_whole else 'PostgreSQL'}")
            is_good = False
    return 0 if is_good else 1


if __name__ == "__main__":
    sys.exit(main())
