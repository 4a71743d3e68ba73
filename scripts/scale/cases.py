"""Runs the cases of a benchmark so that none ends the others."""

import signal
import subprocess
import sys
import time
from collections.abc import Callable

import psycopg

from cluster import Failure

# Also what a cluster that misbehaves makes of the code that reads its answers.
FAILURES = (Failure, psycopg.Error, OSError, subprocess.SubprocessError, ValueError, LookupError, ArithmeticError)


def run(cases: dict[str, Callable[[], bool]]) -> None:
    """Each case says whether all that must hold has held. Exits with an error if one has not."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    failed = []
    for name, case in cases.items():
        began = time.monotonic()
        try:
            holds = case()
        except FAILURES as error:
            print(f"{name} ends early: {type(error).__name__}: {error}")
            holds = False

        print(f"{'ok  ' if holds else 'FAIL'} {name}, in {time.monotonic() - began:.0f} s\n")
        if not holds:
            failed.append(name)
    if failed:
        sys.exit(f"these cases have failed: {', '.join(failed)}")
