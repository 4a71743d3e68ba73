-- Checks that wait for COMMIT or SET CONSTRAINTS, and savepoints around them.
set client_min_messages = warning;
drop database if exists keys_deferred;
create database keys_deferred;
\c keys_deferred
set client_min_messages = warning;
create table team (id int primary key);
create table player (id int primary key, team int constraint plays references team deferrable initially deferred,
  fan_of int constraint cheers references team deferrable, born int constraint born references team);
insert into player values (1, 1);
begin; insert into player values (1, 1); insert into team values (1); commit;
begin; insert into player values (2, 2); commit;
begin; insert into player values (2, 2); delete from player where id = 2; commit;
begin; insert into player values (2, 2); update player set id = 3 where id = 2; commit;
begin; delete from team; insert into team values (1); commit;
begin; delete from team; commit;
insert into player values (2, 2) \; select 1 where false \; insert into team values (2);
begin; insert into player values (3, 1, 3); rollback;
begin; set constraints cheers deferred; insert into player values (3, 1, 3); set constraints plays immediate;
  set constraints public.cheers immediate; rollback;
begin; set constraints all deferred; insert into player values (3, 1, 1, 3); rollback;
begin; set constraints born deferred; rollback;
begin; set constraints nothing immediate; rollback;
set constraints all deferred;

-- A savepoint takes back keys, checks and modes.
begin; savepoint s; insert into player values (4, 4); rollback to s; commit;
begin; insert into player values (4, 4); savepoint s; insert into team values (4); set constraints all immediate; rollback to s;
  insert into player values (5, 1); commit;
begin; savepoint s; insert into player values (4, 4); release s; commit;
begin; savepoint s; set constraints all immediate; rollback to s; insert into player values (4, 4); insert into team values (4); commit;

-- A table keeps its shape while its keys wait.
begin; insert into player values (6, 6); alter table player drop constraint plays; rollback;
begin; insert into player values (6, 6); truncate player; rollback;
begin; insert into player values (6, 1); set constraints all immediate; alter table player drop constraint born; commit;
alter table player alter constraint plays not deferrable;
begin; insert into player values (7, 7); rollback;
select * from player order by id;

-- Two tables that need each other, made and filled in one transaction.
begin;
create table hen (id int primary key, egg int not null);
create table egg (id int primary key, hen int not null references hen initially deferred);
alter table hen add foreign key (egg) references egg initially deferred;
insert into egg values (1, 1);
insert into hen values (1, 1);
commit;
delete from hen;
