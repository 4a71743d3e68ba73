"""Rows that expire, and purges that remove expired markers from the cells' files."""

import itertools
from collections.abc import Sequence
from random import Random

import psycopg
from backup.bank import DATABASE
from purge.markers import marker, search
from purge.trial import Trial
from super_regions.layouts import HOME, MEMBERS, OUTSIDER
from super_regions.trial import expect

from cluster import Client, Failure, until

from .activities import say
from .cells import Cells

SCHEMA = """create table sessions (id int, token text not null, expires timestamptz, primary key (meridian_region, id))
    with (ttl_expiration_expression = 'expires', ttl_job_cron = '@every 20 s') locality regional by row"""
LASTING_SHARE = 0.1
EXPIRY_TIMEOUT_S = 300


class Sessions:
    """Most rows expire within seconds. The others expire after the run, and must stay."""

    def __init__(self, cells: Cells, random: Random) -> None:
        self.cells, self.random = cells, random
        self.ids = itertools.count()
        # The rows of the super region hold this marker.
        self.marker = marker()
        # The ids of the acknowledged rows.
        self.brief: set[int] = set()
        self.lasting: set[int] = set()
        cells.ask(SCHEMA, DATABASE)

    def insert(self, client: Client) -> None:
        number, region = next(self.ids), self.random.choice([*MEMBERS, OUTSIDER])
        is_lasting = not self.lasting or self.random.random() < LASTING_SHARE
        row = f"'{region}', {number}, '{self.marker if region in MEMBERS else ''}'"
        lifetime = "1 year" if is_lasting else "10 s"
        client.execute(
            f"insert into sessions (meridian_region, id, token, expires) values ({row}, now() + interval '{lifetime}')"
        )
        (self.lasting if is_lasting else self.brief).add(number)

    def stored(self) -> set[int]:
        return {number for (number,) in self.cells.ask("select id from sessions", DATABASE)}

    def expired(self) -> int:
        acknowledged = set(self.brief)
        return len(acknowledged - self.stored())

    def check(self) -> None:
        """The inserts must have stopped."""
        due = "select count(*) from sessions where expires < now() + interval '1 day'"
        until("all brief rows expire", lambda: self.cells.value(due, DATABASE) == 0, EXPIRY_TIMEOUT_S, poll_s=2)
        stored = self.stored()
        expect({"lost": self.lasting - stored, "kept": self.brief & stored}, {"lost": set(), "kept": set()})
        expect(bool(self.brief and self.lasting), True)


class Purges:
    """Runs one purge after another, each for a marker in a row that has expired before it."""

    def __init__(self, trial: Trial) -> None:
        self.trial, self.cluster = trial, trial.cluster
        self.purged: list[str] = []
        self.pending: str | None = None
        self.earlier_job_id: int | None = None
        self.is_started = False
        self.status = ""

    def advance(self) -> None:
        """Takes the next step if it is due. Each step can be repeated, because a kill hides whether it has taken effect."""
        if not self.pending:
            self.write_marker()
        elif not self.is_started:
            self.start_after_expiry()
        elif purge := self.trial.newest(DATABASE):
            status = f"{purge.state}, step {purge.step}, held back by {purge.held_back_by}, {purge.incomplete_because or ''}"
            if status != self.status:
                say(f"     purge {len(self.purged) + 1}: {status}")
            self.status = status
            if purge.finished:
                self.complete()

    def write_marker(self) -> None:
        text, number = marker(), -1 - len(self.purged)
        self.cluster.ask(f"delete from sessions where id = {number}", DATABASE)
        row = f"'{HOME}', {number}, '{text}'"
        self.cluster.ask(f"insert into sessions (meridian_region, id, token) values ({row}) on conflict do nothing", DATABASE)
        until("the search finds a marker before its purge", lambda: any(self.found([text], [cell]) for cell in (1, 3, 5)))
        self.cluster.ask(f"update sessions set expires = now() where id = {number}", DATABASE)

        earlier = self.trial.newest(DATABASE)
        self.pending, self.earlier_job_id, self.is_started = text, earlier.job_id if earlier else None, False

    def start_after_expiry(self) -> bool:
        if self.cluster.value("select count(*) from sessions where id < 0", DATABASE):
            return False
        try:
            self.trial.start(DATABASE)
        except psycopg.errors.ObjectInUse:
            purge = self.trial.newest(DATABASE)
            if not purge or purge.job_id == self.earlier_job_id:
                raise
        self.is_started = True
        return True

    def complete(self) -> None:
        """Steps the clocks past `--collect-after` if the purge still waits for that."""
        text, self.pending = self.pending, None
        assert text
        self.trial.complete(DATABASE)
        self.purged.append(text)

    def finish(self) -> None:
        """Completes the purge that the end of the load has overtaken, or else a new one."""
        if not self.pending:
            self.write_marker()
        until("the marker's row expires, and its purge starts", lambda: self.is_started or self.start_after_expiry())
        self.complete()

    def found(self, markers: Sequence[str], cells: Sequence[int] = ()) -> object:
        return search(self.cluster, {text: text for text in markers}, cells)

    def check_files(self) -> None:
        """The cells must have stopped, or the search could miss a marker that moves between files."""
        if not self.purged:
            raise Failure("no purge has completed")
        expect(self.found(self.purged), {})
