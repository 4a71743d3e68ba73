-- What drivers and ORMs read of types, defaults and time zones.
\set VERBOSITY sqlstate
set client_min_messages = warning;
create schema clients;
set search_path = clients;
create type size as enum ('S', 'M', 'L');
create table shirt (id int primary key, sizes size[]);
-- 0 and 0: no function is NULL, and each array type is there
select count(*) from pg_catalog.pg_type
where typinput is null or typoutput is null or typreceive is null or typsend is null or typelem is null or typrelid is null or typbasetype is null;
select count(*) from pg_catalog.pg_type t where typarray <> 0 and not exists (select 1 from pg_catalog.pg_type a where a.oid = t.typarray and a.typelem = t.oid);
-- what drivers have built in
select oid, typname, typlen, typtype, typelem, typarray, typsend::text, typreceive::text from pg_catalog.pg_type
where typnamespace = 'pg_catalog'::regnamespace
  and typname in ('bool', 'bytea', 'char', 'int8', 'int2', 'int4', 'text', 'oid', 'float4', 'float8', 'bpchar', 'varchar', 'date', 'timestamp', 'timestamptz',
    'interval', 'numeric', 'uuid', 'json', 'unknown', 'void', 'record', '_int4', '_text') order by oid;
-- an enum of our own and its array, with the functions by which a driver tells them
select t.typname, t.typtype, t.typcategory, e.typname as element, t.typinput::text, p.proname as receive,
  array(select l.enumlabel::text from pg_catalog.pg_enum l where l.enumtypid = t.oid order by l.enumsortorder) as labels,
  array(select a.atttypid::int from pg_catalog.pg_attribute a where a.attrelid = t.typrelid and a.attnum > 0 and not a.attisdropped order by a.attnum) as fields
from pg_catalog.pg_type t join pg_catalog.pg_namespace n on n.oid = t.typnamespace left join pg_catalog.pg_type e on e.oid = t.typelem
  left join pg_catalog.pg_proc p on p.oid = t.typreceive left join pg_catalog.pg_range r on r.rngtypid = t.oid left join pg_catalog.pg_class c on c.oid = t.typrelid
where n.nspname = 'clients' and coalesce(c.relkind, 'c') = 'c' and r.rngtypid is null and 'e' in (t.typtype, e.typtype) order by 1;
drop table shirt;
drop type size;
create type mood as enum ('ok');
create table shown(
  a varchar(5) default 'none', b text default 'it''s', c int default -1, d int default '7', e bigint default 5000000000,
  f numeric(5,2) default 0.50, g numeric default '3', h bool default 'yes', i float8 default -1.5, j char(2) default 'x',
  k date default '2024-03-05', l timestamptz default current_timestamp(3), m date default current_date, n timestamp default NOW(),
  o timestamp default (now() at time zone 'utc'), p timestamptz default now() + interval '24 hour', q int[] default '{1, 2}',
  r text[] default array[]::text[], s text[] default array['a'], t mood default 'ok', u text default md5(random()::text),
  v int default null, w varchar(3) default null, x json default '{}', y int default 1 + 2 * 3, z serial,
  aa smallint default 0, ab bigint default '0', ac text default cast('a' as varchar(3)), ad float8 default random() * 10);
select column_name, column_default from information_schema.columns where table_name = 'shown' order by ordinal_position;
select privilege_type from information_schema.column_privileges where table_name = 'shown' and column_name = 'a' order by 1;
select routine_type, data_type from information_schema.routines where routine_name = 'gen_random_uuid';
select * from pg_timezone_names where name in ('Asia/Kolkata', 'UTC') order by name;
select * from pg_timezone_abbrevs where abbrev in ('CEST', 'MSK', 'PST') order by abbrev;
drop schema clients cascade;
