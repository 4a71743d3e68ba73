"""Limits of memory and disk reads that the kernel enforces. They need root."""

import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from cluster import BINARY, Cluster, Failure, until

CGROUPS = Path("/sys/fs/cgroup")
IS_V2 = (CGROUPS / "cgroup.controllers").exists()


def group_of(pid: int, controller: str) -> Path:
    """The cgroup of a process. Version 2 has one hierarchy for all controllers."""
    hierarchy = "" if IS_V2 else controller
    return CGROUPS / hierarchy / Path(f"/proc/{pid}/cgroup").read_text().partition(f":{hierarchy}:/")[2].partition("\n")[0]


def new_group(name: str, limit_bytes: int) -> Path:
    if IS_V2:
        parent, limit, swap = CGROUPS, "memory.max", "memory.swap.max"
    else:
        parent, limit, swap = group_of(os.getpid(), "memory"), "memory.limit_in_bytes", "memory.swappiness"

    group = parent / name
    group.mkdir()
    (group / limit).write_text(str(limit_bytes))
    if (group / swap).exists():
        (group / swap).write_text("0")
    return group


@contextmanager
def limited_from_start(cluster: Cluster, launcher: Path, limit_bytes: int) -> Iterator[None]:
    """Has each cell join a cgroup of its own before it starts, so that the limit covers all its memory, also after a restart."""
    try:
        groups = {cell: new_group(f"meridian-{os.getpid()}-{cell}", limit_bytes) for cell in cluster.cells}
    except OSError as error:
        raise Failure(f"the memory limit cannot be set: it needs root and a writable memory cgroup\n{error}") from error

    joins = "".join(f"*'--zone zone-{cell} '*) echo $$ >'{group}/cgroup.procs' ;;\n" for cell, group in groups.items())
    try:
        launcher.write_text(f'#!/bin/sh -e\ncase "$*" in\n{joins}esac\nexec "{BINARY}" "$@"\n')
        launcher.chmod(0o700)
        os.environ["MERIDIAN"] = str(launcher)
        yield
    finally:
        os.environ["MERIDIAN"] = BINARY
        cluster.kill_all()
        until("the cgroups are empty", lambda: not any((group / "cgroup.procs").read_text() for group in groups.values()))
        for group in groups.values():
            group.rmdir()


@contextmanager
def throttled_reads(cluster: Cluster, per_second: int) -> Iterator[None]:
    """Limits the reads that the running cells together send to the disk of their stores."""
    number = cluster.home.stat().st_dev
    device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
    disk = device.parent if (device / "partition").exists() else device
    group = (CGROUPS if IS_V2 else group_of(os.getpid(), "blkio")) / f"meridian-{os.getpid()}-reads"
    limit, value = ("io.max", f"riops={per_second}") if IS_V2 else ("blkio.throttle.read_iops_device", per_second)

    def move(pid: int, to: Path) -> None:
        with suppress(ProcessLookupError):
            (to / "cgroup.procs").write_text(str(pid))

    with ExitStack() as undo:
        try:
            group.mkdir()
            undo.callback(group.rmdir)
            (group / limit).write_text(f"{(disk / 'dev').read_text().strip()} {value}")
            for pid in cluster.running().values():
                undo.callback(move, pid, group_of(pid, "blkio"))
                move(pid, group)
        except OSError as error:
            raise Failure(f"reads cannot be throttled: it needs root, an I/O cgroup, and TMPDIR on a disk\n{error}") from error
        yield
