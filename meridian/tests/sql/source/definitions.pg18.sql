-- NOT NULL as a constraint with a name.
CREATE TABLE nn (id int PRIMARY KEY, a int CONSTRAINT given NOT NULL, b int, c int, d int NOT NULL NO INHERIT, NOT NULL b, CONSTRAINT nn_b_not_null CHECK (b > 0))
CREATE VIEW shown AS SELECT conrelid::regclass::text AS tab, conname, convalidated, conenforced, conislocal, connoinherit, pg_get_constraintdef(oid) AS def FROM pg_constraint WHERE conrelid <> 0 AND connamespace = 'public'::regnamespace
SELECT * FROM shown
ALTER TABLE nn RENAME id TO ident
ALTER TABLE nn RENAME TO mm
ALTER TABLE mm RENAME CONSTRAINT given TO renamed
ALTER TABLE mm RENAME CONSTRAINT renamed TO nn_id_not_null
ALTER TABLE mm ADD CONSTRAINT renamed CHECK (a > 0)
COMMENT ON CONSTRAINT renamed ON mm IS 'always known'
SELECT conname, conkey, obj_description(oid, 'pg_constraint'), pg_describe_object(tableoid, oid, 0) FROM pg_constraint WHERE conname IN ('renamed', 'nn_id_not_null')
SELECT description FROM pg_constraint c JOIN pg_description d ON d.objoid = c.oid AND d.classoid = c.tableoid WHERE conrelid = 'mm'::regclass
ALTER TABLE mm DROP CONSTRAINT nn_id_not_null
ALTER TABLE mm DROP CONSTRAINT nn_b_not_null1, ALTER CONSTRAINT nn_d_not_null INHERIT, ADD e int CONSTRAINT with_column NOT NULL DEFAULT 0
INSERT INTO mm VALUES (1, 1, NULL, NULL, 1)
ALTER TABLE mm ADD NOT NULL c
ALTER TABLE mm ADD CONSTRAINT later NOT NULL c NOT VALID
INSERT INTO mm VALUES (2, 2, 2, NULL, 2)
SELECT ident, c, (SELECT attnotnull FROM pg_attribute WHERE attrelid = 'mm'::regclass AND attname = 'c') FROM mm WHERE c IS NULL
ALTER TABLE mm ALTER e TYPE bigint
ALTER TABLE mm ADD NOT NULL c
ALTER TABLE mm VALIDATE CONSTRAINT later
SELECT * FROM shown
UPDATE mm SET c = 1
ALTER TABLE mm VALIDATE CONSTRAINT later
ALTER TABLE mm ADD CONSTRAINT another NOT NULL c
ALTER TABLE mm ADD NOT NULL missing
ALTER TABLE mm ADD NOT NULL b DEFERRABLE
CREATE TABLE copied (LIKE mm)
SELECT * FROM shown
SELECT constraint_name, check_clause FROM information_schema.check_constraints WHERE constraint_name IN ('later', 'nn_d_not_null')
SELECT constraint_name, column_name FROM information_schema.constraint_column_usage WHERE table_name = 'copied'
CREATE TABLE bad (a int CONSTRAINT one NOT NULL, CONSTRAINT two NOT NULL a)
CREATE TABLE bad (a int CONSTRAINT one NOT NULL, b int CONSTRAINT one NOT NULL)
CREATE TABLE bad (a int NOT NULL NO INHERIT) PARTITION BY LIST (a)
CREATE DOMAIN known AS int NOT NULL
SELECT conname, contype, pg_get_constraintdef(oid) FROM pg_constraint WHERE contypid = 'known'::regtype
ALTER DOMAIN known DROP CONSTRAINT known_not_null
SELECT NULL::known
-- Partitions have the names of their parent.
CREATE TABLE pt (k int NOT NULL, v int, w int, g int GENERATED ALWAYS AS (k + 1) STORED) PARTITION BY LIST (k)
CREATE TABLE pt1 PARTITION OF pt FOR VALUES IN (1)
INSERT INTO pt VALUES (1, 1, NULL)
ALTER TABLE pt ADD CONSTRAINT has_v NOT NULL v, ADD CONSTRAINT has_w NOT NULL w NOT VALID
INSERT INTO pt1 VALUES (1, 1, NULL)
ALTER TABLE pt1 DROP CONSTRAINT has_v
ALTER TABLE pt RENAME CONSTRAINT has_v TO needs_v
SELECT * FROM shown WHERE tab LIKE 'pt%'
ALTER TABLE pt DROP CONSTRAINT has_w, ALTER g SET EXPRESSION AS (k + 10)
INSERT INTO pt VALUES (1, 2, NULL)
SELECT * FROM pt
-- NOT ENFORCED.
CREATE TABLE parent (id int PRIMARY KEY)
CREATE TABLE child (p int CONSTRAINT fk REFERENCES parent ON DELETE CASCADE NOT ENFORCED, x int CONSTRAINT positive CHECK (x > 0) NOT ENFORCED)
INSERT INTO parent VALUES (1), (2)
INSERT INTO child VALUES (1, -1), (2, 0), (3, NULL)
DELETE FROM parent WHERE id = 2
SELECT * FROM child WHERE NOT x > 0
SELECT * FROM shown WHERE tab = 'child'
SELECT constraint_name, enforced FROM information_schema.table_constraints WHERE table_name = 'child'
ALTER TABLE child VALIDATE CONSTRAINT fk
ALTER TABLE child ALTER CONSTRAINT positive ENFORCED
ALTER TABLE child ADD UNIQUE (x) NOT ENFORCED
ALTER TABLE child ALTER CONSTRAINT fk ENFORCED
INSERT INTO child VALUES (4, 1)
DELETE FROM child WHERE p > 1
ALTER TABLE child ALTER CONSTRAINT fk DEFERRABLE ENFORCED
INSERT INTO child VALUES (5, 1)
BEGIN; ALTER TABLE child ALTER CONSTRAINT fk NOT ENFORCED; ALTER TABLE child ALTER CONSTRAINT fk ENFORCED; COMMIT
BEGIN; ALTER TABLE child ALTER CONSTRAINT fk NOT ENFORCED; INSERT INTO child VALUES (6, 1); INSERT INTO parent VALUES (6); ALTER TABLE child ALTER CONSTRAINT fk ENFORCED; COMMIT
BEGIN; ALTER TABLE child ALTER CONSTRAINT fk NOT ENFORCED; DELETE FROM parent; ALTER TABLE child ALTER CONSTRAINT fk ENFORCED; COMMIT
SELECT * FROM shown WHERE tab = 'child'
DELETE FROM parent WHERE id = 1
SELECT * FROM child
CREATE DOMAIN bad AS int CHECK (VALUE > 0) NOT ENFORCED
-- Virtual columns, and SET EXPRESSION.
CREATE TABLE gen (a int PRIMARY KEY, v int GENERATED ALWAYS AS (a * 2), w text GENERATED ALWAYS AS (a::text) VIRTUAL, s int GENERATED ALWAYS AS (a + 1) STORED UNIQUE CHECK (s < 100))
INSERT INTO gen VALUES (1), (2)
UPDATE gen SET v = 1
ALTER TABLE gen ADD n int GENERATED ALWAYS AS (-a)
SELECT attname, attgenerated FROM pg_attribute WHERE attrelid = 'gen'::regclass AND attnum > 0
ALTER TABLE gen ALTER s SET EXPRESSION AS (a * 10)
INSERT INTO gen VALUES (3)
SELECT * FROM gen
SELECT a FROM gen WHERE s = 20
SELECT column_name, generation_expression FROM information_schema.columns WHERE table_name = 'gen' AND column_name IN ('s', 'v')
ALTER TABLE gen ALTER s SET EXPRESSION AS (7)
ALTER TABLE gen ALTER s SET EXPRESSION AS (a * 100)
ALTER TABLE gen ALTER s SET EXPRESSION AS (v)
ALTER TABLE gen ALTER s SET EXPRESSION AS (random())
ALTER TABLE gen ALTER a SET EXPRESSION AS (1)
ALTER TABLE gen DROP CONSTRAINT gen_s_check
ALTER TABLE gen ALTER v SET EXPRESSION AS (a * 3), ALTER s SET EXPRESSION AS (a * 100)
SELECT * FROM gen
CREATE TABLE upkept (a int, b text); CREATE STATISTICS ON a, b FROM upkept; CREATE STATISTICS (mcv) ON a, b FROM upkept; CREATE STATISTICS ON (a + 1) FROM upkept
ALTER TABLE upkept ALTER b SET STATISTICS 5, ALTER b SET STORAGE MAIN; ALTER STATISTICS upkept_a_b_stat SET STATISTICS 5
ALTER TABLE upkept ALTER b SET STATISTICS DEFAULT, ALTER b SET STORAGE DEFAULT; ALTER STATISTICS upkept_a_b_stat SET STATISTICS DEFAULT
SELECT stxname, stxstattarget, attstattarget, attstorage FROM pg_statistic_ext JOIN pg_attribute ON attrelid = stxrelid AND attname = 'b' WHERE stxrelid = 'upkept'::regclass
ANALYZE (BUFFER_USAGE_LIMIT '256kB') ONLY upkept
REINDEX SYSTEM
-- A primary key needs NOT NULL constraints that are validated and inherited.
CREATE TABLE unproven (a int, b int NOT NULL NO INHERIT); ALTER TABLE unproven ADD NOT NULL a NOT VALID
ALTER TABLE unproven ADD PRIMARY KEY (a)
ALTER TABLE unproven ADD PRIMARY KEY (b)
-- The NOT NULL constraint of a domain keeps its name.
CREATE DOMAIN titled AS int CONSTRAINT given NOT NULL; ALTER DOMAIN titled RENAME CONSTRAINT given TO present
SELECT contypid::regtype, contype FROM pg_constraint WHERE conname = 'present'
ALTER DOMAIN titled ADD CONSTRAINT present CHECK (VALUE > 0)
ALTER DOMAIN titled DROP CONSTRAINT present; ALTER DOMAIN titled ADD CONSTRAINT again NOT NULL
SELECT conname FROM pg_constraint WHERE contypid = 'titled'::regtype
-- A partition shares the identity column of its parent.
CREATE TABLE counted (id int GENERATED ALWAYS AS IDENTITY, k int) PARTITION BY LIST (k); CREATE TABLE counted1 PARTITION OF counted DEFAULT; INSERT INTO counted (k) VALUES (1)
INSERT INTO counted1 (k) VALUES (2) RETURNING id
INSERT INTO counted1 VALUES (7, 3)
INSERT INTO counted1 OVERRIDING SYSTEM VALUE VALUES (7, 3)
UPDATE counted1 SET id = DEFAULT WHERE k = 3 RETURNING id
SELECT attname, attidentity FROM pg_attribute WHERE attrelid = 'counted1'::regclass AND attname = 'id'
