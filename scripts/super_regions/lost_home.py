"""The home region is killed under load, and everything that needs its rows goes on in the other members."""

import time
from functools import partial
from itertools import pairwise

from backup import markers
from backup.bank import DATABASE, Bank, marker, timestamp
from backup.location import LOCATION, Job, Site, await_restorable, folder_site

from cluster import Failure, until

from .job import StatementJob
from .layouts import HOME, MEMBERS, NEIGHBOUR, OUTSIDER, SUPER_REGION
from .trial import TRANSFERS, Trial, expect

PARCELS = 10_000
DOUBLINGS_MAX = 8
READ_CARD = f"select number from cards where meridian_region = '{HOME}'"
INSUFFICIENT_PRIVILEGE = "42501"
RESTORED = "restored"


def create_tables(trial: Trial, card: str) -> None:
    for statement in [
        f"create policy module homes from builtin 'by-country' with ({HOME} = 'DE', stay = 'number')",
        "create table cards (country text, number text) residency homes(country) within super region",
        f"insert into cards values ('DE', '{card}')",
        f"create table parcels (id int primary key, label text) locality regional by table in {HOME}",
        f"insert into parcels select g, '{card}' || g from generate_series(1, {PARCELS}) g",
    ]:
        trial.ask(statement, HOME)


def start_backups(trial: Trial) -> list[Site]:
    sites = [folder_site(trial.cluster.home / "sites", name) for name in (SUPER_REGION, OUTSIDER)]
    for kind, site in zip(("super region", "region"), sites, strict=True):
        trial.ask(f"create or replace backup location {LOCATION} for {kind} {site.region} at {site.address}")
    schedule = f"backup schedule often for database {DATABASE} into location {LOCATION} with log_every = '2 s'"
    trial.ask(f"create or replace {schedule}", HOME)
    await_restorable(trial.cluster, DATABASE, int(time.time()))
    return sites


def home_commits(bank: Bank, since: float) -> list[float]:
    """The times at which transfers from or to an account of the home region were acknowledged."""
    transfers = [it for it in list(bank.transfers.values()) if HOME in (bank.home(it.payer), bank.home(it.payee))]
    return sorted(it.acknowledged_at for it in transfers if it.acknowledged_at and it.acknowledged_at > since)


def await_longest_pause_s(bank: Bank, since: float) -> float:
    """Fails if the transfers stop, and not if a busy machine makes them slow."""

    def has_more_than(commits: int) -> bool:
        return len(home_commits(bank, since)) > commits

    for seen in range(TRANSFERS):
        until("another transfer with an account of the home", partial(has_more_than, seen))
    return max(later - earlier for earlier, later in pairwise([since, *home_commits(bank, since)]))


def check_card(trial: Trial, card: str) -> None:
    with trial.checks.that(f"{NEIGHBOUR} reads a `stay` column, and {OUTSIDER} is refused"):
        expect(trial.ask(READ_CARD, NEIGHBOUR), [(card,)])
        trial.expect_refusal(READ_CARD, OUTSIDER, INSUFFICIENT_PRIVILEGE)


def start_index_build(trial: Trial) -> StatementJob:
    """Returns while the home is filling the index. The table grows until the binary is too slow to finish before that is seen."""
    for doublings in range(DOUBLINGS_MAX):
        build = StatementJob(trial, "create index concurrently by_label on parcels (md5(repeat(label, 500)), label)", OUTSIDER)
        if build.is_midway():
            return build
        build.succeed()
        trial.ask("drop index if exists by_label", HOME)
        trial.ask(f"insert into parcels select id + {PARCELS << doublings}, label from parcels", HOME)
    raise Failure("no index build was seen midway")


def kill_home_under_load(trial: Trial, card: str) -> None:
    bank, that = trial.bank, trial.checks.that
    with bank.open(changes_schema=False):
        usual_pause_s = await_longest_pause_s(bank, time.time())
        build = start_index_build(trial)

        killed_at = time.time()
        trial.cluster.kill(*trial.cells_in(HOME))
        with that(f"writes go on without {HOME}"):
            pause_s = await_longest_pause_s(bank, killed_at)
            print(f"     the longest pause of writes to its rows: {pause_s:.1f} s ({usual_pause_s:.1f} s before the kill)")
        check_card(trial, card)

    with that("the outsider's index build finishes"):
        build.succeed()
        expect([row for row in trial.ask("check table parcels", OUTSIDER) if row[4]], [])
    with that("a GLOBAL table and its sequence take writes"):
        trial.ask("insert into rates (rate) values (3)", OUTSIDER)


def restore_without_home(trial: Trial, card: str) -> None:
    cluster, that, second = trial.cluster, trial.checks.that, int(time.time()) + 1
    with that("the backup log goes on"):
        await_restorable(cluster, DATABASE, second)
    trial.ask("drop backup schedule if exists often")

    with that(f"a restore without {HOME} has all rows and the same border"):
        restore = f"restore database {DATABASE} from location {LOCATION} as of system time {timestamp(second)}"
        Job(cluster, restore, f"new_db_name = '{RESTORED}'").succeed()
        trial.bank.check(cluster, RESTORED, second)
        expect(cluster.ask(READ_CARD, RESTORED, NEIGHBOUR), [(card,)])
        borders = trial.ask(f"show super regions from database {RESTORED}")
        expect([row[1:] for row in borders], [row[1:] for row in trial.ask(f"show super regions from database {DATABASE}")])


def run(trial: Trial) -> None:
    bank, that, card = trial.bank, trial.checks.that, marker()
    create_tables(trial, card)
    sites = start_backups(trial)
    with that(f"whatif promises that the bank survives {HOME}"):
        trial.await_placement()
        expect(trial.ask(f"select outcome from meridian_whatif('region={HOME}') where database = '{DATABASE}'"), [("goes on",)])
    check_card(trial, card)

    kill_home_under_load(trial, card)
    trial.check_bank()
    restore_without_home(trial, card)

    confined = [card, *(it for region in MEMBERS for it in bank.markers.get(region, ()))]
    with that("each backup site holds its own markers, and no others"):
        markers.check(sites, {SUPER_REGION: confined, OUTSIDER: bank.markers[OUTSIDER]})
    with that("markers are in the files of all members, and nowhere else"):
        for it in confined:
            trial.expect_stored_in(it, MEMBERS)

    trial.cluster.start()
    with that(f"{HOME} returns and gets its replicas, and the report is clean"):
        trial.await_placement()
        trial.await_verdict("clean")
