-- Routines that run in the session. Each reads or writes a table, so none is inlined or pure.
CREATE TABLE ne_t (id int PRIMARY KEY, g int, v text)
INSERT INTO ne_t SELECT i, i % 3, 'v' || i FROM generate_series(1, 9) i
CREATE INDEX ON ne_t (v)
CREATE TABLE ne_log (n serial PRIMARY KEY, what text)
CREATE FUNCTION ne_note(x int) RETURNS int LANGUAGE plpgsql AS $$BEGIN INSERT INTO ne_log (what) VALUES (x); RETURN x; END$$
CREATE FUNCTION ne_group(x int) RETURNS int STABLE LANGUAGE plpgsql AS $$BEGIN RETURN (SELECT g FROM ne_t WHERE id = x); END$$
CREATE FUNCTION ne_noted() RETURNS text LANGUAGE plpgsql AS $$DECLARE s text; BEGIN SELECT string_agg(what, ',' ORDER BY n) INTO s FROM ne_log; DELETE FROM ne_log; RETURN s; END$$
CREATE FUNCTION ne_rows(x int) RETURNS SETOF ne_t LANGUAGE plpgsql AS $$BEGIN RETURN QUERY SELECT * FROM ne_t WHERE g = x ORDER BY id; END$$
CREATE FUNCTION ne_ids(x int) RETURNS SETOF int STRICT LANGUAGE plpgsql AS $$BEGIN RETURN QUERY SELECT id FROM ne_t WHERE g = x ORDER BY id; END$$
-- Each call is made once, and only if its value is needed.
SELECT ne_note(1) + ne_note(ne_note(2)), CASE WHEN ne_note(3) > 5 THEN ne_note(4) ELSE ne_note(5) END, coalesce(ne_note(6), ne_note(7))
SELECT ne_noted()
SELECT ne_note(id) FROM ne_t ORDER BY id DESC LIMIT 2 OFFSET 1
SELECT ne_noted()
SELECT ne_note(id) FROM ne_t ORDER BY g, id LIMIT 3
SELECT ne_noted()
SELECT id FROM ne_t WHERE ne_note(id) > 1 ORDER BY id + 0 LIMIT 2
SELECT ne_noted()
SELECT ne_note(i) FROM generate_series(1, 100000) i LIMIT 2
SELECT ne_noted()
SELECT sum(ne_note(id)) FILTER (WHERE g = 0), count(*) FROM ne_t
SELECT ne_noted()
SELECT id, CASE WHEN id = 2 THEN (SELECT ne_note(id * 10)) END, CASE WHEN id > 99 THEN (SELECT ne_note(0)) END FROM ne_t WHERE id < 4
SELECT ne_noted()
CREATE SEQUENCE ne_s
SELECT nextval('ne_s') * 100 + ne_note(nextval('ne_s')::int) + nextval('ne_s') * 10 FROM generate_series(1, 3)
SELECT ne_noted(), nextval('ne_s')
VALUES (ne_note(1), ne_note(2)), (ne_note(3), 4)
SELECT ne_noted()
-- Every place of an expression.
SELECT id FROM ne_t WHERE id = ne_group(5)
SELECT id FROM ne_t WHERE id IN (ne_group(4), ne_group(5)) AND v <> ''
SELECT id FROM ne_t WHERE ne_group(id) = 1 OR id = 2
SELECT id FROM ne_t WHERE ne_group(id) = 1 ORDER BY id LIMIT 2 FOR UPDATE
SELECT id FROM ne_t ORDER BY ne_group(id), id DESC
SELECT ne_group(id), count(*), max(ne_group(id + 1)) FROM ne_t GROUP BY 1 HAVING ne_group(min(id)) < 2
SELECT ne_group(id), g, count(*) FROM ne_t GROUP BY ROLLUP (1, 2)
SELECT DISTINCT ON (ne_group(id)) id, ne_group(id + 1) FROM ne_t ORDER BY ne_group(id), id DESC
SELECT DISTINCT ne_group(id) FROM ne_t
SELECT id, sum(ne_group(id)) OVER (PARTITION BY ne_group(id) ORDER BY id ROWS ne_group(1) PRECEDING) FROM ne_t
SELECT id FROM ne_t ORDER BY id LIMIT ne_group(2) OFFSET ne_group(1)
SELECT g, ne_group(id) FROM ne_t ORDER BY g FETCH FIRST 1 ROW WITH TIES
SELECT string_agg(v, '' ORDER BY ne_group(id), id), min(ne_group(id)) FROM ne_t
SELECT a.id, b.id FROM ne_t a JOIN ne_t b ON b.id = ne_group(a.id)
SELECT a.id, b.id FROM ne_t a JOIN ne_t b ON a.g = b.g AND ne_group(a.id + b.id) = 1
SELECT a.id, b.id FROM ne_t a LEFT JOIN ne_t b ON b.id = ne_group(a.id)
SELECT a.id, b.id FROM ne_t a LEFT JOIN ne_t b ON a.g = b.g AND ne_group(a.id + b.id) = 1
SELECT a.id, b.id FROM ne_t a FULL JOIN ne_t b ON b.id = ne_group(a.id)
SELECT a.id, b.id FROM ne_t a JOIN ne_t b ON b.id = a.g WHERE a.id < 3 AND ne_group(b.id) = 2
SELECT id FROM ne_t a WHERE EXISTS (SELECT FROM ne_t b WHERE ne_group(a.id * b.id) = 2)
SELECT id FROM ne_t a WHERE NOT EXISTS (SELECT FROM ne_t b WHERE b.id = ne_group(a.id))
SELECT id FROM ne_t WHERE ne_group(id) NOT IN (SELECT id FROM ne_t)
SELECT id FROM ne_t WHERE ne_group(id) IN (SELECT id FROM ne_t WHERE id > 1)
SELECT id, (SELECT count(*) FROM ne_t b WHERE b.g = ne_group(a.id)), ne_group(id) > ALL (SELECT g FROM ne_t b WHERE b.id < a.id) FROM ne_t a
SELECT id, (SELECT b.id FROM ne_t b ORDER BY 1 DESC LIMIT 1 OFFSET ne_group(a.id)) FROM ne_t a
WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 + ne_group(n) FROM r WHERE n < 9) SELECT n FROM r
WITH m AS MATERIALIZED (SELECT ne_note(id) AS n FROM ne_t WHERE id < 3) SELECT a.n, b.n FROM m a, m b
SELECT ne_noted()
SELECT relname FROM pg_class WHERE relname = 'ne_t' AND ne_group(relnatts) = 0
SELECT ne_group(1) UNION SELECT ne_group(id) FROM ne_t
PREPARE ne_p (int) AS INSERT INTO ne_log (what) VALUES ($1 + ne_group($1)); EXECUTE ne_p(ne_group(4) + ne_note(1))
SELECT ne_noted()
-- Sets.
SELECT * FROM ne_rows(1) WITH ORDINALITY
SELECT ne_rows(2)
SELECT (ne_rows(0)).v
SELECT id, ne_ids(id), ne_group(id) FROM ne_t
SELECT count(*) FROM ne_ids(NULL)
SELECT a.id, r.v FROM ne_t a LEFT JOIN LATERAL ne_rows(a.id) r ON ne_group(r.id) = 1 WHERE a.id < 4
SELECT * FROM ROWS FROM (ne_ids(1), ne_group(2), generate_series(1, ne_group(2)))
-- Writes.
CREATE TABLE ne_w (id int PRIMARY KEY, n int DEFAULT ne_note(7) CHECK (ne_group(n) IS NOT NULL), seen bigint)
CREATE INDEX ON ne_w (n)
CREATE FUNCTION ne_count() RETURNS bigint LANGUAGE plpgsql AS $$BEGIN RETURN (SELECT count(*) FROM ne_w); END$$
CREATE FUNCTION ne_steady() RETURNS bigint STABLE LANGUAGE plpgsql AS $$BEGIN RETURN (SELECT count(*) FROM ne_w); END$$
INSERT INTO ne_w (id, seen) SELECT i, ne_count() * 10 + ne_steady() FROM generate_series(1, 3) i RETURNING id, n, seen, ne_count()
INSERT INTO ne_w VALUES (4, 10)
INSERT INTO ne_w VALUES (3, 1), (4, 1) ON CONFLICT (id) DO UPDATE SET n = ne_note(excluded.n + 1) WHERE ne_group(ne_w.id) = 0 RETURNING id, n
UPDATE ne_w SET n = ne_note(id), seen = (SELECT ne_note(50)) WHERE ne_group(id) = 1 RETURNING id, n, (SELECT ne_note(60))
SELECT string_agg(x, ',' ORDER BY x) FROM string_to_table(ne_noted(), ',') x
WITH gone AS (DELETE FROM ne_w WHERE id = ne_group(2) RETURNING ne_note(id) AS id) INSERT INTO ne_w SELECT id + 10, ne_group(id) FROM gone RETURNING id, n
MERGE INTO ne_w w USING ne_ids(1) s ON w.id = s WHEN MATCHED THEN UPDATE SET n = ne_group(s) + 1 WHEN NOT MATCHED THEN INSERT VALUES (s, ne_note(s))
SELECT id, n FROM ne_w WHERE n > 0
SELECT ne_noted()
CREATE TABLE ne_made AS SELECT id, ne_note(id) AS n FROM ne_t WHERE g = 0
CREATE MATERIALIZED VIEW ne_kept AS SELECT ne_group(id) AS g FROM ne_made
SELECT * FROM ne_made, ne_kept, ne_noted()
-- A statement does not change a row that its routine has changed.
CREATE FUNCTION ne_touch(x int) RETURNS int LANGUAGE plpgsql AS $$BEGIN UPDATE ne_w SET n = 9 WHERE id = x; RETURN 1; END$$
CREATE FUNCTION ne_try(x int) RETURNS int LANGUAGE plpgsql AS $$BEGIN UPDATE ne_w SET n = 9 WHERE id = x; RAISE 'no'; EXCEPTION WHEN others THEN RETURN 5; END$$
UPDATE ne_w SET n = ne_touch(id) WHERE id = 1
UPDATE ne_w SET n = ne_touch(12)
DELETE FROM ne_w WHERE ne_touch(id) = 1
UPDATE ne_w SET n = ne_touch(3) WHERE id = 1
UPDATE ne_w SET n = ne_try(id) WHERE id > 3
SELECT id, n FROM ne_w WHERE n > 0
CREATE TABLE ne_parts (id int, n int) PARTITION BY RANGE (id); CREATE TABLE ne_low PARTITION OF ne_parts FOR VALUES FROM (0) TO (5); CREATE TABLE ne_high PARTITION OF ne_parts DEFAULT
INSERT INTO ne_parts SELECT id, ne_group(id) FROM ne_t
UPDATE ne_parts SET id = id + ne_note(n) * 3 WHERE ne_group(id) = 1
SELECT tableoid::regclass::text, id FROM ne_parts WHERE ne_group(n) = 1
CREATE FUNCTION ne_empty() RETURNS int LANGUAGE plpgsql AS $$BEGIN DELETE FROM ne_high; RETURN 1; END$$
UPDATE ne_parts SET n = ne_empty()
-- What a routine may not do.
CREATE FUNCTION ne_run(s text) RETURNS int LANGUAGE plpgsql AS $$BEGIN EXECUTE s; RETURN 1; END$$
CREATE FUNCTION ne_look(s text) RETURNS int STABLE LANGUAGE plpgsql AS $$BEGIN EXECUTE s; RETURN 1; END$$
SELECT ne_look('DELETE FROM ne_log')
SELECT ne_look('SELECT FROM ne_t FOR UPDATE')
SELECT ne_look('CREATE TABLE ne_never ()')
SELECT ne_look('SELECT ne_note(1)'), ne_noted()
SELECT ne_run('DROP TABLE ne_w') FROM ne_w
SELECT ne_run('TRUNCATE ne_t') FROM ne_t
UPDATE ne_w SET n = ne_run('CREATE INDEX ON ne_w (seen)')
SELECT ne_run('COMMIT')
SELECT ne_run('VACUUM ne_t')
SELECT ne_run('DO $$BEGIN COMMIT; END$$')
CREATE FUNCTION ne_deep(n int) RETURNS int LANGUAGE plpgsql AS $$BEGIN PERFORM FROM ne_log; RETURN CASE WHEN n = 0 THEN 0 ELSE 1 + ne_deep(n - 1) END; END$$
SELECT ne_deep(200)
SELECT ne_deep(-1)
-- Handlers take back writes, schema changes and settings, and catch no violation of their caller.
DO $$BEGIN PERFORM ne_note(1); BEGIN PERFORM ne_note(2); CREATE TABLE ne_undone (); SET LOCAL work_mem = '9MB'; INSERT INTO ne_t VALUES (1); EXCEPTION WHEN unique_violation THEN INSERT INTO ne_log (what) VALUES (current_setting('work_mem') <> '9MB'), (to_regclass('ne_undone') IS NULL); END; END$$
SELECT ne_noted()
CREATE FUNCTION ne_careful(x int) RETURNS int LANGUAGE plpgsql AS $$BEGIN RETURN ne_note(x); EXCEPTION WHEN others THEN RETURN -1; END$$
INSERT INTO ne_t SELECT i, ne_careful(i) FROM generate_series(9, 11) i
DO $$BEGIN FOR i IN 1..300 LOOP INSERT INTO ne_t VALUES (400 - i % 290); END LOOP; RAISE division_by_zero; END$$
DO $$BEGIN RAISE 'own' USING ERRCODE = 'AB123'; END$$
DO $$BEGIN CREATE TABLE ne_fresh (id serial PRIMARY KEY, n int); INSERT INTO ne_fresh (n) VALUES (1), (2), (3); ALTER TABLE ne_fresh ADD m int DEFAULT 4; CREATE INDEX ON ne_fresh (m); UPDATE ne_fresh SET n = n + m WHERE m = 4; END$$
SELECT * FROM ne_fresh
DO $$BEGIN FOR i IN 1..2 LOOP PERFORM setval('ne_s', 50); PERFORM ne_note(nextval('ne_s')::int); END LOOP; END$$
SELECT ne_noted()
DO LANGUAGE sql 'SELECT 1'
DO 'x' LANGUAGE nothing
-- Identity and settings.
CREATE FUNCTION ne_set() RETURNS text LANGUAGE plpgsql SET work_mem = '7MB' AS $$BEGIN PERFORM set_config('ne.kept', 'yes', true); RETURN current_setting('work_mem'); END$$
SELECT ne_set(), current_setting('work_mem') = '7MB', current_setting('ne.kept')
CREATE FUNCTION ne_define(s text) RETURNS int SECURITY DEFINER LANGUAGE plpgsql AS $$BEGIN EXECUTE s; RETURN 1; END$$
SELECT ne_define('SET ROLE NONE')
SELECT ne_define('RESET ALL; SET ROLE NONE')
-- Procedures.
CREATE PROCEDURE ne_add(x int, INOUT sum int, OUT said text) LANGUAGE plpgsql AS $$BEGIN sum := sum + ne_note(x); said := 'added'; END$$
CALL ne_add(ne_group(2), 40, NULL)
CREATE PROCEDURE ne_steps(last int) LANGUAGE plpgsql AS $$BEGIN FOR i IN 1..last LOOP PERFORM ne_note(i); IF i = 2 THEN ROLLBACK; ELSIF i = 5 THEN RAISE 'stop'; ELSE COMMIT; END IF; END LOOP; END$$
CALL ne_steps(5)
SELECT ne_noted()
DO $$DECLARE r record; BEGIN FOR r IN SELECT id FROM ne_t WHERE id < 3 ORDER BY id LOOP CALL ne_steps(r.id); PERFORM ne_note(0); END LOOP; END$$
SELECT ne_noted()
DELETE FROM ne_log WHERE false; CALL ne_steps(1)
SELECT ne_run('CALL ne_steps(1)')
CREATE PROCEDURE ne_pinned() LANGUAGE plpgsql SET work_mem = '7MB' AS $$BEGIN COMMIT; END$$
CALL ne_pinned()
CALL ne_note(1)
-- Cursors.
CREATE FUNCTION ne_open(c refcursor) RETURNS refcursor LANGUAGE plpgsql AS $$BEGIN OPEN c SCROLL FOR SELECT id, ne_group(id) FROM ne_t ORDER BY id; MOVE 2 FROM c; RETURN c; END$$
DO $$DECLARE c refcursor := ne_open('mine'); a int; b int; BEGIN FETCH c INTO a, b; PERFORM ne_note(a); FETCH PRIOR FROM c INTO a, b; PERFORM ne_note(b); CLOSE c; END$$
DO $$DECLARE c CURSOR FOR SELECT ne_note(id * 10) FROM ne_t ORDER BY id; a int; BEGIN OPEN c; FETCH c INTO a; PERFORM ne_note(0); FETCH c INTO a; END$$
DO $$DECLARE c CURSOR FOR SELECT * FROM ne_t WHERE g = 1 FOR UPDATE; BEGIN FOR r IN c LOOP UPDATE ne_t SET v = 'w' WHERE CURRENT OF c; END LOOP; END$$
DO $$DECLARE r record; BEGIN FOR r IN SELECT id FROM ne_t LOOP INSERT INTO ne_t VALUES (r.id + 100); END LOOP; FOR r IN EXECUTE 'SHOW datestyle' LOOP PERFORM ne_note(1); END LOOP; END$$
SELECT ne_noted(), count(*), count(*) FILTER (WHERE v = 'w') FROM ne_t
SELECT ne_open('twice'), ne_open('twice')
-- A block works with the rows of a table that it has altered
CREATE TABLE ne_altered (id int PRIMARY KEY); INSERT INTO ne_altered VALUES (1)
DO $$BEGIN ALTER TABLE ne_altered ADD COLUMN v int; UPDATE ne_altered SET v = id + 1; ALTER TABLE ne_altered ALTER v SET NOT NULL; END$$
DO $$BEGIN ALTER TABLE ne_altered RENAME TO ne_old; CREATE TABLE ne_altered (v int PRIMARY KEY); INSERT INTO ne_altered SELECT v FROM ne_old; DROP TABLE ne_old; END$$
DO $$DECLARE r record; BEGIN CREATE INDEX ON ne_altered (v DESC); FOR r IN TABLE ne_altered LOOP INSERT INTO ne_altered VALUES (r.v + 1); END LOOP; ALTER TABLE ne_altered ADD w int; PERFORM 1 / 0 FROM ne_altered; EXCEPTION WHEN division_by_zero THEN ALTER TABLE ne_altered ADD x int; UPDATE ne_altered SET x = 7; END$$
SELECT * FROM ne_altered
