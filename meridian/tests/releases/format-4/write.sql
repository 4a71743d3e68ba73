\ir ../format-3/write.sql
begin;
create table orders (id int primary key, cents int, note text);
insert into orders select i, i * 3, 'order ' || i from generate_series(1, 3000) i;
commit;
begin;
alter table orders add column number serial, alter cents type numeric using cents / 100.0;
create unique index orders_by_note on orders (note);
commit;
create index concurrently orders_by_cents on orders (cents);
