"""Tests the tools on which every other test's verdict rests: the runner, and the sharing of a target directory."""

import io
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from contextlib import chdir, redirect_stdout
from pathlib import Path

from shared_target import take_turn

from suite import rust, schedule, search, tiers
from suite.report import Report
from suite.schedule import Lane, Outcome, Test


def run_scripts(scripts: dict[str, str], seconds_max: float = 120, lane: Lane = Lane.FOREGROUND) -> dict[str, Outcome]:
    tests = [Test("step", name, ["bash", "-c", script], lane=lane) for name, script in scripts.items()]
    return {outcome.test.name: outcome for outcome in schedule.run(tests, dict.fromkeys(Lane, 2), seconds_max)}


class SearchTest(unittest.TestCase):
    def test_a_search_goes_on_after_a_failure_and_prints_how_to_replay_it(self) -> None:
        test = Test("sim_it", "seeds", ["bash", "-c", "[ $SEED != 8 ] || kill -9 $$"])
        runs = [search.with_seed(test, seed) for seed in range(7, 13)]
        with redirect_stdout(io.StringIO()) as printed:
            self.assertFalse(search.run_until(runs, [], 0))
        self.assertIn("5 seeds passed, 1 failed", printed.getvalue())
        self.assertIn("ONLY=search ARGS='sim_it seeds' SEED=8", printed.getvalue())

    def test_each_kept_seed_belongs_to_a_searched_simulation(self) -> None:
        self.assertLessEqual({name for name, _ in search.kept_seeds()}, set(tiers.SEARCHED))


class RunnerTest(unittest.TestCase):
    def test_failures_and_crashes_fail_the_run_and_show_their_output(self) -> None:
        outcomes = run_scripts({"good": "echo quiet", "bad": r"printf 'loud \xff' >&2; exit 3", "crash": "kill -9 $$"}).values()
        report = Report([outcome.test for outcome in outcomes])
        with redirect_stdout(io.StringIO()) as printed:
            for outcome in outcomes:
                report.add(outcome)
            self.assertFalse(report.finish(1))

        self.assertIn("1 passed, 2 failed", printed.getvalue())
        self.assertIn("loud", printed.getvalue())
        self.assertNotIn("quiet", printed.getvalue())

    def test_a_binary_that_runs_no_test_fails(self) -> None:
        [outcome] = schedule.run([Test("step", "gone", ["echo", "0 passed"], proof="1 passed")], dict.fromkeys(Lane, 1), 120)
        self.assertIn("lacks", str(outcome.failure))

    def test_a_hanging_test_fails(self) -> None:
        self.assertIn("time limit", str(run_scripts({"hang": "sleep 600"}, seconds_max=0.2)["hang"].failure))

    def test_a_server_does_not_outlive_its_test(self) -> None:
        with tempfile.NamedTemporaryFile() as lock:
            self.assertIsNone(run_scripts({"leak": f"exec 3<'{lock.name}' && flock 3 || exit; sleep 600 &"})["leak"].failure)
            self.assertEqual(subprocess.call(["flock", "--wait", "60", lock.name, "true"]), 0)

    def test_background_tests_have_the_lowest_priority(self) -> None:
        self.assertEqual(run_scripts({"nice": "nice"}, lane=Lane.BACKGROUND)["nice"].output, "19\n")

    def test_every_test_script_is_in_a_tier_and_every_part_is_documented(self) -> None:
        parts = [*tiers.SHORT.items(), *tiers.LONG.items(), *tiers.ON_REQUEST.items()]
        guide = Path("CONTRIBUTING.md").read_text()
        self.assertEqual([script for script in Path("scripts").glob("test-*.sh") if str(script) not in str(parts)], [])
        self.assertEqual([name for name, _ in parts if f"`{name}`" not in guide], [])
        self.assertFalse(tiers.SHORT.keys() & rust.crates().keys())

    def test_the_examples_of_the_sdk_are_found(self) -> None:
        self.assertTrue(rust.crates()["meridian-policy"].has_doc_examples())


class SharedTargetTest(unittest.TestCase):
    """Two checkouts of a program that prints a word from its own package and a word from outside it."""

    def setUp(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.first, self.second, self.target = root / "first", root / "second", root / "target"
        (self.first / "app/src").mkdir(parents=True)
        files = {
            "rust-toolchain.toml": Path("rust-toolchain.toml").read_text(),
            "Cargo.toml": '[workspace]\nresolver = "3"\nmembers = ["app"]',
            "app/Cargo.toml": '[package]\nname = "app"\nedition = "2024"',
            "app/src/main.rs": 'fn main() { print!("{} {}", include_str!("inside"), include_str!("../../outside")) }',
            "app/src/inside": "old",
            "outside": "old",
        }
        for name, text in files.items():
            (self.first / name).write_text(text)

        self.assertEqual(self.build(self.first), "compiled old old")
        shutil.copytree(self.first, self.second, copy_function=shutil.copy)

    def cargo_run(self, checkout: Path, wrapper: list[str]) -> str:
        environment = os.environ | {
            "CARGO_TARGET_DIR": str(self.target),
            "PATH": f"{Path.home()}/.cargo/bin:{os.environ['PATH']}",
        }
        done = subprocess.run(
            [*wrapper, "cargo", "run"], cwd=checkout, env=environment, capture_output=True, text=True, check=True
        )
        return f"{'compiled' if 'Compiling' in done.stderr else 'reused'} {done.stdout}"

    def build(self, checkout: Path) -> str:
        return self.cargo_run(checkout, [sys.executable, os.path.abspath("scripts/shared_target.py"), str(self.target)])

    def test_only_another_checkout_waits_for_its_turn(self) -> None:
        command = [sys.executable, os.path.abspath("scripts/shared_target.py"), str(self.target), "touch", "ran"]
        with chdir(self.first), take_turn(self.target):
            other = self.enterContext(subprocess.Popen(command, cwd=self.second, stderr=subprocess.PIPE, text=True))
            self.assertIn("waiting until", next(iter(other.stderr or []), ""))
            subprocess.run(command, check=True, timeout=120)
            self.assertFalse((self.second / "ran").exists())
        self.assertEqual(other.wait(120), 0)

    def test_equal_checkouts_reuse_the_build(self) -> None:
        self.assertEqual([self.build(self.second), self.build(self.first)], ["reused old old"] * 2)

    def test_each_checkout_gets_its_own_code(self) -> None:
        (self.second / "app/src/inside").write_text("new")
        self.assertEqual([self.build(self.second), self.build(self.first)], ["compiled new old", "compiled old old"])

    def test_a_change_outside_the_package_is_seen(self) -> None:
        self.build(self.second)
        (self.second / "outside").write_text("new")
        self.assertEqual([self.build(self.second), self.build(self.first)], ["compiled old new", "compiled old old"])

    def test_a_build_without_the_wrapper_is_not_taken_for_the_recorded_one(self) -> None:
        (self.first / "app/src/inside").write_text("new")
        self.assertEqual(self.cargo_run(self.first, []), "compiled new old")
        self.assertEqual([self.build(self.second), self.build(self.first)], ["compiled old old", "compiled new old"])
