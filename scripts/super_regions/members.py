"""A region joins and leaves the super region under load, once for each step at which all cells are killed."""

from collections.abc import Sequence
from contextlib import closing

from backup.bank import DATABASE, marker

from .job import StatementJob
from .layouts import ALTER, CANDIDATE, HOME, MEMBERS, NEIGHBOUR, OUTSIDER, SUPER_REGION, THIRD
from .trial import TRANSFERS, Trial, expect

JOINED = [*MEMBERS, CANDIDATE]
INVALID_DATABASE_DEFINITION = "42P12"
# Only a narrower border waits for caches. This step comes first, since only the first join narrows the candidate's border.
AWAITING_CACHE = "while the job waits for an unreachable cell"
# The conditions on the job's row by which each step is recognized.
STEPS = {
    AWAITING_CACHE: "waiting_for like '%cache%'",
    "right after the commit": "finished is null",
    "while the job watches the replicas": "finished is null and (progress > 0 or waiting_for like 'replicas%')",
}


def set_members(regions: Sequence[str]) -> str:
    return f"{ALTER} alter super region {SUPER_REGION} values {', '.join(regions)}"


def expect_members(trial: Trial, regions: Sequence[str], leaving: Sequence[str] = ()) -> None:
    shown = trial.ask(f"select regions, leaving from meridian_catalog.super_regions where super_region_name = '{SUPER_REGION}'")
    expect(shown, [(sorted(regions), list(leaving))])


def expect_new_row_in(trial: Trial, home: str, regions: Sequence[str]) -> None:
    """Uses a new marker, because the bytes of older rows stay in a former member's files until a compaction."""
    note = marker()
    trial.ask(f"insert into notes values ('{note}')", home)
    trial.expect_stored_in(note, regions)

    of_home = f"select distinct unnest(replica_regions) from meridian_catalog.ranges where domicile = '{DATABASE}/{home}'"
    expect({region for (region,) in trial.ask(of_home)}, set(regions))


def check_unfinished_changes(trial: Trial) -> None:
    with trial.checks.that("a plan and refused changes leave the members as they are"):
        expect(CANDIDATE in str(trial.ask(f"explain {set_members(JOINED)}")), True)
        for regions in ([HOME, NEIGHBOUR], [NEIGHBOUR, THIRD, CANDIDATE]):
            trial.expect_refusal(set_members(regions), NEIGHBOUR, INVALID_DATABASE_DEFINITION)
        expect_members(trial, MEMBERS)

    with trial.checks.that("a join that is killed before its commit changes nothing"):
        with closing(trial.cluster.connect(DATABASE, THIRD)) as client:
            client.execute(f"begin; {set_members(JOINED)}")
            trial.cluster.kill(*trial.cells_in(THIRD))
        trial.cluster.start()
        expect_members(trial, MEMBERS)
        expect_new_row_in(trial, HOME, MEMBERS)


def change_and_kill(trial: Trial, regions: Sequence[str], step: str) -> None:
    cluster = trial.cluster
    with trial.bank.open(changes_schema=False):
        trial.bank.await_transfers(TRANSFERS)
        cluster.check_health()
        try:
            if step == AWAITING_CACHE:
                cluster.kill(*trial.cells_in(OUTSIDER))
            job = StatementJob(trial, set_members(regions), NEIGHBOUR)
            job.await_step(STEPS[step])
            cluster.kill_all()
        finally:
            cluster.start()
        job.succeed()
        trial.bank.await_transfers(TRANSFERS)


def run(trial: Trial) -> None:
    that = trial.checks.that
    trial.ask("create table notes (note text) locality regional by row")
    trial.await_placement()
    check_unfinished_changes(trial)

    for step in STEPS:
        with that(f"{CANDIDATE} joins, with a kill {step}"):
            change_and_kill(trial, JOINED, step)
        with that("new rows of both sides are in all four members, and nowhere else"):
            expect_members(trial, JOINED)
            expect_new_row_in(trial, HOME, JOINED)
            expect_new_row_in(trial, CANDIDATE, JOINED)

        with that(f"{CANDIDATE} leaves, with a kill {step}"):
            change_and_kill(trial, MEMBERS, step)
        with that("new rows stay on their side of the border, and the report says `leaving`"):
            expect_members(trial, MEMBERS, leaving=[CANDIDATE])
            expect_new_row_in(trial, HOME, MEMBERS)
            expect_new_row_in(trial, CANDIDATE, [CANDIDATE])
            trial.await_verdict("leaving")
        trial.check_bank()
