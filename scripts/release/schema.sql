-- What migrations and test suites send.
drop table if exists child, made, scratch;
create table made (id int primary key, a int, b text) \; create index on made (a) \; create index on made (b);
alter table made add column c int not null default 7;
select c from made where id = 1;
alter table made add column d timestamptz;
alter table made rename d to e;
create temp table scratch (id int primary key, a int);
begin;
create table child (id serial primary key, parent int constraint known references made, name varchar(40) not null unique);
alter table made drop b;
commit;
