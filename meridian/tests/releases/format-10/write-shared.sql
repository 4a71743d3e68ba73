-- The objects of release 0.10 that a backup contains too. ../backup-2/full.sql includes this file, and read-shared.sql reads the objects.

-- Roles and logins. The token provider has its key inline (the public key of RFC 8037), so it needs no network.
create role keepers; create role auditor; create role ana login password 'kept'; create role etl login replication password 'kept';
grant keepers to ana with inherit false; grant auditor to ana with set false; grant pg_maintain to etl;
alter role ana record declaration '{"owner": "shop/ana"}'; alter role ana set pgaudit.log = 'write';
create token provider corp issuer 'https://id.example.org' audience 'shop' with (identity_claim = 'email', groups_claim = 'groups', session_max = '8 hours',
  keys = '{"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "one", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}');
alter system set meridian.client_ca = '-----BEGIN CERTIFICATE-----
MIIBnDCCAUGgAwIBAgIUBa+bUuo4yTMbNut7bcG9EH1OocowCgYIKoZIzj0EAwIw
KTEUMBIGA1UEAwwLTWVyaWRpYW4gQ0ExETAPBgNVBAoMCE1lcmlkaWFuMCAXDTc1
MDEwMTAwMDAwMFoYDzQwOTYwMTAxMDAwMDAwWjApMRQwEgYDVQQDDAtNZXJpZGlh
biBDQTERMA8GA1UECgwITWVyaWRpYW4wWTATBgcqhkjOPQIBBggqhkjOPQMBBwNC
AARek7StP+Ptj5GDg+b+eNyuiG62e8iESIPe/SCHOaipHD4cT/Fu5T+wwkjUcuRC
8HmIyOwuqc8UXo0j5lylAy3po0UwQzAOBgNVHQ8BAf8EBAMCAQYwHQYDVR0OBBYE
FAMk1/NIRPeunFHE1YRkcEDIl+O0MBIGA1UdEwEB/wQIMAYBAf8CAQAwCgYIKoZI
zj0EAwIDSQAwRgIhANO3o7mjwKtQr4j4Ij1Wgvbe2qqz1KPiF5DE0Up7sX+WAiEA
yPaQCZ0+OEVz9QOAG6yoh45Z1Lz9yfp1WdS5F7g0TlY=
-----END CERTIFICATE-----';
alter system set meridian.client_crl = '-----BEGIN X509 CRL-----
MIIBDTCBtAIBATAKBggqhkjOPQQDAjApMRQwEgYDVQQDDAtNZXJpZGlhbiBDQTER
MA8GA1UECgwITWVyaWRpYW4XDTI3MDEwNDE1MjEwNloYDzQwOTYwMTAxMDAwMDAw
WjAnMCUCFDjJ4wVkmbF1Db8fDB28/2W93z67Fw0yNzAxMDQxNTIxMDZaoC8wLTAf
BgNVHSMEGDAWgBQDJNfzSET3rpxRxNWEZHBAyJfjtDAKBgNVHRQEAwIBATAKBggq
hkjOPQQDAgNIADBFAiEAno0Gmld36zEMliB6QbxhV0dVWVuGz+NjY1ZoU/Ewd+MC
IH/zHyVGOlpfU+7CVSQKMbxGUIja0svPEOk8RwNIMh6G
-----END X509 CRL-----';
alter system set meridian.ident = 'people /^(.*)@example\.org$ \1';
alter system set meridian.hba = 'host all all 127.0.0.1/32 scram-sha-256
hostssl modern +keepers 10.1.0.0/16 jwt provider=corp map=people
hostssl all etl all cert
host all all all reject';

-- A super region, with a policy that lets its members read a protected column, and a sequence outside the primary region.
create database bank primary region "eu-west";
alter database bank add super region atlantic values "eu-west", "us-east" survive zone failure;
alter database bank add region "ap-south";
alter database bank set meridian.advisory_locks = 'primary_region';
\c bank
create policy module by_country from builtin 'by-country' with ('eu-west' = 'DE', 'us-east' = 'US', 'ap-south' = 'IN', stay = 'iban');
create table accounts (id uuid primary key default gen_random_uuid(), holder text, country text not null, iban text) residency by_country(country) within super region;
insert into accounts (holder, country) values ('Ada', 'DE'), ('Grace', 'US'), ('Ravi', 'IN'), ('Emmy', 'DE'), ('Alan', 'US');
update accounts set iban = country || length(holder) where country in ('DE', 'US');
create table branches (id serial primary key, city text) locality regional by table in "ap-south";
insert into branches (city) values ('Pune'), ('Goa');
create publication europe for table accounts with (region = 'eu-west');
create publication abroad for table branches with (may_export);

-- PostgreSQL 18: named and unvalidated NOT NULL, a virtual column, NOT ENFORCED, SQL/JSON, new functions and MAINTAIN.
create database modern postgres_version 18;
alter database modern set pgaudit.role = 'auditor'; alter database modern set temp_file_limit = '1GB';
\c modern
create table baskets (id int primary key, token uuid default uuidv7(), doc jsonb constraint has_doc not null check (doc is json object), note text,
  qty int generated always as (json_value(doc, '$.qty' returning int)) stored, twice int generated always as (id * 2) virtual,
  parent int constraint loose references baskets not enforced, constraint small check (id < 10) not enforced);
insert into baskets (id, doc, parent) select g, json_object('qty': g % 5, 'lines': json_array('a', 'b' || g) returning jsonb), g + 1_000 from generate_series(1, 50) g;
alter table baskets add constraint has_note not null note not valid;
create index on baskets (crc32(id::text::bytea));
create view lines as select id, line.* from baskets, json_table(doc, '$.lines[*]' columns (n for ordinality, sku text path '$')) line;
create view versions as select id, xmin as version from baskets;
create function name_of(pg_class) returns text language sql stable return $1.relname;
grant maintain on baskets to keepers; grant select (doc) on baskets to auditor;

-- Inheritance, with two parents and a check that children do not inherit.
create table cities (name text primary key, people int check (people > 0), constraint no_giants check (people < 1000) no inherit);
create table ports (depth int); create table capitals (state text) inherits (cities); create table harbours () inherits (capitals, ports);
insert into cities values ('Ulm', 126); insert into capitals values ('Berlin', 3800, 'BE'); insert into harbours values ('Kiel', 247, 'SH', 11);

-- The new extensions and their indexes. Vectors of more than 64 dimensions are stored as codes, which a later quantizer must match.
create extension vector; create extension ltree; create extension hstore; create extension intarray; create extension cube; create extension earthdistance;
create extension fuzzystrmatch; create extension amcheck; create extension pgaudit; create extension citext;
create function wave(n int) returns vector language sql immutable as 'select array_agg((n * d * d + n * n * d) % 211 - 105 order by d)::vector from generate_series(1, 96) d';
create table passages (id int primary key, tenant int, embedding vector(96), small halfvec(3), bits bit(8));
insert into passages select g, g % 4, wave(g), array[g, g % 7, 1]::halfvec, g::bit(8) from generate_series(1, 200) g;
create index by_cosine on passages using hnsw (embedding vector_cosine_ops) with (m = 8);
create index by_tenant on passages using hnsw (tenant, small halfvec_l2_ops); create index by_bits on passages using ivfflat (bits bit_hamming_ops);
create table things (id int primary key, path ltree unique, tags hstore, sections int[], box cube, place earth, name citext, pattern lquery, words ltxtquery, wanted query_int);
insert into things select g, ('top.k' || g % 4 || '.n-' || g)::ltree, hstore('colour', (array['red', 'blue'])[g % 2 + 1]) || hstore('n' || g % 10, null), array[g % 3, 10 + g % 5],
  cube(array[g, g], array[g + 1, g + 1]), ll_to_earth(g / 2.0, 0), (array['Robert', 'Rupert', 'Ada'])[g % 3 + 1], '*.k1.*', 'k2 & top', '1 & (10 | 11)' from generate_series(1, 120) g;
create index on things using gist (path); create index on things using gin (tags); create index on things using gist (sections gist__int_ops);
create index on things using gist (box); create index on things using gist (place); create index on things (soundex(name::text));
create view shouting as select id from things where public.strpos(name, 'RUP'::citext) = 1 and textregexeq(path::text, 'k0');

-- An invalid index: its function reads a table.
create function city_count(int) returns bigint language sql immutable as 'select count(*) + $1 from public.cities';
create index impure on things (city_count(id));

-- Large values: one that an update keeps, one that is replaced, and one that is deleted.
create table documents (id int primary key, revision int default 1, body text, scan bytea);
insert into documents (id, body, scan) select g, repeat(md5(g::text), 1000 * g), (select string_agg(sha256((g * 1000 + n)::text::bytea), '' order by n) from generate_series(1, 160) n) from generate_series(1, 4) g;
update documents set revision = 2 where id = 1; update documents set body = repeat('new ', 5000) where id = 2; delete from documents where id = 3;

-- Expiry, after a pass that has deleted ten rows. No other row expires before the year 2200.
create table sessions (id int primary key, seen timestamptz);
insert into sessions select g, case when g <= 10 then timestamptz '2020-01-01 00:00+00' else '2200-01-01 00:00+00' end from generate_series(1, 30) g;
alter table sessions set (ttl_expiration_expression = 'seen + interval ''30 days''', ttl_job_cron = '@every 10 s', ttl_delete_batch_size = 20);
create table tokens (id int primary key) with (ttl_expire_after = '200 years', ttl_pause = true); insert into tokens values (1), (2);

-- pg_cron: a job that has run and is switched off, and an active one that changes nothing.
create extension pg_cron;
select cron.schedule('once', '1 second', 'update documents set revision = 3 where id = 4'), cron.schedule('new year', '@yearly', 'select 1');
do $$ begin
  while not exists (select from cron.job_run_details where status = 'succeeded') loop perform pg_sleep(0.2); commit; end loop;
  perform cron.alter_job(1, active => false); commit;
  while (select rows_deleted from meridian_catalog.row_expiry where table_name = 'sessions') < 10 loop perform pg_sleep(1); commit; end loop;
end $$;
alter table sessions set (ttl_job_cron = '@yearly');

-- Publications, and a subscription that has never connected.
create schema outbox; create table outbox.events (id int primary key, what text); alter table outbox.events replica identity full;
create publication some_rows for table baskets (id, doc) where (id > 40) with (publish = 'insert, update');
create publication whole_schema for tables in schema outbox;
create subscription idle connection 'host=127.0.0.1 user=nobody' publication news, sport with (connect = false, slot_name = none);
