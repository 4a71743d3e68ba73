\ir ../format-6/write.sql
create database railway;
\c railway
create table stations (name text collate "de-x-icu" primary key, platforms int) partition by range (name);
create table stations_early partition of stations for values from (minvalue) to ('M'); create table stations_late partition of stations for values from ('M') to (maxvalue);
insert into stations values ('Ahlen', 2), ('Überlingen', 3), ('bebra', 5), ('Öhringen', 1), ('Zwickau', 8);
create table lines (id int primary key, opened int) partition by hash (id);
create table lines_even partition of lines for values with (modulus 2, remainder 0); create table lines_odd partition of lines for values with (modulus 2, remainder 1);
insert into lines select i, 1840 + i from generate_series(1, 6) i;
create table tracks (id serial primary key, line int references lines on delete cascade, origin text collate "de-x-icu" references stations on update cascade, target text)
  with (fillfactor = 80, autovacuum_enabled = off);
insert into tracks (line, origin, target) values (1, 'Ahlen', 'bebra'), (2, 'bebra', 'Zwickau'), (3, 'Zwickau', 'Ahlen'), (4, 'bebra', 'Öhringen');
create index tracks_by_target on tracks (target) with (fillfactor = 60, deduplicate_items = off);
alter table tracks alter target set storage external, alter target set statistics 50, alter line set (n_distinct = 6);
create view journeys as with recursive way (stop) as (select 'Ahlen'::text union all select target from tracks join way on origin = stop)
  search depth first by stop set place cycle stop set is_loop using path select stop, is_loop, cardinality(path) as stops, rank() over (order by place) from way;
create table signals (place tid primary key, seen xid8, around pg_snapshot, places tid[]); create index on signals (seen);
insert into signals values ('(0,1)', '18446744073709551615', '10:20:12,15', '{"(1,2)","(3,4)"}'), ('(4294967295,65535)', '7', '3:3:', '{}');
create domain gauges as int[]; create type wagon as (label text collate "de-x-icu", axles int); comment on column wagon.axles is 'in pairs';
create table trains (id int primary key, fits gauges[], head wagon); insert into trains values (1, array['{1435,1520}'::gauges, '{1000}'::gauges], ('Öl', 4));
create role conductor replication valid until '2099-01-01 00:00+00'; revoke usage on type wagon from public; grant usage on type wagon to conductor;
alter role conductor set work_mem = '8MB'; alter role conductor in database railway set datestyle = 'German'; alter database railway set lock_timeout = '1min';
create table tickets (id serial primary key); create table refunds (ticket int default nextval('tickets_id_seq'));
create table seats (id serial primary key); create view next_seat as select nextval('seats_id_seq');
create table old_stops (line int constraint stops_line_fkey references lines);
create table fares (id int primary key, cents int); insert into fares values (1, 100), (2, 200), (3, 300);
begin; select cents from fares where id = 3; update fares set cents = 150 where id = 1; delete from fares where id = 2; insert into fares values (4, 400); prepare transaction 'new fares';
