"""A cluster on loopback whose cells can be limited to a share of a core."""

import os
import select
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from cases import FAILURES, Failure

ZONES = 3
# A short period keeps a throttled cell responsive.
PERIOD_US = 10_000
CGROUPS = Path("/sys/fs/cgroup")
COMMAND_S_MAX = 180
EXIT_S_MAX = 20
LOG_LINES_SHOWN = 5


def output_of(command: list[str], seconds: float = COMMAND_S_MAX, env: dict[str, str] | None = None) -> str:
    try:
        done = subprocess.run(command, env=env, check=False, capture_output=True, text=True, timeout=seconds)
    except subprocess.TimeoutExpired:
        raise Failure(f"{command[0]} has not ended within {seconds:.0f} s") from None
    if done.returncode != 0:
        raise Failure(f"{command[0]} has failed: {done.stderr.strip()}")
    return done.stdout


def set_quota(group: Path, quota_us: int | None) -> None:
    if (group / "cpu.max").exists():
        (group / "cpu.max").write_text(f"{quota_us or 'max'} {PERIOD_US}")
    else:
        (group / "cpu.cfs_period_us").write_text(str(PERIOD_US))
        (group / "cpu.cfs_quota_us").write_text(str(quota_us or -1))


class Cluster:
    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.urls: list[str] = []
        self.groups: list[Path] = []

    def grow_to(self, cells: int) -> None:
        zones = " ".join(f"zone-{number % ZONES}" for number in range(cells))
        settings = {"CELL_REGIONS": " ".join(["local"] * cells), "CELL_ZONES": zones, "ROUTER": "none"}
        said = output_of(["scripts/three-cells.sh", "start", str(self.directory)], env=os.environ | settings)
        self.urls = [word for word in said.split() if word.startswith("postgresql://")]

    def pids(self) -> list[int]:
        return [int(file.read_text()) for file in sorted(self.directory.glob("cell*.pid"))]

    def limit(self, percent: int) -> None:
        """Puts each cell that has no limit yet into a cgroup of its own."""
        is_v2 = (CGROUPS / "cgroup.controllers").exists()
        for pid in self.pids()[len(self.groups) :]:
            group = (CGROUPS if is_v2 else CGROUPS / "cpu") / f"meridian-scale-{pid}"
            group.mkdir()
            self.groups.append(group)
            set_quota(group, PERIOD_US * percent // 100)
            (group / "cgroup.procs").write_text(str(pid))

    def cpu_s_of_each(self) -> list[float]:
        """Processor time so far."""
        stats = [Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split() for pid in self.pids()]
        return [(int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK") for fields in stats]

    def cpu_s(self) -> float:
        return sum(self.cpu_s_of_each())

    def ask(self, sql: str) -> list[list[str]]:
        said = output_of(["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-c", sql, self.urls[0]])
        return [line.split("|") for line in said.splitlines()]

    def pin(self, range_id: str, store: str) -> None:
        cluster = ["--join", f"127.0.0.1:{int(os.environ['BASE_PORT']) + 1}", "--certs", str(self.directory / "certs/admin")]
        output_of([os.environ["MERIDIAN"], "cell", "pin", store.removeprefix("s"), "--range", range_id, *cluster])

    def show_logs(self) -> None:
        for log in sorted(self.directory.glob("cell*.log")):
            print(f"--- the end of {log.name}", *log.read_text(errors="replace").splitlines()[-LOG_LINES_SHOWN:], sep="\n")

    def end(self) -> None:
        # It takes processor time to end, too.
        for group in self.groups:
            with suppress(OSError):
                set_quota(group, None)

        # A killed process keeps its cgroup and its ports until its last thread has ended.
        for pid in self.pids():
            with suppress(OSError), open(os.pidfd_open(pid)) as process:
                if str(self.directory) in Path(f"/proc/{pid}/cmdline").read_text():
                    os.kill(pid, signal.SIGKILL)
                    select.select([process], [], [], EXIT_S_MAX)

        for group in self.groups:
            end = time.monotonic() + EXIT_S_MAX
            while group.exists() and time.monotonic() < end:
                try:
                    group.rmdir()
                except OSError:
                    time.sleep(0.1)


@contextmanager
def running(cells: int) -> Iterator[Cluster]:
    directory = Path(tempfile.mkdtemp())
    cluster = Cluster(directory)
    try:
        cluster.grow_to(cells)
        yield cluster
    except FAILURES:
        cluster.show_logs()
        raise
    finally:
        cluster.end()
        shutil.rmtree(directory, ignore_errors=True)
