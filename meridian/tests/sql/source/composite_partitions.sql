CREATE TYPE version AS (gone int, major int, minor int)
ALTER TYPE version DROP ATTRIBUTE gone
CREATE TABLE builds (v version, note text) PARTITION BY LIST (v)
CREATE TABLE builds_one PARTITION OF builds FOR VALUES IN ('(1,0)', '(1,)')
CREATE TABLE builds_blank PARTITION OF builds FOR VALUES IN ('(,)')
CREATE TABLE builds_null PARTITION OF builds FOR VALUES IN (NULL)
CREATE TABLE builds_again PARTITION OF builds FOR VALUES IN ('(1,)')
INSERT INTO builds VALUES ('(2,0)', 'nowhere')
CREATE TABLE builds_rest PARTITION OF builds DEFAULT
INSERT INTO builds VALUES ('(1,0)', 'a'), ('(1,)', 'b'), ('(,)', 'c'), (NULL, 'd'), ('(2,0)', 'e')
SELECT tableoid::regclass::text, note FROM builds ORDER BY note
SELECT note FROM builds WHERE v = '(1,)'::version
SELECT note FROM builds WHERE v IS NULL OR note = 'z' ORDER BY note
SELECT note FROM builds WHERE v > '(1,0)'::version ORDER BY note
INSERT INTO builds_null VALUES ('(,)', 'no')
INSERT INTO builds_rest VALUES ('(1,)', 'no')
CREATE TABLE builds_two PARTITION OF builds FOR VALUES IN ('(2,0)')
UPDATE builds SET v.major = 1 WHERE note = 'e' RETURNING tableoid::regclass::text
ALTER TYPE version RENAME ATTRIBUTE minor TO patch
SELECT relname, pg_get_expr(relpartbound, oid) FROM pg_class WHERE relname LIKE 'builds\_%' ORDER BY 1
SELECT pg_get_partition_constraintdef('builds_blank'::regclass)
CREATE TABLE releases (v version PRIMARY KEY) PARTITION BY RANGE (v)
CREATE TABLE releases_new PARTITION OF releases FOR VALUES FROM ('(1,)') TO (MAXVALUE)
CREATE TABLE releases_old PARTITION OF releases FOR VALUES FROM (MINVALUE) TO ('(1,)')
CREATE TABLE releases_mid PARTITION OF releases FOR VALUES FROM ('(1,2)') TO ('(1,3)')
INSERT INTO releases VALUES ('(1,9)'), ('(1,)'), ('(2,0)'), ('(,)')
SELECT tableoid::regclass::text, v FROM releases ORDER BY v
CREATE TABLE installs (v version REFERENCES releases ON UPDATE CASCADE)
INSERT INTO installs VALUES ('(1,9)'), ('(1,)')
INSERT INTO installs VALUES ('(1,8)')
UPDATE releases SET v = '(3,0)' WHERE v = '(1,9)'::version
SELECT v FROM installs ORDER BY v
