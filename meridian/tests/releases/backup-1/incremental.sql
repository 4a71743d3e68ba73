-- What the incremental backup adds: changed and deleted rows, a new index, a rewritten table and a dropped one.
\c store
update goods set cost = cost + 100 where id <= 10; delete from goods where id > 250 and id % 2 = 0;
create index by_tenant on sales.bills (tenant);
alter table log alter column what type varchar(20);
drop table gone;
