"""Measures the memory and disk of servers while they run."""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event, Thread

from cluster import Cluster

SAMPLE_S = 0.1
STAT_BLOCK_BYTES = 512


def disk_mib(folder: Path) -> int:
    """Counts allocated blocks, and skips files that a compaction removes meanwhile."""
    blocks = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with suppress(FileNotFoundError):
                blocks += Path(parent, name).stat().st_blocks
    return blocks * STAT_BLOCK_BYTES >> 20


@contextmanager
def peak_memory_mib(cluster: Cluster) -> Iterator[list[int]]:
    """Yields a list that tracks each cell's peak of resident memory, without the page cache."""
    peaks, ended = [0] * len(cluster.cells), Event()

    def sample() -> None:
        while not ended.is_set():
            # There is no sample while a cell is down.
            with suppress(OSError, IndexError):
                peaks[:] = [max(peak, now >> 20) for peak, now in zip(peaks, cluster.memory_bytes(), strict=True)]
            ended.wait(SAMPLE_S)

    sampler = Thread(target=sample)
    sampler.start()
    try:
        yield peaks
    finally:
        ended.set()
        sampler.join()
