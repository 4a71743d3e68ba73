-- An expression that waits for a sequence, a sleep, a lock or a snapshot is suspended. Nothing of its statement runs twice.
CREATE TABLE n (id int PRIMARY KEY, k int); INSERT INTO n SELECT i, 6 - i FROM generate_series(1, 5) i; CREATE SEQUENCE s; CREATE TABLE seen (what text, v text)
SET LOCAL app.t = 'old'; INSERT INTO seen SELECT 'lock', concat(current_setting('app.t'), set_config('app.t', 'new', true), pg_advisory_xact_lock(1))
SET LOCAL app.t = '0'; INSERT INTO seen SELECT 'sleep', max(set_config('app.t', (current_setting('app.t')::int + 1)::text, true)::int + length(pg_sleep(0.001)::text)) FROM generate_series(1, 10)
SET LOCAL app.t = 'old'; INSERT INTO seen SELECT 'snapshot', concat(current_setting('app.t'), set_config('app.t', 'new', true), pg_export_snapshot() IS NULL)
SELECT pg_try_advisory_xact_lock((extract(epoch FROM clock_timestamp()) * 1e6)::bigint)
SELECT setval('s', 1), nextval('s'), setval('s', 1), nextval('s')
-- Every operator can wait.
SELECT (SELECT nextval('s')), (SELECT currval('s')), (SELECT nextval('s'))
SELECT sum(nextval('s')) FILTER (WHERE id > 2) FROM n
SELECT nextval('s') % 2, count(*) FROM n GROUP BY 1
SELECT count(*) FROM n HAVING nextval('s') > 0
SELECT id FROM n ORDER BY -nextval('s')
SELECT DISTINCT ON (nextval('s') * 0) 1 FROM n
SELECT max(nextval('s')) OVER () FROM n
SELECT id FROM n ORDER BY id LIMIT setval('s', 2) OFFSET length(pg_sleep(0.001)::text)
SELECT * FROM generate_series(1, nextval('s'))
SELECT generate_series(3, nextval('s'))
SELECT nextval('s') > 0, generate_series(1, 3)
SELECT count(*) FROM n a JOIN n b ON a.id = b.k + 0 * nextval('s')
SELECT count(b.id) FROM n a LEFT JOIN n b ON a.id = b.k AND nextval('s') > 0
SELECT count(*) FROM n a JOIN n b ON b.id = a.k AND pg_try_advisory_xact_lock(b.id) WHERE a.id = 1
SELECT count(*) FROM n WHERE -nextval('s') NOT IN (SELECT k FROM n)
SELECT count(*) FROM n WHERE id + 0 * nextval('s') NOT IN (SELECT k + 1 FROM n)
SELECT count(*) FROM n WHERE id + 0 * nextval('s') IN (SELECT k + 1 FROM n)
SELECT count(*) FROM n a WHERE NOT EXISTS (SELECT FROM n b WHERE b.k = a.id + 1 AND nextval('s') > 0)
SELECT count(*) FROM n WHERE (id, -nextval('s')) NOT IN (SELECT id, k FROM n)
SELECT (SELECT count(*) FROM n b WHERE a.id + 0 * nextval('s') NOT IN (SELECT k + 1 FROM n)) FROM n a
SELECT setval('s', 1)
SELECT a.id, b.id FROM n a FULL JOIN n b ON nullif(a.id, 2) = b.k::bigint + 1 AND a.id + 0 * nextval('s') > b.id
SELECT nextval('s')
CREATE FUNCTION is_low(v int) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RETURN v < (SELECT max(id) FROM n); END $$
SELECT a.id, b.k FROM n a FULL JOIN n b ON a.id / 2 = b.id / 2 AND is_low(a.id + b.id) AND pg_try_advisory_xact_lock(a.id)
SELECT id FROM n WHERE id = setval('s', 3)
SELECT id FROM n WHERE id = 2 AND pg_sleep(0.001) IS NOT NULL FOR UPDATE
SELECT min(id) FROM n WHERE nextval('s') > 0
SELECT relname FROM pg_class WHERE relname = 'seen' AND pg_try_advisory_xact_lock(2)
SELECT setval('s', 1) UNION ALL SELECT nextval('s')
WITH RECURSIVE r (v) AS (SELECT nextval('s') UNION ALL SELECT nextval('s') FROM r WHERE v < 5) SELECT v FROM r
MERGE INTO n USING (VALUES (1), (6)) v (id) ON n.id = v.id WHEN MATCHED AND nextval('s') > 0 THEN UPDATE SET k = 0 * nextval('s') WHEN NOT MATCHED THEN INSERT VALUES (v.id, 0 * nextval('s'))
INSERT INTO n VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET k = nextval('s') RETURNING k
PREPARE given (bigint) AS SELECT $1 AS v; CREATE TABLE made AS EXECUTE given (nextval('s')); DEALLOCATE given
ALTER TABLE made ADD twice bigint DEFAULT nextval('s') * 100 + nextval('s')
ALTER TABLE made ADD slow text DEFAULT 'x' || pg_sleep(0.001)::text
SELECT * FROM made
CREATE TABLE parts (id serial, v int) PARTITION BY HASH (id); CREATE TABLE part0 PARTITION OF parts FOR VALUES WITH (MODULUS 2, REMAINDER 0); CREATE TABLE part1 PARTITION OF parts FOR VALUES WITH (MODULUS 2, REMAINDER 1)
INSERT INTO parts (v) SELECT id FROM n RETURNING id, lastval()
UPDATE parts SET v = 0 WHERE id = setval('s', 2) RETURNING id
SELECT id FROM parts WHERE pg_try_advisory_xact_lock(id) ORDER BY id LIMIT 2
CREATE TABLE child (parent serial REFERENCES n ON DELETE SET DEFAULT CHECK (pg_try_advisory_xact_lock(parent))); INSERT INTO child VALUES (6)
DELETE FROM n WHERE id = 6
SELECT * FROM child
CREATE DOMAIN counted AS int CHECK (nextval('s') > 0)
SELECT sum(id::counted) FROM n
DO $$ DECLARE v counted := 1; BEGIN v := 2; END $$
ALTER TABLE made ADD CHECK (nextval('s') > 0)
ALTER TABLE made ADD checked counted DEFAULT 1, ADD empty counted
CREATE TABLE above (id int PRIMARY KEY); CREATE TABLE below (id counted REFERENCES above ON UPDATE CASCADE); INSERT INTO above VALUES (1); INSERT INTO below VALUES (1)
UPDATE above SET id = 2
SELECT id, checked, empty FROM below, made
-- A cursor takes locks as its rows are fetched, also at the commit.
BEGIN; DECLARE c CURSOR FOR SELECT pg_advisory_xact_lock(7, id) FROM n WHERE id < 9; DECLARE d CURSOR FOR SELECT pg_advisory_xact_lock(7, -i) FROM generate_series(1, 5) i; MOVE c; MOVE d; MOVE c; MOVE d; INSERT INTO seen SELECT 'cursors', count(*) FROM pg_locks WHERE classid = 7; COMMIT
BEGIN; DECLARE h CURSOR WITH HOLD FOR SELECT pg_advisory_xact_lock(id), nextval('s'), pg_sleep(0.001) FROM n; COMMIT; CLOSE h
BEGIN; DECLARE c CURSOR FOR SELECT nextval('s') FROM generate_series(1, 20000); MOVE c; MOVE ALL c; COMMIT
-- Code that runs for an inserted row sees that row's value.
CREATE TABLE t (id serial PRIMARY KEY, root int, v int)
INSERT INTO t (v) VALUES (1), (2), (3) RETURNING id, currval('t_id_seq'), lastval()
INSERT INTO t (v) SELECT count(*) FROM n GROUP BY id RETURNING id, currval('t_id_seq')
INSERT INTO t (v) SELECT generate_series(1, 3) RETURNING id, nextval('t_id_seq')
WITH w AS (INSERT INTO t (v) VALUES (1), (2) ON CONFLICT DO NOTHING RETURNING id, lastval()) SELECT * FROM w
CREATE FUNCTION root() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN new.root := currval('t_id_seq'); new.v := nextval('t_id_seq'); RETURN new; END $$
CREATE TRIGGER a BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION root()
INSERT INTO t (v) VALUES (1), (2), (3) RETURNING *
INSERT INTO t (v) SELECT i FROM generate_series(1, 3) i RETURNING *
INSERT INTO t (v) SELECT a.id FROM n a JOIN n b USING (id) RETURNING *
INSERT INTO t (id) SELECT nextval('t_id_seq') FROM n RETURNING *
MERGE INTO t USING n ON false WHEN NOT MATCHED THEN INSERT (v) VALUES (0)
SELECT count(*), count(*) FILTER (WHERE root = id AND v = id + 1) FROM t WHERE root IS NOT NULL
CREATE VIEW over_t AS SELECT * FROM t; ALTER VIEW over_t ALTER id SET DEFAULT nextval('t_id_seq'); CREATE TRIGGER a INSTEAD OF INSERT ON over_t FOR EACH ROW EXECUTE FUNCTION root()
INSERT INTO over_t (v) VALUES (1), (2) RETURNING *
-- Values that a statement has allocated ahead do not show.
CREATE SEQUENCE many; CREATE SEQUENCE gone
DO $$ BEGIN FOR i IN 1..200 LOOP PERFORM nextval('many'); END LOOP; INSERT INTO seen SELECT 'last_value', last_value FROM many; END $$
DO $$ BEGIN PERFORM nextval('gone'); DROP SEQUENCE gone; PERFORM lastval(); END $$
-- A duplicate key ends a routine, even if a ROLLBACK follows it.
CREATE TABLE u (id int PRIMARY KEY, v int); INSERT INTO u VALUES (0)
DO $$ BEGIN FOR i IN REVERSE 110..0 LOOP INSERT INTO u VALUES (i); END LOOP; ROLLBACK; INSERT INTO seen VALUES ('after a duplicate'); END $$
CREATE FUNCTION ahead() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO u VALUES (new.id, 0) ON CONFLICT (id) DO UPDATE SET v = 0; RETURN new; END $$
CREATE TRIGGER a BEFORE INSERT ON u FOR EACH ROW WHEN (new.v = 1) EXECUTE FUNCTION ahead()
INSERT INTO u VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET v = 2
INSERT INTO u VALUES (0, 1) ON CONFLICT (id) DO UPDATE SET v = 2 WHERE false
SELECT * FROM seen
-- Schema changes wait too.
CREATE SEQUENCE ddl; CREATE DOMAIN slow AS int; CREATE TABLE checked (a slow, b int); INSERT INTO checked VALUES (1, 1), (2, 2)
ALTER DOMAIN slow ADD CHECK (nextval('ddl') > 0 AND pg_sleep(0.001)::text = '' AND pg_try_advisory_xact_lock(VALUE))
ALTER DOMAIN slow ADD CHECK (setval('ddl', VALUE) < 2)
ALTER DOMAIN slow ADD CONSTRAINT later CHECK (nextval('ddl') > 0) NOT VALID
ALTER DOMAIN slow VALIDATE CONSTRAINT later
ALTER TABLE checked ADD CONSTRAINT later CHECK (nextval('ddl') > 0 AND pg_advisory_xact_lock(b)::text = '') NOT VALID
ALTER TABLE checked VALIDATE CONSTRAINT later
ALTER TABLE checked ADD c int DEFAULT 1 CHECK (nextval('ddl') > c)
ALTER TABLE checked ADD d slow DEFAULT 4
SELECT * FROM checked
CREATE SEQUENCE short MAXVALUE 2
ALTER DOMAIN slow ADD CHECK (nextval('short') > 0)
CREATE TABLE parted (a bigint) PARTITION BY RANGE (a); CREATE TABLE part_2 (a bigint)
CREATE TABLE part_1 PARTITION OF parted FOR VALUES FROM (nextval('ddl')) TO (nextval('ddl'))
ALTER TABLE parted ATTACH PARTITION part_2 FOR VALUES FROM (nextval('ddl')) TO (length(pg_sleep(0.001)::text) + 100000)
-- So does an assignment to a part of a variable.
CREATE DOMAIN small AS int CHECK (nextval('ddl') > 0 AND VALUE < 9); CREATE DOMAIN pair AS int[] CHECK (nextval('ddl') > 0 AND cardinality(VALUE) < 3)
DO $$ DECLARE a small[]; p pair := '{1}'; BEGIN a[1] := 2; a[2:3] := '{3,4}'; p[2] := 5; ASSERT a::text || p::text = '{2,3,4}{1,5}'; END $$
DO $$ DECLARE a small[]; BEGIN a[1] := 9; END $$
DO $$ DECLARE a small[]; BEGIN a[1:1] := '{9}'; END $$
DO $$ DECLARE p pair := '{1,2}'; BEGIN p[3] := 5; END $$
