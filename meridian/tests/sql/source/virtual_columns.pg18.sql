-- A row whose expression fails can be stored, and only a read of that value fails.
CREATE TABLE t (a int PRIMARY KEY, b int, q int GENERATED ALWAYS AS (10 / b), c int GENERATED ALWAYS AS (coalesce(b, 7)), same int GENERATED ALWAYS AS (b))
INSERT INTO t VALUES (1, 0), (2, 5), (3, NULL)
SELECT * FROM t
SELECT a, c, xmin IS NULL FROM t
SELECT t FROM t WHERE a > 1
SELECT q FROM (VALUES (2), (3)) v (a) JOIN t USING (a)
SELECT v.a, t.c, t FROM (VALUES (3), (4)) v (a) LEFT JOIN (SELECT * FROM t WHERE a > 1) t USING (a)
SELECT v.a, c, t.c FROM (VALUES (3), (4)) v (a) LEFT JOIN t ON t.a = v.a
SELECT v.a, j.c FROM (VALUES (3), (4)) v (a) LEFT JOIN (t JOIN (VALUES (3)) w (a) USING (a)) j ON j.a = v.a
SELECT c, t.a FROM t FULL JOIN (VALUES (7), (8)) v (c) USING (c)
SELECT b, same, count(*) FROM t GROUP BY GROUPING SETS (b, same)
SELECT a FROM t WHERE c = 7 FOR UPDATE
UPDATE t SET b = c + 1 WHERE c = 7 RETURNING old.c, new.c, q
INSERT INTO t VALUES (2, 1) ON CONFLICT (a) DO UPDATE SET b = excluded.q + t.q RETURNING c
MERGE INTO t USING (VALUES (12), (20)) v (c) ON t.c = v.c WHEN MATCHED THEN UPDATE SET b = t.c - 10 WHEN NOT MATCHED THEN INSERT VALUES (4, v.c) RETURNING t.a, t.c
DELETE FROM t WHERE c = 20 RETURNING *
-- Views, privileges and policies.
CREATE VIEW shown AS SELECT a, b, c, same FROM t WHERE c < 9 WITH CHECK OPTION
SELECT pg_get_viewdef('shown') = E' SELECT a,\n    b,\n    c,\n    same\n   FROM t\n  WHERE (c < 9);'
INSERT INTO shown VALUES (5, NULL, DEFAULT) RETURNING *
UPDATE shown SET b = 9 WHERE a = 5
UPDATE shown SET same = 1
ALTER TABLE t DROP COLUMN c
DROP ROLE IF EXISTS virtual_reader; CREATE ROLE virtual_reader; GRANT SELECT (a, q) ON t TO virtual_reader; ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (c > 0)
SET ROLE virtual_reader; SELECT a, q FROM t WHERE q > 0
SET ROLE virtual_reader; SELECT c FROM t
DROP OWNED BY virtual_reader; DROP ROLE virtual_reader
-- Triggers get NULL, and their conditions the value.
CREATE TABLE seen (what text); CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN INSERT INTO seen VALUES (new::text); RETURN new; END$$; CREATE TRIGGER noted AFTER INSERT ON t FOR EACH ROW WHEN (new.c = 7) EXECUTE FUNCTION note()
INSERT INTO t VALUES (6, 7), (7, 1)
SELECT * FROM seen
CREATE TABLE watched (a int, b int, v int GENERATED ALWAYS AS (a * 2)); INSERT INTO watched VALUES (1, 1); DELETE FROM seen; CREATE TRIGGER noted AFTER UPDATE OF v ON watched FOR EACH ROW EXECUTE FUNCTION note()
UPDATE watched SET b = 2; UPDATE watched SET a = 3; SELECT * FROM seen
CREATE TABLE above (a int PRIMARY KEY); INSERT INTO above VALUES (3); ALTER TABLE watched ADD s int GENERATED ALWAYS AS (a * 3) STORED, ADD FOREIGN KEY (a) REFERENCES above ON UPDATE CASCADE; CREATE TRIGGER stored AFTER UPDATE OF s ON watched FOR EACH ROW EXECUTE FUNCTION note()
DELETE FROM seen; UPDATE above SET a = 4; SELECT * FROM seen
-- Constraints.
CREATE TABLE n (a int, v int GENERATED ALWAYS AS (nullif(a, 0)) NOT NULL); INSERT INTO n VALUES (1), (2)
INSERT INTO n VALUES (0)
UPDATE n SET a = a - 1
ALTER TABLE n ALTER v SET EXPRESSION AS (nullif(a, 2))
ALTER TABLE n ALTER v SET EXPRESSION AS (nullif(a, 3) * 2)
ALTER TABLE n ADD w int GENERATED ALWAYS AS (nullif(a, 1)) NOT NULL
ALTER TABLE n ADD w int GENERATED ALWAYS AS (a * 20000) CHECK (w < 30000)
ALTER TABLE n ADD w int GENERATED ALWAYS AS (nullif(a, 1)) CHECK (w < 5)
ALTER TABLE n ALTER w SET NOT NULL
INSERT INTO n VALUES (5)
ALTER TABLE n ALTER w SET EXPRESSION AS (a)
ALTER TABLE n ADD s int DEFAULT 0; ALTER TABLE n ALTER s TYPE text USING v || '!', ALTER v TYPE numeric(4, 1)
SELECT * FROM n
CREATE TABLE plain (LIKE n); INSERT INTO plain VALUES (1, 9, 9); SELECT * FROM plain
-- A column has its own collation.
CREATE TABLE words (a text COLLATE "C", v text COLLATE "en-x-icu" GENERATED ALWAYS AS (a), w text GENERATED ALWAYS AS (a COLLATE "en-x-icu")); INSERT INTO words VALUES ('a'), ('B')
SELECT v, v < 'B', v < 'B' COLLATE "C", pg_collation_for(w) FROM words ORDER BY v
SELECT a = v FROM words
-- Partitions and children.
CREATE TABLE whole (k int, a int, v int GENERATED ALWAYS AS (10 / a) NOT NULL) PARTITION BY LIST (k); CREATE TABLE part PARTITION OF whole DEFAULT; INSERT INTO whole VALUES (1, 5)
INSERT INTO whole VALUES (1, NULL)
ALTER TABLE whole ALTER v SET EXPRESSION AS (a + k); UPDATE whole SET a = v RETURNING v
SELECT * FROM part
CREATE TABLE parent (a int, v int); CREATE TABLE child (v int GENERATED ALWAYS AS (a)) INHERITS (parent)
-- Restrictions.
CREATE INDEX ON n (v)
CREATE INDEX ON n (a) WHERE v > 0
ALTER TABLE n ADD UNIQUE (w)
ALTER TABLE n ADD FOREIGN KEY (w) REFERENCES t
CREATE STATISTICS ON a, v FROM n
ALTER TABLE n ALTER v DROP EXPRESSION
CREATE TABLE bad (a int, v int GENERATED ALWAYS AS (a) PRIMARY KEY)
CREATE DOMAIN positive AS int CHECK (VALUE > 0); CREATE TYPE mood AS ENUM ('low'); CREATE FUNCTION twice(int) RETURNS int IMMUTABLE RETURN $1 * 2
CREATE TABLE bad (a int, v positive GENERATED ALWAYS AS (a))
CREATE TABLE bad (a int, v int GENERATED ALWAYS AS (twice(a)))
CREATE TABLE bad (a mood, v bool GENERATED ALWAYS AS (a IS NULL))
