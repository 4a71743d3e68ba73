-- What the incremental backup adds: a large value, a row of a child table, and a dropped table that it records as an event.
\ir ../backup-1/incremental.sql
\c modern
update members set photo = repeat('second ', 1000) where id = 1;
create table guests (host int) inherits (members); insert into guests values (6, 'guest', null, 1);
