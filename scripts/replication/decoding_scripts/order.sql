create table outbox (id text primary key, what text)
create table booking (id int primary key, during int4range, exclude using gist (during with &&))
create table whole (id serial primary key, booking int references booking on update cascade on delete cascade, body text); alter table whole replica identity full
select slot_name from pg_create_logical_replication_slot('s', 'test_decoding')

begin; insert into outbox values ('f', 'created'); insert into outbox values ('1', 'paid'); delete from outbox where id = 'f'; commit
begin; delete from outbox; insert into outbox values ('1', 'again'); update outbox set what = what; update outbox set id = '2'; commit
insert into booking values (1, '[9,10)'), (2, '[10,11)'); insert into whole (booking) values (1)
begin; update booking set during = '[11,12)' where id = 2; update booking set during = '[10,11)' where id = 1; commit
update booking set id = 3 where id = 1
update whole set body = body
begin; insert into outbox values ('3'); truncate outbox; insert into outbox values ('4'); truncate booking restart identity cascade; commit
select data from pg_logical_slot_get_changes('s', null, null, :plain)

create table hashed (id int primary key, n int) partition by hash (id); create table h0 partition of hashed for values with (modulus 2, remainder 0); create table h1 partition of hashed for values with (modulus 2, remainder 1)
insert into hashed select n, 0 from generate_series(9, 1, -2) n
insert into hashed select n, 1 from generate_series(1, 7) n on conflict (id) do update set n = 2 where hashed.id > 1
insert into hashed select n, 3 from generate_series(12, 1, -1) n on conflict do nothing; insert into outbox values ('last')
select data from pg_logical_slot_get_changes('s', null, null, :plain)

do $$ begin for n in 5..7 loop insert into outbox values (n); commit; end loop; end $$
select data from pg_logical_slot_get_changes('s', null, 1, :plain)
select data from pg_logical_slot_get_changes('s', (select min(lsn) from pg_logical_slot_peek_changes('s', null, null, :plain) where data = 'COMMIT'), null, :plain)
select data from pg_logical_slot_get_changes('s', null, null, :plain)
