-- Checks and actions, by every way to write a row.
set client_min_messages = warning;
drop database if exists keys_actions;
create database keys_actions;
\c keys_actions
set client_min_messages = warning;
create table author (id int primary key, mail text unique, name text);
create table book (id int primary key, author int references author on delete cascade on update cascade,
  editor varchar(6) references author (mail) on delete set null on update cascade, twice int generated always as (author * 2) stored,
  check (author < 1000));
create index on book (author);
create table review (book bigint references book on delete restrict, stars int);
insert into author values (1, 'a', 'Ann'), (2, 'b', 'Bo'), (3, null, 'Cy');
insert into book values (10, 1, 'b'), (11, 1, null), (12, 2, 'a'), (13, null, null);
insert into book values (14, 9, 'a');
insert into book values (14, 1, 'z');
begin; insert into book values (10, 9, 'a'); rollback;
insert into book select 20 + n, n from generate_series(1, 4) n;
insert into book values (10, 9) on conflict (id) do update set author = excluded.author;
insert into book values (10, 9) on conflict do nothing;
update book set author = 9 where id = 10;
copy review from stdin;
12	5
99	1
\.
insert into review values (12, 5), (null, 1);
insert into review values (4294967308, 5);
update author set id = id + 100, mail = mail || '2';
select * from book order by id;
update author set id = 1000 where id = 102;
update author set mail = 'too long' where id = 102;
insert into author values (102, 'b3') on conflict (id) do update set mail = excluded.mail;
delete from author where id = 102;
delete from author where id = 101 returning name;
select * from book order by id;

-- A duplicate that an action causes is told of the child's index.
create table slot (id int primary key);
create table booking (slot int default 0 unique references slot on delete set default);
insert into slot values (0), (1), (2);
insert into booking values (1), (2);
delete from slot where id > 0;
delete from slot where id = 1;
delete from slot where id = 0;

-- Composite keys in another order than the index, MATCH FULL, lists of columns.
create table shelf (room int, n int, primary key (room, n));
create table box (n int, room int, foreign key (n, room) references shelf (n, room) on delete set null (n));
create index on box (room desc);
create table crate (room int, n int, foreign key (room, n) references shelf match full on update set null);
insert into shelf values (1, 1), (1, 2), (2, 1);
insert into box values (1, 1), (2, 1), (null, 7);
insert into crate values (2, 1), (null, null);
insert into crate values (2, null);
delete from shelf where n = 2;
update shelf set n = 5 where room = 2;
select * from box order by 1, 2;
select * from crate;

-- NO ACTION accepts another parent with the same key; RESTRICT does not.
create table step (n int primary key);
create table lenient (n int references step);
insert into step values (1), (2), (3);
insert into lenient values (1);
update step set n = n - 1;
create table severe (n int references step on update restrict);
insert into severe values (1);
update step set n = n - 1;

-- Rows of one table: a child before its parent, a circle, a chain.
create table node (id int primary key, up int references node on delete cascade on update cascade);
create index on node (up);
insert into node values (1, 2), (2, 1), (3, 3);
update node set id = id + 10;
select * from node order by id;
insert into node select n, n - 1 from generate_series(14, 60) n;
delete from node where id in (11, 13);
select count(*) from node;

-- Types that differ.
create type mood as enum ('sad', 'glad');
create table kind (n numeric unique, f real unique, c char(3) unique, d date unique, m mood unique, a int[] unique);
create table thing (n int references kind (n) on update cascade, f int references kind (f), c text references kind (c),
  d timestamp references kind (d), m mood references kind (m) on update cascade, a int[] references kind (a));
create index on thing (f);
create index on thing (c);
insert into kind values (1.00, 16777216, 'x', '2020-01-01', 'sad', '{1,2}');
insert into thing values (1, 16777217, 'x ', '2020-01-01', 'sad', '{1,2}');
insert into thing (d) values ('2020-01-01 12:00');
insert into thing (m) values ('glad');
update kind set n = 2.0, m = 'glad';
update kind set n = 3.2;
update kind set f = 1;
update kind set c = 'y';
update kind set a = '{}';
select * from thing;

-- Rows take keys that others give up in the same statement, and their children follow.
create table seat (n int primary key, class int default 0);
create index on seat (class);
create table ticket (seat int primary key references seat on update cascade, who text);
insert into seat values (3), (2), (1);
insert into ticket values (1, 'a'), (2, 'b'), (3, 'c');
update seat set n = n + 1;
begin; update seat set n = n + 1; commit;
update seat set n = n + 1 where n < 5;
select n from seat where class = 0 order by n;
select * from ticket order by seat;
