"""Runs the tests of `make test` or `make test-all`.

MERIDIAN=binary runs only the tests that start the program, and gives them that binary. JOBS=N sets how many foreground tests run at once.
"""

import argparse
import json
import os
import signal
import subprocess
import sys
import time
from contextlib import ExitStack, closing
from pathlib import Path

from shared_target import take_turn

from suite import rust, schedule, search, tiers
from suite.report import Report, print_step
from suite.schedule import Lane, Test

# This limit only turns a hang into a failure with output.
TEST_SECONDS_MAX = 1800
# Each foreground test may start a cluster, so memory limits their number on a large machine.
FOREGROUND_SLOTS_MAX = 8
TARGET = Path(os.environ.get("CARGO_TARGET_DIR") or "target").resolve()
TIMES = TARGET / "test-times.json"


def shell_command(part: str, arguments: list[str]) -> list[str]:
    return ["bash", "-euc", part, "part", *arguments]


def provide_binary() -> None:
    """Sets $MERIDIAN for the script tests, after building the binary unless the user has named one."""
    if not os.environ.get("MERIDIAN"):
        subprocess.run(["make", "bin/meridian"], check=True)
    binary = Path(os.environ.get("MERIDIAN") or "bin/meridian").resolve()
    if not binary.is_file():
        sys.exit(f"MERIDIAN names {binary}, which is no file: give the path of a binary, or unset it")
    os.environ["MERIDIAN"] = os.environ["MERIDIAN_UNDER_TEST"] = str(binary)


def run_together(tests: list[Test]) -> bool:
    if not tests:
        sys.exit("no test has such a name: check ARGS, and add --ignored for a test of `make test-all`")

    # Long tests start first, so that none runs alone at the end.
    times: dict[str, dict[str, float]] = json.loads(TIMES.read_text()) if TIMES.exists() else {}
    tests.sort(key=lambda test: -times.get(str(test), {}).get("seconds", TEST_SECONDS_MAX))

    cores = len(os.sched_getaffinity(0))
    foreground = int(os.environ.get("JOBS") or min(cores + 1, FOREGROUND_SLOTS_MAX))
    slots = {Lane.FOREGROUND: max(foreground, 1), Lane.BACKGROUND: cores}
    report, started = Report(tests), time.monotonic()
    with closing(schedule.run(tests, slots, TEST_SECONDS_MAX)) as outcomes, ExitStack() as at_end:
        at_end.callback(lambda: TIMES.write_text(json.dumps(times, indent=1)))
        for outcome in outcomes:
            report.add(outcome)
            times[str(outcome.test)] = {"seconds": outcome.cost_seconds, "cpu_seconds": outcome.cpu_seconds}

    return report.finish(time.monotonic() - started)


def run_short_tier(words: list[str]) -> bool:
    started = time.monotonic()
    subprocess.run(["scripts/prerequisites.sh", "test"], check=True)
    subprocess.run(["scripts/console.sh", "install"], check=True)
    print_step("ok", time.monotonic() - started, "prerequisites")

    started = time.monotonic()
    tests = [Test(name, "", shell_command(part, [])) for name, part in tiers.SHORT.items()]
    if os.environ.get("MERIDIAN"):
        print("MERIDIAN is set, so only the tests that start that binary run; unset it for all tests", flush=True)
        cargo_arguments = ["--workspace", "--test=meridian_it"]
    else:
        cargo_arguments = ["--workspace"]
        tests += rust.doc_tests(list(rust.crates().values()))
    tests = [test for test in tests if not words or test.step in words] + rust.build_tests(cargo_arguments, words)
    provide_binary()
    print_step("ok", time.monotonic() - started, "build")

    tests = [test for test in tests if words or str(test) not in tiers.LONG_TESTS]
    for test in tests:
        if str(test) in tiers.SHORT_SEEDS and "SEEDS" not in os.environ:
            test.environment = test.environment | {"SEEDS": str(tiers.SHORT_SEEDS[str(test)])}
    return run_together(tests)


def run_crate(crate: rust.Crate, arguments: list[str]) -> bool:
    # Options such as --nocapture or --ignored are meant for Rust's own test harness.
    if any(argument.startswith("-") for argument in arguments):
        return subprocess.call([rust.CARGO, "test", *crate.cargo_arguments(), "--", *arguments]) == 0
    return run_together(rust.build_tests(crate.cargo_arguments(), arguments) + rust.doc_tests([] if arguments else [crate]))


def run_in_turn(parts: dict[str, str], arguments: list[str]) -> bool:
    if parts.keys() - tiers.WITHOUT_BINARY:
        provide_binary()

    results: list[tuple[str, float, str]] = []
    for name, part in parts.items():
        print(f"== {name}", flush=True)
        started = time.monotonic()
        status = subprocess.call(shell_command(part, arguments))
        results.append(("FAIL" if status else "ok", time.monotonic() - started, name))

    for result in results:
        print_step(*result)
    return all(verdict == "ok" for verdict, _, _ in results)


def main() -> bool:
    crates = rust.crates()
    choices = (
        f"make test ONLY=CRATE: {' '.join(sorted(crates))}\n"
        f"make test ONLY=PART: {' '.join(tiers.SHORT)}\n"
        f"make test-all ONLY=PART: {' '.join(tiers.LONG | tiers.ON_REQUEST)}"
    )
    parser = argparse.ArgumentParser("test.sh", None, __doc__, choices, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--all", action="store_true", help="also runs the long tests")
    parser.add_argument("--only", default="", help="crates or parts, separated by commas")
    parser.add_argument("--search", action="store_true", help="runs the simulations with new seeds for $MINUTES minutes")
    parser.add_argument("arguments", nargs="*", help="words in the names of Rust tests, or the options of a part")
    options = parser.parse_args()
    if options.search:
        binaries = sorted({f"--test={name.split()[0]}" for name in tiers.SEARCHED})
        return search.search(rust.build_tests(["--workspace", *binaries], []), options.arguments)

    parts = tiers.SHORT | tiers.LONG | tiers.ON_REQUEST if options.all else tiers.SHORT
    names: list[str] = options.only.replace(",", " ").split()
    if unknown := [name for name in names if name not in parts and name not in crates]:
        sys.exit(f"this tier has no crate or part named '{unknown[0]}'. Choose from:\n{choices}")

    if names:
        passed = [run_crate(crates[name], options.arguments) for name in names if name not in parts]
        return run_in_turn({name: parts[name] for name in names if name in parts}, options.arguments) and all(passed)
    if not options.all:
        return run_short_tier(options.arguments)
    if options.arguments or os.geteuid() != 0:
        sys.exit(f"the whole of `make test-all` needs root, and takes no ARGS. To run some parts, name them:\n{choices}")
    return run_short_tier([]) and run_in_turn(tiers.LONG, [])


if __name__ == "__main__":
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        with take_turn(TARGET):
            sys.exit(0 if main() else 1)
    except subprocess.CalledProcessError as error:
        sys.exit(f"{error.cmd[0]} failed, so no further test has run")
    except KeyboardInterrupt:
        sys.exit(130)
