"""Restores a database that is larger than the memory of the cells, whose limit the kernel enforces."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cgroups import new_group

from cluster import SECOND_BASE_PORT, Cluster, Failure, until

from . import sample
from .location import JOB_TIMEOUT_S, LOCATION, Job, create_location, folder_site

MEMORY_BYTES = 512 << 20
SAMPLE_S = 0.2


@contextmanager
def memory_limit(cluster: Cluster, limit_bytes: int) -> Iterator[None]:
    """Moves each cell into a cgroup of its own, which needs root. The cells are killed at the end."""
    groups = []
    try:
        for pid in cluster.running().values():
            groups.append(new_group(f"meridian-memory-{pid}", limit_bytes))
            (groups[-1] / "cgroup.procs").write_text(str(pid))
        yield
    finally:
        cluster.kill_all()
        until("the cgroups are empty", lambda: not any((group / "cgroup.procs").read_text() for group in groups))
        for group in groups:
            group.rmdir()


def restore_within_limit(home: Path, megabytes: int) -> None:
    sites = [folder_site(home / "sites", "local")]
    query = f"select count(*), sum(customer), sum(length(body)) from {sample.TABLES[-1]}"
    with Cluster(home / "old", base_port=SECOND_BASE_PORT) as old:
        create_location(old, sites)
        sample.load(old.url(1), sample.rows_per_table(megabytes))
        Job(old, f"backup database app into location {LOCATION}").succeed()
        expected = old.ask(query)

    new = Cluster(home / "new", cell_arguments=f"--memory {MEMORY_BYTES}", base_port=SECOND_BASE_PORT)
    with new, memory_limit(new, MEMORY_BYTES):
        create_location(new, sites)
        job = Job(new, f"restore database app from location {LOCATION}", "new_db_name = 'restored'")
        peaks = new.memory_bytes()

        def has_ended() -> bool:
            new.check_running()
            peaks[:] = map(max, peaks, new.memory_bytes())
            return job.ended() is not None

        until("the restore ends", has_ended, JOB_TIMEOUT_S, SAMPLE_S)
        job.succeed()
        print(f"     {megabytes} MB are restored with peaks of {[peak >> 20 for peak in peaks]} of {MEMORY_BYTES >> 20} MiB")
        # A cgroup does not count the memory that a process had before it joined.
        if max(peaks) > MEMORY_BYTES:
            raise Failure("a cell has exceeded its memory")
        if new.ask(query, "restored") != expected:
            raise Failure("the restored rows differ")
        new.check_health()
