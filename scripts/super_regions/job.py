"""A statement that runs in the background, and whose job outlives kills."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
from backup.bank import DATABASE

from cluster import Failure, is_transient, until

from .trial import Trial, expect

TIMEOUT_S = 300
# Some steps of a job last only a second.
POLL_S = 0.1


class StatementJob:
    def __init__(self, trial: Trial, statement: str, region: str) -> None:
        """Returns once the statement has committed its job."""
        self.trial = trial
        [(now,)] = trial.ask("select now()")
        self.source = f"meridian_catalog.jobs where created >= '{now}' and description ilike '{statement.split()[0]}%'"
        self.client = ThreadPoolExecutor(1).submit(self.run, statement, region)
        self.await_step("true")

    def run(self, statement: str, region: str) -> None:
        with self.trial.cluster.connect(DATABASE, region) as client:
            try:
                client.execute(statement)
            except psycopg.Error as error:
                if not (client.closed and is_transient(error)):
                    raise

    def await_step(self, condition: str) -> None:
        """Waits until the job's row in `meridian_catalog.jobs` meets a condition. Fails if the job has ended without that."""
        query = f"select {condition}, finished is not null from {self.source}"

        def is_reached() -> bool:
            if self.client.done():
                self.client.result()
            is_met, has_ended = next(iter(self.trial.ask(query)), (False, False))
            if has_ended and not is_met:
                raise Failure(f"the job has ended before {condition}")
            return bool(is_met)

        try:
            until(condition, is_reached, TIMEOUT_S, POLL_S)
        except Failure as failure:
            raise Failure(f"{failure}: {self.trial.ask(f'select state, waiting_for, error from {self.source}')}") from None

    def is_midway(self) -> bool:
        """Waits for the first progress, and returns whether much of the work is left."""
        self.await_step("rows_done > 0 or finished is not null")
        return self.trial.ask(f"select finished is null and progress < 0.7 from {self.source}") == [(True,)]

    def succeed(self) -> None:
        self.await_step("finished is not null")
        expect(self.trial.ask(f"select state, error from {self.source}"), [("succeeded", None)])
        self.client.result()
