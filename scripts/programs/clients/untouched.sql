-- Statements without an effect leave no trace.
create sequence turned;
select setval('turned', 100);
begin;
alter sequence turned increment -1;
select nextval('turned');
rollback;
select nextval('turned');
drop sequence turned;
create temp table lasting as select 1 as n;
set client_min_messages = warning;
create temp table if not exists lasting (n int) on commit drop;
select * from lasting;
