select slot_name from pg_create_logical_replication_slot('s', 'test_decoding')
create table t (id int primary key, a text)
insert into t values (1, 'a')
alter table t add b int default 7
update t set a = 'b'
alter table t rename a to c
alter table t rename to u
insert into u values (2, 'c', 8)
create index on u (b)
alter table u alter b type text using b || '!'
update u set c = 'd' where id = 2
alter table u drop c
insert into u values (3, 'e')
drop table u
select data from pg_logical_slot_get_changes('s', null, null, :plain)

create type mood as enum ('sad'); create table moods (m mood primary key)
insert into moods values ('sad')
alter type mood rename value 'sad' to 'blue'
alter type mood add value 'glad'
insert into moods values ('glad')
delete from moods where m = 'blue'
select data from pg_logical_slot_get_changes('s', null, null, :plain)

create table parts (id int primary key, v int) partition by range (id)
create table low partition of parts for values from (0) to (10); create table high partition of parts default
insert into parts values (1, 1), (11, 11)
update parts set id = 12 where id = 1
begin; create table filled (id int primary key); insert into filled values (1), (2); commit
create table copied as select 1 as a
create table computed (id int primary key, twice int generated always as (id * 2) stored)
insert into computed values (1)
truncate filled
create table middle partition of parts for values from (-10) to (0) partition by hash (id); create table deep partition of middle for values with (modulus 1, remainder 0)
truncate parts, copied
truncate low, middle
insert into filled values (3)
select data from pg_logical_slot_get_changes('s', null, null, :plain)

create table w (id int primary key, code int unique, z text)
insert into w values (1, 1, 'a'), (2, 2, 'b')
alter table w add later int default 7
update w set later = later
begin; update w set z = 'c' where id = 1; alter table w rename z to y; update w set y = 'd' where id = 1; commit
begin; insert into w values (3); alter table w rename to x; insert into x values (4); alter table x rename to w; commit
begin; update w set code = 9 where id = 2; update w set code = 2 where id = 1; alter table w drop constraint w_code_key; commit
begin; insert into w values (5); alter table w alter code type text; update w set code = 'e' where id = 5; alter table w drop y; commit
begin; insert into w values (6); drop table w; commit
select data from pg_logical_slot_get_changes('s', null, null, :plain)

create table coded (code text)
insert into coded values ('1')
create function code_number(text) returns int language plpgsql as $$ begin return $1::int + (select count(*) from filled); end $$
create publication of_coded for table coded
alter table coded alter code type int using code_number(code), add other int default code_number('5')
insert into coded select * from coded
select data from pg_logical_slot_get_changes('s', null, null, :plain)
drop publication of_coded
