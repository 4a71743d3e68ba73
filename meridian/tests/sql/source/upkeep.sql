DROP ROLE IF EXISTS up_ann
CREATE ROLE up_ann; CREATE SCHEMA up; GRANT USAGE ON SCHEMA up TO up_ann; CREATE SEQUENCE up.s; CREATE TYPE up.mood AS ENUM ('ok'); CREATE TABLE up.t (id int PRIMARY KEY, a int UNIQUE, b text); CREATE INDEX by_b ON up.t (lower(b)) WHERE a > 0; CREATE POLICY p ON up.t USING (true)
COMMENT ON SCHEMA up IS 'schema'; COMMENT ON SEQUENCE up.s IS 'sequence'; COMMENT ON TYPE up.mood IS 'type'; COMMENT ON ROLE up_ann IS 'role'; COMMENT ON POLICY p ON up.t IS 'policy'; COMMENT ON INDEX up.by_b IS 'index'
SELECT obj_description('up'::regnamespace, 'pg_namespace'), obj_description('up.s'::regclass, 'pg_class'), obj_description('up.s'::regclass), obj_description('up.mood'::regtype, 'pg_type'), obj_description('up.mood'::regtype, 'pg_class'), shobj_description('up_ann'::regrole, 'pg_authid')
SELECT obj_description(oid, 'pg_policy') FROM pg_policy WHERE polrelid = 'up.t'::regclass
SELECT classoid::regclass::text, description FROM pg_description WHERE description IN ('schema', 'sequence', 'type', 'policy')
SELECT description FROM pg_shdescription WHERE objoid = 'up_ann'::regrole
ALTER SEQUENCE up.s RESTART 5; ALTER TYPE up.mood ADD VALUE 'fine'; ALTER ROLE up_ann LOGIN; COMMENT ON SCHEMA up IS NULL
SELECT obj_description('up'::regnamespace, 'pg_namespace'), obj_description('up.s'::regclass), obj_description('up.mood'::regtype, 'pg_type'), shobj_description('up_ann'::regrole, 'pg_authid')
COMMENT ON DATABASE no_such_database IS 'x'
COMMENT ON SCHEMA no_such_schema IS 'x'
COMMENT ON SEQUENCE up.t IS 'x'
COMMENT ON TYPE up.nothing IS 'x'
COMMENT ON POLICY nothing ON up.t IS 'x'
COMMENT ON ROLE up_nobody IS 'x'
SET LOCAL ROLE up_ann; COMMENT ON SCHEMA up IS 'x'
SET LOCAL ROLE up_ann; COMMENT ON TYPE up.mood IS 'x'
SET LOCAL ROLE up_ann; COMMENT ON ROLE up_ann IS 'x'
INSERT INTO up.t SELECT n, n, 'B' || n FROM generate_series(1, 20) n; CREATE TABLE up.child (a int REFERENCES up.t (a), id int REFERENCES up.t); INSERT INTO up.child VALUES (3, 3)
REINDEX INDEX up.by_b
REINDEX (VERBOSE) INDEX CONCURRENTLY up.t_a_key
REINDEX INDEX up.t_pkey
REINDEX (CONCURRENTLY false) TABLE up.t
REINDEX TABLE up.child
REINDEX SCHEMA up
INSERT INTO up.t VALUES (21, 21, 'B21'); REINDEX TABLE up.t; REINDEX INDEX up.by_b; SELECT id FROM up.t WHERE lower(b) IN ('b7', 'b21') AND a > 0
SELECT indexname, obj_description(('up.' || indexname)::regclass) FROM pg_indexes WHERE schemaname = 'up'
INSERT INTO up.t VALUES (22, 1)
INSERT INTO up.child VALUES (99)
DELETE FROM up.t WHERE id = 3
REINDEX INDEX up.t
REINDEX TABLE up.by_b
REINDEX TABLE up.nothing
REINDEX (fast) TABLE up.t
REINDEX SCHEMA no_such_schema
REINDEX SCHEMA information_schema
REINDEX SCHEMA CONCURRENTLY pg_catalog
REINDEX DATABASE no_such_database
SET LOCAL ROLE up_ann; REINDEX TABLE up.t
SET LOCAL ROLE up_ann; REINDEX INDEX up.by_b
WITH w AS (INSERT INTO up.t VALUES (30, 30) ON CONFLICT (id) DO UPDATE SET b = 'w' RETURNING id) INSERT INTO up.t SELECT id, 31 FROM w ON CONFLICT (id) DO UPDATE SET b = 'own'
WITH w AS (INSERT INTO up.t VALUES (30, 30) RETURNING id) INSERT INTO up.t SELECT id, 31 FROM w ON CONFLICT (id) DO NOTHING
CREATE TABLE up.d (id int, a text DEFAULT 'table', b text DEFAULT 'table'); CREATE VIEW up.v AS SELECT id, a, b, id + 1 AS next FROM up.d; ALTER VIEW up.v ALTER a SET DEFAULT 'view'
INSERT INTO up.v VALUES (1, DEFAULT, DEFAULT), (2, 'given', DEFAULT) RETURNING id, a, b
INSERT INTO up.v VALUES (3, DEFAULT, DEFAULT) RETURNING id, a, b
ALTER VIEW up.v ALTER next SET DEFAULT 0
INSERT INTO up.v VALUES (4)
CREATE MATERIALIZED VIEW up.m AS SELECT id FROM up.d; CREATE INDEX ON up.m (id); REINDEX TABLE up.m
DROP SCHEMA up CASCADE; DROP ROLE up_ann
