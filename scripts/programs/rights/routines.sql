-- Routines run as the right role and need their privileges, in every place that can call them.
\set VERBOSITY sqlstate
set client_min_messages = warning;
create role maker; create role caller;
create schema hidden authorization maker; create schema theirs authorization caller;
create schema common; grant all on schema common to public;
set search_path = common;

-- A SECURITY DEFINER function finds names with its owner's privileges, even if it reads no table.
set role maker;
create domain hidden.code as text check (value = 'real');
create function hidden.lower(text) returns text language sql immutable return 'hidden';
create text search configuration hidden.english (copy = simple);
create function in_sql(text) returns text language sql immutable security definer set search_path = theirs, hidden, common
  as 'select $1::code::text';
create function in_block(text) returns text language plpgsql immutable security definer set search_path = hidden, common
  as 'begin return $1::code; end';
create function by_callers_path(text) returns text language plpgsql immutable security definer as 'begin return $1::code; end';
create function lowered(text) returns text language sql immutable security definer set search_path = hidden, pg_catalog
  as 'select lower($1)';
create function words(text) returns tsvector language sql immutable security definer set search_path = hidden, pg_catalog
  as $$ select to_tsvector('english', $1) $$;
create function by_user(text) returns text language plpgsql immutable security definer set search_path = "$user", common
  as 'begin return $1::code; end';
create table codes (v text); create unique index on codes (in_block(v)); grant all on codes to caller;
set role caller;
create domain common.code as text; create domain theirs.code as text;
create function wrapped(text) returns text language sql immutable set search_path = hidden, common as 'select by_callers_path($1)';
select in_sql('real'), in_block('real'), lowered('A'), words('cats');
select in_sql('wrong');
select in_block('wrong');
select wrapped('wrong');
insert into codes values ('real'), ('real') on conflict (in_block(v)) do nothing returning v;
set search_path = hidden, common;
select by_callers_path('wrong');
reset role;
alter schema hidden rename to maker;
set role caller; set search_path = "$user", common;
select by_user('wrong');
select by_callers_path('wrong');
set search_path = common;

-- The action of a foreign key runs as the child's owner, and its AFTER triggers as the caller.
create table parent (id int primary key); insert into parent values (1), (2), (3); grant references on parent to maker;
set role maker;
create table log (id serial, entry text); grant all on log, log_id_seq to caller;
create table closed (body text); insert into closed values ('cats');
create function note() returns trigger language plpgsql as $$ begin
  if tg_when = 'BEFORE' then perform from closed; end if;
  insert into log (entry) values (concat_ws(' ', tg_table_name, tg_when, tg_op, tg_level, current_user));
  return coalesce(new, old);
end $$;
create function has_rows() returns boolean language plpgsql as 'begin return exists (select from closed); end';
create function lends_rows() returns boolean language plpgsql security definer as 'begin return exists (select from closed); end';
revoke execute on function has_rows from public;
create table child (id int references parent on delete cascade on update cascade);
create table checked (id int references parent on delete set null on update cascade,
  check (has_rows()), check (lends_rows()), check (current_user = 'maker'));
insert into child values (1), (2), (3); insert into checked values (1), (2), (3);
create trigger a before update or delete on child execute function note();
create trigger b before update or delete on child for each row when (current_user = 'maker' and has_rows()) execute function note();
create trigger c after update or delete on child for each row execute function note();
set role caller;
delete from parent where id = 1;
update parent set id = 4 where id = 2;
select entry from log order by id;
set role maker; drop table child; set role caller;
update parent set id = 2 where id = 4 returning current_user;
set role maker; revoke execute on function lends_rows from public, maker; set role caller;
delete from parent where id = 3;

-- Inlined, pure and session functions all need EXECUTE.
set role maker;
create function inlined() returns int language sql immutable return 1;
create function pure() returns int language plpgsql immutable as 'begin return 1; end';
create function indirect() returns int language sql immutable return inlined();
create domain guarded as int check (value = inlined());
revoke execute on function inlined, pure from public;
set role caller;
prepare q(int) as select $1;
execute q(inlined());
execute q(pure());
execute q(indirect());
execute q(has_rows()::int);
explain execute q(inlined());
create table copied as execute q(pure());
create table parts (n int) partition by list (n);
create table part partition of parts for values in (inlined());
create table part partition of parts for values in (pure());
do 'declare v guarded := 1; begin end';

-- A query that a function of text search runs has the reader's privileges, also in a view.
set role maker;
create view opened as table closed;
create view counted as select word from ts_stat('select body::tsvector from closed');
create view counted_open as select word, body from ts_stat('select body::tsvector from opened'), closed;
create view rewritten as select ts_rewrite('a'::tsquery, $$select 'a'::tsquery, body::tsquery from closed$$);
grant select on opened, counted, counted_open, rewritten to caller;
table counted;
set role caller;
table counted;
table rewritten;
table counted_open;

-- A cursor has the privileges of the role that opens it, and computes its rows as the role that fetches them.
set role maker;
create function opens(c refcursor, tag text) returns refcursor language plpgsql security definer as $$
begin open c for select body, current_user, tag from closed; insert into closed values ('later'); return c; end $$;
create function fetches() returns text language plpgsql security definer as $$
declare c cursor for select current_user from closed; who text; begin open c; fetch c into who; close c; return who; end $$;
set role caller;
begin; select opens('k', 'one'), fetches(); fetch all k; rollback;
begin isolation level read committed; select opens('k', 'two'), fetches(); fetch all k; rollback;

-- A volatile query runs only once.
set role maker;
create function opens_query(c refcursor, query text) returns refcursor language plpgsql security definer as $$
begin open c for execute query; return c; end $$;
set role caller;
begin; set local app.runs = '';
select opens_query('k', $$select current_user, (select set_config('app.runs', current_setting('app.runs') || '+', true)) from closed$$);
select opens_query('l', 'select current_user, count(*), random() < 2 from closed');
fetch all k; fetch all l; rollback;

-- A cursor over rows that its transaction has just written can be given up before its first row.
set role maker;
do $$ declare k cursor for select count(*), body from closed group by 2; begin
  for i in 1..10 loop insert into closed values ('more'); open k; close k; perform count(*) from closed; end loop;
end $$;

-- A SET clause needs the privileges of the role that the function runs as.
reset role;
create function as_replica() returns int language sql set session_replication_role = replica return 1;
create function lent_replica() returns int language sql security definer set session_replication_role = replica return as_replica();
revoke usage on language plpgsql from public;
set role caller;
select as_replica();
select lent_replica();
do 'begin end';
do language plpgsql 'begin end';
reset role;
grant usage on language plpgsql to public;

-- No routine may have the signature of a function or an operator of an extension in the same schema.
create extension pgcrypto schema common; create extension pg_trgm schema common;
set role caller;
create function crypt(text, text) returns text language sql return $1;
create function gen_random_uuid() returns int language sql return 1;
create function crypt(int) returns int language sql return 1;
create function theirs.crypt(text, text) returns text language sql return $1;
alter function theirs.crypt set schema common;
create function other(text, text) returns text language sql return $1;
alter function other rename to crypt;
create operator % (leftarg = text, rightarg = text, function = other);
create function uuid_generate_v4() returns int language sql return 1;
reset role;
create extension "uuid-ossp" schema common;
alter extension pgcrypto set schema theirs;
drop schema common, maker, theirs cascade; drop role maker, caller;
