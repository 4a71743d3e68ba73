-- A locking query skips the rows that its own statement has changed.
CREATE TABLE t (id int PRIMARY KEY, v int, code int UNIQUE); INSERT INTO t SELECT g, 10 * g, g FROM generate_series(1, 6) g
CREATE FUNCTION touch(int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN UPDATE t SET v = v WHERE id = $1; RETURN 0; END $$
SELECT id FROM t WHERE v >= (SELECT touch(2)) ORDER BY id FOR UPDATE
SELECT id FROM t WHERE v >= (SELECT touch(2)) ORDER BY id LIMIT 3 FOR UPDATE SKIP LOCKED
SELECT id FROM t WHERE id = 2 + (SELECT touch(2)) FOR SHARE
SELECT id FROM t WHERE code = 2 AND touch(id) = 0 FOR KEY SHARE
SELECT id FROM t WHERE touch(id + 1) = 0 AND id < 3 FOR UPDATE
WITH u AS (UPDATE t SET v = v + 1 WHERE id = 3 RETURNING id) SELECT id FROM t WHERE id >= (SELECT id FROM u) ORDER BY id LIMIT 2 FOR UPDATE
WITH d AS (DELETE FROM t WHERE id = 6 RETURNING id) SELECT t.id FROM t JOIN d USING (id) FOR UPDATE OF t
WITH u AS (UPDATE t SET v = v + 1 WHERE id = 3) SELECT id, v FROM t WHERE id = 3 FOR UPDATE
UPDATE t SET v = v + 1; SELECT id FROM t WHERE v >= (SELECT touch(2)) FOR UPDATE
UPDATE t SET v = t.v + 1 + touch(0) FROM (SELECT * FROM t WHERE id < 4 FOR UPDATE) old WHERE old.id = t.id RETURNING old.v, t.v

-- A locking cursor skips the rows that its transaction has changed, also through views and subqueries.
CREATE VIEW shown AS SELECT v, id + 0 AS n FROM t WHERE v > 0
CREATE FUNCTION walk(query text) RETURNS text LANGUAGE plpgsql AS $$ DECLARE c refcursor; n int; seen text := ''; BEGIN OPEN c FOR EXECUTE query; PERFORM touch(2); LOOP FETCH c INTO n; EXIT WHEN NOT FOUND; seen := seen || n; IF n = 1 THEN PERFORM touch(4); END IF; END LOOP; RETURN seen; END $$
SELECT walk('SELECT n FROM shown ORDER BY n FOR UPDATE')
SELECT walk('SELECT s.n FROM (SELECT id AS n FROM t) s JOIN t o ON o.id = 5 ORDER BY 1 FOR UPDATE OF s')
SELECT walk('SELECT n FROM (SELECT n FROM shown ORDER BY n LIMIT 9 FOR UPDATE) s')
SELECT walk('SELECT id FROM t ORDER BY id LIMIT 2 FOR UPDATE')
SELECT walk('SELECT id FROM t ORDER BY id LIMIT 9 FOR UPDATE')
DECLARE c CURSOR FOR SELECT n FROM shown ORDER BY n LIMIT 3 FOR UPDATE; UPDATE t SET v = 1 WHERE id = 1; FETCH ALL c
DECLARE c CURSOR FOR SELECT n FROM shown ORDER BY n FOR UPDATE; MOVE 2 c; UPDATE t SET v = 2 WHERE CURRENT OF c RETURNING id

-- Statements whose rows are locked in a later step.
CREATE TABLE parts (id int, v int, tags int[]) PARTITION BY LIST (id); CREATE TABLE keyed PARTITION OF parts (PRIMARY KEY (id)) FOR VALUES IN (1, 2); CREATE TABLE other PARTITION OF parts (PRIMARY KEY (v, id)) FOR VALUES IN (3); CREATE TABLE keyless PARTITION OF parts DEFAULT
INSERT INTO parts SELECT g, g, ARRAY[g, g + 1] FROM generate_series(1, 5) g
UPDATE parts p SET v = p.v + 10 FROM t WHERE t.code = p.v AND t.id <> 2 RETURNING p.id, p.v
SELECT p.id, tag FROM parts p, unnest(p.tags) tag WHERE tag = 4 FOR UPDATE OF p
MERGE INTO parts p USING (VALUES (1), (3), (4), (7)) s (id) ON s.id = p.id WHEN MATCHED AND p.v > 11 THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (s.id, 0)
SELECT id, v FROM parts ORDER BY v DESC LIMIT 3 FOR UPDATE
CREATE TYPE size AS ENUM ('small', 'large'); CREATE TABLE typed (v int, n numeric, f float8, m money, i interval, o time, a inet, c cidr, h macaddr, l pg_lsn, w name, b "char", s size) PARTITION BY LIST (v)
CREATE TABLE typed_1 PARTITION OF typed (PRIMARY KEY (n, f, m, i, o, a, c, h, l, w, b, s)) FOR VALUES IN (1, 2, 3); CREATE TABLE typed_2 PARTITION OF typed (PRIMARY KEY (s, n)) DEFAULT
INSERT INTO typed SELECT v, n, f, v, v * interval '1 month -1 day 25:00', '24:00', '10.0.0.1/8', '::/0', '01:02:03:04:05:06', '1/2', 'name', 'c', (enum_range(NULL::size))[1 + v % 2] FROM unnest('{1.500,NaN,-1e30,0.00,-Infinity}'::numeric[], '{-0,NaN,0.1,1,2}'::float8[]) WITH ORDINALITY u (n, f, v)
SELECT v, n, s FROM typed ORDER BY v LIMIT 9 FOR UPDATE
UPDATE typed p SET w = 'other' FROM t WHERE t.code = p.v RETURNING p.v, p.n, p.i, p.s
SELECT v FROM typed_2 WHERE ctid = ANY (ARRAY(SELECT ctid FROM typed_2))

-- Cursors and prepared statements keep the values of their literals, and cursors their objects.
CREATE TYPE mood AS ENUM ('low', 'high'); CREATE TABLE moods (m mood); INSERT INTO moods VALUES ('low'), ('high'), ('high')
SET LOCAL DateStyle = 'ISO, DMY'; DECLARE c CURSOR FOR SELECT date '04/03/2024', date '13/03/2024'; SET LOCAL DateStyle = 'ISO, MDY'; FETCH c
SET LOCAL TimeZone = 'Asia/Tokyo'; DECLARE c CURSOR FOR SELECT timestamptz '2024-03-04 10:00'; SET LOCAL TimeZone = 'UTC'; FETCH c
SET LOCAL DateStyle = 'ISO, DMY'; PREPARE days AS SELECT date '04/03/2024', date '13/03/2024'; SET LOCAL DateStyle = 'ISO, MDY'; EXECUTE days
SET LOCAL TimeZone = 'Asia/Tokyo'; PREPARE zones AS SELECT timestamptz '2024-03-04 10:00'; SET LOCAL TimeZone = 'UTC'; EXECUTE zones
SET LOCAL TimeZone = 'Etc/GMT-14'; PREPARE early AS SELECT 'today'::date > current_date; SET LOCAL TimeZone = 'Etc/GMT+12'; EXECUTE early
SET LOCAL TimeZone = 'Etc/GMT-14'; DECLARE c CURSOR FOR SELECT 'today'::date > current_date; SET LOCAL TimeZone = 'Etc/GMT+12'; FETCH c
CREATE TYPE dated AS (day date, at timestamptz); CREATE TABLE once AS SELECT 1 AS n
SET LOCAL TimeZone = 'Etc/GMT-14'; PREPARE again AS SELECT 'today'::date > current_date FROM once; SET LOCAL TimeZone = 'Etc/GMT+12'; ALTER TABLE once ADD m int; EXECUTE again
SET LOCAL DateStyle = 'ISO, DMY'; SET LOCAL TimeZone = 'Asia/Tokyo'; PREPARE whole AS SELECT '(04/03/2024,13/03/2024)'::dated, '{"(13/03/2024,)"}'::dated[]; SET LOCAL DateStyle = 'ISO, MDY'; SET LOCAL TimeZone = 'UTC'; EXECUTE whole
PREPARE labels AS SELECT m, count(*) FROM moods WHERE m = 'low' AND m = ANY ('{low}') GROUP BY m; ALTER TYPE mood RENAME VALUE 'low' TO 'calm'; ALTER TYPE mood RENAME VALUE 'high' TO 'low'; EXECUTE labels
DECLARE c CURSOR FOR SELECT m FROM moods WHERE m = 'calm'; ALTER TYPE mood RENAME VALUE 'calm' TO 'quiet'; FETCH ALL c
DECLARE c CURSOR FOR SELECT count(m) FROM moods; ALTER TABLE moods RENAME TO earlier; CREATE TABLE moods (m mood); FETCH c
DECLARE c CURSOR FOR SELECT count(*) FROM shown; CREATE OR REPLACE VIEW shown AS SELECT v, id + 0 AS n FROM t WHERE v < 0; FETCH c
DECLARE c CURSOR FOR TABLE earlier; ALTER TABLE earlier ADD n int
DECLARE c CURSOR FOR TABLE parts; MOVE c; DROP TABLE keyless
DECLARE c CURSOR FOR TABLE earlier; CLOSE c; ALTER TABLE earlier ADD n int
