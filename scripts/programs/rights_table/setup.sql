-- The objects that the statements of answers.txt meet. It runs as a superuser in the database rt, which rt_dba owns.
create schema s authorization rt_host;
create schema closed;
create schema open;
grant usage on schema s to public;
grant create on schema s to rt_owner, rt_heir;
grant all on schema open to public;
create table closed.t (id int);
grant all on closed.t to public;
create schema bare;
grant all on schema bare to rt_owner;

set role rt_owner;
create table s.t (id int primary key, v int constraint positive check (v > 0), list int[]);
create index i on s.t (v);
insert into s.t values (1, 1, '{1}');
create table s.serials (id serial, v int);
create table s.identities (id int generated always as identity, v int not null, twice int generated always as (v * 2) stored);
create table s.parent (id int primary key);
create sequence s.q;
create type s.e as enum ('a');
create table bare.t (id int not null);
grant select on all tables in schema s to rt_reader;
grant select on s.q to rt_reader;
grant insert, update, delete, truncate on all tables in schema s to rt_writer;
grant usage on s.q to rt_writer;
grant all on all tables in schema s to rt_grantee with grant option;
grant all on all sequences in schema s to rt_grantee with grant option;
create table s.child (id int constraint up references s.parent);
reset role;

revoke create on schema bare from rt_owner;
revoke temporary on database rt from public;
grant temporary on database rt to rt_owner;
grant all on database rt to rt_grantee;
revoke connect on database rt_other from public;
