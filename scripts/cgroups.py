"""Memory limits that the kernel enforces. They need root."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cluster import BINARY, Cluster, Failure, until

CGROUPS = Path("/sys/fs/cgroup")


def new_group(name: str, limit_bytes: int) -> Path:
    if (CGROUPS / "cgroup.controllers").exists():
        parent, limit, swap = CGROUPS, "memory.max", "memory.swap.max"
    else:
        own = Path("/proc/self/cgroup").read_text().partition(":memory:/")[2].partition("\n")[0]
        parent, limit, swap = CGROUPS / "memory" / own, "memory.limit_in_bytes", "memory.swappiness"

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
