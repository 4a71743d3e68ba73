"""Short transactions at READ COMMITTED that use a row as a mutex. Only its lock keeps two of them from taking the same ticket number."""

from random import Random

from cluster import Client

from .history import Anomaly

# Ticket 0 of a queue is its mutex.
TICKETS_SCHEMA = "create table tickets (queue bigint, number int, holder bigint, primary key (queue, number, holder))"
CHECKED_TICKETS = 20
LOCKS = [
    "select from tickets where queue = %s and number = 0 and holder = 0 for update",
    "select from tickets where queue = %s and number = 0 for update",
]


def take_ticket(client: Client, queue: int, random: Random) -> None:
    client.execute("begin isolation level read committed")
    if random.random() < 0.5:
        client.execute("savepoint s")

    if client.execute(random.choice(LOCKS), [queue]).rowcount == 0:
        client.execute("insert into tickets values (%s, 0, 0) on conflict do nothing", [queue])
    else:
        newest = f"select number from tickets where queue = %s order by number desc limit {CHECKED_TICKETS}"
        numbers = [number for (number,) in client.execute(newest, [queue])]
        if len(set(numbers)) < len(numbers):
            raise Anomaly(f"two transactions have held one row lock: the newest tickets are {numbers}")
        client.execute("insert into tickets values (%s, %s, %s)", [queue, numbers[0] + 1, random.getrandbits(62)])
    client.execute("commit")
