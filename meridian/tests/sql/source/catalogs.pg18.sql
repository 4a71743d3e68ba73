SELECT current_setting('server_version_num')::int / 10000, left(version(), 14), current_setting('scram_iterations')
SELECT relname, string_agg(attname || ' ' || atttypid::regtype, ',' ORDER BY attnum) FROM pg_attribute JOIN pg_class c ON c.oid = attrelid WHERE attnum > 0 AND atttypid NOT IN ('anyarray'::regtype, 'text[]'::regtype) AND relnamespace = 'pg_catalog'::regnamespace AND relname IN ('pg_attribute', 'pg_auth_members', 'pg_class', 'pg_collation', 'pg_constraint', 'pg_database', 'pg_publication', 'pg_replication_slots', 'pg_stat_bgwriter', 'pg_stat_checkpointer', 'pg_stat_io', 'pg_stat_user_tables', 'pg_statistic_ext', 'pg_subscription') GROUP BY 1
SELECT daticulocale FROM pg_database
SELECT catcode, count(*), md5(string_agg(word, ' ' ORDER BY word)) FROM pg_get_keywords() GROUP BY 1
CREATE TABLE t (id serial PRIMARY KEY, a int, g int GENERATED ALWAYS AS (a) STORED)
ALTER TABLE t ALTER a SET STATISTICS 50
SELECT attname, attstattarget, attinhcount FROM pg_attribute WHERE attrelid = 't'::regclass
SELECT (c).contype, (c).conenforced, (c).conperiod FROM pg_constraint c WHERE conrelid = 't'::regclass
SELECT * FROM pg_get_sequence_data('t_id_seq')
SELECT setval('t_id_seq', 7)
SELECT seqrelid::regclass, last_value, is_called FROM pg_sequence, pg_get_sequence_data(seqrelid)
SELECT * FROM pg_get_sequence_data('t')
CREATE TABLE pt (k int, v int) PARTITION BY LIST (k)
CREATE TABLE pt1 PARTITION OF pt FOR VALUES IN (1)
CREATE PUBLICATION leaves FOR TABLE t, pt WITH (publish_generated_columns = none)
CREATE PUBLICATION roots FOR TABLE pt (k) WHERE (k > 0) WITH (publish_via_partition_root)
SELECT pubname, tablename, attnames, pubgencols FROM pg_publication_tables JOIN pg_publication USING (pubname)
SELECT pubname, relid::regclass, attrs, pg_get_expr(qual, relid) FROM pg_publication p, LATERAL pg_get_publication_tables(p.pubname) gpt WHERE gpt.pubid = p.oid
SELECT DISTINCT relname, gpt.attrs FROM pg_class c JOIN (SELECT (pg_get_publication_tables(VARIADIC array_agg(pubname::text))).* FROM pg_publication WHERE pubname IN ('leaves', 'roots')) AS gpt ON gpt.relid = c.oid
SELECT relid::regclass FROM pg_get_publication_tables('leaves', 'roots')
CREATE TABLE s (a int, b int)
CREATE VIEW v1 AS SELECT a AS b, b + 1 AS c FROM s GROUP BY a, s.b ORDER BY s.b, a
CREATE VIEW v2 AS SELECT a, (SELECT 1 FROM s u WHERE u.a = s.b) AS x FROM s WHERE EXISTS (SELECT b FROM s)
CREATE VIEW v3 AS WITH c AS (SELECT a FROM s) SELECT a FROM c
CREATE VIEW v4 AS SELECT * FROM (SELECT a FROM s) inside ORDER BY a
CREATE VIEW v5 AS SELECT a FROM s UNION SELECT b FROM s
CREATE VIEW v6 AS SELECT DISTINCT ON (s.b) a AS b FROM s
CREATE VIEW v7 AS SELECT b FROM s JOIN t USING (a)
SELECT relname, regexp_replace(pg_get_viewdef(oid), '\s+', ' ', 'g') FROM pg_class WHERE relname ~ '^v[0-9]$'
