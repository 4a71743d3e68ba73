-- Types, sequences, schemas and roles in one transaction, in any order.
begin;
create role objects_owner;
create schema o authorization objects_owner;
create type o.mood as enum ('sad', 'fine');
create sequence o.q start 5;
create table o.t (id serial primary key, n int default nextval('o.q'), m o.mood default 'sad');
insert into o.t default values;
alter type o.mood rename value 'sad' to 'low';
alter sequence o.q rename to r;
alter schema o rename to p;
alter sequence p.r restart 50;
insert into p.t default values;
savepoint s;
drop table p.t;
drop type p.mood;
drop sequence p.r;
drop schema p;
drop role objects_owner;
create schema p;
create type p.t as enum ();
rollback to s;
grant select on p.t to objects_owner;
set local role objects_owner;
select * from p.t order by id;
commit;

-- Names pass from one object to another.
create table p.u (id int primary key);
begin;
alter table p.t rename to x;
alter table p.u rename to t;
alter table p.x rename to u;
drop table p.t;
create sequence p.t;
create table p.u_pkey (a int);
alter role objects_owner rename to objects_former;
create role objects_owner in role objects_former;
commit;
select relname, relkind from pg_class where relnamespace = 'p'::regnamespace order by 1;
select count(*), nextval('p.t') from p.u;

-- A failed statement leaves nothing of itself.
begin;
savepoint s;
create table p.v (id serial, constraint v_id_seq primary key (id));
rollback to s;
create table p.v as select 1 / (id - 2) as n from p.u;
rollback to s;
create table p.v (id serial);
select pg_get_serial_sequence('p.v', 'id');
rollback;

-- The first temporary table of a session is rolled back with its schema.
begin;
savepoint s;
create temp table w (id serial) on commit drop;
rollback to s;
create temp table w (id serial);
insert into w default values;
commit;
select * from w;

begin;
drop table p.u, p.u_pkey, w;
drop sequence p.r, p.t;
drop type p.mood;
drop schema p;
drop role objects_owner, objects_former;
commit;
