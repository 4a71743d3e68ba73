\ir read-shared.sql
select table_name, rows_deleted, state = 'paused' as paused from meridian_catalog.row_expiry order by 1;
show pgaudit.log;

select database_name, super_region_name, regions, has_own_goal from meridian_catalog.super_regions where database_name = 'shrunk';
select name, url, super_region, members from meridian_catalog.backup_locations;
select name, database, location, paused from meridian_catalog.backup_schedules;

select name, datistemplate, expires, is_backed_up from meridian_catalog.databases join pg_database on datname = name
where name in ('origin', 'review', 'blank') order by 1;
drop database origin;
\c review
select count(*), sum(price), max(length(manual)), nextval('items_id_seq') > 100 as later from items;
select attname, null_frac, n_distinct from pg_stats where tablename = 'items' and attname in ('id', 'kind') order by 1;
\c blank
select count(*) from items;

-- A slot is lost after 30 days at most, so its state and its changes are not read.
\c source
select name, database, plugin, region, publications, retention_seconds from meridian_catalog.replication_slots order by 1;
select * from queue order by 1;
\c target
select name, state, tables, tables_copied, rows_copied, applied_lsn is not null as has_applied from meridian_catalog.subscriptions;
select srrelid::regclass, srsubstate from pg_subscription_rel;
select * from news order by 1;

\c forgotten
select count(*) = 1 as is_open from pg_prepared_xacts where gid = 'admission' \gset
\if :is_open
commit prepared 'admission';
\endif
select id, name, length(chart) from patients where id between 6 and 11 or id > 20 order by 1;
select request, backed_up from meridian_catalog.erasures order by committed;
select database, every_seconds from meridian_catalog.purge_schedules;
select state, incomplete_because, purged_before > (select committed from meridian_catalog.erasures where request = 'request 1') as covers_1,
  purged_before > (select committed from meridian_catalog.erasures where request = 'request 2') as covers_2, attestation::jsonb ->> 'verdict' as verdict
from meridian_catalog.purges order by started limit 1;
