"""Statements over many rows, beside PostgreSQL alone, and what a load does to readers."""

import re
import subprocess
import time
from collections import defaultdict
from statistics import median

import short

MILLION = 1_000_000
COLUMNS = "(id int not null, a int, b int, note text)"
# Beside readers that use all cores the clean-up rests, so a short look would see only its beginning.
DIGEST_S = 120
AT_REST_S = 20
# Longer than a cell waits before it compacts the tables of a load, and than the rests of the eraser.
QUIET_S = 20
QUIET_WAIT_S = 300
SHAPES = {"primary key": [], "three indexes": ["a", "b"]}


def timed_s(action, *arguments):
    started = time.perf_counter()
    action(*arguments)
    return time.perf_counter() - started


def show(theirs, ours):
    print(f"\n{'':48} postgres_s meridian_s  times_as_long")
    for name in ours:
        their_s, our_s = median(theirs[name]), median(ours[name])
        print(f"{name:48} {their_s:10.3f} {our_s:10.3f} {our_s / their_s:14.1f}")


def load_pgbench(server, scale):
    run = subprocess.run(["pgbench", "-i", "-q", "-s", str(scale), server.urls[0]], stderr=subprocess.PIPE, text=True)
    if run.returncode:
        raise SystemExit(run.stderr)
    steps = {"pgbench -i: COPY": "generate", "pgbench -i: ADD PRIMARY KEY": "primary keys"}
    return {name: [float(re.search(rf"{step} ([0-9.]+) s", run.stderr)[1])] for name, step in steps.items()}


def million_rows():
    """Column a is in no order, so its index has to sort."""
    return "".join(f"{n}\t{n * 1103515245 % 2147483647}\t{n % 1000}\trow number {n}\n" for n in range(MILLION)).encode()


def copy(client, table, rows):
    with client.cursor().copy(f"copy {table} from stdin") as stream:
        stream.write(rows)


def one_round(client, rows, times):
    client.execute(f"create table loaded {COLUMNS}")
    times["COPY of a million rows"].append(timed_s(copy, client, "loaded", rows))
    times["ADD PRIMARY KEY"].append(timed_s(client.execute, "alter table loaded add primary key (id)"))
    times["CREATE INDEX"].append(timed_s(client.execute, "create index on loaded (a)"))

    statements = {
        "INSERT ... SELECT": "insert into changed select * from loaded where id < 100000",
        "UPDATE": "update changed set b = b + 1",
        "DELETE": "delete from changed",
    }
    for shape, columns in SHAPES.items():
        client.execute("create table changed (id int primary key, a int, b int, note text)")
        for column in columns:
            client.execute(f"create index on changed ({column})")
        for name, statement in statements.items():
            times[f"{name} of 100,000 rows, {shape}"].append(timed_s(client.execute, statement))
        client.execute("drop table changed")
    client.execute("drop table loaded")


def compare(options, servers):
    rows, theirs, ours = million_rows(), defaultdict(list), defaultdict(list)
    for _ in range(options.rounds):
        for server, times in (servers.postgres, theirs), (servers.meridian, ours):
            with server.connect() as client:
                one_round(client, rows, times)
            servers.await_rest()
    show(theirs, ours)


def digest(options, servers):
    """Point reads of 8 clients in the turns that follow a load at once, and at rest. The machine's speed drifts, so that is before and after."""

    def turns_for(seconds):
        tallies, end = [], time.monotonic() + seconds
        while time.monotonic() < end:
            tallies.append(short.Tally())
            short.drive(options, servers.meridian, "read", [3, 3, 2], tallies[-1])
        return tallies

    def p99_ms(tallies):
        return short.Tally(times_us=[took for tally in tallies for took in tally.times_us]).percentile_ms(99)

    rows = million_rows()
    short.warm_up(options, [servers.meridian])
    before = turns_for(AT_REST_S)

    with servers.meridian.connect() as client:
        client.execute(f"create table digested {COLUMNS}")
        copy(client, "digested", rows * 3)
    during = turns_for(DIGEST_S)

    cpu_s = servers.meridian.cpu_s()
    servers.meridian.await_rest(QUIET_WAIT_S, QUIET_S)
    left_s = servers.meridian.cpu_s() - cpu_s
    after = turns_for(AT_REST_S)

    at_rest = median(tally.percentile_ms(99) for tally in before + after)
    print(f"\np99 of point reads at rest: {at_rest:.3f} ms in the median turn, {p99_ms(before):.3f} before and {p99_ms(after):.3f} after")
    print(f"times that in the {DIGEST_S} s after a COPY of three million rows: {p99_ms(during) / at_rest:.2f}")
    print("turn by turn:", *(f"{tally.percentile_ms(99) / at_rest:.1f}" for tally in during))
    print(f"work left after those turns: {left_s:.1f} s of processor time")

    # A stall holds up only one read of each client, which no percentile shows.
    print(f"the slowest read after the COPY: {max(max(tally.times_us) for tally in during) / 1000:.0f} ms")
