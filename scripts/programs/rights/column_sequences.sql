-- The sequence of a dropped column has hidden another role's table. REFERENCES is asked of that table.
\set VERBOSITY sqlstate
set client_min_messages = warning;
create role hider;
create schema hider authorization hider;
create table hidden (id int primary key);
set role hider;
create table child (id serial primary key, spare serial, parent int);
alter sequence child_spare_seq rename to hidden;
alter table child drop spare, add foreign key (parent) references hidden;
reset role;
-- DROP OWNED minds the defaults that name the sequence of a column.
alter table hidden add n int;
alter table hidden alter n set default nextval('hider.child_id_seq');
drop owned by hider;
drop owned by hider cascade;
insert into hidden values (1) returning n is null;
drop table hidden;
drop role hider;
