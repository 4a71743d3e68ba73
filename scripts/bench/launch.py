"""Starts and stops servers whose data lies in a directory, which may be one of an earlier run."""

import fcntl
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.request import urlopen

from servers import Server

SCRIPTS = Path(__file__).resolve().parent.parent


@contextmanager
def directory(kept=None):
    """The kept directory, or one that goes at the end, after SIGTERM too."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    work = kept.resolve() if kept else Path(tempfile.mkdtemp())
    work.mkdir(parents=True, exist_ok=True)
    # PostgreSQL runs as another user.
    work.chmod(0o755)
    try:
        yield work
    finally:
        if not kept:
            shutil.rmtree(work)


def counter(ports, name, counts=lambda labels: True):
    """The sum of a metric over the processes that serve HTTP on these ports, and over the labels that count."""
    total = 0
    for port in ports:
        with urlopen(f"http://127.0.0.1:{port}/metrics") as page:
            for labels, value in re.findall(rf"^{name}(?:{{(.*)}})? (\S+)$", page.read().decode(), re.M):
                total += float(value) * counts(dict(re.findall(r'(\w+)="([^"]*)"', labels)))
    return int(total)


def is_ready(http_port):
    with suppress(OSError), urlopen(f"http://127.0.0.1:{http_port}/readyz"):
        return True
    return False


def has_ended(pid):
    with suppress(OSError):
        status = Path(f"/proc/{pid}/status").read_text()
        return "State:\tZ" in status and "Threads:\t1\n" in status
    return True


class Peers:
    """A cell with a router for each of `regions`, and one PostgreSQL."""

    def __init__(self, binary, work, cell_arguments="", regions=("local",) * 3, classes=(), port_offset=0):
        self.binary, self.work = Path(binary).resolve(), work
        work.mkdir(exist_ok=True)
        self.lock = open(work / "lock", "w")
        try:
            fcntl.flock(self.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise SystemExit(f"another run uses {work}") from None

        # The cells remember each other's addresses, so a directory keeps its first ports.
        if not (work / "port").exists():
            (work / "port").write_text(str(int(os.environ.get("BASE_PORT", "26400")) + port_offset))
        self.base_port = base = int((work / "port").read_text())
        self.http_ports = [base + 11 + at for at in range(len(regions))]
        self.cells = [f"cell{at + 1}" for at in range(len(regions))]
        self.environment = os.environ | {"MERIDIAN": str(self.binary), "BASE_PORT": str(base), "ROUTER": "none"}
        self.environment["CELL_REGIONS"] = " ".join(regions)
        self.environment["CELL_CLASSES"] = " ".join(classes)
        self.environment["CELL_ARGS"] = f"{cell_arguments} {os.environ.get('CELL_ARGS', '')}"

    def script(self, name, task, folder):
        command = [SCRIPTS / name, task, self.work / folder]
        return subprocess.run(command, env=self.environment, check=True, stdout=subprocess.PIPE, text=True, process_group=0).stdout

    def running(self):
        """The process ids of the cells that run, by name."""
        pids = {}
        for name in self.cells:
            with suppress(OSError):
                pid = int((self.work / f"three/{name}.pid").read_text())
                if f"{self.work}/three/certs" in Path(f"/proc/{pid}/cmdline").read_text():
                    pids[name] = pid
        return pids

    def start(self):
        """Cells that were left running go on, unless they run another binary."""
        if not all(self.binary.samefile(f"/proc/{pid}/exe") for pid in self.running().values()):
            self.script("three-cells.sh", "stop", "three")
        self.start_cells()

        home = self.work / "postgres"
        if not home.exists():
            home.mkdir()
            shutil.copy(self.work / "three/password", home)
            for end in "crt", "key":
                shutil.copy(self.work / f"three/certs/cell1/node.{end}", home / f"server.{end}")
        url = self.script("bench-postgres.sh", "alone", "postgres").strip()
        self.postgres = Server("postgres", [url] * 3, (home / "alone/postmaster.pid").read_text().split()[:1])

    def start_cells(self):
        """Starts those that do not run."""
        urls = re.findall(r"^cell. (postgresql.*)", self.script("three-cells.sh", "start", "three"), re.M)
        self.meridian = Server("meridian", urls, list(map(str, self.running().values())))

    @contextmanager
    def far_router(self, wan_ms):
        """The cells behind a router of another region, and the port of that router's metrics."""
        sql, http, three = self.base_port + 20, self.base_port + 10, self.work / "three"
        cells = ",".join(f"127.0.0.1:{self.base_port + 1 + at}" for at in range(len(self.cells)))
        arguments = f"--region far --wan-ms {wan_ms} --join {cells} --listen-sql 127.0.0.1:{sql} --listen-http 127.0.0.1:{http}".split()
        folders = ["--certs", three / "certs/router", "--spill-dir", three / "router-spill", "--policy-cache", three / "router-policies"]
        with open(three / "router.log", "a") as log:
            process = subprocess.Popen([self.binary, "router", *arguments, *folders], stdout=log, stderr=log)
        try:
            while not is_ready(http):
                if process.poll() is not None:
                    sys.exit(f"the far router does not come up: see {log.name}")
                time.sleep(0.2)
            url = re.sub(r":\d+/", f":{sql}/", self.meridian.urls[0])
            yield Server("far", [url] * 3, [*self.meridian.pids, str(process.pid)]), http
        finally:
            process.kill()
            process.wait()

    def stop(self):
        """What is committed is durable, so nothing needs a gentle end."""
        cells = self.running()
        for pid in cells.values():
            os.kill(pid, signal.SIGKILL)
        # The next cells may want the same ports, which a process holds until its memory is given back.
        while not all(map(has_ended, cells.values())):
            time.sleep(0.05)
        if (self.work / "postgres").exists():
            self.script("bench-postgres.sh", "stop", "postgres")


@contextmanager
def demo(binary, data, wan_ms):
    """A demo, with a URL for each region. `http_ports` has the port of its metrics."""
    arguments = f"--no-sample --wan-ms {wan_ms} --listen-sql 127.0.0.1:0 --listen-http 127.0.0.1:0".split()
    process = subprocess.Popen([binary, "demo", "--data-dir", data, *arguments], stdout=subprocess.PIPE, text=True)
    try:
        greeting = ""
        while "Ctrl-C stops" not in greeting:
            greeting += process.stdout.readline() or sys.exit(f"the demo in {data} does not come up")
        server = Server("demo", re.findall(r"postgresql://[^']*", greeting), [str(process.pid)])
        server.http_ports = re.findall(r":(\d+)/metrics", greeting)
        yield server
    finally:
        process.kill()
        process.wait()
