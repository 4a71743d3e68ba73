"""Everyday transactions on equal terms: PostgreSQL and Meridian at the same isolation level, with the processor time of each.

Meridian runs twice, through a router of its own and at the leaseholder. Each schema has a database of its own, and so its own range.
"""

from argparse import Namespace
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass
from functools import partial
from typing import Protocol, Self

import oltp

from cluster import connect

ORM_USERS_PER_SCALE = 1_000
ORM_ORDERS_PER_USER = 10
ORM_PRODUCTS = 1_000
TRIES_MAX = 10

ORM_SCHEMA = [
    "create table users (id int primary key, email text not null unique, name text, orders int not null default 0)",
    "create table products (id int primary key, name text, price int)",
    """create table orders (id bigserial primary key, user_id int not null references users,
        product_id int not null references products, quantity int not null default 1, created_at timestamptz default now())""",
    "create index on orders (user_id)",
    "create index on orders (product_id)",
    f"insert into products select n, 'product ' || n, n from generate_series(1, {ORM_PRODUCTS}) n",
]
ORM_USER = f"\\set user random(1, {ORM_USERS_PER_SCALE} * :scale)\n"
ORM_LIST = f"""{ORM_USER}select * from users where id = :user limit 1;
    select count(*) from orders where user_id = :user;
    select o.*, p.name, p.price from orders o join products p on p.id = o.product_id
        where o.user_id = :user order by o.created_at desc, o.id desc limit 5;"""
ORM_SHOW = f"""\\set order random(1, {ORM_USERS_PER_SCALE * ORM_ORDERS_PER_USER} * :scale)
    select * from orders o join users u on u.id = o.user_id join products p on p.id = o.product_id where o.id = :order;"""
ORM_CREATE = f"""{ORM_USER}\\set product random(1, {ORM_PRODUCTS})
    begin;
    select * from users where id = :user limit 1;
    savepoint nested;
    insert into orders (user_id, product_id) values (:user, :product) returning id;
    update users set orders = orders + 1 where id = :user;
    release savepoint nested;
    select count(*) from orders where user_id = :user;
    commit;"""
ORM_EDIT = f"""{ORM_USER}begin;
    select id from orders where user_id = :user order by id desc limit 1 for update \\gset
    update orders set quantity = quantity + 1 where id = :id;
    commit;"""
# The requests of a web application, and their weights.
ORM_MIX = {ORM_LIST: 4, ORM_SHOW: 2, ORM_CREATE: 3, ORM_EDIT: 1}

ACCOUNT = "\\set aid random(1, 100000 * :scale)\n"
READ = f"{ACCOUNT}select abalance from pgbench_accounts where aid = :aid;"
UPDATE = f"{ACCOUNT}update pgbench_accounts set abalance = abalance + 1 where aid = :aid;"
HOT_UPDATE = "update pgbench_branches set bbalance = bbalance + 1 where bid = 1;"

TPCB_FUNCTION = """create function tpcb(account int, teller int, branch int, amount int) returns int language plpgsql as $$
    declare balance int;
    begin
        update pgbench_accounts set abalance = abalance + amount where aid = account returning abalance into balance;
        update pgbench_tellers set tbalance = tbalance + amount where tid = teller;
        update pgbench_branches set bbalance = bbalance + amount where bid = branch;
        insert into pgbench_history (tid, bid, aid, delta, mtime) values (teller, branch, account, amount, now());
        return balance;
    end $$"""
TPCB_CALL = f"{ACCOUNT}\\set tid random(1, 10 * :scale)\n\\set bid random(1, :scale)\nselect tpcb(:aid, :tid, :bid, 1);"

DOCUMENTS = 10_000
TRIGGER_SCHEMA = [
    "create table documents (id int primary key, version int, updated_at timestamptz)",
    "create table audit (id bigserial primary key, document int, version int)",
    f"insert into documents select n, 0, now() from generate_series(1, {DOCUMENTS}) n",
    "create function touch() returns trigger language plpgsql as 'begin new.updated_at := now(); return new; end'",
    """create function audit() returns trigger language plpgsql as
        'begin insert into audit (document, version) values (new.id, new.version); return null; end'""",
    "create trigger touch before update on documents for each row execute function touch()",
    "create trigger audit after update on documents for each row execute function audit()",
]
TRIGGERED_UPDATE = f"\\set id random(1, {DOCUMENTS})\nupdate documents set version = version + 1 where id = :id;"


class Server(oltp.Server, Protocol):
    def in_database(self, name: str) -> Self: ...


class Servers(Protocol):
    postgres: Server
    quorum: Server

    def own_router(self) -> AbstractContextManager[Server]: ...
    def at_leaseholder(self, database: str) -> AbstractContextManager[Server]: ...


def execute(server: oltp.Server, *statements: str) -> None:
    with connect(server.urls[0]) as client:
        for statement in statements:
            client.execute(statement)


def load_pgbench(options: Namespace, server: oltp.Server) -> None:
    """Adds the primary keys before the rows, which spares Meridian a rewrite of the tables."""
    oltp.outputs(server, [["pgbench", "-i", "-q", "-I", "tpgv", "-s", str(options.scale), server.urls[0]]])
    execute(server, TPCB_FUNCTION)


def load_orm(options: Namespace, server: oltp.Server) -> None:
    last_user = options.scale * ORM_USERS_PER_SCALE
    users = f"insert into users select n, n || '@example.com', 'user ' || n from generate_series(1, {last_user}) n"
    orders = [
        f"insert into orders (user_id, product_id) select id, (id + 97 * {order}) % {ORM_PRODUCTS} + 1 from users"
        for order in range(ORM_ORDERS_PER_USER)
    ]
    execute(server, *ORM_SCHEMA, users, *orders)


# The loader of each database.
LOADERS: dict[str, Callable[[Namespace, oltp.Server], object]] = {
    "pgbench": load_pgbench,
    "orm": load_orm,
    "triggers": lambda _, server: execute(server, *TRIGGER_SCHEMA),
    "sysbench": oltp.load_sysbench,
    "tpcc": lambda options, server: oltp.run_tpcc(options, server, "--seconds 0 --no-check"),
}

Drive = Callable[[Namespace, oltp.Server], oltp.Turn]


def pgbench(weights: Mapping[str, int], protocol: str = "prepared") -> Drive:
    """Runs these scripts, or pgbench's own TPC-B if there are none."""

    def drive(options: Namespace, server: oltp.Server) -> oltp.Turn:
        command = ["pgbench", "-n", "-M", protocol, f"--max-tries={TRIES_MAX}", f"--define=scale={options.scale}"]
        command += [f"--client={oltp.clients(options)}", "--jobs=3", f"--time={oltp.turn_seconds(options)}"]
        for number, (script, weight) in enumerate(weights.items()):
            file = options.work / f"everyday{number}.sql"
            file.write_text(script)
            command.append(f"--file={file}@{weight}")

        printed = oltp.outputs(server, [[*command, server.urls[0]]])
        transactions = oltp.total(r"^number of transactions actually processed: (\d+)", printed)
        retries = oltp.total(r"^total number of retries: (\d+)", printed)
        return oltp.Turn(int(transactions), oltp.total(r"^tps = ([\d.]+)", printed), int(retries))

    return drive


def sysbench(test: str) -> Drive:
    return lambda options, server: oltp.sysbench_turn(options, test, server)


def tpcc(level: str) -> Drive:
    return lambda options, server: oltp.tpcc_turn(options, f"--isolation {level}", server)


@dataclass(frozen=True)
class Workload:
    database: str
    drive: Drive
    # The peer is PostgreSQL without standbys, not the quorum.
    is_peer_alone: bool = False


WORKLOADS = {
    "read": Workload("pgbench", pgbench({READ: 1}), is_peer_alone=True),
    "update": Workload("pgbench", pgbench({UPDATE: 1})),
    "tpcb": Workload("pgbench", pgbench({})),
    "function": Workload("pgbench", pgbench({TPCB_CALL: 1})),
    "hot-row": Workload("pgbench", pgbench({HOT_UPDATE: 1})),
    "triggers": Workload("triggers", pgbench({TRIGGERED_UPDATE: 1})),
    "orm": Workload("orm", pgbench(ORM_MIX)),
    "orm-text": Workload("orm", pgbench(ORM_MIX, "simple")),
    "sysbench-points": Workload("sysbench", sysbench("select_random_points")),
    "sysbench-ranges": Workload("sysbench", sysbench("select_random_ranges")),
    "sysbench-read-only": Workload("sysbench", sysbench("oltp_read_only")),
    "sysbench-read-write": Workload("sysbench", sysbench("oltp_read_write")),
    "tpcc": Workload("tpcc", tpcc("read-committed")),
    "tpcc-serializable": Workload("tpcc", tpcc("serializable")),
}


def loaded(options: Namespace, server: Server, database: str) -> Server:
    """Returns the server in that database, which the first call creates with READ COMMITTED as its default level."""
    inside = server.in_database(database)
    with connect(server.urls[0]) as client:
        if client.execute("select 1 from pg_database where datname = %s", [database]).fetchall():
            return inside
        client.execute(f"create database {database}")
        client.execute(f"alter database {database} set default_transaction_isolation = 'read committed'")

    LOADERS[database](options, inside)
    with connect(inside.urls[0]) as client:
        client.execute("analyze")
        if client.execute("show transaction_isolation").fetchall() != [("read committed",)]:
            raise SystemExit(f"{server.name} does not run at READ COMMITTED: unset PGOPTIONS")
    inside.await_rest()
    return inside


def compare(options: Namespace, servers: Servers) -> None:
    with servers.own_router() as router:
        contenders = {}
        for name in options.workloads:
            peer = servers.postgres if WORKLOADS[name].is_peer_alone else servers.quorum
            contenders[name] = [loaded(options, server, WORKLOADS[name].database) for server in (peer, router)]

        print(f"\n{oltp.HEADING}")
        for name, both in contenders.items():
            drive = partial(WORKLOADS[name].drive, options)
            # A first turn fills the caches, and wakes the range so that it has a leaseholder.
            for server in both:
                drive(server)
            with servers.at_leaseholder(WORKLOADS[name].database) as leaseholder:
                oltp.compare(options, [*both, leaseholder], name, drive)
