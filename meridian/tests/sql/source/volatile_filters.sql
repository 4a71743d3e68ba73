CREATE TABLE drawn (id int PRIMARY KEY, k int, v int DEFAULT 0); CREATE INDEX ON drawn (k); CREATE SEQUENCE draws
INSERT INTO drawn SELECT n, n FROM generate_series(1, 2000) n
WITH changed AS (UPDATE drawn SET v = 1 WHERE nextval('draws') % 2 = 0 RETURNING id) SELECT count(*) FROM changed
UPDATE drawn SET v = 2 WHERE id <= 8 AND nextval('draws') % 2 = 0
SELECT count(*) FROM drawn WHERE v = 2
UPDATE drawn SET v = 3 WHERE k BETWEEN 1 AND 8 AND nextval('draws') % 2 = 0
SELECT count(*) FROM drawn WHERE v = 3
BEGIN ISOLATION LEVEL READ COMMITTED; UPDATE drawn SET v = 4 WHERE id <= 8 AND nextval('draws') % 2 = 0; COMMIT
SELECT count(*) FROM drawn WHERE v = 4
SELECT count(*) FROM (SELECT id FROM drawn WHERE id <= 8 AND nextval('draws') % 2 = 0 FOR UPDATE) locked
SELECT count(*) FROM (SELECT id FROM drawn WHERE id <= 8 AND nextval('draws') % 2 = 0 FOR UPDATE SKIP LOCKED) locked
SELECT count(*) FROM (SELECT id FROM drawn WHERE k BETWEEN 1 AND 8 AND nextval('draws') % 2 = 0 FOR SHARE SKIP LOCKED) locked
DELETE FROM drawn WHERE nextval('draws') % 2 = 0
SELECT count(*) FROM drawn
DROP TABLE drawn; DROP SEQUENCE draws
