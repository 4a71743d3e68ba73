\ir ../format-5/write.sql
create database hotel with isolation 'read committed';
\c hotel
create extension citext; create extension pgcrypto;
create domain stars as int not null default 3 check (value between 1 and 5);
create type address as (street text, floor int, rating stars);
create type span as range (subtype = float8);
create collation caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
create table guests (id int primary key, name text collate "de-x-icu", nick text collate caseless unique, mail citext unique, home address, rating stars,
  wishes jsonb, tags text[], seats int[], wakes time, calls timetz, days bit(7), heights span, city text generated always as (wishes ->> 'city') stored);
insert into guests values
  (1, 'Zander', 'Zed', 'Zed@example.org', ('Elm', 2, 4), 5, '{"city": "Köln", "pets": ["cat"], "tip": 1.50}', '{quiet,early}', '{{1,2},{3,4}}', '06:30', '09:00+02', B'1111100', '[1.5,2)'),
  (2, 'Ärmel', 'arm', 'arm@example.org', ('Oak', null, 1), default, '{"city": "Pune", "pets": []}', '{late}', '[0:1]={5,6}', '24:00', '00:00-08', B'0000011', 'empty'),
  (3, 'berg', null, null, null, 1, 'null', '{}', null, null, null, null, '(,0]');
create index guests_by_wish on guests using gin (wishes); create index guests_by_path on guests using gin (wishes jsonb_path_ops); create index guests_by_tag on guests using gin (tags);
create index guests_by_name on guests (name) include (rating); create unique index guests_by_city on guests (lower(city)) where rating > 1;
create table rooms (id int primary key using hash with (bucket_count = 4), place int unique deferrable, code text, unique nulls not distinct (code)) with (fillfactor = 70);
insert into rooms select i, i, 'r' || i from generate_series(1, 20) i;
create table stays (room int references rooms, guest int references guests, during daterange, free datemultirange, exclude using gist (during with &&));
insert into stays values (1, 1, '[2026-01-01,2026-01-05)', '{[2026-02-01,2026-02-03),[2026-03-01,)}'), (2, 2, '[2026-01-05,2026-01-07]', '{}');
create table bills (id int, day date, guest int references guests, cents int, primary key (id, day)) partition by range (day);
create table bills_2025 partition of bills for values from ('2025-01-01') to ('2026-01-01');
create table bills_2026 partition of bills for values from ('2026-01-01') to ('2027-01-01') partition by hash (id);
create table bills_even partition of bills_2026 for values with (modulus 2, remainder 0); create table bills_odd partition of bills_2026 for values with (modulus 2, remainder 1);
create table bills_other partition of bills default; create index on bills (cents);
insert into bills select i, date '2024-12-01' + i * 9, 1 + i % 3, i * 10 from generate_series(1, 80) i;
create view good_guests as select id, name, rating from guests where rating >= 3 with check option;
create view spending as with sums as (select guest, sum(cents) as cents from bills group by 1) select name, (home).street, cents, rank() over (order by cents desc) from guests join sums on guest = id;
create materialized view nights as select guest, upper(during) - lower(during) as nights from stays; create unique index on nights (guest);
alter table guests rename name to surname;
create role porter; grant select (id, surname) on guests to porter; alter default privileges grant select on tables to porter;
create table notes (author text, guest int, note text); insert into notes values ('porter', 1, 'own'), ('cook', 1, 'hidden'), ('cook', 2, 'shared');
alter table notes enable row level security; create policy readable on notes using (author = current_user or guest in (select id from guests where surname = 'Ärmel'));
create statistics bills_together on guest, cents from bills_2025; comment on domain stars is 'one to five';
