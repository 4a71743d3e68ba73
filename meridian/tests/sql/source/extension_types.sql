-- Without an extension, its names are the user's.
SELECT 'a.b'::ltree
SELECT nlevel('a.b')
SELECT '{1,2}'::int[] + 3
SELECT soundex('Anne')
CREATE FUNCTION soundex(text) RETURNS text IMMUTABLE RETURN 'mine'
CREATE TYPE vector AS (x int, y int)
CREATE TYPE hstore AS ENUM ('a', 'b')
CREATE FUNCTION sort(int[]) RETURNS text IMMUTABLE RETURN 'unsorted'
SELECT soundex('Anne'), '(1,2)'::vector, 'b'::hstore, sort('{2,1}'::int[])
CREATE EXTENSION hstore
DROP TYPE hstore
DROP FUNCTION soundex, sort
CREATE TABLE sets (id int PRIMARY KEY, members int[] CHECK (members @> '{}'))
INSERT INTO sets VALUES (1, '{1,2}'), (2, '{2,3}'), (3, '{}'), (4, NULL)
CREATE INDEX ON sets USING gin (members)
CREATE VIEW with_null AS SELECT '{1,NULL}'::int[] @> '{1}'::int[] AS found
-- Schemas and the search path.
CREATE SCHEMA ext
CREATE EXTENSION ltree SCHEMA ext
SELECT 'a.b'::ltree
SELECT nlevel('a.b'::ext.ltree)
SELECT ext.nlevel('a.b'), pg_typeof('a.b'::ext.ltree), pg_typeof('{a.b}'::ext.ltree[]), 'a.b'::ext.ltree OPERATOR(ext.<@) 'a'
SET search_path = public, ext; SELECT nlevel('a.b'), pg_typeof('a'::ltree), ltree('a.b'), 'a.b'::ltree ~ 'a.*'::lquery
SET search_path = public, ext; CREATE TABLE nodes (path ltree PRIMARY KEY CHECK (nlevel(path) < 4), depth int GENERATED ALWAYS AS (nlevel(path)) STORED, others ltree[] DEFAULT '{a}')
SET search_path = public, ext; CREATE INDEX below ON nodes USING gist (path gist_ltree_ops)
CREATE INDEX tuned ON nodes USING gist (path ext.gist_ltree_ops (siglen = 16))
SET search_path = public, ext; CREATE INDEX tails ON nodes (subpath(path, 0, 1))
SET search_path = public, ext; CREATE INDEX among ON nodes USING gin (others)
SET search_path = public, ext; CREATE VIEW tops AS SELECT path, index(path, 'b') AS place FROM nodes WHERE path <@ 'a'
INSERT INTO nodes (path, others) VALUES ('a', '{x.y}'), ('a.b', '{x,z}'), ('a.b.c', NULL), ('ab', '{}'), ('b', DEFAULT)
INSERT INTO nodes VALUES ('a.b.c.d')
INSERT INTO nodes VALUES ('a.b')
SELECT * FROM tops ORDER BY path
SET search_path = public, ext; SET enable_seqscan = off; SELECT path FROM nodes WHERE others @> 'x.y'::ltree
SET search_path = public, ext; SET enable_seqscan = off; SELECT path FROM nodes WHERE others @> '{x}'::ltree[]
SET search_path = ''; SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'nodes_path_check'
SET search_path = ''; SELECT pg_get_indexdef('public.below'::regclass), pg_get_indexdef('public.tails'::regclass)
SET search_path = public, ext; SELECT pg_get_indexdef('below'::regclass), pg_get_indexdef('tails'::regclass)
SET search_path = ''; SELECT regexp_replace(pg_get_viewdef('public.tops'), '\s+', ' ', 'g')
SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'nodes'::regclass AND attnum > 0
SELECT column_name, data_type, udt_schema, udt_name, column_default FROM information_schema.columns WHERE table_name = 'nodes'
SELECT typname, typtype, typcategory, typnamespace::regnamespace FROM pg_type WHERE typname IN ('ltree', '_ltree', 'lquery', 'hstore')
SELECT count(*) FROM pg_depend d JOIN pg_extension e ON e.oid = refobjid WHERE extname = 'ltree' AND deptype = 'e' AND classid = 'pg_type'::regclass AND objid = 'ext.ltree'::regtype
SELECT to_regtype('ltree'), to_regtype('ext.ltree'), 'ext.nlevel(ext.ltree)'::regprocedure
CREATE TYPE ext.ltree AS (a int)
CREATE TABLE ext.lquery (a int)
DROP TYPE ext.ltree
DROP SCHEMA ext
ALTER EXTENSION ltree SET SCHEMA public
SELECT pg_typeof(path), path, depth, place FROM nodes JOIN tops USING (path) ORDER BY path
INSERT INTO nodes VALUES ('c.d') RETURNING *
SET search_path = ''; SELECT pg_get_indexdef('public.below'::regclass), pg_get_indexdef('public.tails'::regclass)
-- An operator of intarray hides the one of all arrays, but not in what was defined before.
CREATE EXTENSION intarray SCHEMA ext
SELECT '{1,NULL}'::int[] @> '{1}'::int[]
SET search_path = public, ext; SELECT '{1,NULL}'::int[] @> '{1}'::int[]
SET search_path = public, ext; SELECT * FROM with_null
SET search_path = public, ext; SELECT '{1,NULL}'::int[] OPERATOR(pg_catalog.@>) '{1}'::int[], '{1,NULL}'::bigint[] @> '{1}'
SET search_path = public, ext; INSERT INTO sets VALUES (5, '{1,NULL}')
DELETE FROM sets WHERE id = 5
SET search_path = public, ext; SET enable_seqscan = off; SELECT id FROM sets WHERE members && '{2}' AND members <@ '{1,2,3}'
SET search_path = public, ext; CREATE TABLE strict (members int[] CHECK (members @> '{1}'), more int[] GENERATED ALWAYS AS (members + 7) STORED)
INSERT INTO strict VALUES ('{1,NULL}')
INSERT INTO strict VALUES ('{1}') RETURNING more
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'strict'::regclass
SET search_path = public, ext; SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'strict'::regclass
DROP EXTENSION intarray
DROP EXTENSION intarray CASCADE
INSERT INTO strict VALUES ('{2,NULL}') RETURNING *
-- One extension requires another.
CREATE EXTENSION earthdistance
CREATE EXTENSION earthdistance CASCADE
SELECT extname, extversion FROM pg_extension WHERE extname NOT IN ('meridian', 'pg_stat_statements')
SELECT requires FROM pg_available_extension_versions WHERE name = 'earthdistance' AND version = '1.1'
SELECT typtype, typbasetype::regtype FROM pg_type WHERE typname = 'earth'
SELECT '(1,2,3)'::earth
SELECT ll_to_earth(1, 2) IN ('(1)', '(2)'), pg_typeof(coalesce(ll_to_earth(1, 2), '(1)')), pg_typeof(ARRAY[ll_to_earth(1, 2)])
SELECT typname, typsend FROM pg_type WHERE typname IN ('ltree', '_ltree', 'cube', 'earth')
SELECT count(*) FROM pg_opclass WHERE opcname LIKE '%cube%' AND amvalidate(oid)
SELECT a, count(*) FROM (VALUES (1)) v (a) GROUP BY CUBE (a)
SELECT cube(a), count(*) FROM (VALUES (1.0::float8)) v (a) GROUP BY (cube(a))
-- Equal values differ in their bytes.
CREATE TABLE boxes (box cube PRIMARY KEY, other cube, EXCLUDE USING gist (other WITH &&))
INSERT INTO boxes VALUES ('(2),(1)', '(0,0),(1,1)'), ('(-0)', '(2,2),(3,3)')
INSERT INTO boxes VALUES ('(1),(2)', NULL)
INSERT INTO boxes VALUES ('(0)', NULL)
INSERT INTO boxes VALUES ('(5)', '(1,1),(1.5,1.5)')
SELECT box FROM boxes ORDER BY box
CREATE INDEX ON boxes USING hash (box)
CREATE INDEX ON boxes USING brin (box)
SELECT box FROM boxes WHERE box = '(1),(2)'
SELECT count(DISTINCT c), count(*) FROM (SELECT box FROM boxes UNION ALL VALUES ('(1),(2)'::cube), ('(0)')) u (c)
SELECT box FROM boxes JOIN (VALUES ('(1),(2)'::cube), ('(0)')) v (c) ON c = box
SELECT 'a'::lquery UNION SELECT 'b'
CREATE TABLE patterns (pattern lquery PRIMARY KEY)
DROP EXTENSION cube
DROP EXTENSION cube CASCADE
SELECT extname FROM pg_extension WHERE extname NOT IN ('meridian', 'pg_stat_statements')
-- Subscripts, rows and JSON.
CREATE EXTENSION hstore
CREATE DOMAIN small AS int CHECK (VALUE < 10)
CREATE TABLE things (id small, name text, tags hstore)
INSERT INTO things VALUES (1, 'one', 'a=>1'), (2, NULL, NULL)
UPDATE things SET tags['b'] = name, tags['c'] = 'x' RETURNING tags, tags['a']
SELECT tags['a']['b'] FROM things
SELECT tags['a':'b'] FROM things
SELECT hstore(t) - 'tags'::text, t #= 'name=>new', to_json(tags), jsonb_build_array(tags) FROM things t
SELECT * FROM populate_record(NULL::things, 'id=>3, name=>three')
SELECT * FROM populate_record(NULL::things, 'id=>30')
CREATE FUNCTION tagged(h hstore) RETURNS hstore LANGUAGE plpgsql AS 'BEGIN h[''k''] := h[''a'']; RETURN h; END'
SELECT tagged('a=>1')
SELECT key, value FROM things, each(tags)
-- What depends on an extension.
CREATE DOMAIN route AS ltree
CREATE TYPE stop AS (name text, path ltree)
CREATE TABLE words (word text, levels int GENERATED ALWAYS AS (nlevel(text2ltree(word))) STORED)
CREATE INDEX levels ON words (nlevel(word::ltree))
DROP EXTENSION ltree
DROP TABLE nodes CASCADE
DROP EXTENSION ltree, hstore CASCADE
SELECT attrelid::regclass, attname FROM pg_attribute WHERE attrelid IN ('things'::regclass, 'words'::regclass, 'stop'::regclass) AND attnum > 0 AND NOT attisdropped
SELECT to_regtype('route'), to_regclass('levels'), to_regproc('tagged'), to_regtype('ltree')
SELECT * FROM things
-- An index with the default class follows its column to another type.
CREATE EXTENSION hstore
CREATE TABLE moved (id int PRIMARY KEY, tags hstore)
CREATE INDEX by_tags ON moved USING gin (tags)
INSERT INTO moved VALUES (1, 'a=>1'), (2, 'b=>2')
ALTER TABLE moved ALTER tags TYPE jsonb USING tags::jsonb
SET enable_seqscan = off; SELECT id, pg_get_indexdef('by_tags'::regclass) FROM moved WHERE tags @> '{"a": "1"}'
ALTER TABLE moved ALTER tags TYPE hstore USING hstore('a', tags ->> 'a')
SET enable_seqscan = off; SELECT id, pg_get_indexdef('by_tags'::regclass) FROM moved WHERE tags @> 'a=>1'
ALTER TABLE moved ALTER tags TYPE point USING NULL
SELECT bool_and(amvalidate(oid)) FROM pg_opclass
SELECT amvalidate(1)
-- The indexes of partitions go with a function or an extension, whether or not they belong to an index of the parent.
CREATE FUNCTION twice(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 2 * $1; END'
CREATE TABLE parted (id int PRIMARY KEY, name text) PARTITION BY RANGE (id)
CREATE TABLE parted_low PARTITION OF parted FOR VALUES FROM (0) TO (10)
CREATE TABLE parted_high PARTITION OF parted FOR VALUES FROM (10) TO (100) PARTITION BY RANGE (id)
CREATE TABLE parted_deep PARTITION OF parted_high DEFAULT
CREATE INDEX ON parted (twice(id))
CREATE INDEX ON parted ((hstore('a', name) -> 'a'))
CREATE INDEX low_twice ON parted_low (twice(id + 1))
CREATE INDEX low_hstore ON parted_low ((hstore('b', name) -> 'b'))
DROP FUNCTION twice CASCADE
SELECT tablename, count(*) FROM pg_indexes WHERE tablename LIKE 'parted%' GROUP BY 1 ORDER BY 1
DROP EXTENSION hstore CASCADE
SELECT tablename, count(*) FROM pg_indexes WHERE tablename LIKE 'parted%' GROUP BY 1 ORDER BY 1
INSERT INTO parted VALUES (1, 'a'), (11, 'b')
