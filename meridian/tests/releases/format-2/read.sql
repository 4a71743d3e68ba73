\ir ../format-1/read.sql
\c network
select * from sites order by id;
select site, count(*), max(address) from hosts group by 1 order by 1;
select obj_description('sites_pkey'::regclass), pg_has_role('keeper', 'auditor', 'member with admin option');
insert into hosts (site) values (99999);
begin;
insert into sites (name) values ('west') returning id > 2 as id_goes_on;
delete from sites where name = 'north';
select count(*) from hosts;
rollback;
