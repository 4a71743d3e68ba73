"""Memory limits that the kernel enforces. They need root."""

from pathlib import Path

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
