"""Runs tests as processes in two lanes.

Foreground tests start servers, wait for them and have real time limits, so only a few run at once. Background tests only compute.
They run at the lowest priority, and use the processor time that the foreground leaves.
"""

import os
import signal
import subprocess
import tempfile
import time
from collections import deque
from collections.abc import Generator
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path

POLL_SECONDS = 0.01
# A test that is told to stop has this long to end its servers and remove their files.
STOP_SECONDS = 10


class Lane(Enum):
    FOREGROUND = auto()
    BACKGROUND = auto()


@dataclass
class Test:
    step: str
    name: str
    command: list[str]
    folder: Path = Path()
    lane: Lane = Lane.FOREGROUND
    environment: dict[str, str] = field(default_factory=dict)
    # The output must contain this text, because a test binary that has run nothing also exits with 0.
    proof: str = ""

    def __str__(self) -> str:
        return f"{self.step} {self.name}".rstrip()


@dataclass
class Outcome:
    test: Test
    seconds: float
    cpu_seconds: float
    failure: str | None
    output: str

    @property
    def cost_seconds(self) -> float:
        """The duration of the test, without the time in which a background test has given way to others."""
        return self.cpu_seconds if self.test.lane is Lane.BACKGROUND else self.seconds


class RunningTest:
    """A test in a process group of its own, which also holds the servers that it starts."""

    def __init__(self, test: Test) -> None:
        self.test = test
        self.started = time.monotonic()
        self.output = tempfile.TemporaryFile("w+", errors="replace")  # noqa: SIM115
        self.process = subprocess.Popen(
            ["nice", "-n", "19", *test.command] if test.lane is Lane.BACKGROUND else test.command,
            cwd=test.folder,
            env=os.environ | test.environment,
            stdin=subprocess.DEVNULL,
            stdout=self.output,
            stderr=subprocess.STDOUT,
            process_group=0,
        )

    def poll(self, seconds_max: float) -> Outcome | None:
        seconds = time.monotonic() - self.started
        has_ended, status, usage = os.wait4(self.process.pid, os.WNOHANG)
        if has_ended:
            self.process.returncode = os.waitstatus_to_exitcode(status)
            failure = f"exit status {self.process.returncode}" if status else None
        elif seconds > seconds_max:
            failure = f"stopped at the time limit of {seconds_max:.0f} s"
        else:
            return None

        output = self.stop()
        if not failure and self.test.proof not in output:
            failure = f"its output lacks '{self.test.proof}'"
        return Outcome(self.test, seconds, usage.ru_utime + usage.ru_stime, failure, output)

    def stop(self) -> str:
        """Ends all processes of the test, and returns their output."""
        with suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGINT)
            with suppress(subprocess.TimeoutExpired):
                self.process.wait(STOP_SECONDS)
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

        with self.output:
            self.output.seek(0)
            return self.output.read()


def run(tests: list[Test], slots: dict[Lane, int], seconds_max: float) -> Generator[Outcome, None, None]:
    """Starts the tests of each lane in the given order, and yields their outcomes. Closing the generator stops the tests."""
    waiting = {lane: deque(test for test in tests if test.lane is lane) for lane in Lane}
    running: list[RunningTest] = []
    foreground_until = 0.0
    try:
        while running or any(waiting.values()):
            for lane, queue in waiting.items():
                while queue and sum(other.test.lane is lane for other in running) < slots[lane]:
                    running.append(RunningTest(queue.popleft()))

            time.sleep(POLL_SECONDS)
            if any(test.test.lane is Lane.FOREGROUND for test in running):
                foreground_until = time.monotonic()

            for test in running.copy():
                # The foreground may leave no processor time at all, so a background test's limit counts from its end.
                grace_seconds = max(foreground_until - test.started, 0) if test.test.lane is Lane.BACKGROUND else 0
                if outcome := test.poll(seconds_max + grace_seconds):
                    running.remove(test)
                    yield outcome
    finally:
        for test in running:
            test.stop()
