-- Changes of sequences, and the defaults that name them.
\set VERBOSITY sqlstate
set client_min_messages = warning;
create schema clients;
set search_path = clients;
create sequence num;
select nextval('num'), nextval('num');
alter sequence num restart;
select nextval('num');
alter sequence num restart with 500;
select nextval('num');
alter sequence num increment 10;
select nextval('num');
alter sequence num maxvalue 515;
select nextval('num');
create table item(id serial, v int);
insert into item(v) values (1), (2);
truncate item restart identity;
insert into item(v) values (3) returning id;
create table tag(id int, v int);
create sequence tag_seq owned by tag.id;
insert into tag(v) values (1) returning id is null as empty;
create table label(id serial, v int);
alter table label alter id drop default, alter id drop not null;
insert into label(v) values (1) returning id is null as empty;
create schema clients_old;
create table clients_old.part(id serial primary key, v int);
alter schema clients_old rename to clients_new;
insert into clients_new.part(v) values (1) returning id;
drop schema clients_new cascade;
create sequence counter;
create table lot(id int default nextval('counter'), v int);
alter sequence counter rename to counter2;
insert into lot(v) values (1) returning id;
drop sequence counter2;
insert into lot(v) values (2) returning id;
create table owner(a serial, b int);
drop sequence if exists owner_a_seq cascade;
select attname, atthasdef from pg_attribute where attrelid='owner'::regclass and attnum>0 order by 1;
drop table owner;
-- A restart belongs to its transaction and its savepoint.
create sequence turn;
select last_value from pg_sequences where sequencename = 'turn';
select nextval('turn');
begin;
alter sequence turn restart with 100;
select last_value, is_called from turn;
select nextval('turn');
savepoint s;
alter sequence turn restart with 200;
select max(nextval('turn')) from generate_series(1, 50);
rollback to s;
select nextval('turn');
rollback;
select nextval('turn');
select last_value from pg_sequences where sequencename = 'turn';
begin;
truncate item restart identity;
insert into item(v) select generate_series(1, 40);
select setval('item_id_seq', 70);
commit;
insert into item(v) values (0);
select min(id), max(id), count(distinct id) from item;
-- An unused value stays the next one, and a higher limit leaves no gap.
alter sequence turn restart with 7;
alter sequence turn increment 5 maxvalue 12 start 2;
select nextval('turn'), nextval('turn');
select nextval('turn');
alter sequence turn no maxvalue;
select nextval('turn');
-- A limit cannot go below a value that was given out.
select setval('turn', 100);
alter sequence turn maxvalue 50;
alter sequence turn maxvalue 1000;
select nextval('turn');
-- Long results get all their values.
create sequence many;
create sequence fetched;
create sequence copied;
\o /dev/null
select nextval('many') from generate_series(1, 20000);
copy (select nextval('copied') from generate_series(1, 20000)) to stdout;
\o
declare ids cursor with hold for select nextval('fetched') from generate_series(1, 5000);
move 4999 in ids;
fetch ids;
select currval('many'), currval('copied');
-- A default needs its sequence.
create table nodef(id int default nextval('no_such_sequence'));
alter table item alter v set default nextval('no_such_sequence');
create table lender(id serial, twin int default currval('lender_id_seq'));
create table borrower(id int default nextval('lender_id_seq'));
drop table lender;
alter table lender drop id;
drop table lender cascade;
insert into borrower default values returning id is null;
drop schema clients cascade;
