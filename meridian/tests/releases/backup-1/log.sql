-- What only the continuous log has.
\c store
update people set country = 'FR' where name = 'Grace';
alter table sales.bills add column paid bool not null default false; update sales.bills set paid = true where id <= 50;
create table late (id int generated always as identity primary key, note text); insert into late (note) values ('a'), ('b');
create materialized view cheap as select id from goods where cost < 3;
