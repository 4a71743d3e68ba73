\c store
\pset format unaligned
select rolname, rolcanlogin, pg_has_role(oid, 'staff', 'member') from pg_roles where rolname in ('staff', 'clerk', 'intruder') order by 1;
select primary_region, placement from meridian_catalog.databases where name = 'store';
select schema_name, table_name, locality, residency from meridian_catalog.tables where database = 'store' order by 1, 2;

select count(*), sum(cost) from goods;
select * from goods where name = 'GOOD 7';
select count(*) from goods where doc @> '{"tags": ["t3"]}';
select count(*) from dear; select * from cheap; select * from late order by id;
select name, country, meridian_region from people order by name;
select count(*), sum(total), count(*) filter (where paid) from sales.bills where tenant = 3;
select tableoid::regclass::text, count(*), max(what) from log group by 1 order by 1;
set role clerk; select count(*), min(tenant) from sales.bills; reset role;

begin;
insert into goods (name) values ('new') returning id > 300;
insert into late (note) values ('c') returning id > 2;
insert into log values ('2026-05-01', 'quiet') returning what;
insert into people (name, country) values ('Mira', 'IN') returning meridian_region;
rollback;

\set VERBOSITY sqlstate
insert into sales.bills values (999, 999, 0, 0);
insert into goods (name, cost) values ('cheat', -1);
