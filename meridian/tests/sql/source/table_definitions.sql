CREATE DOMAIN grade AS int
CREATE TABLE marks (g grade, note text) PARTITION BY LIST (g)
CREATE TABLE marks_one PARTITION OF marks FOR VALUES IN (1)
CREATE TABLE sums (n int, g grade) PARTITION BY RANGE ((n + g))
CREATE TABLE casts (n int) PARTITION BY LIST (((n + 1)::grade))
CREATE TABLE notes (n int, g grade) PARTITION BY LIST (n)
CREATE TABLE notes_one PARTITION OF notes FOR VALUES IN (1)
INSERT INTO notes VALUES (1, 2)
DROP DOMAIN grade
DROP DOMAIN grade CASCADE
SELECT relname FROM pg_class WHERE relnamespace = 'public'::regnamespace ORDER BY 1
SELECT * FROM notes
CREATE INDEX notes_n ON ONLY notes (n)
SELECT relhassubclass FROM pg_class WHERE relname = 'notes_n'
CREATE INDEX notes_one_n ON notes_one (n)
ALTER TABLE notes_n ATTACH PARTITION notes_one_n DEFAULT
ALTER TABLE notes_n DETACH PARTITION notes_one_n
ALTER INDEX notes_n ATTACH PARTITION notes_one_n
SELECT relhassubclass FROM pg_class WHERE relname = 'notes_n'
CREATE TABLE wrong (x int, y int) PARTITION BY LIST ((ROW(x, y)))
CREATE TABLE wrong (x int) PARTITION BY LIST ((x || (SELECT 2)))
CREATE TABLE wrong (x int, EXCLUDE USING gist (x WITH =)) PARTITION BY LIST (x)
CREATE TABLE wrong (x int DEFAULT notes.n)
CREATE TABLE wrong (x int) WITH OIDS
CREATE UNLOGGED TABLE pg_temp.wrong (x int)
CREATE TEMPORARY TABLE brief (id serial PRIMARY KEY); SELECT count(*) FROM pg_class WHERE relname LIKE 'brief%' AND relpersistence = 't'
CREATE TYPE spot AS (x int, y int)
CREATE TABLE spots (s spot)
INSERT INTO spots (s.x) VALUES (DEFAULT)
UPDATE spots SET s.y = DEFAULT
