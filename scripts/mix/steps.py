"""Checks how much work a statement does beside its answer: which rows it locks, and how often it runs a subquery.

A rival session asks for each row with NOWAIT while the statement's transaction is open. Each statement has ids of its own, because
Meridian releases some locks just after their transaction has ended.
"""

from .draw import Draw
from .script import RIVAL, Unit
from .sessions import atomic, session

LOCKING_STATEMENTS = 6
COUNTED_STATEMENTS = 4
ROWS = 20

DEFINITIONS = [
    "create table {s}.owner (id int primary key, is_active bool)",
    "insert into {s}.owner select n, n % 2 = 0 from generate_series(0, 3) n",
    "create table {s}.job (id int primary key, owner int, rank int, cost bigint)",
    f"insert into {{s}}.job select n, n % 5, n * 37 % 1000 from generate_series(0, {LOCKING_STATEMENTS * ROWS - 1}) n",
    "create table {s}.calls (id int)",
    "create function {s}.call() returns bigint language sql as 'insert into {s}.calls values (1) returning 1'",
    (
        "create function {s}.is_locked(wanted int) returns bool language plpgsql as $$ begin"
        " perform from {s}.job where id = wanted for update nowait; return false;"
        " exception when lock_not_available then return true; end $$"
    ),
]

# Conditions on the job `j` that discard some rows, each after the joins that it needs.
CONDITIONS = [
    ("", "j.owner < 3"),
    ("", "exists (select from {s}.owner o where o.id = j.owner and o.is_active)"),
    ("", "not exists (select from {s}.owner o where o.id = j.owner)"),
    ("", "j.owner in (select id from {s}.owner where is_active)"),
    ("", "j.rank > (select 200 * count(*) from {s}.owner o where o.id <= j.owner)"),
    ("{s}.owner o", "o.id = j.owner and o.is_active"),
    ("{s}.owner o", "o.id > j.owner + 2"),
]

# {rows} is a condition that holds for no row, or for some.
COUNTED = [
    "update {s}.job set cost = {subquery} where {rows}",
    "update {s}.job set cost = 0 where {rows} returning {subquery}",
    "select id, {subquery} from {s}.job where {rows}",
    "select sum(case when {rows} then {subquery} end) from {s}.job",
    "insert into {s}.job select id from {s}.job where {rows} on conflict (id) do update set cost = {subquery}",
]
SUBQUERIES = ["(select {s}.call())", "(select max({s}.call()) from {s}.owner)", "(select (select {s}.call()))"]


def locking_statement(draw: Draw, ids: range) -> str:
    other, condition = draw.one(CONDITIONS)
    where = f"where j.id between {ids[0]} and {ids[-1]} and {condition}"
    limit = draw.one(["", " limit 1", " limit 3", " limit 2 offset 2"])
    order = draw.one(["j.id", "j.id desc", "j.rank"])
    lock = f"for {draw.one(['update', 'no key update', 'share'])} of j{draw.one(['', ' nowait', ' skip locked'])}"
    query = f"select j.id from {{s}}.job j {other and ', '}{other} {where} order by {order}{limit} {lock}"
    return draw.one(
        [
            query,
            query,
            f"update {{s}}.job set cost = 1 where id in ({query})",
            f"update {{s}}.job j set cost = 1 {other and 'from '}{other} {where}",
            f"delete from {{s}}.job j {other and 'using '}{other} {where}",
        ]
    )


def probed(draw: Draw, ids: range) -> Unit:
    probe = f"{RIVAL} select n from generate_series({ids[0]}, {ids[-1]}) n where {{s}}.is_locked(n)"
    return [*session(draw), "begin", locking_statement(draw, ids), probe, "rollback"]


def counted(draw: Draw) -> Unit:
    statement = draw.one(COUNTED).replace("{subquery}", draw.one(SUBQUERIES))
    statement = statement.replace("{rows}", draw.one(["id < 0", "id = -1", "rank < 0", "id < 3"]))
    return [*session(draw), "begin", statement, "select count(*) from {s}.calls", "rollback"]


def locks_and_calls(draw: Draw) -> list[Unit]:
    schema = draw.name("n")
    units = [
        atomic(["create schema {s}", *DEFINITIONS]),
        *(probed(draw, range(at * ROWS, (at + 1) * ROWS)) for at in range(LOCKING_STATEMENTS)),
        *(counted(draw) for _ in range(COUNTED_STATEMENTS)),
        ["drop schema {s} cascade"],
    ]
    return [[line.replace("{s}", schema) for line in unit] for unit in units]
