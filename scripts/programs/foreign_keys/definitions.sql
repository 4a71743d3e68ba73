-- Making, validating and dropping foreign keys, and what the catalog shows of them.
set client_min_messages = warning;
drop database if exists keys_definitions;
create database keys_definitions;
\c keys_definitions
\pset tuples_only off
set client_min_messages = warning;
create schema far;
create table far."Town" (id int primary key, zip text, state text, note text, unique (state, zip));
create table house (id int primary key, town int, zip text, state text);
insert into far."Town" values (1, '10', 'a');
insert into house values (1, 1, '10', 'a'), (2, 2, null, 'b');
alter table house add foreign key (town) references far."Town" (note);
alter table house add foreign key (zip) references far."Town";
alter table house add foreign key (town, zip) references far."Town";
alter table house add foreign key (nothing) references far."Town";
alter table house add constraint house_pkey foreign key (town) references far."Town";
create temp table tent (town int references far."Town");
alter table house add foreign key (town) references far."Town";
begin; alter table house add note text; alter table house add foreign key (town) references far."Town"; commit;
alter table house add born int default 9 references far."Town";
alter table house add foreign key (town) references far."Town" not valid;
alter table house add constraint mail foreign key (zip, state) references far."Town" (zip, state)
  on delete set null (zip) on update cascade deferrable;
alter table house validate constraint house_town_fkey;
insert into house values (3, 2);
update house set state = 'c' where id = 2;
\d house
delete from house where id = 2;
alter table house validate constraint house_town_fkey;
alter table house rename constraint house_town_fkey to lies_in;
alter table house add column twin int references house;
update house set twin = 5;
\d far."Town"
select conname, contype, condeferrable, condeferred, convalidated, conindid::regclass, confrelid::regclass, confupdtype, confdeltype,
  confmatchtype, conkey, confkey, conpfeqop, confdelsetcols from pg_constraint where contype = 'f' order by 1;
select constraint_name, unique_constraint_schema, unique_constraint_name, match_option, update_rule, delete_rule
  from information_schema.referential_constraints order by 1;
select constraint_name, is_deferrable, column_name, ordinal_position, position_in_unique_constraint
  from information_schema.table_constraints join information_schema.key_column_usage using (constraint_name)
  where constraint_type = 'FOREIGN KEY' order by 1, 4;
select table_schema, table_name, column_name from information_schema.constraint_column_usage where constraint_name = 'mail' order by 3;

-- A key and a foreign key to it in one transaction, as a restore makes them.
begin;
create table maker (id int not null);
create table tool (maker int);
insert into maker values (1);
insert into tool values (1);
alter table maker add primary key (id);
alter table tool add foreign key (maker) references maker;
insert into tool values (1);
commit;
insert into tool values (2);
begin; create table part (maker int); insert into part values (2); alter table part add foreign key (maker) references maker; rollback;

-- Rights: REFERENCES makes a foreign key, none is needed to enforce it, and only a reader is shown keys.
create role keys_mason;
grant create on schema public to keys_mason;
grant delete on maker to keys_mason;
set role keys_mason;
create table wall (maker int references maker);
delete from maker;
reset role;
grant references on maker to keys_mason;
set role keys_mason;
create table wall (maker int references maker);
insert into wall values (1);
reset role;
drop table maker, tool;
drop table maker, tool, wall;
revoke create on schema public from keys_mason;
drop role keys_mason;

reset client_min_messages;
truncate far."Town";
truncate far."Town" cascade;
select count(*) from house;
drop table far."Town";
alter table far."Town" drop column zip;
alter table far."Town" drop constraint "Town_state_zip_key";
alter table far."Town" drop constraint "Town_state_zip_key" cascade;
alter table house drop column twin;
drop table far."Town" cascade;
insert into house values (1, 7, 'x', 'y');
select count(*) from pg_constraint where contype = 'f';
