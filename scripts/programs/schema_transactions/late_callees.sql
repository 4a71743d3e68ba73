-- A dump may define a table before the objects that the functions of its generated columns and keys name.
\set VERBOSITY sqlstate
set client_min_messages = warning;
set check_function_bodies = off;
set search_path = '';
create schema s;
create function s.key(text) returns text immutable language plpgsql as 'begin return s.tidy($1); end';
create function s.short(text) returns text immutable language sql as 'select left(s.key($1), 1)::s.letter';
create function s.words(text) returns tsvector immutable language sql as $$ select to_tsvector('s.plain', $1) $$;
create function s.initial(text) returns text immutable language plpgsql as 'begin return s.short($1); end';
create function s.vector(text) returns tsvector immutable language plpgsql as 'begin return s.words($1); end';
create table s.t (x text, k text generated always as (s.key(x)) stored, i text generated always as (s.initial(x)) stored);
create table s.texts (x text, v tsvector generated always as (s.vector(x)) stored);
create table s.indexed (x text);
create unique index on s.indexed (s.key(x));
create table s.parts (x text) partition by list (s.key(x));
create table s.part (x text);
alter table s.parts attach partition s.part for values in ('ab');
create function s.all_rows() returns setof s.t language sql as 'table s.t';
insert into s.t values ('Ab');
insert into s.indexed values ('Ab');
insert into s.parts values ('Ab');

create function s.tidy(text) returns text immutable language sql as 'select s.trimmed(lower($1))';
insert into s.t values ('Ab');
create function s.trimmed(text) returns text immutable language sql as 'select btrim($1)';
create domain s.letter as text;
create text search configuration s.plain (copy = simple);
insert into s.t values ('Ab');
select * from s.all_rows();
insert into s.texts values ('Cats') returning v;
insert into s.indexed values ('Ab'), ('aB') on conflict (s.key(x)) do nothing returning x;
insert into s.parts values ('Ab') returning x;
insert into s.part values ('aB') returning x;
insert into s.part values ('other');

-- In one transaction, and with a body that is corrected instead.
begin;
create function s.typo(text) returns text immutable language plpgsql as 'begin return uper($1); end';
create table s.u (x text, k text generated always as (s.typo(x)) stored);
create unique index on s.u (s.typo(x));
create or replace function s.typo(text) returns text immutable language plpgsql as 'begin return upper($1); end';
insert into s.u values ('a') returning k;
commit;
insert into s.u values ('A');

-- Stored rows need the function at once.
create function s.never(text) returns text immutable language plpgsql as 'begin return s.absent($1); end';
create index on s.u (s.never(x));
alter table s.u add n text generated always as (s.never(x)) stored;
drop schema s cascade;
