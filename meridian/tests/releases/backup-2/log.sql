-- What only the continuous log has.
\ir ../backup-1/log.sql
\c modern
update members set photo = repeat('third ', 1000) where id = 2;
create table queue (id int primary key); insert into queue select generate_series(1, 1500); truncate queue; insert into queue values (1), (1501);
