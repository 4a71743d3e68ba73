"""The suites: how each is installed from its published sources, and the command that runs it unmodified."""

import json
import os
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
CACHE = Path(os.environ.get("APPS_CACHE", Path.home() / ".cache/meridian-apps")) / "drivers"
PYTHON = CACHE / "venv/bin/python"
PACKAGES = ["setuptools>=77", "wheel", "cython", "pytest", "pytest-timeout", "greenlet", "distro", "psycopg[binary]",
            "psycopg2-binary==2.9.13", "asyncpg==0.32.0", "sqlalchemy==2.1.10", "django==5.2.20"]
PGX = "github.com/jackc/pgx/v5@v5.12.0"
TEST_SECONDS_MAX = 180
DJANGO_APPLICATIONS = ["basic", "transactions", "queries", "expressions", "lookup", "ordering", "introspection", "backends",
                       "schema", "aggregation", "migrations", "db_functions", "expressions_window", "expressions_case",
                       "model_fields", "constraints", "indexes", "bulk_create", "annotations", "aggregation_regress", "inspectdb",
                       "select_for_update", "update", "delete"]


def install_python():
    stamp = CACHE / "packages"
    if stamp.exists() and stamp.read_text() == " ".join(PACKAGES):
        return
    subprocess.run([sys.executable, "-m", "venv", CACHE / "venv"], check=True)
    subprocess.run([PYTHON, "-m", "pip", "install", "-q", *PACKAGES], check=True)
    stamp.write_text(" ".join(PACKAGES))


class Suite:
    """`setup` holds the statements that its database needs. Where one fails, so do the tests that need it."""

    setup = ()

    def __init__(self, name, version):
        self.name, self.version = name, version
        self.directory = CACHE / f"{name}-{version}"

    def install(self):
        """Unpacks the tests. The package itself is dropped from the sources, so that its wheel is imported."""
        install_python()
        if self.directory.exists():
            return
        subprocess.run([PYTHON, "-m", "pip", "download", "-q", "--no-deps", "--no-build-isolation", "--no-binary", self.name,
                        "-d", CACHE, f"{self.name}=={self.version}"], check=True)
        with tarfile.open(CACHE / f"{self.name}-{self.version}.tar.gz") as archive:
            archive.extractall(CACHE)
        shutil.rmtree(self.directory / self.name, ignore_errors=True)

    def environment(self, server):
        return {}

    def left_out(self):
        lines = [line.split() for line in (HERE / "left-out.txt").read_text().splitlines() if not line.startswith("#")]
        return [pattern for name, _, pattern in lines if name == self.name]

    def results(self, log, report):
        """Yields each test's name, whether it passed, and its error."""
        for line in report.read_text().splitlines() if report.exists() else []:
            yield json.loads(line)


def pytest(*arguments):
    return [PYTHON, "-m", "pytest", "-q", "--tb=short", "-p", "report", "-p", "no:cacheprovider", f"--timeout={TEST_SECONDS_MAX}",
            *arguments]


class Psycopg2(Suite):
    def environment(self, server):
        return {"PSYCOPG2_TESTDB": server.database}

    def command(self, server, only):
        return pytest(*(only or ["tests"]))


class Asyncpg(Suite):
    def command(self, server, only):
        return pytest(*(only or ["tests"]))


class SQLAlchemy(Suite):
    setup = ("create schema test_schema", "create schema test_schema_2")

    def command(self, server, only):
        return pytest(*(only or ["test/dialect/test_suite.py"]), "--dburi", server.url.replace("postgresql", "postgresql+asyncpg", 1))


class Django(Suite):
    def command(self, server, only):
        return [PYTHON, "tests/runtests.py", "--settings=django_settings", "--parallel=1", "--noinput", *(only or DJANGO_APPLICATIONS)]


class Pgx(Suite):
    setup = ("create extension hstore", "create extension ltree", "create domain uint64 as numeric(20,0)",
             'create user " tricky, \' } "" \\ test user "')

    def install(self):
        if self.directory.exists():
            return
        if not shutil.which("go"):
            sys.exit("missing: go, which runs the tests of pgx")
        module = json.loads(subprocess.check_output(["go", "mod", "download", "-json", PGX], cwd=CACHE))
        shutil.copytree(module["Dir"], self.directory)
        subprocess.run(["chmod", "-R", "u+w", self.directory], check=True)
        subprocess.run(["go", "mod", "download"], cwd=self.directory, check=True)

    def environment(self, server):
        words = f"host={server.host} port={server.port} user={server.user} password={server.password} dbname={server.database}"
        return dict.fromkeys(["PGX_TEST_DATABASE", "PGX_TEST_TCP_CONN_STRING", "PGX_TEST_SCRAM_PASSWORD_CONN_STRING"], words)

    def command(self, server, only):
        # Some of those that are left out wait for ever where LISTEN fails.
        skipped = "|".join(f"^{pattern.replace('*', '.*')}$" for pattern in self.left_out())
        return ["go", "test", "-json", "-count=1", "-vet=off", "-p=1", "-timeout=30m", "-skip", skipped, *(only or ["./..."])]

    def results(self, log, report):
        output = {}
        for line in log.read_text(errors="replace").splitlines():
            event = json.loads(line) if line.startswith("{") else {}
            if "Test" not in event:
                continue
            name = f"{event['Package'].rsplit('/', 1)[-1]}.{event['Test']}"
            if event["Action"] == "output" and not event["Output"].lstrip().startswith(("===", "---")):
                output.setdefault(name, []).append(event["Output"])
            elif event["Action"] in ("pass", "fail"):
                yield name, event["Action"] == "pass", "".join(output.get(name, []))


SUITES = {suite.name: suite for suite in [Psycopg2("psycopg2", "2.9.13"), Asyncpg("asyncpg", "0.32.0"),
                                          SQLAlchemy("sqlalchemy", "2.1.10"), Pgx("pgx", "5.12.0"), Django("django", "5.2.20")]}
