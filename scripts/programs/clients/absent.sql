\set QUIET off
drop trigger if exists t on nowhere;
drop trigger if exists t on pg_class;
drop rule if exists r on nowhere.t;
drop function if exists f(), public.lower(text) cascade;
drop procedure if exists p;
drop publication if exists a, b;
drop text search configuration if exists c;
drop function f(integer);
drop function f;
drop trigger t on nowhere;
drop server s;
drop function if exists f(;
