-- The current role is a setting: it has the scope of one, and every way to set it is checked.
create role anon; create role other; create role gate login noinherit password 'gate' in role anon;
create table secret (a int);
\set who 'select session_user, current_user, current_setting(''role''), current_setting(''is_superuser'');'
begin; set local role anon; :who commit; :who
begin; set role anon; rollback; :who
begin; set role anon; savepoint s; set role other; rollback to s; :who commit; :who
reset all; :who
discard all; :who
set local role anon; :who
set local role anon \; select * from secret;
:who
begin; select set_config('role', 'anon', true); select * from secret; rollback; :who
set role = anon; :who
set role to default; :who
set role nobody;
begin; set local session authorization gate; :who commit; :who
set role other; set session authorization gate; :who
set role other;
select set_config('ROLE', 'other', false);
set role anon; :who
set role none; :who
discard all; :who
\! psql "$URL" -X -q -c '\c -reuse-previous=on "user=gate password=gate options=--role=other"'
\! psql "$URL" -X -q -A -t -c '\c -reuse-previous=on "user=gate password=gate options=--role=anon"' -c 'select current_user' -c 'set role none' -c 'discard all' -c 'select current_user' -c 'set session_authorization = root'
drop table secret; drop role anon, other, gate;
