"""Reshards. Each statement is a transaction by itself, so that all other transactions meet each stage at which one rests.

Only one is open at a time, and nothing else changes the schema meanwhile. All statements may be repeated after a fault.
"""

from .draw import Draw, Features, need
from .model import Reshard, Table
from .script import ours
from .tables import MODULES, SHARD_MODULES, has_caseless_column

# Each gives the statements that begin one, or move the open one on.
beginning: Features[[Table], list[str]] = Features()
move: Features[[Reshard], list[str]] = Features()


def key_statement(table: Table, module: str) -> str:
    return f"alter table {table.name} " + (f"set shard by {module}(id)" if module else "drop shard by")


def begin(draw: Draw, reshard: Reshard, resting: str) -> list[str]:
    """`resting` has a place for the stage before which it rests."""
    if draw.chance(0.2):
        return complete_reshard(draw, reshard)
    draw.schema.reshard = reshard
    return [ours(resting.format(draw.one(["switch", "complete"])))]


def begin_with_module(draw: Draw, table: Table, module: str) -> list[str]:
    forward = key_statement(table, module)
    return begin(
        draw, Reshard(table.name, module, forward, key_statement(table, table.shard_module)), forward + " rest before {}"
    )


@beginning(3)
def set_shard_by(draw: Draw, table: Table) -> list[str]:
    """The tables that are interleaved in it go along."""
    key = table.primary_key
    need(key and key.check == "immediate" and "id" in key.columns and not has_caseless_column(table, key.columns))
    need(not table.partitions and (table.shard_module or not table.is_distributed))
    module = draw.one(name for name in SHARD_MODULES if name != table.shard_module)
    create = ours(f"create policy module if not exists {module} from builtin {MODULES[module]}")
    return [create, *begin_with_module(draw, table, module)]


@beginning(2)
def drop_shard_by(draw: Draw, table: Table) -> list[str]:
    need(table.shard_module)
    return begin_with_module(draw, table, "")


@beginning(3)
def alter_distributed_table(draw: Draw, table: Table) -> list[str]:
    """Its group goes along, and no table has had this number of shards."""
    need(table.is_of_citus)
    draw.schema.last_shard_count += 1
    call = f"select alter_distributed_table('{table.name}', shard_count => {draw.schema.last_shard_count}"
    return begin(draw, Reshard(table.name, "", call + ")", back=""), call + ", rest_before => '{}')")


@beginning(2)
def replace_shard_module(draw: Draw, table: Table) -> list[str]:
    """All tables that use it go along."""
    need(table.shard_module)
    setting = {
        "by_hash": f"bytes = {draw.random.randint(2, 8)}",
        "by_bucket": f"buckets = {draw.random.randint(2, 20)}",
        "by_tenant": f"'{draw.number(table)}' = '{table.next_id + 1}'",
    }[table.shard_module]
    return [ours(f"alter policy module {table.shard_module} replace from builtin {MODULES[table.shard_module]} with ({setting})")]


@move(3)
def steer_reshard(draw: Draw, reshard: Reshard) -> list[str]:
    return [ours(f"alter table {reshard.table} reshard {draw.one(['verify', 'switch', 'switch', 'reverse', 'reverse'])}")]


@move(2)
def complete_reshard(draw: Draw, reshard: Reshard) -> list[str]:
    table, draw.schema.reshard = draw.schema.table(reshard.table), None
    table.shard_module, table.is_distributed = reshard.module, bool(reshard.module) or table.is_of_citus
    return [ours(reshard.forward)]


@move(1)
def cancel_reshard(draw: Draw, reshard: Reshard) -> list[str]:
    need(reshard.back)
    draw.schema.reshard = None
    return [ours(reshard.back)]
