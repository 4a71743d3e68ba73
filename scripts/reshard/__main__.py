"""Reshards a bank of two interleaved tables on three cells, while clients make transfers.

calm: each stage once, with the longest time that a transfer has taken meanwhile.
wrong_row: a row of the new shape is damaged, and the switch must stop.
kills: the same stages, while a cell with its router gets kill -9 at random moments.

After each stage every acknowledged transfer must be there, and both shapes must have equal checksums.
"""

import argparse
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from random import Random, randrange
from typing import Any

import psycopg

from cluster import Cluster, Failure, work_folder

from .bank import DATABASE, TABLES, Bank

CELLS = ["local"] * 3
TRANSFERS_BETWEEN_STAGES = 20
PAUSE_AIM_S = 0.5


@dataclass(frozen=True)
class Stage:
    name: str
    # It may be repeated, if its router dies.
    statement: str
    # What the view must say afterwards: the key in force, and the stage.
    standing: tuple[str, str]


def stages(change: str) -> list[Stage]:
    return [
        Stage("fill and verify", f"alter table accounts {change} rest before switch", ("old", "switch")),
        Stage("verify and switch", "alter table accounts reshard switch", ("new", "reversible")),
        Stage("reverse", "alter table accounts reshard reverse", ("old", "switch")),
        Stage("verify and switch again", f"alter table accounts {change} rest before complete", ("new", "reversible")),
        Stage("complete", f"alter table accounts {change}", ("new", "complete")),
    ]


@dataclass
class Trial:
    options: argparse.Namespace
    cluster: Cluster
    bank: Bank
    random: Random
    # How long each stage has taken without faults.
    seconds: dict[str, float] = field(default_factory=dict)

    def view(self, columns: str) -> list[tuple[Any, ...]]:
        query = f"select {columns} from meridian_catalog.reshards where database = '{DATABASE}' order by table_name"
        return self.cluster.ask(query, DATABASE)

    def judge(self, stage: Stage) -> None:
        if (found := self.view("in_force, stage")) != [stage.standing] * len(TABLES):
            raise Failure(f"after {stage.name} the view says {found}")

        self.bank.await_transfers(TRANSFERS_BETWEEN_STAGES)
        if stage.standing[1] != "complete":
            self.cluster.ask("alter table accounts reshard verify", DATABASE)
        for table, old_rows, new_rows, old, new in self.view("table_name, old_rows, new_rows, old_checksum, new_checksum"):
            if not old or not old_rows or (old_rows, old) != (new_rows, new):
                raise Failure(f"{table} has {old_rows} rows with checksum {old}, and {new_rows} with {new}")
        self.bank.check()


def calm(trial: Trial) -> None:
    bank = trial.bank
    bank.await_transfers(TRANSFERS_BETWEEN_STAGES)
    start = time.monotonic()
    bank.await_transfers(5 * TRANSFERS_BETWEEN_STAGES)
    print(f"     before: the longest transfer took {bank.longest_transfer_s(start, time.monotonic()) * 1000:.0f} ms")

    longest = 0.0
    for stage in stages("set shard by spread(id)"):
        start = time.monotonic()
        trial.cluster.ask(stage.statement, DATABASE)
        end = time.monotonic()
        trial.seconds[stage.name] = end - start
        trial.judge(stage)

        pause = bank.longest_transfer_s(start, end)
        longest = max(longest, pause)
        print(f"     {stage.name}: {end - start:.1f} s, and the longest transfer took {pause * 1000:.0f} ms")

    for table, rows, old, new in trial.view("table_name, old_rows, old_checksum, new_checksum"):
        print(f"     {table}: {rows} rows, checksums {old} and {new}")
    print(f"     the writers' longest pause: {longest * 1000:.0f} ms (the aim is below {PAUSE_AIM_S * 1000:.0f} ms)")


def wrong_row(trial: Trial) -> None:
    trial.cluster.ask("alter table accounts set shard by scatter(id) rest before switch", DATABASE)
    # No client changes a transfer, which would mend it.
    trial.cluster.ask("alter table transfers reshard inject wrong row", DATABASE)
    try:
        trial.cluster.ask("alter table accounts reshard switch", DATABASE)
    except psycopg.errors.DataCorrupted as error:
        print(f"     {error.diag.message_primary}")
    else:
        raise Failure("a wrong row has not stopped the switch")

    if (found := trial.view("in_force, error_code")) != [("old", "XX001")] * len(TABLES):
        raise Failure(f"after the wrong row the view says {found}")
    trial.cluster.ask("alter table accounts reshard cancel", DATABASE)
    trial.bank.check()


def kills(trial: Trial) -> None:
    random, cluster = trial.random, trial.cluster
    for number in range(trial.options.rounds):
        planned = stages("set shard by scatter(id)" if number % 2 else "drop shard by")
        victims = random.sample(planned, min(trial.options.kills, len(planned)))
        for stage in planned:
            with ThreadPoolExecutor(1) as pool:
                statement = pool.submit(cluster.ask, stage.statement, DATABASE)
                if stage in victims:
                    time.sleep(delay := random.uniform(0, trial.seconds[stage.name]))
                    cluster.kill(cell := random.choice(list(cluster.cells)))
                    print(f"     {stage.name}: cell {cell} is killed after {delay:.2f} s")
                    cluster.start()
                statement.result()
            trial.judge(stage)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="test-reshard.sh", description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--short", action="store_true", help="300 accounts, 2 clients, and one round with 2 kills")
    parser.add_argument("--seed", type=int, default=randrange(1_000_000))
    parser.add_argument("--accounts", type=int, default=50_000)
    parser.add_argument("--clients", type=int, default=4)
    parser.add_argument("--rounds", type=int, default=4, help="reshards with kills")
    parser.add_argument("--kills", type=int, default=5, help="in each round, at most one in each stage")
    parser.add_argument("--keep", type=Path, help="a new folder in which the stores and logs stay")
    if parser.parse_args().short:
        parser.set_defaults(accounts=300, clients=2, rounds=1, kills=2)
    return parser.parse_args()


def run(options: argparse.Namespace, work: Path) -> None:
    with Cluster(work / "cells", CELLS, "--allow-faults") as cluster:
        trial = Trial(options, cluster, Bank(cluster, options.accounts), Random(options.seed))
        with trial.bank.open(options.clients, options.seed):
            for case in calm, wrong_row, kills:
                started = time.monotonic()
                case(trial)
                cluster.check_health()
                print(f"ok   {case.__name__}, in {time.monotonic() - started:.0f} s")

        trial.bank.check()
        print(f"all {len(trial.bank.acknowledged)} acknowledged transfers are there")


def main() -> None:
    options = parse_options()
    if options.keep:
        options.keep.mkdir(parents=True)
    print(f"seed {options.seed}")

    try:
        with work_folder(options.keep) as work:
            run(options, work)
    except (Failure, psycopg.Error) as failure:
        sys.exit(f"FAIL with seed {options.seed}: {failure}")


main()
