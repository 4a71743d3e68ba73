-- The temporary schema belongs to the session, whichever role it has.
create role first_user; create role second_user;
set role first_user;
create temp table one (x serial primary key);
set role second_user;
create temp table two (x serial primary key);
insert into two default values returning x;
drop table one;
set role first_user;
drop table two;
drop table one;
begin; create temp table brief (x int) on commit drop; set role second_user; commit;
select to_regclass('brief') is null;
reset role;
drop role first_user;
\set VERBOSITY sqlstate
begin; revoke temporary on database :"DBNAME" from public; set role second_user; create temp table three (x int); rollback;
discard temp;
drop role second_user;
