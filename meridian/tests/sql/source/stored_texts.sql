CREATE TYPE spot AS (x int, y int, z int)
CREATE TABLE marks (id int, at spot) PARTITION BY RANGE (((at).x))
CREATE TABLE marks_low PARTITION OF marks FOR VALUES FROM (0) TO (10)
CREATE TABLE marks_rest PARTITION OF marks DEFAULT
CREATE TABLE places (id int, at spot)
CREATE TABLE visits (place int)
CREATE POLICY own ON places USING ((at).x > 0) WITH CHECK ((at).y > 0)
CREATE POLICY known ON visits USING (EXISTS (SELECT FROM places p WHERE p.id = place AND (p.at).x > 1))
CREATE STATISTICS spread ON ((at).x), id FROM places
CREATE VIEW texts AS SELECT s.x FROM (SELECT (at).x::text FROM places) s
CREATE VIEW choices AS SELECT s.x FROM (SELECT CASE WHEN (at).x < 0 THEN 0 ELSE (at).x END FROM places) s
INSERT INTO places VALUES (1, '(5,6,7)')
ALTER TYPE spot RENAME ATTRIBUTE x TO east
INSERT INTO marks VALUES (1, '(1,2,3)'), (2, '(20,2,3)')
SELECT tableoid::regclass::text, id FROM marks ORDER BY id
INSERT INTO marks_low VALUES (3, '(30,2,3)')
SELECT pg_get_partkeydef('marks'::regclass) LIKE '%.east%'
SELECT policyname, qual LIKE '%.east%' FROM pg_policies ORDER BY 1
SELECT pg_get_statisticsobjdef(oid) LIKE '%.east%' FROM pg_statistic_ext
SELECT * FROM texts, choices
DROP VIEW texts, choices
ALTER TYPE spot DROP ATTRIBUTE y
ALTER TYPE spot DROP ATTRIBUTE z
ALTER TYPE spot DROP ATTRIBUTE y CASCADE
SELECT policyname FROM pg_policies ORDER BY 1
DROP TABLE marks
ALTER TYPE spot DROP ATTRIBUTE east CASCADE
SELECT (SELECT count(*) FROM pg_policies), (SELECT count(*) FROM pg_statistic_ext)
CREATE TYPE tag AS (k int, v int)
CREATE TABLE tagged (t tag) PARTITION BY LIST (((t).k))
CREATE TABLE tagged_one PARTITION OF tagged FOR VALUES IN (1)
ALTER TYPE tag DROP ATTRIBUTE k
ALTER TYPE tag DROP ATTRIBUTE k CASCADE
SELECT count(*) FROM pg_class WHERE relname LIKE 'tagged%'
CREATE TYPE state AS ENUM ('draft', 'done')
CREATE TABLE papers (s state)
CREATE TABLE notes (n int)
CREATE POLICY finished ON papers USING (s = 'done')
CREATE POLICY any_finished ON notes USING (EXISTS (SELECT FROM papers WHERE s = 'done'))
CREATE TABLE stacks (s state) PARTITION BY LIST ((s = 'done'))
CREATE TABLE stacks_done PARTITION OF stacks FOR VALUES IN (true)
ALTER TYPE state RENAME VALUE 'done' TO 'final'
SELECT policyname, qual LIKE '%final%' FROM pg_policies ORDER BY 1
INSERT INTO stacks VALUES ('final')
INSERT INTO stacks VALUES ('draft')
