"""The rows that the benchmark backs up, and their load."""

import random
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import psycopg

from cluster import Client, is_transient

TABLES = [f"t{number}" for number in range(4)]
ROW_BYTES = 500
# A COPY of this size commits in one command, and leaves no intents to clean up.
ROWS_PER_COPY = 14_000
ATTEMPTS = 5
LOADERS = 2
# Half of a row's text is random, so that it packs about as a shop's data does.
RANDOM_CHARS = 230
FILLER = " lorem ipsum" * 20


def rows_per_table(megabytes: int) -> int:
    return megabytes * 10**6 // ROW_BYTES // len(TABLES)


def lines(ids: range) -> bytes:
    digits = random.randbytes(len(ids) * RANDOM_CHARS // 2).hex()
    bodies = (digits[start : start + RANDOM_CHARS] for start in range(0, len(digits), RANDOM_CHARS))
    return "".join(
        f"{key}\t{key * 7919 % 100_000}\t2026-01-01 00:00:00.{key % 10**6:06}+00\t{body}{FILLER}\n"
        for key, body in zip(ids, bodies)
    ).encode()


def copy(client: Client, table: str, data: bytes) -> None:
    for attempt in range(1, ATTEMPTS + 1):
        try:
            with client.cursor() as cursor, cursor.copy(f"copy {table} from stdin") as sink:
                sink.write(data)
            return
        except psycopg.Error as error:
            if not is_transient(error) or attempt == ATTEMPTS:
                raise


def fill(url: str, rows: int, table: str) -> None:
    with psycopg.connect(url, autocommit=True, prepare_threshold=None) as client:
        for first in range(1, rows + 1, ROWS_PER_COPY):
            copy(client, table, lines(range(first, min(first + ROWS_PER_COPY, rows + 1))))


def load(url: str, rows: int) -> None:
    """Makes the tables in an empty database, with so many rows in each."""
    with psycopg.connect(url, autocommit=True, prepare_threshold=None) as client:
        for table in TABLES:
            client.execute(f"create table {table} (id int8 primary key, customer int, changed timestamptz, body text)")
        with ThreadPoolExecutor(LOADERS) as pool:
            list(pool.map(partial(fill, url, rows), TABLES))
        for table in TABLES:
            client.execute(f"create index on {table} (customer)")
