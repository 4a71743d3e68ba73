-- A database without grants lets only its owner in.
create role guest login password 'guest';
create database vault;
select datacl from pg_database where datname = 'vault';
revoke all on database vault from public;
select has_database_privilege('guest', 'vault', 'connect'), datacl from pg_database where datname = 'vault';
\! psql "$URL" -X -q -c '\c -reuse-previous=on "dbname=vault user=guest password=guest"'
grant connect on database vault to guest;
\! psql "$URL" -X -q -A -t -c '\c -reuse-previous=on "dbname=vault user=guest password=guest"' -c 'select current_user'
drop database vault; drop role guest;
