"""Checks which executor runs everyday queries, and that large or failing ones fall back to DataFusion."""

import psycopg

from cluster import Client, Cluster, Failure

# The rows that a query may read in the session's task. With 0, DataFusion runs it.
BOUND = "meridian_test.operator_rows"
ROUTING_CELL = 1
# New statistics replace a plan, and the new plan has not yet learned that it is large. So only the test may analyse tables.
CELL_ARGUMENTS = "--auto-analyze off"

SCHEMA = """
create table users (id int primary key, name text);
create table orders (id bigint primary key, user_id int, day int, total numeric);
create index on orders (user_id);
create index on orders (day);
create table parts (id int primary key) partition by range (id);
create table low partition of parts for values from (0) to (200);
create table high partition of parts for values from (200) to (400);
insert into users select g, 'n' || g from generate_series(1, 500) g;
insert into orders select g, g % 400 + 1, g / 7, g % 13 from generate_series(1, 2100) g;
insert into parts select generate_series(0, 399);
create function spent(who int) returns numeric language plpgsql as
  $$ begin return (select sum(total) from orders where user_id = who); end $$;
analyze users, orders
"""

JOINED = "orders o join users u on u.id = o.user_id"
SMALL = [
    f"select o.id, u.name from {JOINED} where o.id = $1",
    f"select o.id, u.name from {JOINED} where u.id = $1 order by o.total desc, o.id limit 3 offset 1",
    f"select count(*) from {JOINED} where u.id = $1",
    f"select o.id, u.name from {JOINED} order by o.id desc limit 20 offset $1",
    f"select o.id, u.name from {JOINED} where o.day > $1 order by o.day, o.total, o.id limit 20",
    f"select count(*) from (select o.id from {JOINED} where o.day = $1) page",
    "select u.id, count(o.id) from users u left join orders o on o.user_id = u.id where u.id in ($1, 450) group by 1 order by 1",
    "select id from users u where id in ($1, 450) and exists (select from orders where user_id = u.id)",
    "select id from users u where id in ($1, 450) and not exists (select from orders where user_id = u.id and total < u.id)",
    "select avg(total), array_agg(distinct total), count(*) filter (where day > 99) from orders where user_id = $1",
    "select count(day) from orders where day between $1 and $1 + 2 or day between 50 and 52",
    "select distinct total from orders where id between $1 and $1 + 99 order by 1",
    "select day, count(*) from orders where day > $1 group by 1 order by 1 limit 5",
    "select count(*) from parts where id between 190 and 200 + $1",
    "select spent($1)",
]
# In turn: too many rows to aggregate here, to filter here, in all partitions together, and to sort; too many bytes; too many pairs.
LARGE = [
    "select count(*) from users where id > $1",
    "select name from users where id > $1 and name like '%77' order by 1",
    "select count(*) from parts where id % 100 = $1",
    "select total from orders where id > $1 order by 1",
    "select length(max(repeat(name, 100000))) from users where id <= $1",
    "select count(*) from users a, users b where a.id < 150 + $1 and b.id < 150 and a.name < b.name",
]


class Executors:
    """A session at `ROUTING_CELL` of a cluster that nobody else uses."""

    def __init__(self, cluster: Cluster, client: Client) -> None:
        self.cluster, self.client = cluster, client

    def queries_of(self, road: str) -> int:
        wanted = {"kind": "select", "road": road}
        return self.cluster.counter(
            "meridian_sql_statements_total", where=lambda labels: wanted.items() <= labels.items(), cells=[ROUTING_CELL]
        )

    def check_query(self, query: str, lowered: int) -> None:
        """Runs a query three times. DataFusion must run it `lowered` times, and give the same rows by itself."""
        self.client.execute(f"deallocate all; set {BOUND} = 0; prepare p (int) as {query}")
        expected = self.client.execute("execute p (7)").fetchall()
        self.client.execute(f"reset {BOUND}")

        before = self.queries_of("datafusion")
        begun_before = self.queries_of("compiled") if lowered else 0
        for _ in range(3):
            if (rows := self.client.execute("execute p (7)").fetchall()) != expected:
                raise Failure(f"the executors disagree\n{query}\n{rows} instead of {expected}")
        if (count := self.queries_of("datafusion") - before) != lowered:
            raise Failure(f"the wrong executor has run a query\n{query}\nDataFusion {count} times instead of {lowered}")
        if lowered and self.queries_of("compiled") - begun_before > 1:
            raise Failure(f"a plan has not remembered that it is large\n{query}")

    def check_error(self, statements: str, sqlstate: str | None) -> None:
        found = None
        try:
            self.client.execute(statements)
        except psycopg.Error as error:
            found = error.sqlstate or "no answer"
        if found != sqlstate:
            raise Failure(f"another outcome\n{statements}\n{found} instead of {sqlstate}")

    def check(self) -> None:
        self.client.execute(SCHEMA)
        for query in SMALL:
            self.check_query(query, lowered=0)
        for query in LARGE:
            self.check_query(query, lowered=3)

        failing = "select 1 / (id - 3) from (select id from users where id < 5 order by name offset 0) sorted limit"
        self.check_error(f"{failing} 2", None)
        self.check_error(f"{failing} 3", "22012")

        # Few rows that would take minutes.
        slow = "length(md5(repeat(a.name || b.name, 1000000))) = 0"
        before = self.queries_of("datafusion")
        self.check_error(
            f"set local statement_timeout = 100; select from users a, users b where a.id < 99 and b.id < 99 and {slow}", "57014"
        )
        if self.queries_of("datafusion") != before:
            raise Failure("a cancelled query has gone on in DataFusion")
