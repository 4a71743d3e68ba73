CREATE TABLE vd_a (k int, x text)
CREATE TABLE vd_b (k bigint, y text)
CREATE TABLE vd_c (k int, z text)
CREATE VIEW vd_cast AS SELECT * FROM vd_a JOIN vd_b USING (k) AS shared
CREATE VIEW vd_alias AS SELECT * FROM (vd_a NATURAL JOIN vd_c) j (key, one) WHERE j.one > j.z
CREATE VIEW vd_full AS SELECT * FROM vd_a FULL JOIN vd_c USING (k), (SELECT 1 AS one) other, vd_b b (id)
CREATE VIEW vd_nested AS SELECT l.m, r.* FROM vd_a l (m) LEFT JOIN (vd_b CROSS JOIN (SELECT 1 AS one) s) r ON r.k = l.m
SELECT relname, replace(pg_get_viewdef(oid, true), E'\n', '|') FROM pg_class WHERE relname LIKE 'vd\_%' AND relkind = 'v' ORDER BY 1
ALTER TABLE vd_a RENAME k TO id
ALTER TABLE vd_a ADD k date, ADD z date
ALTER TABLE vd_b ADD one int
SELECT relname, replace(pg_get_viewdef(oid, true), E'\n', '|') FROM pg_class WHERE relname LIKE 'vd\_%' AND relkind = 'v' ORDER BY 1
SELECT relname, replace(pg_get_viewdef(oid), E'\n', '|') FROM pg_class WHERE relname LIKE 'vd\_%' AND relkind = 'v' ORDER BY 1

CREATE VIEW vd_rows AS SELECT c, c::vd_c AS same, c IS NULL AS is_null, row_to_json(c) AS j, (c.k, c.z) < ANY (SELECT k, z FROM vd_c) AS less FROM vd_c c
CREATE VIEW vd_words AS SELECT trim(z) AS a, trim(LEADING 'x' FROM z) AS b, btrim(z, 'y') AS c, substring(z FROM 2 FOR k) AS d, substring(z, 2) AS e, position('a' IN z) AS f, overlay(z PLACING 'b' FROM 1) AS g, (now(), now()) OVERLAPS (now(), now()) AS h FROM vd_c
CREATE VIEW vd_sources AS SELECT * FROM CAST(2 * 3 AS bigint) n, COLLATION FOR ('a'::text) c
SELECT replace(pg_get_viewdef('vd_rows', true), E'\n', '|')
SELECT replace(pg_get_viewdef('vd_words', true), E'\n', '|')
SELECT replace(pg_get_ruledef(oid), E'\n', '|') FROM pg_rewrite WHERE ev_class = 'vd_sources'::regclass
SELECT * FROM vd_sources

CREATE VIEW vd_options WITH (check_option = local, security_invoker, security_barrier = false) AS SELECT * FROM vd_c
SELECT reloptions FROM pg_class WHERE relname = 'vd_options'
ALTER VIEW vd_options SET (security_invoker = false)
SELECT reloptions FROM pg_class WHERE relname = 'vd_options'

CREATE TABLE vd_d (k int, m int, state varchar(5), tags text[])
CREATE VIEW vd_tests AS SELECT state IN ('on', 'off') AS a, k NOT IN (m, 1, 2) AS b, k IN (m, 3) AS c, (k, m) = (1, 2) AS d, (k, m) <> (m, k) AS e, k IS NOT DISTINCT FROM m AS f, tag FROM vd_d, unnest(tags) tag
CREATE VIEW vd_sets AS (SELECT k FROM vd_d UNION SELECT 1) UNION SELECT 2 EXCEPT ALL (SELECT 3 INTERSECT SELECT 4)
SELECT replace(pg_get_viewdef('vd_tests'), E'\n', '|')
SELECT replace(pg_get_viewdef('vd_tests', true), E'\n', '|')
SELECT replace(pg_get_viewdef('vd_sets'), E'\n', '|')

SELECT 1 = ANY (((SELECT ARRAY[1, 2]))::int[]), (((SELECT 1)) + 1), 1 IN (((SELECT 1) UNION (SELECT 2))), (((SELECT 3) EXCEPT (SELECT 1)) * 2)
CREATE VIEW vd_enclosed AS (SELECT k FROM vd_d WHERE k > 0) WITH CHECK OPTION
CREATE MATERIALIZED VIEW vd_twice AS ((SELECT 1)) WITH NO DATA
INSERT INTO vd_enclosed VALUES (0)

INSERT INTO vd_c VALUES (1, 'z')
CREATE VIEW vd_joined AS SELECT row_to_json(j)::text AS j FROM (vd_c CROSS JOIN (SELECT 2 AS two) s) j
ALTER TABLE vd_c ADD later int
SELECT * FROM vd_joined
