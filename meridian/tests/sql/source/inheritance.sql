-- Children with more columns, another column order, keys of their own, and two parents
create table cities (name text not null, population int default 7 constraint populous check (population >= 0), altitude int, constraint own check (altitude < 9000) no inherit)
create table capitals (state char(2), primary key (state)) inherits (cities)
create table ports (depth int, altitude int, name text not null, population int, constraint populous check (population >= 0))
alter table ports inherit cities
create table capital_ports (doubled int generated always as (population * 2) stored, altitude int default 1) inherits (capitals, ports)
insert into cities values ('Mariposa', 1200, 1953), ('Vegas', 258300, 2174) returning tableoid::regclass, name
insert into capitals values ('Madison', 191300, 845, 'WI'), ('Lhasa', 500, 11990, 'XZ')
insert into ports values (12, 3, 'Kiel', 240000)
insert into capital_ports (name, state, depth) values ('Boston', 'MA', 14)
insert into cities (name, state) values ('Albany', 'NY')
insert into capital_ports (name, state, population) values ('Nowhere', 'NO', -1)
insert into capital_ports (state) values ('NO')
select tableoid::regclass, * from cities order by name
select * from only cities order by name
select name from capitals* order by name
select * from capital_ports
select c from cities c where altitude < 10 order by name
select c.name, p.name, p is null from cities c left join ports p on p.name = c.name order by 1
select count(*), count(distinct (tableoid, ctid::text)) from cities
select name from cities where tableoid = 'ports'::regclass
select name from cities where (tableoid, ctid) = (select tableoid, ctid from capitals where state = 'WI')
select (p::cities).* from only ports p
select name from cities order by population desc limit 2 for update
select count(*) from cities tablesample bernoulli (100)

-- The catalogs
select inhrelid::regclass, inhparent::regclass, inhseqno from pg_inherits order by inhrelid::regclass::text, 3
select relname, relhassubclass, relispartition from pg_class where relname in ('cities', 'ports', 'capital_ports') order by 1
select attname, attnum, attinhcount, attislocal, attnotnull from pg_attribute where attrelid = 'capital_ports'::regclass and attnum > 0 order by attnum
select conrelid::regclass, conname, coninhcount, conislocal, connoinherit from pg_constraint where conname in ('populous', 'own') order by conrelid::regclass::text, 2
select refobjid::regclass, deptype from pg_depend where objid = 'capital_ports'::regclass and refclassid = 'pg_class'::regclass and refobjsubid = 0 order by refobjid::regclass::text

-- Writes reach the children, and meet their constraints
update cities set population = population + 1 where altitude < 1000 returning tableoid::regclass, name, population
select doubled from capital_ports
update only cities set altitude = altitude + 1 returning name
update cities set altitude = 9500 where name = 'Madison'
update cities set altitude = 9500 where name = 'Vegas'
update cities set name = null where name = 'Kiel'
update capitals set state = 'WI' where name = 'Lhasa'
update capitals set state = 'WI' where name = 'Boston' returning name, state
update cities c set population = p.depth from ports p where p.name = c.name returning c.name, c.population
merge into cities c using (values ('Kiel', 1), ('Lhasa', 0), ('Ulm', 5)) v (name, n) on c.name = v.name when matched and n = 0 then delete when matched then update set population = n when not matched then insert values (v.name, n)
select tableoid::regclass, name, population from cities order by name
with gone as (delete from ports where depth > 13 returning name) insert into cities select name from gone
select tableoid::regclass from cities where name = 'Boston'
do $$ declare c cursor for select * from cities where name in ('Kiel', 'Madison', 'Ulm') for update; begin for r in c loop update cities set altitude = -1 where current of c; end loop; end $$
select name from cities where altitude = -1 order by 1

-- Views
create view low as select tableoid::regclass as kind, name, altitude from cities where altitude < 0
update low set altitude = -2 where name = 'Kiel' returning *
insert into low (name, altitude) values ('Jericho', -258) returning *
select * from low order by name
drop view low

-- ALTER TABLE recurses
alter table only cities add founded int
alter table cities add depth text
alter table cities add depth int default 5, add id serial, add constraint named check (name <> '')
select tableoid::regclass, name, depth, id > 0 from cities order by name
insert into capital_ports (name, state) values ('', 'NO')
alter table cities add check (altitude <> -2)
alter table capitals drop column name
alter table capitals rename name to title
alter table capitals alter population type bigint
alter table capitals drop constraint named
alter table only cities alter population type bigint
alter table cities alter population set default 9, alter name type varchar(20), alter population set not null
alter table cities rename altitude to height
alter table cities rename constraint named to has_name
alter table cities drop depth, drop id
alter table only cities drop constraint has_name
select attrelid::regclass, attname, format_type(atttypid, atttypmod), attinhcount, attislocal, attnotnull from pg_attribute where attrelid in ('capitals'::regclass, 'ports'::regclass, 'capital_ports'::regclass) and attnum > 0 and not attisdropped order by attrelid::regclass::text, attname
select conrelid::regclass, coninhcount, conislocal from pg_constraint where conname = 'has_name' order by conrelid::regclass::text
alter table only capitals alter population drop not null
insert into capitals (name, population, state) values ('Unknown', null, 'UN')
select name from cities where population is null

-- What cannot be inherited
alter table cities inherit capital_ports
alter table ports inherit cities
alter table ports inherit capitals
alter table ports no inherit capitals
create table bad (name int) inherits (cities)
create table bad () inherits (cities, cities)
create table bad () inherits (missing)
create table bad (constraint populous check (population > 5)) inherits (cities)
create table bad () inherits (cities) partition by list (name)
create table other (population int default 1)
create table bad () inherits (cities, other)

-- Foreign keys see only the table itself
create table visits (state char(2) references capitals)
insert into capital_ports (name, state) values ('Annapolis', 'MD')
insert into visits values ('MD')
insert into visits values ('WI')
delete from cities where name = 'Madison'
truncate cities
truncate only ports
select tableoid::regclass, name from ports

-- NO INHERIT and DROP
alter table ports no inherit cities
select attname, attinhcount, attislocal from pg_attribute where attrelid = 'capital_ports'::regclass and attname in ('name', 'depth') order by 1
drop table cities
drop table cities cascade
select relname from pg_class where relname in ('cities', 'capitals', 'ports', 'capital_ports', 'visits') order by 1
insert into visits values ('ZZ')
select count(*) from ports

-- Stored rows of children and partitions are numbered by the parent's sequence, and a primary key makes their columns NOT NULL
create table numbered (v int)
create table numbered_below () inherits (numbered)
create table ranged (v int) partition by range (v)
create table ranged_below partition of ranged default
with own as (insert into numbered values (1)), below as (insert into numbered_below values (2), (3)) insert into ranged values (4), (5)
alter table numbered add id serial
alter table ranged add id bigserial
select count(distinct id), max(id) from numbered union all select count(distinct id), max(id) from ranged
alter table numbered add primary key (v)
insert into numbered_below (v) values (null)
drop table numbered, numbered_below, ranged

-- A rewrite that fails in a large parent leaves the children as they were
create table large (v text)
create table large_below () inherits (large)
insert into large select n::text from generate_series(1, 1100) n union all select 'x'
alter table large alter v type int using v::int
select attrelid::regclass, atttypid::regtype from pg_attribute where attname = 'v' and attrelid in ('large'::regclass, 'large_below'::regclass)
drop table large, large_below

-- A trigger creates a child for each month, and routes the rows
create table readings (day date not null, value int)
create function route() returns trigger language plpgsql as $$ declare child text := 'readings_' || to_char(new.day, 'YYYY_MM'); first date := date_trunc('month', new.day); begin if to_regclass(child) is null then execute format('create table %I (check (day >= %L and day < %L)) inherits (readings)', child, first, (first + interval '1 month')::date); end if; execute format('insert into %I select ($1).*', child) using new; return null; end $$
create trigger route before insert on readings for each row execute function route()
insert into readings select date '2026-01-01' + n, n from generate_series(0, 79) n
select tableoid::regclass, count(*) from readings group by 1 order by min(day)
select sum(value) from readings where day >= '2026-02-01' and day < date '2026-02-01' + interval '3 days'
select d, (select value from readings where day = d) from (values (date '2026-01-05'), ('2026-03-02'), (null), ('2027-01-01')) v (d) order by 1
update readings set day = '2026-03-01' where value = 0
create function count_after(date) returns bigint language plpgsql as $$ declare n bigint; begin select count(*) into n from readings where day >= $1; insert into readings values ($1 + 31, 0); return n; end $$
select count_after(date '2026-03-20' + 31 * n) from generate_series(0, 1) n
select count(*) from readings

-- Row triggers are the child's, statement triggers the named table's
create table fired (what text)
create function note() returns trigger language plpgsql as $$ begin insert into fired values (tg_table_name || ' ' || tg_level); return new; end $$
create function note_rows() returns trigger language plpgsql as $$ begin insert into fired select 'saw ' || value from changed; return null; end $$
create trigger note before update on readings for each row execute function note()
create trigger note before update on readings_2026_02 for each row execute function note()
create trigger note_all after update on readings_2026_02 execute function note()
create trigger note_all after update on readings referencing new table as changed execute function note_rows()
update readings set value = -value where value in (30, 31)
select * from fired order by 1

-- Only the parent's privileges and policies count
create role inheritance_reader
grant select, update on readings to inheritance_reader
grant insert on fired to inheritance_reader
alter table readings enable row level security
alter table readings_2026_01 enable row level security
create policy negative on readings using (value < 0)
create function as_reader(text) returns setof int language plpgsql set role = inheritance_reader as $$ begin return query execute $1; end $$
select * from as_reader('select value from readings') order by 1
select * from as_reader('update readings set value = value - 1 returning value') order by 1
select * from as_reader('select value from readings_2026_02') order by 1
drop owned by inheritance_reader
drop role inheritance_reader
truncate readings
select count(*) from readings_2026_02
-- A function of the parent's row reads like a column of the child.
CREATE TABLE shape (side int); CREATE TABLE tile (colour text) INHERITS (shape); INSERT INTO tile VALUES (3, 'red')
CREATE FUNCTION surface(shape) RETURNS int LANGUAGE sql AS 'SELECT $1.side * $1.side'
SELECT tile.surface, (tile).surface FROM tile
-- A parent's statistics include its children.
INSERT INTO tile VALUES (3, 'blue'), (NULL, 'blue'); INSERT INTO shape VALUES (3); ANALYZE shape
SELECT attname, inherited, null_frac, avg_width FROM pg_stats WHERE tablename = 'shape'
