-- Constraints fail at their statement, over the rows as the transaction sees them.
CREATE SCHEMA constraints;
SET search_path = constraints;
SET client_min_messages = warning;
CREATE TABLE parent (id int PRIMARY KEY, code int);
CREATE TABLE t (id int PRIMARY KEY, a int, p int);
INSERT INTO parent VALUES (1, 10), (2, 20);
INSERT INTO t VALUES (1, 1, 1), (2, -1, 3), (3, NULL, NULL);
PREPARE shown AS SELECT conname, convalidated FROM pg_constraint WHERE conrelid = 't'::regclass ORDER BY 1;
BEGIN;
SAVEPOINT s;
ALTER TABLE t ADD CHECK (a > 0);
ROLLBACK TO s;
ALTER TABLE t ALTER a SET NOT NULL;
ROLLBACK TO s;
ALTER TABLE t ADD FOREIGN KEY (p) REFERENCES parent;
ROLLBACK TO s;
UPDATE t SET a = id;
INSERT INTO parent VALUES (3, 30);
ALTER TABLE t RENAME a TO b;
ALTER TABLE t ADD CHECK (b > 0), ALTER b SET NOT NULL;
ALTER TABLE t ADD FOREIGN KEY (p) REFERENCES parent ON DELETE CASCADE;
EXECUTE shown;
SAVEPOINT s;
INSERT INTO t VALUES (4, 0, 1);
ROLLBACK TO s;
DELETE FROM parent WHERE id = 3;
COMMIT;
SELECT * FROM t ORDER BY id;

BEGIN;
ALTER TABLE t DROP CONSTRAINT t_b_check, ADD CONSTRAINT t_b_check CHECK (b > 1) NOT VALID;
SAVEPOINT s;
ALTER TABLE t VALIDATE CONSTRAINT t_b_check;
ROLLBACK TO s;
EXECUTE shown;
UPDATE t SET b = 2;
ALTER TABLE t VALIDATE CONSTRAINT t_b_check;
COMMIT;

-- Foreign keys from new columns, and onto new keys.
BEGIN;
ALTER TABLE t ADD q int REFERENCES parent DEFERRABLE INITIALLY DEFERRED;
CREATE INDEX ON t (q);
ALTER TABLE parent ADD UNIQUE (code);
SAVEPOINT s;
ALTER TABLE t ADD code int DEFAULT 11 REFERENCES parent (code);
ROLLBACK TO s;
ALTER TABLE t ADD code int DEFAULT 10 REFERENCES parent (code);
ALTER TABLE t ADD up int DEFAULT 1, ADD FOREIGN KEY (up) REFERENCES t (p), ADD UNIQUE (p);
COMMIT;
EXECUTE shown;
UPDATE parent SET code = 0 WHERE id = 1;

-- What a failed transaction dropped is still there.
BEGIN;
ALTER TABLE t DROP CONSTRAINT t_p_fkey, DROP q;
INSERT INTO t VALUES (9, 9, 9);
ALTER TABLE t ADD CONSTRAINT again FOREIGN KEY (p) REFERENCES parent;
COMMIT;
EXECUTE shown;
ALTER TABLE t VALIDATE CONSTRAINT t_pkey;
