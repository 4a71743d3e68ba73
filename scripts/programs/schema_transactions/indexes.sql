-- Indexes that are made, used and dropped in one transaction.
CREATE SCHEMA indexes;
SET search_path = indexes;
CREATE TABLE t (id int PRIMARY KEY, a int, b int);
INSERT INTO t SELECT n, n, n FROM generate_series(1, 1500) n;
PREPARE shown AS SELECT indexdef FROM pg_indexes WHERE schemaname = 'indexes' ORDER BY 1;

-- The transaction's own rows count.
BEGIN;
INSERT INTO t VALUES (0, 1, 0);
CREATE UNIQUE INDEX t_a ON t (a);
COMMIT;
INSERT INTO t VALUES (0, 1, 0);
BEGIN;
DELETE FROM t WHERE id = 1;
UPDATE t SET a = -2 WHERE id = 2;
INSERT INTO t VALUES (-1, 2, -1);
CREATE UNIQUE INDEX t_a ON t (a);
INSERT INTO t VALUES (9000, 3, 0) ON CONFLICT (a) DO UPDATE SET b = -3;
CREATE TABLE child (a int PRIMARY KEY REFERENCES t (a));
INSERT INTO child VALUES (-2), (1500);
EXECUTE shown;
COMMIT;
SELECT * FROM t WHERE a < 4 ORDER BY a;
DROP TABLE child;

-- One name for one index after the other.
BEGIN;
DROP INDEX t_a;
INSERT INTO t VALUES (9000, 3, 9000);
CREATE INDEX t_a ON t (a DESC);
ALTER INDEX t_a RENAME TO t_down;
CREATE UNIQUE INDEX t_a ON t (b);
DROP INDEX t_a;
INSERT INTO t VALUES (9001, 3, 9000);
CREATE INDEX t_a ON t (b, a);
COMMIT;
EXECUTE shown;
SELECT id FROM t WHERE a = 3 ORDER BY id;
SELECT id FROM t WHERE b = 9000 ORDER BY id;
DROP INDEX t_a, t_down;

-- Entries of an index that was rolled back do not show in the next one.
BEGIN;
ALTER TABLE t ADD kept int DEFAULT 1;
SAVEPOINT s;
CREATE UNIQUE INDEX t_a ON t (a);
ROLLBACK TO s;
INSERT INTO t VALUES (9002, 0, 9002);
ALTER TABLE t ADD gone int DEFAULT 9000;
CREATE INDEX t_a ON t (gone);
ROLLBACK TO s;
ALTER TABLE t ADD other text;
CREATE INDEX t_a ON t (b);
RELEASE s;
COMMIT;
SELECT * FROM t WHERE b >= 1500 ORDER BY b, id;

-- A rollback frees the keys at once.
DELETE FROM t WHERE id >= 9000;
BEGIN;
SAVEPOINT s;
CREATE UNIQUE INDEX ON t (a);
ROLLBACK TO s;
INSERT INTO t VALUES (9000, 5, 9000);
ALTER TABLE t ADD UNIQUE (b);
ROLLBACK;
INSERT INTO t VALUES (9000, 5, 5);
EXECUTE shown;

-- Tables that end with the transaction.
BEGIN;
CREATE TEMP TABLE brief (a int) ON COMMIT DROP;
INSERT INTO brief VALUES (1), (2);
CREATE UNIQUE INDEX ON brief (a);
INSERT INTO brief VALUES (2), (3) ON CONFLICT (a) DO NOTHING RETURNING a;
CREATE INDEX ON t (a);
DROP TABLE t;
CREATE TABLE t (a int);
INSERT INTO t VALUES (1), (1), (NULL), (NULL);
SAVEPOINT s;
CREATE UNIQUE INDEX t_a ON t (a);
ROLLBACK TO s;
DELETE FROM t WHERE a = 1;
CREATE UNIQUE INDEX t_a ON t (a);
COMMIT;
EXECUTE shown;
CREATE INDEX t_a ON t (missing);
