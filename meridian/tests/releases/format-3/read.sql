\ir ../format-2/read.sql
select pg_has_role('keeper', 'pg_monitor', 'member');
select * from reshaped where kept = 7;
select indexname from pg_indexes where tablename = 'reshaped' order by 1;
create table reshaped_kept ();
begin;
create table dropped (id serial primary key);
create table reshaped_gone ();
rollback;
