-- One of everything that a dump must carry. It runs as dump_owner in Meridian and in PostgreSQL.
create schema "Odd schema";
create type "Odd schema".mood as enum ('sad', 'it''s ok');
alter type "Odd schema".mood add value 'fine' before 'it''s ok';
create sequence tickets as int start 100 increment -5 minvalue 0 maxvalue 100 cycle cache 1;
create sequence unused start 7;
create sequence used_up maxvalue 2;
select nextval('used_up'), nextval('used_up');

create table authors (
  id serial primary key,
  gone int,
  name varchar(40) not null unique check (name <> ''),
  mood "Odd schema".mood default 'fine'::"Odd schema".mood,
  ticket int default nextval('tickets'),
  active bool
);
comment on table authors is 'who writes; it''s a \ comment';
comment on column authors.name is 'in full';
comment on column authors.gone is 'goes with its column';
alter table authors drop gone;
alter table authors alter active set default true and not false;
insert into authors (name) values ('Mary'), (E'tab\t, line\n, \\. and ''é'' too');

create table "Odd schema"."Books" (
  id bigint generated always as identity (start 10 cache 1) primary key,
  author int,
  "order" text,
  price numeric(8, 2) default 0,
  gross numeric generated always as (price * 1.2) stored
);
alter sequence "Odd schema"."Books_id_seq" rename to book_numbers;
create index by_price on "Odd schema"."Books" (price desc nulls last, author) include ("order");
insert into "Odd schema"."Books" (author, "order", price) values (1, '', 9.9), (2, null, 1);
alter table "Odd schema"."Books" add constraint positive check (price >= 0) not valid;

create table keyless (b bytea, f float8, t timestamptz, d date, i interval, u uuid, j json, a text[], m "Odd schema".mood[]);
insert into keyless select '\x00ff', 0.1, '2026-01-02 03:04:05.678+02', 'infinity', '-1 mon 2 days',
  'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '{"a": [1]}', '{"x y",NULL}', '{sad}' from generate_series(1, 2);
insert into keyless (f) values ('NaN');
alter table keyless add later char(3) default 'x';

alter table "Odd schema"."Books" add foreign key (author) references authors on delete set null deferrable initially deferred;
create table aliases (name varchar(40) references authors (name) match full on update cascade, book bigint);
insert into aliases values ('Mary', 10);
alter table aliases add constraint of_book foreign key (book) references "Odd schema"."Books" not valid;

create table visits (path varchar(80), client inet default '10.0.0.1', network cidr, card macaddr);
create index by_path on visits (path varchar_pattern_ops);
comment on index by_path is 'for LIKE';
insert into visits values ('/', '::1', '10.0.0.0/8', '08:00:2b:01:02:03');

grant usage on schema "Odd schema" to "dump reader";
grant select, update on authors to "dump reader" with grant option;
grant select on keyless to public;
grant usage on authors_id_seq, "Odd schema".book_numbers to "dump reader";
grant select (path), update (path, client) on visits to "dump reader";

-- Not enabled: pg_dump refuses to dump a table for a role that policies bind.
alter table visits force row level security;
create policy near on visits for select to "dump reader" using (client << network or path = current_user);
create policy known on visits as restrictive with check (exists (select from authors a where a.name = visits.path));
comment on policy near on visits is 'of a policy';
comment on schema "Odd schema" is 'of a schema';
comment on sequence "Odd schema".book_numbers is 'of a sequence';

create domain percent as int default 0 constraint in_range check (value between 0 and 100);
comment on constraint in_range on domain percent is 'of a domain''s constraint';
create domain series as int[];
create type label as (word text collate "C", share percent);
comment on column label.word is 'of an attribute';
revoke usage on type label from public;
grant usage on domain percent to "dump reader";
alter default privileges grant usage on types to "dump reader";
create table labels of label;
insert into labels values ('typed', 7);

create table samples (
  id int primary key with (fillfactor = 80),
  tag label,
  runs series[],
  body jsonb,
  during daterange,
  place tid,
  xact xid8 not null,
  seen pg_snapshot,
  note text,
  exclude using gist (during with &&)
) with (fillfactor = 70, autovacuum_enabled = false);
create unique index by_xact on samples (xact);
create index by_body on samples using gin (body jsonb_path_ops) with (fastupdate = off);
create index by_hash on samples (hashtext(note));
alter index by_hash alter column 1 set statistics 50;
alter table samples cluster on by_xact, replica identity using index by_xact;
alter table samples alter note set storage external, alter note set compression pglz, alter note set statistics 200;
alter table samples alter id set (n_distinct = -1);
create statistics of_samples on id, note from samples;
comment on statistics of_samples is 'of statistics';
insert into samples values (1, ('a b', 5), '{"{1,2}","{3}"}', '{"n": 1.50}', '[2026-01-01,)', '(4,17)', '18446744073709551615', '10:20:14', 'x');

-- A dump of data alone fills partitions in the order of their names, whatever foreign keys say.
create table areas (name text collate "de-x-icu") partition by range (name);
-- Not a primary key: PostgreSQL itself fails to restore a partitioned one with --clean.
create unique index on areas (name);
create table areas_early partition of areas for values from (minvalue) to ('m');
create table areas_late partition of areas default;
create table shops (id int, area text collate "de-x-icu" references areas (name) on update cascade) partition by hash (id);
create table shops_even partition of shops for values with (modulus 2, remainder 0);
create table shops_odd partition of shops for values with (modulus 2, remainder 1);
insert into areas values ('Ägäis'), ('Zug');
insert into shops select n, 'Ägäis' from generate_series(1, 4) n;

create view cheap with (security_barrier) as select id, price from "Odd schema"."Books" where price < 5 with local check option;
create view chains as
  with recursive chain (id, next) as (select id, ticket from authors union all select a.id, a.ticket from authors a join chain on a.id = chain.next)
    search depth first by id set place cycle id set is_cycle using path
  select id, is_cycle from chain;
create materialized view shop_counts with (fillfactor = 60) as select area, count(*) from shops group by area;
