"""Searches for bugs by running the simulations with new seeds for a given time.

Each seed runs as a process of its own, so a failure, a panic or a hang does not end the search.
"""

import itertools
import os
import random
import time
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from suite import schedule, tiers
from suite.schedule import Lane, Test

KEPT_SEEDS = Path("testing/sim/kept-seeds.txt")
SEED_MAX = 10**9
# This limit only turns a hang into a failure.
SEED_SECONDS_MAX = 900
RUNS_MAX = 100_000


def kept_seeds() -> list[tuple[str, int]]:
    """Returns the test and the seed of each line in the list."""
    entries = (line.partition("#")[0].split() for line in KEPT_SEEDS.read_text().splitlines())
    return [(f"{binary} {name}", int(seed)) for binary, name, seed in filter(None, entries)]


def with_seed(test: Test, seed: int) -> Test:
    return replace(test, lane=Lane.BACKGROUND, environment=test.environment | {"SEED": str(seed)})


def runs(tests: list[Test], first: int) -> Iterator[Test]:
    """Yields the tests in turn, each as often as its weight says, with consecutive seeds."""
    for turn in itertools.count():
        for test in tests:
            weight = tiers.SEARCHED[str(test)]
            yield from (with_seed(test, first + turn * weight + offset) for offset in range(weight))


def run_until(required: list[Test], further: list[Test], seconds: float) -> bool:
    """Runs all required tests, and further ones until the time is up. Returns whether all have passed."""
    slots = dict.fromkeys(Lane, int(os.environ.get("JOBS") or len(os.sched_getaffinity(0))))
    deadline, pending, passed = time.monotonic() + seconds, required.copy(), 0
    replays: list[str] = []
    with closing(schedule.run(required + further, slots, SEED_SECONDS_MAX)) as outcomes:
        for outcome in outcomes:
            test, seed = outcome.test, outcome.test.environment["SEED"]
            print(f"{'FAIL' if outcome.failure else 'ok':4} {outcome.cpu_seconds:6.1f} s  {test} {seed}", flush=True)
            if outcome.failure:
                print(f"{outcome.output}{outcome.failure}", flush=True)
                replays.append(f"make test-all ONLY=search ARGS='{test}' SEED={seed}")
            else:
                passed += 1

            pending = [other for other in pending if other is not test]
            if not pending and time.monotonic() >= deadline:
                break

    print(f"{passed} seeds passed, {len(replays)} failed")
    if replays:
        print(f"Replay them with these commands, and add each seed that has found a bug to {KEPT_SEEDS}:", *replays, sep="\n  ")
    return not replays


def search(built: list[Test], words: list[str]) -> bool:
    """Searches with the simulation that the words name exactly, or else with all whose names contain one of them."""
    by_name = {str(test): test for test in built}
    if unknown := {*tiers.SEARCHED, *(name for name, _ in kept_seeds())} - by_name.keys():
        raise SystemExit(f"these tests do not exist; rename them in tiers.py or {KEPT_SEEDS}: {sorted(unknown)}")

    names = [name for name in tiers.SEARCHED if name.split() == words]
    names = names or [name for name in tiers.SEARCHED if not words or any(word in name for word in words)]
    tests = [by_name[name] for name in names]
    if not tests:
        raise SystemExit("\n  ".join(["ARGS matches no simulation. Choose from:", *tiers.SEARCHED]))
    if os.environ.get("SEED"):
        return run_until([with_seed(test, int(os.environ["SEED"])) for test in tests], [], 0)

    first, minutes = int(os.environ.get("FIRST") or random.randrange(SEED_MAX)), float(os.environ.get("MINUTES") or 30)
    print(f"Searching for {minutes:g} minutes, with the kept seeds and then from FIRST={first}", flush=True)
    kept = [with_seed(by_name[name], seed) for name, seed in kept_seeds() if name in names]
    new = list(itertools.islice(runs(tests, first), RUNS_MAX))
    first_turn = sum(tiers.SEARCHED[name] for name in names)
    return run_until(kept + new[:first_turn], new[first_turn:], minutes * 60)
