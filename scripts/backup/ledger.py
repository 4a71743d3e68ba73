"""A large table beside the bank's, which is rewritten while a client changes it."""

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial

from cluster import Client

from .bank import DATABASE, REGIONS, TRANSFER_PAUSE_S, Bank

ROWS_PER_REGION = 10_000
BODY = "(select string_agg(md5(g || '/' || part), '') from generate_series(1, 8) part)"
# Of its rows in a bucket, at least: a digest has 16 bytes that do not pack.
STORED_BYTES = len(REGIONS) * ROWS_PER_REGION * 8 * 16


def ids_of(region: str) -> range:
    first = REGIONS.index(region) * ROWS_PER_REGION
    return range(first, first + ROWS_PER_REGION)


def change(bank: Bank, region: str, client: Client) -> None:
    changed, deleted = bank.random.sample(ids_of(region), 2)
    client.execute(f"update ledger set n = n + 1 where meridian_region = '{region}' and id = {changed}")
    client.execute(f"delete from ledger where meridian_region = '{region}' and id = {deleted} and id % 10 = 0")


@contextmanager
def filled(bank: Bank) -> Iterator[None]:
    columns = "id int, n int not null, body text, primary key (meridian_region, id)"
    bank.cluster.ask(f"create table if not exists ledger ({columns}) locality regional by row", DATABASE)
    for region in REGIONS:
        ids = ids_of(region)
        rows = f"select g, 0, {BODY} from generate_series({ids[0]}, {ids[-1]}) g"
        bank.cluster.ask(f"insert into ledger (id, n, body) {rows}", DATABASE, region)
    yield
    bank.cluster.ask("drop table if exists ledger", DATABASE)


@contextmanager
def changing(bank: Bank) -> Iterator[None]:
    """A client in each region updates and deletes rows."""
    stop = threading.Event()
    with ThreadPoolExecutor() as pool:
        clients = [pool.submit(bank.repeat, it, partial(change, bank, it), TRANSFER_PAUSE_S, stop) for it in REGIONS]
        try:
            yield
        finally:
            stop.set()
            for client in clients:
                client.result()
