-- A cursor reads what DECLARE was allowed to read.
set client_min_messages = warning;
create role clerk;
create schema hr;
create table hr.pay (name text, amount int);
insert into hr.pay values ('ceo', 1000000);
create schema clerk authorization clerk;

set session authorization clerk;
create table clerk.pay (name text, amount int);
insert into clerk.pay values ('mine', 0);
select * from hr.pay;
begin;
set local search_path = clerk;
declare c cursor for select * from pay;
set local search_path = hr;
fetch all from c;
commit;

-- The same way at COMMIT, for a cursor that is held.
begin;
set local search_path = clerk;
declare h cursor with hold for select * from pay;
set local search_path = hr;
commit;
fetch all from h;
close h;
reset session authorization;
drop schema hr cascade; drop schema clerk cascade; drop role clerk;
