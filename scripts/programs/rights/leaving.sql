-- REASSIGN OWNED and DROP OWNED clear the way for DROP ROLE.
\set home :DBNAME
create role leaver; create role successor; create role friend;
create database estate owner leaver;
\c estate
create table others (id int unique);
grant select on others to leaver with grant option;
set role leaver;
create schema own;
create type own.mood as enum ('fine');
create table own.t (id serial primary key, m own.mood);
create sequence q;
grant select on others, own.t to friend;
reset role;
reassign owned by leaver to successor;
select relname, relowner::regrole, relacl from pg_class where relname in ('t', 't_id_seq', 'q', 'others') order by 1;
select typowner::regrole from pg_type where typname = 'mood';
select nspowner::regrole from pg_namespace where nspname = 'own';
select datdba::regrole from pg_database where datname = 'estate';
\c :home
drop role leaver;
\c estate
drop owned by leaver;
select has_table_privilege('friend', 'others', 'select');
drop role leaver;
reassign owned by root to successor;
drop owned by root;
-- Objects of others stop DROP OWNED unless it says CASCADE. The database and its schema public stay.
alter table others add foreign key (id) references own.t, alter id set default nextval('q');
\set VERBOSITY sqlstate
set client_min_messages = warning;
drop owned by successor;
drop owned by successor cascade;
select relname from pg_class where relname in ('t', 't_id_seq', 'q', 'others');
select nspname from pg_namespace where nspname in ('own', 'public');
insert into others default values returning id is null;
-- The schema public follows the database.
alter database estate owner to friend;
select has_schema_privilege('friend', 'public', 'create'), has_schema_privilege('successor', 'public', 'create');
drop role successor;
-- An owner may revoke from itself, and grant again.
alter table others owner to friend;
set role friend;
revoke delete, truncate on others from friend;
select relacl from pg_class where relname = 'others';
delete from others;
revoke all on others from friend;
select relacl from pg_class where relname = 'others';
grant all on others to friend;
delete from others;
\c :home
drop database estate; drop role friend;
