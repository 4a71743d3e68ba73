-- A column goes through its whole life in one transaction.
CREATE SCHEMA columns;
SET search_path = columns;
CREATE TABLE t (id int PRIMARY KEY, a text);
INSERT INTO t VALUES (1, 'one'), (2, 'two'), (3, 'three');
PREPARE shown AS SELECT column_name, is_nullable, column_default FROM information_schema.columns WHERE table_schema = 'columns' AND table_name = 't' ORDER BY ordinal_position;
BEGIN;
ALTER TABLE t ADD b int;
UPDATE t SET b = id * 10;
ALTER TABLE t ALTER b SET NOT NULL;
ALTER TABLE t ALTER b SET DEFAULT 7;
CREATE UNIQUE INDEX t_b ON t (b);
INSERT INTO t VALUES (4, 'four');
ALTER TABLE t RENAME b TO c;
EXECUTE shown;
SELECT id FROM t WHERE c IN (7, 20) ORDER BY c;
ALTER TABLE t DROP c;
ALTER TABLE t ADD c text DEFAULT 'again';
CREATE INDEX t_b ON t (c);
COMMIT;
SELECT * FROM t WHERE c = 'again' ORDER BY id;

-- Rows keep the default that the column came with.
BEGIN;
ALTER TABLE t ADD d int NOT NULL DEFAULT 5;
ALTER TABLE t ALTER d DROP DEFAULT;
CREATE INDEX ON t (d);
INSERT INTO t (id, d) VALUES (5, 6);
COMMIT;
SELECT count(*) FROM t WHERE d = 5;

-- A failure leaves nothing of the transaction.
BEGIN;
INSERT INTO t (id, d) VALUES (6, 6);
ALTER TABLE t DROP a;
ALTER TABLE t ADD e int NOT NULL;
COMMIT;
ALTER TABLE t ADD e int, DROP c, ALTER a SET NOT NULL;
ALTER TABLE t ADD e int DEFAULT 1 UNIQUE;
ALTER TABLE t ADD e int DEFAULT 1 CHECK (e > id);
ALTER TABLE t ADD e int DEFAULT 1 / 0;
EXECUTE shown;
SELECT count(*) FROM t;

-- Actions run in PostgreSQL's order, not in that of the text.
ALTER TABLE t ADD UNIQUE (e), ALTER e SET DEFAULT 3, ADD e int, ADD d text, DROP d;
EXECUTE shown;
BEGIN;
DELETE FROM t;
ALTER TABLE t ADD f int NOT NULL;
ROLLBACK;
INSERT INTO t (id) VALUES (6);

-- Values that differ by row.
CREATE TABLE v (a int);
INSERT INTO v VALUES (1), (2);
CREATE SEQUENCE tickets START 100;
BEGIN;
INSERT INTO v VALUES (3);
ALTER TABLE v ADD s serial UNIQUE, ADD i bigint GENERATED ALWAYS AS IDENTITY (START 10 INCREMENT 5);
ALTER TABLE v ADD n text DEFAULT 'n' || nextval('tickets');
ALTER TABLE v ADD u uuid NOT NULL DEFAULT gen_random_uuid() UNIQUE;
ALTER TABLE v ADD g int GENERATED ALWAYS AS (a * 2) STORED;
CREATE INDEX ON v (g);
INSERT INTO v VALUES (4);
SELECT a FROM v WHERE g = 6;
COMMIT;
SELECT a, s, i, n, g FROM v ORDER BY a;
SELECT count(DISTINCT u) FROM v;
ALTER TABLE v ADD id serial PRIMARY KEY;
SELECT a FROM v WHERE id = 4;
ALTER TABLE v ADD few int GENERATED ALWAYS AS IDENTITY (MAXVALUE 2);

-- The same on a table of the transaction's own.
BEGIN;
CREATE TABLE own (a int);
INSERT INTO own VALUES (1), (2);
ALTER TABLE own ADD b int DEFAULT 3, ADD s serial, ADD g int GENERATED ALWAYS AS (a + 1) STORED;
ALTER TABLE own ALTER b SET NOT NULL, ADD UNIQUE (s), ADD CHECK (g > 1);
ALTER TABLE own DROP b;
ALTER TABLE own ADD b int;
COMMIT;
SELECT * FROM own WHERE s > 0 ORDER BY s;
ALTER TABLE own ALTER a ADD GENERATED ALWAYS AS IDENTITY, ALTER a SET NOT NULL;
