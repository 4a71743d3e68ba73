\set VERBOSITY sqlstate
\c postgres
select r, pg_has_role('ana', r, 'usage') as inherits, pg_has_role('ana', r, 'member') as member from unnest('{keepers,auditor}'::name[]) r;
set session authorization ana; set role keepers; set role auditor; reset session authorization;
select * from meridian_catalog.declared_roles;
select name, issuer, audience, identity_claim, groups_claim, keys::jsonb #>> '{keys,0,kid}' as key, session_max_seconds from meridian_catalog.token_providers;
select name, md5(value) from meridian_catalog.access_settings order by 1;
select line_number, reason from meridian_explain_login('ana', 'modern', '10.1.0.7');
select line_number, reason from meridian_explain_login('ana', 'bank', '10.1.0.7');
select map_name, sys_name, pg_username from pg_ident_file_mappings;
select datname, rolname, setconfig from pg_db_role_setting left join pg_database d on d.oid = setdatabase left join pg_roles r on r.oid = setrole where rolname = 'ana';
select name, regions, postgres_version from meridian_catalog.databases where name in ('bank', 'modern') order by 1;

\c bank
select * from meridian_catalog.super_regions where database_name = 'bank';
show meridian.advisory_locks; select pg_try_advisory_xact_lock(1);
select holder, meridian_region from accounts order by 1;
select holder, iban from accounts where country = 'US' order by 1;
select iban from accounts where country = 'IN';
select count(*) > 0 as has_ranges, bool_or('ap-south' = any (replica_regions)) as abroad from meridian_catalog.ranges where domicile in ('bank/eu-west', 'bank/us-east');
begin; insert into branches (city) values ('Agra') returning id > 2 as later; rollback;
select * from meridian_catalog.publications order by 1;

\c modern
select current_setting('server_version_num')::int / 10000 as version, current_setting('pgaudit.role') as audit_role, current_setting('temp_file_limit') as temp_file_limit;
select count(*), sum(qty), sum(twice), min(uuid_extract_version(token)), (select count(version) from versions) as versions from baskets;
select conname, contype, convalidated, conenforced from pg_constraint where conrelid = 'baskets'::regclass order by 1;
select attname, attgenerated from pg_attribute where attrelid = 'baskets'::regclass and attgenerated <> '' order by 1;
select * from lines where id = 7 order by n;
select name_of(c) from pg_class c where oid = 'lines'::regclass;
select r, has_table_privilege(r, 'baskets', 'maintain') as maintains from unnest('{keepers,etl,ana}'::name[]) r;
begin; insert into baskets (id, doc, note, parent) values (99, '{"qty": 3}', '', 12345) returning qty, twice; rollback;
insert into baskets (id, doc) values (99, '{}');
insert into baskets (id, doc, note) values (99, '[]', '');

select tableoid::regclass, * from cities order by name; select count(*) from only cities; select * from ports;
insert into harbours values ('Atlantis', 0, '', 0);
insert into cities values ('Tokyo', 14000);

select string_agg(extname, ' ' order by extname) as extensions from pg_extension where extname not in ('meridian', 'pg_stat_statements', 'plpgsql');
set enable_seqscan = off;
select id from baskets where crc32(id::text::bytea) = crc32('42');
select id from passages order by embedding <=> wave(77) limit 1;
select id from passages where tenant = 1 order by small <-> '[50,1,1]' limit 2;
select id from passages order by bits <~> b'00101010' limit 1;
select count(*) from things where path <@ 'top.k1'; select id from things where path ~ '*.n-17';
select count(*) from things where tags @> 'colour=>red' and tags ? 'n4';
select count(*) from things where sections @@ '1 & (10 | 11)';
select id from things where box @> cube(array[5.5, 5.5]);
select id from things where earth_box(ll_to_earth(10, 0), 60000) @> place order by 1;
select count(*) from things where soundex(name::text) = 'R163';
reset enable_seqscan;
select count(*) filter (where path ~ pattern) as lquery, count(*) filter (where path @ words) as ltxtquery, count(*) filter (where sections @@ wanted) as query_int from things;
select count(*) from shouting;
select indisvalid from pg_index where indexrelid = 'impure'::regclass;
select bt_index_check('things_path_key');

select id, revision, length(body), body = case id when 2 then repeat('new ', 5000) else repeat(md5(id::text), 1000 * id) end as same_body,
  scan = (select string_agg(sha256((id * 1000 + n)::text::bytea), '' order by n) from generate_series(1, 160) n) as same_scan from documents order by 1;

select table_name, expression, schedule from meridian_catalog.row_expiry order by 1;
select count(*), min(id) from sessions; select id, crdb_internal_expiration > '2200-01-01' as far from tokens order by 1;
select jobid, jobname, schedule, command, database, active from cron.job order by 1;
select jobid, status, return_message from cron.job_run_details order by runid limit 1;

select * from pg_publication_tables order by 1; select pubname, pubinsert, pubupdate, pubdelete from pg_publication order by 1;
select relreplident from pg_class where oid = 'outbox.events'::regclass;
select subname, subenabled, subslotname, subpublications from pg_subscription where subname = 'idle';

-- CHECK TABLE computes each index entry again, and compares it with the stored one.
check table baskets, passages, things, documents;
