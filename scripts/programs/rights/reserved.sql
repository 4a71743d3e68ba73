-- Reserved names, predefined roles, and settings for superusers.
\set VERBOSITY sqlstate
create role plain login password 'plain';
alter role plain rename to public;
alter role plain rename to pg_plain;
create role current_user;
create role pg_monitor;
alter role pg_monitor login;
alter role pg_monitor rename to watcher;
drop role pg_monitor;
select oid, rolname, rolcanlogin from pg_roles where rolname ~ '^pg_(monitor|.*_all_|signal)' order by 1;
grant pg_monitor to plain granted by root;
create table for_monitors (x int);
grant select on for_monitors to pg_monitor;
select has_table_privilege('plain', 'for_monitors', 'select');
set log_statement = 'some';
\! psql "$URL" -X -q -c '\c -reuse-previous=on "user=plain password=plain options=-clog_statement=all"'
drop table for_monitors; drop role plain;
