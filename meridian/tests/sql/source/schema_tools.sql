-- What PostgREST, migra and postgres_exporter ask for.
CREATE SCHEMA st_api
CREATE DOMAIN st_api.code AS varchar(5)
CREATE TABLE st_api.items (gone int, id int PRIMARY KEY, code st_api.code, name varchar(9), wait interval day to second(3))
ALTER TABLE st_api.items DROP gone
CREATE VIEW st_api.named AS SELECT upper(name) AS name, i.id AS item FROM (SELECT * FROM st_api.items) i
CREATE VIEW st_api.above AS WITH n AS (SELECT item FROM st_api.named) SELECT item FROM n GROUP BY item
CREATE VIEW st_api.both AS SELECT id FROM st_api.items UNION SELECT item FROM st_api.named
SELECT '{st_api,pg_catalog}'::regnamespace[], '{now}'::regproc[], '{abs(int4)}'::regprocedure[], '{pg_monitor}'::regrole[], '{||/}'::regoper[], '{"+(int4,int4)"}'::regoperator[], '{7,NULL}'::xid[], '{8}'::cid[]
SELECT relname FROM pg_class WHERE relkind = 'v' AND relnamespace = ANY ('{st_api}'::regnamespace[] || '{public}'::text[]::regnamespace[])
SELECT pg_typeof(array_agg(xmin)), pg_typeof(array_agg(oid::regnamespace)) FROM pg_namespace
SELECT '{absent}'::regnamespace[]
SELECT attname, information_schema._pg_truetypid(a.*, t.*)::regtype, information_schema._pg_char_max_length(information_schema._pg_truetypid(a.*, t.*), information_schema._pg_truetypmod(a, t)), information_schema._pg_interval_type(atttypid, atttypmod) FROM pg_attribute a JOIN pg_type t ON t.oid = atttypid WHERE attrelid = 'st_api.items'::regclass AND attnum > 0
SELECT 0::information_schema.sql_identifier, 'x'::information_schema.character_data, 'YES'::information_schema.yes_or_no, 1::information_schema.cardinal_number, extract(milliseconds FROM '2020-01-01 00:00:00.126'::information_schema.time_stamp)
SELECT NULL::information_schema.absent
SELECT ev_class::regclass::text, origin[1]::oid::regclass::text, origin[2] FROM pg_rewrite, regexp_matches(substring(ev_action::text FROM '^.* :targetList (.*)$'), ':resorigtbl (\d+) :resorigcol (\d+)', 'g') origin WHERE ev_class::regclass::text LIKE 'st_api.%'
SELECT (SELECT count(*) FROM pg_stat_bgwriter WHERE buffers_alloc >= 0), (SELECT count(*) FROM pg_stat_archiver WHERE failed_count = 0), (SELECT count(*) FROM pg_ls_waldir() WHERE name = '' AND size < 0), (SELECT count(*) FROM pg_stat_get_progress_info('CLUSTER') WHERE param20 > 0)
SELECT pg_wal_lsn_diff(pg_current_wal_lsn(), pg_lsn('0/0'))::float > 0, pg_lsn('1/A'), point('(1,2)'), date('2020-01-01 23:00-05'), int4multirange('{[1,3)}')
