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

do $$ begin for n in 5..7 loop insert into outbox values (n); commit; end loop; end $$
select data from pg_logical_slot_get_changes('s', null, 1, :plain)
select data from pg_logical_slot_get_changes('s', (select min(lsn) from pg_logical_slot_peek_changes('s', null, null, :plain) where data = 'COMMIT'), null, :plain)
select data from pg_logical_slot_get_changes('s', null, null, :plain)
