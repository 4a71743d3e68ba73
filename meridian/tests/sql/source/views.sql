CREATE TYPE vw_mood AS ENUM ('sad', 'ok', 'glad')
CREATE TABLE vw_t (id int PRIMARY KEY, a text, v varchar(10), n numeric, b bool, m vw_mood, spare int, arr int[])
CREATE TABLE vw_u (id int, t_id bigint, a text)
INSERT INTO vw_t VALUES (1, 'x', 'a', 1.5, true, 'ok', 7, '{1,2}'), (2, 'y', 'b', 0, false, 'sad', 8, '{3}'), (3, NULL, NULL, NULL, NULL, 'glad', 9, NULL)
INSERT INTO vw_u VALUES (1, 1, 'x'), (2, 1, 'xx'), (4, 3, 'z')

CREATE VIEW vw_all AS SELECT * FROM vw_u
CREATE VIEW vw_join (k, name, other) AS SELECT t.id, t.a, u.a, n * 2 + 1 AS twice, lower(v), CASE WHEN b THEN 'y' ELSE u.a END AS c, COALESCE(v, 'z') FROM vw_t t LEFT JOIN vw_u u ON u.t_id = t.id AND u.a LIKE 'x%' WHERE t.id IN (1, 2) AND n BETWEEN 0 AND 2 OR NOT b IS NULL ORDER BY n DESC NULLS LAST, 1, 3 LIMIT 5 OFFSET 1
CREATE VIEW vw_group AS WITH w AS (SELECT id, count(*) c FROM vw_t GROUP BY 1 HAVING count(*) > 0) SELECT DISTINCT w.id, (SELECT max(id) FROM vw_t WHERE vw_t.id = w.id) AS top, EXISTS (SELECT 1 FROM vw_u) e, sum(c) OVER (PARTITION BY id ORDER BY c ROWS BETWEEN 1 PRECEDING AND CURRENT ROW) FROM w JOIN vw_u USING (id), generate_series(1, 2) g WHERE id NOT IN (SELECT t_id FROM vw_u WHERE a = 'z') UNION ALL SELECT 9, 9, true, 9 ORDER BY 1
CREATE VIEW vw_values AS VALUES (1, 'a'), (2, 'b')
CREATE VIEW vw_named (x, y) AS VALUES (1, 'a')
CREATE RECURSIVE VIEW vw_count (n) AS SELECT 1 UNION ALL SELECT n + 1 FROM vw_count WHERE n < 3
CREATE VIEW vw_forms AS SELECT ARRAY[1, 2] a, arr[1] b, ROW(1, a) IS NULL c, EXTRACT(year FROM date '2020-01-02') d, -id e, id = ANY (arr) f, a IS DISTINCT FROM 'x' h, string_agg(a, ',' ORDER BY id) FILTER (WHERE b) i, 1.5::float8 j, NULLIF(a, '') l, (id + 1) * 2 - (id - 1) o FROM vw_t GROUP BY id
CREATE VIEW vw_moods AS SELECT id, 'glad'::vw_mood AS best FROM vw_t WHERE m = 'ok'
CREATE VIEW vw_natural AS SELECT id, vw_u.t_id FROM vw_t NATURAL JOIN vw_u
CREATE VIEW vw_rows AS SELECT row_to_json(u)::text AS j FROM vw_u u
CREATE VIEW vw_above AS SELECT k, twice FROM vw_join WHERE k < 3
SELECT * FROM vw_all
SELECT * FROM vw_join
SELECT * FROM vw_group
SELECT * FROM vw_values, vw_named
SELECT * FROM vw_count
SELECT * FROM vw_forms
SELECT * FROM vw_above a JOIN vw_above b USING (k)
SELECT u.id, v.best FROM vw_u u LEFT JOIN vw_moods v USING (id)
SELECT row_to_json(v)::text FROM vw_u u LEFT JOIN vw_moods v USING (id)
SELECT relname, replace(pg_get_viewdef(oid), E'\n', '|') FROM pg_class WHERE relname IN ('vw_all', 'vw_join', 'vw_group', 'vw_values', 'vw_forms', 'vw_moods', 'vw_natural', 'vw_rows', 'vw_above') ORDER BY 1
SELECT relname, replace(pg_get_viewdef(oid, true), E'\n', '|') FROM pg_class WHERE relname IN ('vw_all', 'vw_group', 'vw_forms', 'vw_natural', 'vw_above') ORDER BY 1
SELECT relname, relkind, relhasrules, relnatts, relhasindex FROM pg_class WHERE relname IN ('vw_all', 'vw_join', 'vw_count')
SELECT attname, format_type(atttypid, atttypmod), attnotnull FROM pg_attribute WHERE attrelid = 'vw_join'::regclass ORDER BY attnum
SELECT viewname FROM pg_views WHERE viewname LIKE 'vw\_%'
SELECT tablename FROM pg_tables WHERE tablename LIKE 'vw\_%'
SELECT table_name, table_type, is_insertable_into FROM information_schema.tables WHERE table_name LIKE 'vw\_%'
SELECT table_name, check_option, is_updatable FROM information_schema.views WHERE table_name LIKE 'vw\_%'
SELECT table_name, column_name FROM information_schema.view_column_usage WHERE view_name IN ('vw_natural', 'vw_above')
SELECT d.refobjid::regclass::text, d.refobjsubid, d.deptype FROM pg_rewrite r JOIN pg_depend d ON d.objid = r.oid AND d.classid = 'pg_rewrite'::regclass WHERE r.ev_class = 'vw_above'::regclass
SELECT refclassid::regclass::text, deptype FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = 'vw_above'::regclass

CREATE VIEW vw_all AS SELECT 1
CREATE VIEW vw_bad (a, b) AS SELECT 1
CREATE VIEW vw_bad AS SELECT 1 a, 2 a
CREATE VIEW vw_bad AS SELECT ROW(1, 2)
CREATE VIEW vw_bad AS SELECT nothing FROM vw_t
CREATE VIEW vw_bad AS SELECT $1
CREATE VIEW vw_bad AS SELECT 1 INTO vw_other
CREATE VIEW vw_bad AS WITH d AS (DELETE FROM vw_u RETURNING id) SELECT * FROM d
CREATE VIEW vw_bad WITH (security_barrier = 7) AS SELECT 1
CREATE VIEW vw_bad WITH (fillfactor = 70) AS SELECT 1
CREATE VIEW vw_bad AS SELECT count(*) FROM vw_t WITH CHECK OPTION
CREATE OR REPLACE VIEW vw_t AS SELECT 1
CREATE OR REPLACE VIEW vw_above AS SELECT k FROM vw_join
CREATE OR REPLACE VIEW vw_above AS SELECT k AS j, twice FROM vw_join
CREATE OR REPLACE VIEW vw_above AS SELECT k::bigint, twice FROM vw_join
CREATE OR REPLACE VIEW vw_above AS SELECT k, twice, name FROM vw_join
SELECT * FROM vw_above
CREATE INDEX ON vw_all (id)
TRUNCATE vw_all
COPY vw_all TO STDOUT
DROP TABLE vw_all
DROP VIEW vw_t
DROP VIEW vw_none
DROP VIEW IF EXISTS vw_none
ALTER TABLE vw_all ADD COLUMN z int
ALTER VIEW vw_t RENAME TO vw_z
CREATE TABLE vw_child (id int REFERENCES vw_all (id))
COMMENT ON TABLE vw_all IS 'no'
COMMENT ON VIEW vw_all IS 'all of them'
COMMENT ON COLUMN vw_all.a IS 'a word'
SELECT obj_description('vw_all'::regclass, 'pg_class'), col_description('vw_all'::regclass, 3)

DROP TABLE vw_u
DROP VIEW vw_join
DROP TYPE vw_mood
ALTER TABLE vw_t DROP COLUMN n
ALTER TABLE vw_t ALTER COLUMN n TYPE float8
ALTER TABLE vw_t DROP CONSTRAINT vw_t_pkey
ALTER TABLE vw_t ALTER COLUMN spare TYPE bigint
ALTER TABLE vw_t DROP COLUMN spare
ALTER TABLE vw_t ADD COLUMN t_id int DEFAULT 5
ALTER TABLE vw_u ADD COLUMN n int DEFAULT 6
ALTER TABLE vw_u RENAME COLUMN a TO word
ALTER TABLE vw_u RENAME TO vw_w
CREATE TABLE vw_u (id int)
CREATE SCHEMA vw_s
ALTER TABLE vw_w SET SCHEMA vw_s
ALTER SCHEMA vw_s RENAME TO vw_r
ALTER TYPE vw_mood RENAME VALUE 'ok' TO 'fine'
ALTER TYPE vw_mood RENAME VALUE 'glad' TO 'happy'
ALTER TYPE vw_mood RENAME TO vw_feeling
ALTER VIEW vw_join RENAME COLUMN k TO key
ALTER VIEW vw_join RENAME TO vw_joined
SELECT * FROM vw_all
SELECT * FROM vw_above
SELECT * FROM vw_natural
SELECT * FROM vw_moods
SELECT * FROM vw_rows
SELECT * FROM vw_group
SELECT relname, replace(pg_get_viewdef(oid), E'\n', '|') FROM pg_class WHERE relname IN ('vw_all', 'vw_moods', 'vw_above') ORDER BY 1
ALTER TABLE vw_t DROP COLUMN n CASCADE
DROP SCHEMA vw_r CASCADE
SELECT viewname FROM pg_views WHERE viewname LIKE 'vw\_%'
ALTER TABLE vw_t DROP CONSTRAINT vw_t_pkey CASCADE
CREATE SEQUENCE vw_q
CREATE VIEW vw_next AS SELECT nextval('vw_q') AS n
ALTER SEQUENCE vw_q RENAME TO vw_q2
SELECT n FROM vw_next
SELECT replace(pg_get_viewdef('vw_next'), E'\n', '|')
DROP SEQUENCE vw_q2
DROP SEQUENCE vw_q2 CASCADE
CREATE VIEW vw_one AS SELECT 1 AS n
CREATE VIEW vw_two AS SELECT n FROM vw_one
CREATE OR REPLACE VIEW vw_one AS SELECT n FROM vw_two
SELECT * FROM vw_two
DELETE FROM vw_two
DROP VIEW vw_one CASCADE
DROP TABLE vw_t, vw_u CASCADE
DROP TYPE vw_feeling
DROP VIEW vw_values, vw_named, vw_count
SELECT viewname FROM pg_views WHERE viewname LIKE 'vw\_%'

CREATE TABLE vw_base (id serial PRIMARY KEY, qty int DEFAULT 10, note text DEFAULT 'base', list int[])
CREATE TABLE vw_allowed (qty int)
INSERT INTO vw_allowed VALUES (5), (6)
CREATE VIEW vw_small AS SELECT note AS label, qty AS amount, id, qty * 2 AS twice, list AS l FROM vw_base WHERE qty < 100
CREATE VIEW vw_local AS SELECT * FROM vw_small WHERE amount > 0 WITH LOCAL CHECK OPTION
CREATE VIEW vw_cascaded AS SELECT * FROM vw_small WHERE amount > 0 WITH CHECK OPTION
CREATE VIEW vw_listed AS SELECT id, qty FROM vw_base WHERE qty IN (SELECT qty FROM vw_allowed) WITH CHECK OPTION
CREATE VIEW vw_safe WITH (security_barrier) AS SELECT id, qty FROM vw_base WHERE qty <> 0
INSERT INTO vw_small VALUES ('a', 1) RETURNING *
INSERT INTO vw_small (amount) VALUES (200), (0) RETURNING id, label, twice
INSERT INTO vw_small SELECT 'q', 2
INSERT INTO vw_small (twice) VALUES (1)
INSERT INTO vw_small (qty) VALUES (1)
ALTER VIEW vw_small ALTER COLUMN label SET DEFAULT 'view'
INSERT INTO vw_local (amount) VALUES (300) RETURNING label
INSERT INTO vw_local (id, amount) VALUES (50, -1)
INSERT INTO vw_local (id, amount) VALUES (50, NULL)
INSERT INTO vw_cascaded (id, amount) VALUES (50, 300)
INSERT INTO vw_listed VALUES (60, 5)
INSERT INTO vw_listed VALUES (61, 7)
UPDATE vw_listed SET qty = 7
UPDATE vw_small SET amount = twice + 1, l[1] = 4 WHERE label = 'a' RETURNING amount, twice, l
UPDATE vw_small SET twice = 1
UPDATE vw_cascaded SET amount = 100
UPDATE vw_small s SET amount = a.qty + 1 FROM vw_allowed a WHERE a.qty = s.amount RETURNING s.id, a.qty
INSERT INTO vw_small (id, amount) VALUES (1, 40) ON CONFLICT (id) DO UPDATE SET amount = excluded.twice + vw_small.amount RETURNING amount
INSERT INTO vw_cascaded (id, amount) VALUES (1, 40) ON CONFLICT (id) DO UPDATE SET amount = 500
INSERT INTO vw_cascaded (id, amount) VALUES (1, 500) ON CONFLICT DO NOTHING
SELECT id FROM vw_safe WHERE 1000 / qty > 100
UPDATE vw_safe SET qty = qty + 1 WHERE 1000 / qty > 200 RETURNING id
SELECT id FROM vw_small WHERE id = 1 FOR UPDATE OF vw_small
DELETE FROM vw_small WHERE twice > 4 RETURNING id
SELECT * FROM vw_base
ALTER VIEW vw_local SET (check_option = cascaded)
ALTER VIEW vw_cascaded RESET (check_option)
SELECT relname, reloptions FROM pg_class WHERE relname IN ('vw_local', 'vw_cascaded', 'vw_safe')
SELECT column_name, is_updatable, column_default FROM information_schema.columns WHERE table_name = 'vw_small'
CREATE VIEW vw_sum AS SELECT sum(qty) FROM vw_base
INSERT INTO vw_sum VALUES (1)
DELETE FROM vw_sum
SELECT pg_relation_is_updatable('vw_sum'::regclass, false), pg_relation_is_updatable('vw_small'::regclass, false)

CREATE MATERIALIZED VIEW vw_kept (id, amount) AS SELECT id, qty FROM vw_safe
CREATE MATERIALIZED VIEW vw_later AS SELECT count(*) FROM vw_kept WITH NO DATA
CREATE MATERIALIZED VIEW IF NOT EXISTS vw_kept AS SELECT 1
SELECT * FROM vw_later
SELECT matviewname, hasindexes, ispopulated FROM pg_matviews WHERE matviewname LIKE 'vw\_%'
INSERT INTO vw_base VALUES (70, 70)
SELECT * FROM vw_kept
REFRESH MATERIALIZED VIEW CONCURRENTLY vw_kept
CREATE UNIQUE INDEX ON vw_kept (id)
REFRESH MATERIALIZED VIEW CONCURRENTLY vw_kept
SELECT * FROM vw_kept WHERE id = 70
REFRESH MATERIALIZED VIEW CONCURRENTLY vw_later
REFRESH MATERIALIZED VIEW vw_later
SELECT * FROM vw_later
CREATE UNIQUE INDEX ON vw_kept (amount)
INSERT INTO vw_base VALUES (71, 70)
REFRESH MATERIALIZED VIEW vw_kept
SELECT * FROM vw_kept
DELETE FROM vw_kept
TRUNCATE vw_kept
DROP TABLE vw_kept
DROP VIEW vw_kept
DROP MATERIALIZED VIEW vw_kept
REFRESH MATERIALIZED VIEW vw_base
REFRESH MATERIALIZED VIEW vw_kept WITH NO DATA
SELECT * FROM vw_kept
SELECT count(*) FROM information_schema.tables WHERE table_name = 'vw_kept'
DROP TABLE vw_base, vw_allowed CASCADE
SELECT count(*) FROM pg_class WHERE relname LIKE 'vw\_%'
