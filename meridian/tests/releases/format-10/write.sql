-- What format 10 (740fdd70) stored, beyond the earlier formats. purge.sql ran first. read.sql must give read.expected in every later release.
do $$ begin
  while not exists (select from meridian_catalog.purges where state = 'complete') loop perform pg_sleep(1); commit; end loop;
end $$;
\ir write-shared.sql

-- Settings of the whole cluster.
alter system set pgaudit.log = 'role'; alter system set autovacuum = off;

-- A super region that a member has left, and one that was dropped.
create database shrunk primary region "eu-west";
alter database shrunk add super region wide values "eu-west", "us-east", "ap-south" survive region failure;
alter database shrunk alter super region wide values "eu-west", "us-east" survive zone failure;
alter database shrunk drop super region "ap-south";

-- A backup site of a super region. Nothing writes to it, because its schedule is paused.
create backup location kept for super region atlantic at 'file:///nowhere/atlantic';
create backup schedule weekends for database bank into location kept with (full = '0 2 ? * sat-sun', paused);

-- A template whose statistics have survived a change of type, and its clones. None expires, because the limit for that is ten years.
create database origin;
\c origin
create table items (id serial primary key, kind int, price int, manual text);
insert into items (kind, price, manual) select g % 4, g, case when g = 1 then repeat('page ', 2000) end from generate_series(1, 100) g;
analyze items; alter table items alter column price type numeric;
\c postgres
alter database origin is_template true;
create database review template origin with (backup = false);
create database blank template origin with no data;

-- A subscription that has copied a table from this cluster and applied a change. It is disabled, and leaves its slot behind.
create database source; create database target;
\c source
create table news (id int primary key, title text); insert into news values (1, 'copied'); create publication news for table news; grant select on news to etl;
set meridian.slot_retention = '30d'; select slot_name from pg_create_logical_replication_slot('watch', 'test_decoding');
\c target
create table news (id int primary key, title text);
\set source 'host=127.0.0.1 port=' :PORT ' dbname=source user=etl password=kept'
create subscription follower connection :'source' publication news;
do $$ begin while (select state from meridian_catalog.subscriptions) <> 'streaming' loop perform pg_sleep(0.5); commit; end loop; end $$;
\c source
insert into news values (2, 'streamed');
\c target
do $$ begin while (select count(*) from news) < 2 loop perform pg_sleep(0.5); commit; end loop; end $$;
alter subscription follower disable;

-- A TRUNCATE that replaces the indexes, whose old spans are large enough to be cleared as a whole.
\c source
create table queue (id int primary key); insert into queue select generate_series(1, 5000);
truncate queue; insert into queue values (1), (5001);

-- These last writes are only in the logs: an erasure whose new values are still in the ledger, and a prepared transaction with a large value.
\c forgotten
begin; set local meridian.erasure = 'request 2';
delete from patients where id = 9; update patients set name = 'erased' where id = 10;
commit;
begin; insert into patients values (21, 'prepared', repeat('chart ', 2000)); prepare transaction 'admission';
