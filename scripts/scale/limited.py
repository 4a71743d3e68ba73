"""A cluster on loopback whose cells can be limited to a share of a core."""

import os
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from cluster import BINARY, Cluster, Failure, work_folder

# Up to nine cells take turns in three zones.
ZONES = ["zone-0", "zone-1", "zone-2"] * 3
# A short period keeps a throttled cell responsive.
PERIOD_US = 10_000
CGROUPS = Path("/sys/fs/cgroup")
COMMAND_S_MAX = 180
EXIT_S_MAX = 20


def output_of(command: list[str], seconds: float = COMMAND_S_MAX) -> str:
    try:
        done = subprocess.run(command, check=False, capture_output=True, text=True, timeout=seconds)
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


@dataclass
class LimitedCluster(Cluster):
    groups: list[Path] = field(default_factory=list)

    def grow_to(self, cells: int) -> None:
        self.regions = ["local"] * cells
        self.start()

    def limit(self, percent: int) -> None:
        """Puts each cell that has no limit yet into a cgroup of its own."""
        is_v2 = (CGROUPS / "cgroup.controllers").exists()
        for pid in list(map(self.process_id, self.cells))[len(self.groups) :]:
            group = (CGROUPS if is_v2 else CGROUPS / "cpu") / f"meridian-scale-{pid}"
            group.mkdir()
            self.groups.append(group)
            set_quota(group, PERIOD_US * percent // 100)
            (group / "cgroup.procs").write_text(str(pid))

    def psql(self, sql: str) -> list[list[str]]:
        """Runs a statement at the first cell. Unlike `ask`, it never repeats it, and gives up on a cell that hangs."""
        said = output_of(["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-c", sql, self.urls[0]])
        return [line.split("|") for line in said.splitlines()]

    def kill_all(self) -> None:
        # It takes processor time to end, too.
        for group in self.groups:
            with suppress(OSError):
                set_quota(group, None)

        super().kill_all()

        for group in self.groups:
            end = time.monotonic() + EXIT_S_MAX
            while group.exists() and time.monotonic() < end:
                try:
                    group.rmdir()
                except OSError:
                    time.sleep(0.1)


@contextmanager
def hidden_limits() -> Iterator[None]:
    """Starts the cells in mount namespaces without the cgroup files, so that they cannot read their limits."""
    with work_folder() as folder:
        launcher = folder / "meridian"
        hide = f'mount -t tmpfs none {CGROUPS} && exec "$0" "$@"'
        launcher.write_text(f"""#!/bin/sh\nexec unshare --mount sh -c '{hide}' "{BINARY}" "$@"\n""")
        launcher.chmod(0o700)
        os.environ["MERIDIAN"] = str(launcher)
        try:
            yield
        finally:
            os.environ["MERIDIAN"] = BINARY


@contextmanager
def running(cells: int, classes: Sequence[str] = ()) -> Iterator[LimitedCluster]:
    with (
        work_folder() as work,
        LimitedCluster(work, ["local"] * cells, zones=ZONES, classes=classes, sslmode="require") as cluster,
    ):
        yield cluster
