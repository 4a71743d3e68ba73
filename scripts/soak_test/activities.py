"""The threads that work beside the faults, and the proof that a check can fail."""

import threading
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime

from cluster import Failure, until

STOP_TIMEOUT_S = 360


def say(text: str) -> None:
    print(f"{datetime.now(UTC):%T} {text}")


@contextmanager
def must_fail(planted: str, reason: str) -> Iterator[None]:
    """The block checks something that is wrong on purpose. It must raise a `Failure` that contains the reason."""
    try:
        yield
    except Failure as failure:
        if reason not in str(failure):
            raise
    else:
        raise Failure(f"the check misses {planted}")


@dataclass
class Activities:
    """Repeats actions in threads until the block ends. An error is recorded and its action goes on, so that one run shows all."""

    stop: threading.Event = field(default_factory=threading.Event)
    errors: Counter[str] = field(default_factory=Counter)
    threads: list[threading.Thread] = field(default_factory=list)

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, *_: object) -> None:
        self.stop.set()
        if not kind:
            until("the activities stop", lambda: not any(thread.is_alive() for thread in self.threads), STOP_TIMEOUT_S)

    def start(self, name: str, action: Callable[[], object], pause_s: float) -> None:
        def repeat() -> None:
            while not self.stop.wait(pause_s):
                try:
                    action()
                except Exception as error:  # noqa: BLE001 - `check` reports it.
                    text = f"{name}: {type(error).__name__}: {error}"
                    if not self.errors[text]:
                        say(f"FAIL {text}")
                    self.errors[text] += 1

        self.threads.append(threading.Thread(target=repeat, daemon=True))
        self.threads[-1].start()

    def check(self) -> None:
        if self.errors:
            raise Failure("\n".join(f"{count} times {text}" for text, count in self.errors.most_common(10)))
