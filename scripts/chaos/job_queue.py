"""A job queue at READ COMMITTED. Its rows are locked above a join and a sort, and then changed by their `ctid`."""

from random import Random

from cluster import Client

from .history import Anomaly

JOB_QUEUE_SCHEMA = "create table jobs (queue bigint, id bigint, account int, runs int, primary key (queue, id))"
NEXT_JOB = """select j.ctid::text from jobs j join accounts a on a.id = j.account
    where j.queue = %s and j.runs = 0 order by a.number, j.id limit 1 for update of j"""


def run_job(client: Client, queue: int, random: Random) -> None:
    add = "insert into jobs values (%s, %s, %s, 0) on conflict do nothing"
    client.execute(add, [queue, random.getrandbits(62), random.randrange(10)])

    client.execute("begin isolation level read committed")
    places = client.execute(NEXT_JOB + random.choice(["", " skip locked"]), [queue]).fetchall()
    finish = "update jobs set runs = runs + 1 where ctid = %s::tid returning runs"
    runs = [client.execute(finish, place).fetchall() for place in places]
    # A failover may lose the lock, but then the commit fails.
    client.execute("commit")
    if any(own != [(1,)] for own in runs):
        raise Anomaly(f"a locked job has changed: its counts of runs are {runs}")
