"""Checks that retention keeps the full backup of a log that is further behind than the retention."""

from pathlib import Path

from cluster import Cluster, Failure, until

from .location import JOB_TIMEOUT_S, Job, status

DATABASE = "lagging"


def check_base_is_kept(cluster: Cluster, folder: Path) -> None:
    def roots(kind: str) -> list[Path]:
        """Their names begin with the ends of their windows, so the oldest comes first."""
        return sorted(folder.glob(f"*/roots/*.{kind}"))

    cluster.ask(f"create database {DATABASE}")
    cluster.ask(f"create backup location lagging at 'file://{folder}'")
    options = "log_every = '15 s', retention = '1 s'"
    cluster.ask(f"create backup schedule lagging for database {DATABASE} into location lagging with {options}")
    until("the log begins", lambda: roots("log"), JOB_TIMEOUT_S)

    (base,) = roots("full")
    Job(cluster, f"backup database {DATABASE} into location lagging").succeed()
    newer = roots("full")[-1]

    def has_log_passed() -> bool:
        if error := status(cluster, DATABASE).error:
            raise Failure(f"the log fails: {error}")
        return any(root.name > newer.name for root in roots("log"))

    until("the log passes the newer full backup", has_log_passed, JOB_TIMEOUT_S)
    until("the older full backup expires", lambda: not base.exists(), JOB_TIMEOUT_S)
    cluster.ask("drop backup schedule lagging")
