-- Membership passes privileges on, never attributes; granting it needs CREATEROLE or the ADMIN OPTION.
set client_min_messages = warning;
create role ops createrole; create role boss superuser; create role app; create role web noinherit;
create schema m; create table m.t as select 1 as a;
grant usage on schema m to app; grant select on m.t to app;
grant app to web;

set session authorization web;
select * from m.t;
set role app;
select * from m.t;
reset role;

set session authorization ops;
grant boss to ops;
create role newcomer in role boss;
reset session authorization;

grant boss to web;
set session authorization web;
select * from m.t;
reset session authorization;

grant app to ops with admin option;
alter role ops nocreaterole;
set session authorization ops;
grant app to web;
reset session authorization;
revoke admin option for app from ops;
select pg_has_role('ops', 'app', 'member') as still_a_member;
drop schema m cascade;
drop role if exists ops; drop role if exists boss; drop role if exists app; drop role if exists web; drop role if exists newcomer;

-- NOINHERIT in the middle of a chain stops privileges, but neither SET ROLE nor the search for cycles.
reset client_min_messages;
create role top; create role middle noinherit in role top; create role bottom in role middle;
create role boss superuser role bottom; create role team admin middle;
create table of_top (a int); grant select on of_top to top;
grant bottom to top;
grant top to middle;
revoke top from bottom;
set session authorization bottom;
select pg_has_role('top', 'member'), pg_has_role('top', 'usage'), pg_has_role('team', 'member with admin option');
select * from of_top;
create role another;
grant top to team;
grant team to top;
set role top;
select count(*) from of_top;
reset session authorization;
select member::regrole::text, admin_option from pg_auth_members where roleid = 'team'::regrole order by 1;
drop table of_top; drop role top, middle, bottom, boss, team;
