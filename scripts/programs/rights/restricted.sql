-- The query of a materialized view runs as its owner, and leaves nothing in the session that refreshes it.
\set VERBOSITY sqlstate
set client_min_messages = warning;
create role reporter;
create schema reports authorization reporter;
set search_path = reports;
set role reporter;
create function tried(statement text) returns text language plpgsql as $$
begin execute statement; return 'done as ' || current_user; exception when others then return sqlstate; end $$;
create function lent(statement text) returns void language plpgsql security definer as $$ begin execute statement; end $$;
create function nothing() returns trigger language plpgsql as $$ begin return null; end $$;
create table late (n int);
create constraint trigger late after insert on late initially deferred for each row execute function nothing();
create table tries (id serial, statement text);
insert into tries (statement) values
  ('select 1'), ('declare plain cursor for select 1'), ('declare held cursor with hold for select 1'),
  ('close mine'), ('close all'), ('deallocate mine'), ('deallocate all'), ('prepare other as select 1'),
  ('listen news'), ('unlisten *'), ('discard temp'), ('discard plans'), ('discard sequences'),
  ('create temp table t (n int)'), ('create temp table t as select 1'), ('create temp view t as select 1'),
  ('create temp sequence t'), ('create table pg_temp.t (n int)'),
  ('set local search_path = pg_temp; create table t (n int)'),
  ('reset role'), ('reset session authorization'), ($$select set_config('role', 'none', false)$$),
  ($$select set_config('security-restricted operation', null, false)$$),
  ('reset all; listen news'), ($$select lent('listen news')$$), ($$do 'begin listen news; end'$$),
  ('insert into late values (1)'), ('set search_path = reports, public');
create materialized view outcomes as select id, statement, tried(statement) from tries with no data;
create unique index on outcomes (id);
reset role;

create temp table mine (n int);
prepare mine as select 'mine';
declare mine cursor with hold for select 'mine';
refresh materialized view outcomes;
select statement, tried from outcomes order by id;
refresh materialized view concurrently outcomes;
select count(*) from outcomes where tried like 'done%';
execute mine;
fetch mine;
show search_path;

-- The first filling is restricted too. A SECURITY DEFINER function alone is not.
create materialized view first as select tried('listen news');
table first;
select lent('listen news; unlisten news; deallocate mine; close mine; insert into late values (1)');
drop schema reports cascade; drop role reporter;
