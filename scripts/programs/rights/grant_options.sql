-- A role passes on only what it has a grant option for, and revokes only what it has granted.
set client_min_messages = error;
create role a; create role b; create role c;
create schema g; create table g.t (x int); insert into g.t values (1);
grant usage on schema g to a, b, c;
grant select on g.t to a with grant option;
grant insert, update, delete on g.t to b;

set session authorization a;
grant all on g.t to a;                            -- a warning: only SELECT is his to give
delete from g.t;
revoke insert, update, delete on g.t from b;      -- a warning: nothing of that is his
grant select on g.t to c;
reset session authorization;
select has_table_privilege('b', 'g.t', 'delete') as b_keeps_what_the_owner_gave;
revoke select on g.t from a;
revoke select on g.t from a cascade;
select has_table_privilege('c', 'g.t', 'select') as c_still_reads;
drop schema g cascade; drop role a; drop role b; drop role c;

-- A chain of grants, and a privilege that two grantors gave.
reset client_min_messages;
create role ann; create role bob; create role cat; create role dan in role bob; create role heir;
create table chain (id serial);
\set acl 'select relacl from pg_class where relname = ''chain'';'
grant select on chain to public with grant option;
grant select, insert on chain to ann with grant option;
grant select on chain to cat;
set role heir;
grant select on chain to bob;
set role ann;
grant select, delete on chain to bob with grant option;
revoke delete on chain from cat;
set role dan;
grant all on chain to cat;
grant select on chain to ann with grant option;
reset role;
:acl
alter table chain owner to heir;
:acl
select relowner::regrole from pg_class where relname = 'chain_id_seq';
alter sequence chain_id_seq owner to ann;
set role heir;
alter table chain owner to ann;
revoke select on chain from bob;
revoke grant option for select on chain from ann;
revoke grant option for select on chain from ann cascade;
:acl
reset role;
drop table chain; drop role ann, bob, cat, dan, heir;
