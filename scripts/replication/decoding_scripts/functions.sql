create table t (id int primary key); create table log (data text)
select slot_name from pg_create_logical_replication_slot('s', 'test_decoding')
select slot_name, plugin, slot_type, database = current_database(), temporary, active, active_pid, wal_status, two_phase from pg_replication_slots
insert into t values (1), (2)
insert into t values (3)
select set_config('test.lsn', pg_current_wal_insert_lsn()::text, false) is null
insert into t values (4)

select data from pg_logical_slot_peek_changes('s', null, null, :plain)
select data from pg_logical_slot_peek_binary_changes('s', current_setting('test.lsn')::pg_lsn, null, variadic array[:plain])
select count(distinct xid::text), count(*) from pg_logical_slot_peek_changes('s', null, null) where data like 'table%'
select n, count(*) from generate_series(1, 2) n, pg_logical_slot_peek_changes('s', null, n * 4, :plain) group by n order by n
select (pg_logical_slot_peek_changes('s', null, 1, :plain)).data
begin read only
select n, data from generate_series(1, 2) n, pg_logical_slot_get_changes('s', null, 1, :plain) order by n, data collate "C"
rollback
select slot_name, end_lsn::text = current_setting('test.lsn') from pg_replication_slot_advance('s', current_setting('test.lsn')::pg_lsn)
insert into log select data from pg_logical_slot_get_changes('s', null, null, :plain) where data like 'table%'
select data from pg_logical_slot_get_changes('s', null, null, :plain)
select data from pg_logical_slot_get_changes('s', null, null, :plain)

select pg_create_logical_replication_slot('s', 'test_decoding') -- fails
select pg_create_logical_replication_slot('Bad name', 'test_decoding') -- fails
insert into t values (5); select pg_create_logical_replication_slot('other', 'test_decoding') -- fails
select pg_logical_slot_get_changes('none', null, null) -- fails
select pg_logical_slot_get_changes(null, null, null) -- fails
select pg_logical_slot_get_changes('s', null, null, 'include-xids') -- fails
select pg_logical_slot_get_changes('s', null, null, 'include-xids', null) -- fails
select pg_logical_slot_get_changes('s', null, null, 'no-such-option', '1') -- fails
select pg_logical_slot_get_changes('s', null, null, 'force-binary', '1') -- fails
select pg_replication_slot_advance('s', '0/1') -- fails
select pg_drop_replication_slot('none') -- fails

select end_lsn <= pg_current_wal_lsn() from pg_replication_slot_advance('s', 'FFFFFFFF/FFFFFFFF')
select (pg_create_logical_replication_slot('mine', 'pgoutput', temporary => true)).slot_name
select slot_name, temporary, active, active_pid = pg_backend_pid() from pg_replication_slots order by 1
select pg_drop_replication_slot(slot_name) from pg_replication_slots
select count(*) from pg_replication_slots
