"""What transactions cost three cells without limits, by the number of ranges that they spread over."""

import argparse
import time

import loads
from limited import LimitedCluster, running

RANGES = (1, 32, 256)
TABLES = ("accounts", "orders", "entries")
TENANTS = 1_000
ROWS_FOR_TENANT = 10
SHARDS = 16
# For ranges to get their leases, and for a cell to count those that are in use.
WARM_S = 4


def measure(cluster: LimitedCluster, script: str, seconds: int) -> tuple[float, str]:
    """The milliseconds of the cells' processors for a transaction, and a line for people."""
    with loads.clients(cluster, script) as clients:
        time.sleep(WARM_S)
        before_s, began = sum(cluster.cpu_s()), time.monotonic()
        rate = clients.rate(seconds)
        cost_ms = (sum(cluster.cpu_s()) - before_s) / (time.monotonic() - began) / rate * 1_000
        return cost_ms, f"{cost_ms:.2f} ms of the cells' processors, {rate:.0f} a second, {clients.failures()} failed"


def ranges(options: argparse.Namespace) -> bool:
    with running(3) as cluster:
        loads.fill(cluster, options.rows)
        one_ms = 0.0
        for count in RANGES:
            loads.cut_evenly(cluster, options.rows, count)
            cost_ms, text = measure(cluster, loads.on_random_row(loads.UPDATE, options.rows), options.seconds)
            one_ms = one_ms or cost_ms
            print(f"an update in {count:3} ranges: {text}; {cost_ms / one_ms:.2f} times the cost in one")
    return True


def make_tenants(cluster: LimitedCluster, schema: str, is_distributed: bool) -> str:
    """Returns a script whose transaction updates a row of one tenant in each table."""
    cluster.psql(f"create schema {schema}")
    for table in (f"{schema}.{name}" for name in TABLES):
        cluster.psql(f"create table {table} (tenant bigint, id bigint, v bigint not null, primary key (tenant, id))")
        if is_distributed:
            cluster.psql(f"select create_distributed_table('{table}', 'tenant', shard_count => {SHARDS})")
        rows = f"select i % {TENANTS}, i / {TENANTS}, 0 from generate_series(0, {TENANTS * ROWS_FOR_TENANT - 1}) i"
        cluster.psql(f"insert into {table} {rows}")

    draws = [f"\\set tenant random(0, {TENANTS - 1})", f"\\set id random(0, {ROWS_FOR_TENANT - 1})"]
    updates = [f"update {schema}.{name} set v = v + 1 where tenant = :tenant and id = :id;" for name in TABLES]
    return "\n".join([*draws, "begin;", *updates, "commit;", ""])


def tenant(options: argparse.Namespace) -> bool:
    with running(3) as cluster:
        plain_ms = 0.0
        for schema in ("plain", "distributed"):
            cost_ms, text = measure(cluster, make_tenants(cluster, schema, schema != "plain"), options.seconds)
            plain_ms = plain_ms or cost_ms
            print(f"a transaction of one tenant over {len(TABLES)} {schema} tables: {text}; {cost_ms / plain_ms:.2f} times")

            layout = f"select range_id, leaseholder from meridian_catalog.table_ranges where schema_name = '{schema}'"
            holders = {row[0]: row[1] for row in cluster.psql(layout)}
            print(f"  ranges: {len(holders)}; cells that lead them: {len(set(holders.values()) - {''})}")
    return True
