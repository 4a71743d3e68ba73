-- Every way to put a name into a schema needs CREATE there.
set client_min_messages = warning;
create role guest;
create schema core;
grant usage on schema core to public;
create schema own authorization guest;

set session authorization guest;
create table core.t (a int);
create table own.t (a int);
alter table own.t set schema core;
create temp table tt (a int);
alter table tt set schema own;
create type own.mood as enum ('good');
alter type own.mood set schema core;
reset session authorization;
alter schema own rename to pg_temp_9_9_9;
select n.nspname, c.relname from pg_class c join pg_namespace n on n.oid = c.relnamespace
  where c.relname in ('t', 'tt') and n.nspname in ('core', 'pg_temp_9_9_9');
drop schema if exists core cascade; drop schema if exists own cascade; drop schema if exists pg_temp_9_9_9 cascade;
discard temp;
drop role guest;

create role guest;
create schema core; grant usage on schema core to guest;
create schema own authorization guest;
create table core.t (id serial, a int); create index t_a on core.t (a);
alter table core.t owner to guest;
create temp table of_root (a int);
set role guest;
alter table core.t rename to u;
alter index core.t_a rename to u;
alter sequence core.t_id_seq rename to u;
create index on core.t (id);
alter table core.t add unique (a);
alter table core.t add primary key (id);
alter table core.t add b serial;
alter schema own rename to root;
alter table core.t set schema pg_temp;
create temp table of_guest (a int primary key);

-- A table takes its sequences along, and defaults follow them.
alter table core.t set schema own;
reset role;
create table borrower (id int default nextval('own.t_id_seq'));
alter schema own rename to "Own";
alter sequence "Own".t_id_seq rename to "it's";
insert into "Own".t default values returning id;
insert into borrower default values returning id;
select pg_get_expr(adbin, adrelid) from pg_attrdef where adrelid = 'borrower'::regclass;
discard temp; drop table borrower; drop schema core, "Own" cascade; drop role guest;
