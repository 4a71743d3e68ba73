-- The functions of a sequence ask for privileges on it.
set client_min_messages = warning;
create role guest;
create schema shop;
create sequence shop.id_seq;
create table shop.orders (id bigint primary key default nextval('shop.id_seq'));
insert into shop.orders default values;
insert into shop.orders default values;
grant usage on schema shop to guest;

set session authorization guest;
select nextval('shop.id_seq');
select setval('shop.id_seq', 1, false);
select currval('shop.id_seq');
select last_value from shop.id_seq;
reset session authorization;
discard sequences;                                    -- so that no cached value hides it
insert into shop.orders default values returning id;

-- A right on the sequence is asked for where a DEFAULT names it, too.
grant insert on shop.orders to guest;
set session authorization guest;
insert into shop.orders default values;
reset session authorization;

-- Nothing that only reads moves a sequence.
begin read only;
select setval('shop.id_seq', 100);
rollback;
drop schema shop cascade; drop role guest;

-- Each privilege opens its own functions. An identity column needs none.
create role guest;
create table counted (id int generated always as identity, n serial);
create sequence plain cache 1;
grant all on counted to guest; grant usage on plain to guest;
select last_value, is_called from plain;
set role guest;
insert into counted (n) values (0) returning id;
select lastval();
select nextval('counted_id_seq');
insert into counted default values;
truncate counted restart identity;
select nextval('plain'), currval('plain'), lastval();
select setval(('pl' || 'ain')::regclass, 5);
select nextval('counted');
begin read only; select nextval('plain'); rollback;
reset role;
select last_value, is_called from plain;
alter table counted alter n drop default, alter n drop not null;
insert into counted default values returning n is null;

-- After DISCARD a session sees what was set meanwhile, even if the counter is back where the session left it.
create sequence pooled cache 32;
select nextval('pooled');
discard sequences;
select setval('pooled', 32);
select nextval('pooled');
drop table counted; drop sequence plain, pooled; drop role guest;

-- A sequence stays while a column needs it.
reset client_min_messages;
create table tied (id int generated always as identity (sequence name given), n serial);
drop sequence given cascade;
drop sequence tied_n_seq;
drop sequence tied_n_seq cascade;
select count(*) from pg_attrdef where adrelid = 'tied'::regclass;
drop table tied;
