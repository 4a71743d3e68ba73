"""A cluster on loopback whose cells can be limited to a share of a core."""

import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

ZONES = 3
# A short period keeps a throttled cell responsive.
PERIOD_US = 10_000
CGROUPS = Path("/sys/fs/cgroup")


class Cluster:
    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.urls: list[str] = []
        self.groups: list[Path] = []

    def grow_to(self, cells: int) -> None:
        zones = " ".join(f"zone-{number % ZONES}" for number in range(cells))
        settings = {"CELL_REGIONS": " ".join(["local"] * cells), "CELL_ZONES": zones, "ROUTER": "none"}
        command = ["scripts/three-cells.sh", "start", str(self.directory)]
        said = subprocess.run(command, env=os.environ | settings, check=True, stdout=subprocess.PIPE, text=True).stdout
        self.urls = [word for word in said.split() if word.startswith("postgresql://")]

    def pids(self) -> list[int]:
        return [int(file.read_text()) for file in sorted(self.directory.glob("cell*.pid"))]

    def limit(self, percent: int) -> None:
        """Puts each cell that has no limit yet into a cgroup of its own."""
        is_v2 = (CGROUPS / "cgroup.controllers").exists()
        quota_us = PERIOD_US * percent // 100
        for pid in self.pids()[len(self.groups) :]:
            group = (CGROUPS if is_v2 else CGROUPS / "cpu") / f"meridian-scale-{pid}"
            group.mkdir()
            self.groups.append(group)
            if is_v2:
                (group / "cpu.max").write_text(f"{quota_us} {PERIOD_US}")
            else:
                (group / "cpu.cfs_period_us").write_text(str(PERIOD_US))
                (group / "cpu.cfs_quota_us").write_text(str(quota_us))
            (group / "cgroup.procs").write_text(str(pid))

    def cpu_s(self) -> float:
        """Processor time of all cells so far."""
        stats = [Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split() for pid in self.pids()]
        return sum(int(fields[11]) + int(fields[12]) for fields in stats) / os.sysconf("SC_CLK_TCK")

    def ask(self, sql: str) -> list[list[str]]:
        command = ["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-c", sql, self.urls[0]]
        said = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout
        return [line.split("|") for line in said.splitlines()]

    def pin(self, range_id: str, store: str) -> None:
        cluster = ["--join", f"127.0.0.1:{int(os.environ['BASE_PORT']) + 1}", "--certs", str(self.directory / "certs/admin")]
        command = [os.environ["MERIDIAN"], "cell", "pin", store.removeprefix("s"), "--range", range_id, *cluster]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)

    def end(self) -> None:
        pids = self.pids()
        for pid in pids:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)

        # A killed process keeps its cgroup and its ports until its last thread has ended.
        for _ in range(100):
            if not any(len(list(Path(f"/proc/{pid}/task").glob("*"))) > 1 for pid in pids):
                break
            time.sleep(0.1)
        time.sleep(0.5)
        for group in self.groups:
            group.rmdir()


@contextmanager
def running(cells: int) -> Iterator[Cluster]:
    directory = Path(tempfile.mkdtemp())
    cluster = Cluster(directory)
    try:
        cluster.grow_to(cells)
        yield cluster
    finally:
        cluster.end()
        shutil.rmtree(directory)
