\ir ../format-6/read.sql
\c railway
select count(*) = 1 as is_open from pg_prepared_xacts where gid = 'new fares' \gset
\if :is_open
commit prepared 'new fares';
\endif
select * from fares order by id;
select tableoid::regclass, * from stations order by name; select platforms from stations where name = 'Öhringen';
select conname, pg_get_constraintdef(oid) from pg_constraint where conrelid = 'tracks'::regclass and contype = 'f' order by 1;
select relname, reloptions from pg_class where relname in ('tracks', 'tracks_by_target') order by 1;
select attname, attstorage, attstattarget, attoptions from pg_attribute where attrelid = 'tracks'::regclass and attname in ('line', 'target') order by 1;
select * from journeys order by rank;
select * from signals order by place; select place from signals where seen = '7';
select *, (fits[1])[2], col_description((select typrelid from pg_type where typname = 'wagon'), 2) from trains;
select rolreplication, rolvaliduntil at time zone 'UTC', has_type_privilege('conductor', 'wagon', 'usage'), has_type_privilege('porter', 'wagon', 'usage') from pg_roles where rolname = 'conductor';
select setconfig from pg_db_role_setting where setrole = 'conductor'::regrole order by setdatabase; show lock_timeout;
-- Each rule still holds.
\set VERBOSITY sqlstate
insert into tracks values (9, 7, 'Ahlen');
insert into tracks values (9, 1, 'Ulm');
insert into stations_early values ('Öl');
delete from stations_late where name = 'Zwickau';
drop table tickets;
drop table seats;
begin; set local client_min_messages = warning;
update fares set cents = cents + 1;
delete from lines_even where id = 2; update stations set name = 'Aalen' where name = 'Ahlen'; select id, origin from tracks order by 1;
create table stops (line int references lines); select min(conname) from pg_constraint where conrelid = 'stops'::regclass;
rollback;
check table stations_late, tracks, signals, fares;
