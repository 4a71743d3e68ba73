"""Prints failures and the seconds of each step as they come, and the slowest tests at the end."""

from collections import Counter

from suite.schedule import Outcome, Test

SLOWEST_SHOWN = 10
OUTPUT_LINES_MAX = 300


def print_step(verdict: str, seconds: float, name: str) -> None:
    print(f"{verdict:4} {seconds:7.1f} s  {name}", flush=True)


class Report:
    def __init__(self, tests: list[Test]) -> None:
        self.unfinished = Counter(test.step for test in tests)
        self.outcomes: list[Outcome] = []

    def add(self, outcome: Outcome) -> None:
        self.outcomes.append(outcome)
        if outcome.failure:
            print(
                f"---- {outcome.test}: {outcome.failure}", *outcome.output.splitlines()[-OUTPUT_LINES_MAX:], sep="\n", flush=True
            )

        step = outcome.test.step
        self.unfinished[step] -= 1
        if self.unfinished[step] == 0:
            parts = [part for part in self.outcomes if part.test.step == step]
            verdict = "FAIL" if any(part.failure for part in parts) else "ok"
            count = f" ({len(parts)} tests)" if len(parts) > 1 else ""
            print_step(verdict, sum(part.cost_seconds for part in parts), step + count)

    def finish(self, seconds: float) -> bool:
        """Prints the summary, and returns whether every test has passed."""
        print(f"\nThe tests took {seconds:.0f} s, running beside each other. The slowest:")
        for outcome in sorted(self.outcomes, key=lambda outcome: -outcome.cost_seconds)[:SLOWEST_SHOWN]:
            print_step("", outcome.cost_seconds, str(outcome.test))

        failed = [outcome for outcome in self.outcomes if outcome.failure]
        for outcome in failed:
            print_step("FAIL", outcome.seconds, str(outcome.test))
        print(f"{len(self.outcomes) - len(failed)} passed, {len(failed)} failed", flush=True)
        return not failed
