create type mood as enum ('sad', 'it''s ok'); create type pair as (a int, b text); create domain positive as int check (value > 0)
create table numbers (id int primary key, s smallint, b bigint, n numeric(8, 2), r real, d float8, o oid, t bool, bits bit(3), v varbit, p positive)
create table others (id int primary key, t text, v varchar(9), c char(3), b bytea, j json, jb jsonb, u uuid, i inet, a text[], r int4range, m mood, p pair)
create table times (id int primary key, d date, t time, tz timetz, s timestamp(3), sz timestamptz, i interval)
create schema "My Schema"; create table "My Schema"."order" ("Id" int primary key, "select" text, "a""b" int)
create table keyless (a int, b text)
create table whole (a int primary key, b text, c int); alter table whole replica identity full
create table indexed (a int primary key, b int not null unique, c text); alter table indexed replica identity using index indexed_b_key
create table nameless (a int primary key, b text); alter table nameless replica identity nothing
select slot_name from pg_create_logical_replication_slot('s', 'test_decoding')

insert into numbers values (1, -1, 9223372036854775807, 1.5, 0.1, 1e300, 7, true, '101', '', 3), (2, 0, 0, 'NaN', 'Infinity', '-0', 0, false, '000', '1', null)
insert into others values (1, E'it''s \\ a\nline ä', '', 'x', '\x00ff', '{"a":  1}', '{"b": [1, null]}', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '10.0.0.1/8', '{"a b",NULL}', '[1,5]', 'it''s ok', (1, 'x y'))
insert into others (id, t) values (2, null), (3, repeat('long ', 2000))
update others set v = 'changed' where id = 3
insert into times values (1, '2024-02-29', '23:59:59.5', '01:02+03', 'infinity', '2024-01-01 00:00+02', '1 mon -2 days 03:00')
insert into "My Schema"."order" values (1, 'null', null)
insert into "My Schema"."order" values (1, 'again') on conflict ("Id") do update set "select" = excluded."select"
delete from numbers
select data from pg_logical_slot_get_changes('s', null, null, :plain)

insert into keyless values (1, 'a')
update keyless set b = 'b'
delete from keyless
insert into whole values (1, 'a', null)
update whole set c = 1
delete from whole
insert into indexed values (1, 1, 'a')
update indexed set c = 'b'
update indexed set b = 2
delete from indexed
insert into nameless values (1, 'a')
update nameless set b = 'b'
delete from nameless
select data from pg_logical_slot_get_changes('s', null, null, :plain)

begin; insert into whole values (1); rollback
begin; insert into whole values (2); savepoint a; insert into whole values (3); rollback to a; insert into nameless values (4); commit
create temporary table scratch (a int); insert into scratch values (1)
select data from pg_logical_slot_get_changes('s', null, null, :plain)
