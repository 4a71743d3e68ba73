-- Checks and defaults keep the meaning that they had for the session which wrote them.
CREATE TABLE y (id int, at timestamptz CHECK (at >= '2025-01-01'), seen timestamptz DEFAULT '1970-01-01 00:00:00')
SET timezone = 'Asia/Tokyo'; INSERT INTO y VALUES (1, '2024-12-31 20:00+00'); RESET timezone
SET timezone = 'America/New_York'; INSERT INTO y VALUES (2, '2025-01-01 03:00+00'); UPDATE y SET id = 3; RESET timezone
SELECT * FROM y
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'y'::regclass
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'y'::regclass
CREATE TYPE stay AS (nights int, since timestamptz)
SET timezone = 'Asia/Tokyo'; SET datestyle = 'ISO, DMY'; SET intervalstyle = sql_standard; CREATE DOMAIN recent AS timestamptz DEFAULT '02/01/2025' CHECK (VALUE >= '01/01/2025'); CREATE DOMAIN days AS date[]; RESET ALL
SET timezone = 'Asia/Tokyo'; SET datestyle = 'ISO, DMY'; SET intervalstyle = sql_standard; CREATE TABLE kinds (a date DEFAULT '01/02/2024', b date DEFAULT date '25/12/2025', c timetz DEFAULT '12:00', d tstzrange DEFAULT '[01/02/2024,)', e timestamptz[] DEFAULT '{01/02/2024,NULL}', f interval DEFAULT '-1 2:00:00', g recent, h days DEFAULT '{01/02/2024}', i stay DEFAULT '(1,01/02/2024)', j tstzmultirange DEFAULT '{[01/02/2024,02/02/2024)}', k timestamp(0) DEFAULT CAST('01/02/2024 10:00:00.6' AS timestamp), l interval DEFAULT interval '-1 2' day to hour, m date[] DEFAULT ARRAY['01/02/2024']::date[], n stay DEFAULT ROW(2, '01/02/2024'), o date DEFAULT date('01/02/2024')); RESET ALL
INSERT INTO kinds DEFAULT VALUES RETURNING *
SELECT '2024-12-31 16:00+00'::recent
SELECT '2024-12-31 14:00+00'::recent
CREATE TABLE wrong (d date DEFAULT '25/12/2025')
CREATE TABLE wrong (d date CHECK (d > '25/12/2025'))
SET timezone = 'Asia/Tokyo'; ALTER TABLE y ADD late timestamptz DEFAULT '2030-01-01' CHECK (late = '2030-01-01'), ALTER seen SET DEFAULT '2000-01-01', ADD CONSTRAINT early CHECK (at < '2026-01-01'); RESET timezone
INSERT INTO y VALUES (4, '2025-12-31 14:00+00') RETURNING *
INSERT INTO y VALUES (5, '2025-12-31 16:00+00')
SET timezone = 'Asia/Tokyo'; ALTER DOMAIN recent SET DEFAULT '2025-03-01'; ALTER DOMAIN recent ADD CHECK (VALUE < '2026-01-01'); RESET timezone
INSERT INTO kinds DEFAULT VALUES RETURNING g
SELECT '2025-12-31 16:00+00'::recent
SET timezone = 'Asia/Tokyo'; CREATE TABLE around (d date, at timestamptz, CHECK ('2025-01-01 05:00' BETWEEN d AND at)); RESET timezone
INSERT INTO around VALUES ('2025-01-01', '2024-12-31 20:00+00')
INSERT INTO around VALUES ('2025-01-01', '2024-12-31 19:00+00')

-- 'now' is the moment of the definition, unless it is cast from text.
CREATE TABLE clock (fixed timestamptz DEFAULT 'now', moving timestamptz DEFAULT 'now'::text::timestamptz)
INSERT INTO clock DEFAULT VALUES RETURNING fixed < now(), moving = now()

-- Such literals are constants to generated columns, indexes and partition keys.
SET timezone = 'Asia/Tokyo'; SET datestyle = 'ISO, DMY'; CREATE TABLE spans (a timestamptz, b timestamptz, r tstzrange GENERATED ALWAYS AS (tstzrange(a, coalesce(b, 'infinity'))) STORED, is_new bool GENERATED ALWAYS AS (a >= '2025-01-01') STORED, is_later bool GENERATED ALWAYS AS (a >= '2025-01-01 00:00+02') STORED, d date GENERATED ALWAYS AS ('01/02/2024') STORED); CREATE UNIQUE INDEX spans_one ON spans ((1)) WHERE a <@ '[2025-01-01,2026-01-01)'::tstzrange; RESET ALL
INSERT INTO spans VALUES ('2024-12-31 16:00+00') RETURNING *
INSERT INTO spans VALUES ('2025-12-31 14:00+00')
INSERT INTO spans VALUES ('2025-12-31 16:00+00')
SELECT pg_get_indexdef('spans_one'::regclass)
SET timezone = 'Asia/Tokyo'; CREATE TABLE booked (r tstzrange, EXCLUDE USING gist (r WITH &&) WHERE (r && '[2025-01-01,)')); RESET timezone
INSERT INTO booked VALUES ('[2024-12-31 10:00+00,2024-12-31 14:00+00)'), ('[2024-12-31 10:00+00,2024-12-31 14:00+00)')
INSERT INTO booked VALUES ('[2024-12-31 16:00+00,2024-12-31 17:00+00)'), ('[2024-12-31 16:00+00,2024-12-31 17:00+00)')
SET timezone = 'Asia/Tokyo'; CREATE TABLE parted (at timestamptz CHECK (at > '2020-01-01'), seen timestamptz) PARTITION BY LIST ((at <@ '[2025-01-01,)'::tstzrange)); CREATE TABLE parted_new PARTITION OF parted (seen DEFAULT '2000-01-01', CHECK (at < '2026-01-01')) FOR VALUES IN (true); CREATE TABLE parted_old (at timestamptz CONSTRAINT parted_at_check CHECK (at > '2020-01-01'), seen timestamptz); RESET timezone
ALTER TABLE parted ATTACH PARTITION parted_old DEFAULT
INSERT INTO parted VALUES ('2024-12-31 16:00+00'), ('2019-12-31 16:00+00') RETURNING tableoid::regclass
INSERT INTO parted VALUES ('2025-12-31 16:00+00')
INSERT INTO parted_new VALUES ('2025-06-01') RETURNING seen
CREATE TABLE joined (s text, i int, at timestamptz, both_of text GENERATED ALWAYS AS (s || i) STORED)
CREATE UNIQUE INDEX joined_key ON joined ((i || s))
CREATE INDEX ON joined ((s || at))
INSERT INTO joined VALUES ('1', 11) RETURNING both_of
INSERT INTO joined VALUES ('11', 1)

-- Views and policies.
SET timezone = 'Asia/Tokyo'; SET intervalstyle = sql_standard; CREATE VIEW shown AS SELECT '[2025-01-01,)'::tstzrange AS r, interval '-1 2:00:00' AS i, '(1,2025-01-01)'::stay AS s, timestamptz '2025-01-01' AS at; CREATE MATERIALIZED VIEW copied AS SELECT '{"[2025-01-01,)"}'::tstzrange[] AS r; ALTER VIEW shown ALTER at SET DEFAULT '2025-01-01'; CREATE POLICY lately ON y USING (at <@ '[2025-01-01,)'::tstzrange); RESET ALL
REFRESH MATERIALIZED VIEW copied
SELECT * FROM shown, copied
SELECT pg_get_expr(polqual, polrelid) FROM pg_policy WHERE polname = 'lately'
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'shown'::regclass

-- Names mean their objects, whatever those are called later.
CREATE SCHEMA far
CREATE TABLE far.t (n int)
CREATE TYPE far.mood AS ENUM ('calm')
CREATE SEQUENCE far.s
SET search_path = far, public; CREATE TABLE public.named (a regclass DEFAULT 't', b regtype DEFAULT 'mood', c regclass[] DEFAULT '{t,s}', d regnamespace DEFAULT 'far', e regclass DEFAULT 'public.named', f regclass DEFAULT 's', g regtype DEFAULT 'int4', n int CONSTRAINT other CHECK (n <> regclass 't'::int AND n <> 's'::regclass::int)); CREATE VIEW public.naming AS SELECT 'mood'::regtype AS a, CAST('t' AS regclass) AS b; CREATE STATISTICS public.counted ON (n + 's'::regclass::int), (n::text::mood) FROM named; RESET search_path
ALTER TABLE far.t RENAME TO u
ALTER TYPE far.mood RENAME TO temper
ALTER SEQUENCE far.s RENAME TO z
ALTER SCHEMA far RENAME TO away
ALTER TABLE named RENAME TO renamed
INSERT INTO renamed (n) VALUES (-1) RETURNING *
SELECT * FROM naming
SELECT pg_get_viewdef('naming'::regclass) LIKE '%''away.temper''::regtype%''away.u''::regclass%'
SELECT adnum, pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'renamed'::regclass
SELECT pg_get_constraintdef(oid) LIKE '%''away.u''%''away.z''%' FROM pg_constraint WHERE conname = 'other'
SELECT pg_get_statisticsobjdef(oid) LIKE '%''away.z''%away.temper%' FROM pg_statistic_ext WHERE stxname = 'counted'
CREATE TABLE wrong (a regclass DEFAULT 'nowhere')
CREATE TABLE wrong (a oid CHECK (a <> 'nowhere'::regclass))
CREATE TABLE wrong (a regtype DEFAULT 'nowhere')
DROP VIEW naming
DROP TABLE away.u
ALTER TABLE renamed DROP CONSTRAINT other, ALTER f DROP DEFAULT
DROP SEQUENCE away.z
DROP SEQUENCE away.z CASCADE
SELECT count(*) FROM pg_statistic_ext WHERE stxname = 'counted'
DROP TABLE away.u CASCADE
SELECT count(*) FROM pg_attrdef WHERE adrelid = 'renamed'::regclass AND adnum = 1
DROP TABLE renamed
CREATE DOMAIN other_than_y AS regclass CHECK (VALUE <> 'y'::regclass)
SELECT refobjid::regclass FROM pg_depend JOIN pg_constraint c ON c.oid = objid WHERE classid = 'pg_constraint'::regclass AND refclassid = 'pg_class'::regclass AND contypid = 'other_than_y'::regtype

-- A rewrite evaluates checks and conversions that name a relation.
CREATE SEQUENCE tickets
CREATE TABLE rewritten (n int CHECK (n <> 'y'::regclass::int AND n <> 'tickets'::regclass::int), r text, d text)
INSERT INTO rewritten VALUES (-1, 'a', NULL)
SET datestyle = 'ISO, DMY'; ALTER TABLE rewritten ALTER n TYPE bigint, ALTER r TYPE regclass USING 'y', ALTER d TYPE date USING coalesce(d::date, '01/02/2024'); RESET datestyle
SELECT * FROM rewritten
CREATE TABLE retyped (at timestamp CHECK (at >= '2025-01-01'))
ALTER TABLE retyped ALTER at TYPE timestamptz
SET timezone = 'Asia/Tokyo'; INSERT INTO retyped VALUES ('2024-12-31 10:00+00'); RESET timezone

-- Rows gain and lose fields with their type.
CREATE TYPE pair AS (a int, b text)
CREATE TYPE holder AS (p pair, n int)
CREATE DOMAIN usual AS pair DEFAULT ROW(5, 'v')
CREATE TABLE pairs (p pair DEFAULT (1, 'x'), q pair DEFAULT '(2,"y,")', r pair[] DEFAULT '{"(3,z)"}', h holder DEFAULT ROW(ROW(4, 'w'), 0), u usual, CHECK (p <> (0, 'no')::pair))
CREATE VIEW one_pair AS SELECT (6, 'u')::pair AS p
ALTER TYPE pair ADD ATTRIBUTE c int
INSERT INTO pairs DEFAULT VALUES RETURNING *
INSERT INTO pairs VALUES ('(0,no,)')
SELECT * FROM one_pair
ALTER TYPE pair DROP ATTRIBUTE a
INSERT INTO pairs (p, h, u) VALUES ('(t,1)', NULL, NULL) RETURNING *

-- A foreign key belongs to one index of its parent.
CREATE TABLE parent (id int CONSTRAINT older UNIQUE)
ALTER TABLE parent ADD PRIMARY KEY (id)
CREATE UNIQUE INDEX newer ON parent (id)
CREATE TABLE child (a int REFERENCES parent, b int REFERENCES parent (id))
SELECT conname, conindid::regclass FROM pg_constraint WHERE conrelid = 'child'::regclass
REINDEX TABLE parent
ALTER TABLE parent DROP CONSTRAINT parent_pkey
ALTER TABLE parent DROP CONSTRAINT older
DROP INDEX newer
ALTER TABLE parent DROP CONSTRAINT parent_pkey CASCADE
SELECT conname, conindid::regclass FROM pg_constraint WHERE conrelid = 'child'::regclass
