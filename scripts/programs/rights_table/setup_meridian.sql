-- What only Meridian has: a policy module, a finished job and a recorded script.
grant create on database rt to rt_owner;
set role rt_owner;
create policy module m from builtin 'by-country' with ('eu-west' = 'DE');
create table s.people (country text);
insert into s.people values ('DE');
create index concurrently rt_job on s.people (country);
grant select on s.people to rt_reader;
reset role;
revoke create on database rt from rt_owner;
alter database rt_other record script 'one' hash '0000000000000000000000000000000000000000000000000000000000000000';
