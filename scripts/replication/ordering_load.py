"""A schema whose changes depend on their order, and random statements for it. Keys and values are few, so that they collide."""

from collections.abc import Callable
from random import Random

KEYS = 8
# A parent has at most one child in each table, because SQL leaves the order of a cascade's rows open.
SCHEMA = """
create table accounts (id int primary key, code int unique, n int not null default 0);
create table cards (id int primary key, account int unique references accounts on update cascade on delete cascade, n int);
create table pins (card int primary key references cards on update cascade on delete cascade, n int);
create table notes (id int primary key, account int unique references accounts on update cascade on delete set null);
create table bookings (id int primary key, during int4range, exclude using gist (during with &&));
create table seats (id int primary key, place int);
create table parts (id int primary key, n int) partition by range (id);
create table low partition of parts for values from (minvalue) to (5);
create table high partition of parts default;
create table tallies (a int, b int);
alter table tallies replica identity full;
create table outbox (id int primary key, topic text);
create table totals (id int primary key, n int);
create table audit (what text, id int);

create function log() returns trigger language plpgsql as $$ begin
    insert into audit values (tg_name || ' ' || tg_op, case when tg_op = 'DELETE' then old.id else new.id end);
    return coalesce(new, old);
end $$;
create function count_up() returns trigger language plpgsql as $$ begin
    insert into totals values (1, 1) on conflict (id) do update set n = totals.n + 1;
    return null;
end $$;
create function announce() returns trigger language plpgsql as $$ begin
    insert into outbox values (-1, 'booking ' || new.id);
    delete from outbox where id = -1;
    return null;
end $$;
create trigger early before insert or update or delete on seats for each row execute function log();
create trigger "Ahead" after delete on accounts for each row execute function log();
create trigger late after insert or update or delete on accounts for each row execute function log();
create trigger late after update or delete on cards for each row execute function log();
create constraint trigger at_commit after update on notes deferrable initially deferred for each row execute function log();
create trigger counts after insert or delete on parts for each statement execute function count_up();
create trigger announces after update on bookings for each row execute function announce()
"""
ROWS = """
insert into accounts select i, i from generate_series(1, 5) i;
insert into cards select i, i, 0 from generate_series(1, 3) i;
insert into pins values (1, 0), (2, 0);
insert into notes values (1, 1), (2, 4);
insert into bookings select i, int4range(i, i + 1) from generate_series(1, 4) i;
insert into seats select i, i from generate_series(1, 5) i;
insert into parts values (2, 0), (4, 0), (6, 0)
"""
TABLES = ("accounts", "cards", "pins", "notes", "bookings", "seats", "parts", "tallies", "outbox", "totals", "audit")
SPLIT_TABLES = ("accounts", "cards", "bookings", "seats")
# No statement gives a place to two seats, although the schema does not say so.
FREE_PLACE = "not exists (select from seats where place = {c})"

# Each statement writes its rows in an order that SQL defines. The letters stand for random numbers.
ORDERED = (
    "insert into accounts (id, code) values ({a}, {b})",
    "insert into accounts (id, code) values ({a}, null), ({b}, {c})",
    "insert into accounts (id, code) values ({a}, {b}) on conflict (id) do update set code = excluded.code, n = accounts.n + 1",
    "insert into accounts (id, code) values ({a}, {b}) on conflict do nothing",
    "update accounts set n = n + 1 where id = {a}",
    "update accounts set n = n where id = {a}",
    "update accounts set code = {b} where id = {a}",
    "update accounts set code = null where code = {a}",
    "update accounts set id = {b} where id = {a}",
    "delete from accounts where id = {a}",
    "insert into cards select {a}, id, 0 from accounts where id = {b}",
    "insert into cards select {a}, id, 0 from accounts where id not in (select account from cards) order by id limit 1",
    "update cards set id = {b} where id = {a}",
    "insert into pins select id, {a} from cards order by id desc on conflict (card) do update set n = excluded.n",
    "insert into notes select {a}, id from accounts where id = {b} on conflict (id) do update set account = excluded.account",
    "insert into bookings values ({a}, int4range({b}, {b} + 1))",
    "update bookings set during = int4range({b}, {b} + 1) where id = {a}",
    """do $$ declare b bookings; begin for b in select * from bookings order by lower(during) desc loop
        update bookings set during = int4range(lower(during) + 1, upper(during) + 1) where id = b.id; end loop; end $$""",
    "delete from bookings where id = {a}",
    f"insert into seats select {{a}}, {{c}} where {FREE_PLACE} on conflict (id) do update set place = excluded.place",
    f"update seats set place = {{c}} where id = {{a}} and {FREE_PLACE}",
    """do $$ declare p int := (select place from seats where id = {a}); begin
        update seats set place = null where id = {a}; update seats set place = p where id = {b}; end $$""",
    "delete from seats where place = {a}",
    "insert into parts values ({a}, 0), ({b}, 0), ({c}, 0) on conflict do nothing",
    "update parts set id = {b} where id = {a}",
    "update parts set n = {b} where id = {a}",
    "delete from parts where id = {a}",
    """merge into parts p using (values ({a})) v (id) on p.id = v.id when matched and n > 4 then delete
        when matched then update set n = n + 3 when not matched then insert values (v.id, {b})""",
    "insert into tallies values ({a}, {b}), ({c}, null), ({a}, {b})",
    "delete from tallies where a = {a} and b is null",
    "update tallies set a = {b} where a = {a} and b is null",
    "insert into outbox values ({a}, 'event {b}')",
    "delete from outbox where id = {a}",
    "do $$ begin insert into outbox values (0, 'event {a}'); delete from outbox where id = 0; end $$",
    """do $$ begin update accounts set n = {c} where id = {a}; insert into outbox values ({b}, 'once');
        exception when unique_violation then insert into audit values ('caught', {b}); end $$""",
)
TRUNCATIONS = ("truncate outbox", "truncate tallies, parts", "truncate low", "truncate pins, cards", "truncate accounts cascade")
# These write several rows in an open order. If the source accepts one, a subscriber must be able to apply it.
UNORDERED = (
    "update accounts set n = n + 1",
    "update accounts set code = code % 8 + 1",
    "update accounts set code = {a} + {b} - code where code in ({a}, {b})",
    "update accounts set id = id + 1 where id >= {a}",
    "update accounts set id = id - 1 where id > {a}",
    "delete from accounts where id > {a} + 4",
    "update bookings set during = int4range(lower(during) + 1, upper(during) + 1)",
    "update bookings set during = int4range(lower(during) - 1, upper(during) - 1)",
    "update parts set id = 9 - id",
    "with gone as (delete from accounts where id = {a} returning code) insert into accounts select {b}, code from gone",
    "update tallies set b = a where a < {a}",
    "delete from tallies where a > {a}",
)


def statements(random: Random, forms: tuple[str, ...]) -> Callable[[], str]:
    """Returns a source of statements of these forms, with a TRUNCATE now and then."""

    def draw() -> str:
        form = random.choice(TRUNCATIONS if random.random() < 0.015 else forms)
        return " ".join(form.format(**{letter: random.randint(1, KEYS) for letter in "abc"}).split())

    return draw
