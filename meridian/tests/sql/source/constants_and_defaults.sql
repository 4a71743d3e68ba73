-- An invalid literal fails although no row reaches it, with a plan of its own, a cached one or a shared one.
CREATE TABLE days (id int PRIMARY KEY, day date)
SELECT id FROM days WHERE id = 0 AND day = 'never'
SELECT id FROM days WHERE id = 0 AND day = 'never'
INSERT INTO days VALUES (1, '2025-01-01') ON CONFLICT (id) DO UPDATE SET day = '2025-01-01'
INSERT INTO days VALUES (1, '2025-01-01') ON CONFLICT (id) DO UPDATE SET day = '2025-01-02'
INSERT INTO days VALUES (1, '2025-01-01') ON CONFLICT (id) DO UPDATE SET day = '2025-01-03'
INSERT INTO days VALUES (2, '2025-01-01') ON CONFLICT (id) DO UPDATE SET day = 'never'
INSERT INTO days VALUES (2, '2025-01-01') ON CONFLICT (id) DO UPDATE SET day = 'never'
INSERT INTO days VALUES (2, '2025-01-01') ON CONFLICT (id) DO UPDATE SET day = '13/01/2025'
SELECT * FROM days
SELECT CASE WHEN false THEN '{never}'::timestamptz[] END
SELECT CASE WHEN false THEN '(1,never)'::days END
SELECT id FROM days WHERE id = 0 AND id::regclass = 'missing'::regclass
EXPLAIN SELECT id FROM days WHERE day = 'never'
DO $$ BEGIN DELETE FROM days WHERE id = 0 AND day = 'never'; END $$
CREATE TABLE none AS SELECT id FROM days WHERE id = 0 AND day = 'never'
DO $$ DECLARE d date := '2025-01-01'; BEGIN d := coalesce(d, 'never'); END $$
DO $$ DECLARE r record; BEGIN r := ROW(1, CASE WHEN false THEN date '13/01/2025' END); END $$
BEGIN; SET LOCAL DateStyle = 'ISO, DMY'; DO $$ DECLARE r record; BEGIN r := ROW(1, date '13/01/2025'); ASSERT r.f2 = '2025-01-13'; END $$; COMMIT
CREATE FUNCTION doubtful(n int) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN IF n > 0 THEN RETURN n = 1 OR date 'never' IS NULL; END IF; RETURN false; END $$
SELECT doubtful(0)
SELECT doubtful(1)
-- So does one in a SQL function: with the statement if the body is inlined, and otherwise with the call.
SET check_function_bodies = off; CREATE FUNCTION or_never(d date) RETURNS date STABLE LANGUAGE sql AS $$ SELECT coalesce(d, '13/01/2025') $$; RESET check_function_bodies
SET check_function_bodies = off; CREATE FUNCTION nested(d date) RETURNS date STABLE LANGUAGE sql AS $$ SELECT or_never(d) + 1 $$; RESET check_function_bodies
SET check_function_bodies = off; CREATE FUNCTION framed(d date) RETURNS date SECURITY DEFINER LANGUAGE sql AS $$ SELECT coalesce(d, 'never') $$; RESET check_function_bodies
SET check_function_bodies = off; CREATE FUNCTION counted(n int) RETURNS bigint STABLE LANGUAGE sql AS $$ SELECT count(*) FROM days WHERE id = -n AND day = 'never' $$; RESET check_function_bodies
SET check_function_bodies = off; CREATE FUNCTION listed(n int) RETURNS SETOF int STABLE LANGUAGE sql AS $$ SELECT id FROM days WHERE id = n AND day = 'never' $$; RESET check_function_bodies
SET check_function_bodies = off; CREATE FUNCTION is_missing(o oid) RETURNS bool STABLE LANGUAGE sql AS $$ SELECT o = 'missing'::regclass $$; RESET check_function_bodies
SELECT id FROM days WHERE id = 0 AND is_missing(id)
INSERT INTO days VALUES (2) ON CONFLICT (id) DO UPDATE SET day = or_never(days.day)
SELECT or_never(day) FROM days
SELECT nested(day) FROM days WHERE id = 0
SELECT CASE WHEN false THEN or_never(day) END FROM days
DO $$ DECLARE d date := '2025-01-01'; BEGIN d := nested(d); END $$
BEGIN; SET LOCAL DateStyle = 'ISO, DMY'; DO $$ BEGIN ASSERT (SELECT nested(NULL) FROM days) = '2025-01-14'; END $$; COMMIT
SELECT framed(day) FROM days WHERE id = 0
SELECT framed(day) FROM days
SELECT counted(id) FROM days WHERE id = 0
SELECT counted(id) FROM days
SELECT * FROM listed(0)
CREATE FUNCTION first_of(a date, b date) RETURNS date IMMUTABLE LANGUAGE sql AS $$ SELECT a $$
SELECT first_of(day, '2025-01-01') FROM days WHERE id = 1
SELECT first_of(day, '2025-01-02') FROM days WHERE id = 1
SELECT first_of(day, '2025-01-03') FROM days WHERE id = 1
SELECT first_of(day, 'never') FROM days WHERE id = 1
-- A default that is too long fails only the writes that use it.
CREATE DOMAIN code AS varchar(2) DEFAULT 'abc'
CREATE TABLE long (id int, a varchar(3) DEFAULT 'abcdef', n numeric(2) DEFAULT '123', b bit(2) DEFAULT '101', l varchar(1)[] DEFAULT '{ab}', c code)
INSERT INTO long VALUES (1, 'a', 1, '10', '{a}', 'a')
INSERT INTO long VALUES (2, DEFAULT, 1, '10', '{a}', 'a')
UPDATE long SET n = DEFAULT
UPDATE long SET b = DEFAULT
UPDATE long SET l = DEFAULT
UPDATE long SET c = DEFAULT
ALTER TABLE long ALTER a SET DEFAULT 'uvwxyz', ADD CHECK (id > 0), ALTER id TYPE bigint
ALTER TABLE long ADD z varchar(1) DEFAULT 'ab'
CREATE TABLE invalid (n numeric(2) DEFAULT 'x')
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'long'::regclass
-- A default keeps its value under another type.
CREATE TABLE retyped (b bit(3) DEFAULT '101', l bit(2)[] DEFAULT '{10}', i interval day DEFAULT '1', h interval hour DEFAULT '2', c char(3) DEFAULT 'a ', cs char(3)[] DEFAULT '{abc}', n numeric(4, 1) DEFAULT '1.26', v varchar(3) DEFAULT 'abcdef')
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'retyped'::regclass
ALTER TABLE retyped ALTER b TYPE varbit(5), ALTER l TYPE varbit[], ALTER i TYPE interval, ALTER h TYPE text, ALTER c TYPE text, ALTER cs TYPE text[], ALTER n TYPE numeric, ALTER v TYPE text
INSERT INTO retyped DEFAULT VALUES RETURNING *, length(c)
-- The NULLs that stand for no row are not checked against the fields' domains.
CREATE DOMAIN required AS text NOT NULL
CREATE TABLE named (id int, name required)
CREATE FUNCTION nobody() RETURNS text LANGUAGE plpgsql AS $$ DECLARE r named%ROWTYPE; c CURSOR FOR TABLE named; BEGIN SELECT * INTO r FROM named; EXECUTE 'TABLE named' INTO r; FOR r IN TABLE named LOOP END LOOP; OPEN c; FETCH c INTO r; r.id := 1; RETURN r::text || FOUND; END $$
SELECT nobody()
CREATE FUNCTION look_up() RETURNS named LANGUAGE plpgsql AS $$ DECLARE r named; BEGIN SELECT * INTO r FROM named; RETURN r; END $$
SELECT look_up()
DO $$ DECLARE r named; BEGIN SELECT 1 INTO r; END $$
-- RETURN QUERY keeps the rows before an error.
CREATE FUNCTION partly() RETURNS SETOF int LANGUAGE plpgsql AS $$ BEGIN RETURN QUERY SELECT 6 / (3 - i) FROM generate_series(1, 4) i; EXCEPTION WHEN division_by_zero THEN RETURN NEXT -1; END $$
SELECT * FROM partly()
INSERT INTO days VALUES (2), (3), (4)
CREATE FUNCTION partly_of(query text) RETURNS TABLE (a int, b int) LANGUAGE plpgsql AS $$ BEGIN RETURN QUERY EXECUTE query; EXCEPTION WHEN division_by_zero THEN END $$
SELECT * FROM partly_of('SELECT id, 6 / (3 - id) FROM days')
SELECT * FROM partly_of('SELECT i, n::int FROM (SELECT i, row_number() OVER () n FROM generate_series(1, 4) i) w WHERE 6 / (3 - n) > 0')
SELECT * FROM partly_of('SELECT i, 6 / (3 - row_number() OVER ())::int FROM generate_series(1, 4) i UNION ALL SELECT 0, 0')
CREATE TABLE nine (i int PRIMARY KEY, v int); INSERT INTO nine SELECT g, g FROM generate_series(1, 9) g
CREATE FUNCTION computes(i int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN i + 0 / (6 - i); END $$
CREATE FUNCTION looks_up(k int) RETURNS int STABLE LANGUAGE sql AS $$ SELECT v + 0 / (6 - v) FROM nine WHERE i = k $$
SELECT array_agg(a ORDER BY a) FROM partly_of('SELECT i, looks_up(i) FROM nine')
SELECT array_agg(a ORDER BY a) FROM partly_of('SELECT i, v FROM nine WHERE looks_up(i) > 0')
SELECT array_agg(a ORDER BY a) FROM partly_of('SELECT g, g FROM generate_series(1, 9) g WHERE computes(g) > random() - 1')
SELECT array_agg(a ORDER BY a) FROM partly_of('SELECT x.i, y.i FROM nine x JOIN nine y ON x.v = y.v AND 99 / (12 - x.i - y.i) > 0')
SELECT array_agg(a ORDER BY a) FROM partly_of('SELECT x.i, y.i FROM nine x JOIN nine y ON x.i = y.i AND 99 / (12 - x.v - y.v) > 0')
SELECT array_agg(a ORDER BY a) FROM partly_of('SELECT x.i, y.i FROM nine x JOIN nine y ON CASE WHEN x.i = y.i THEN 99 / (12 - x.v - y.v) > 0 END')
SELECT array_agg(a ORDER BY a) FROM partly_of('SELECT g, v FROM generate_series(1, 9) g JOIN nine ON i = g AND 99 / (12 - v - g) > 0')
SELECT array_agg(a ORDER BY a) FROM partly_of('SELECT i, v FROM nine x WHERE EXISTS (SELECT FROM nine y WHERE x.v = y.v AND 99 / (12 - x.i - y.i) > 0)')
SELECT array_agg(a ORDER BY a) FROM partly_of('SELECT i, (SELECT 9 / (6 - y.i) FROM nine y WHERE y.v = x.v) FROM nine x')
SELECT array_agg(a ORDER BY a) FROM partly_of('SELECT i, generate_series(0, 0 / (6 - i)) FROM nine')
SELECT array_agg(a ORDER BY a) FROM partly_of('SELECT i, s FROM nine, generate_series(0, 0 / (6 - i)) s')
-- Arrays compare only if their elements do.
SELECT ARRAY['1'::json] = ARRAY['1'::json]
SELECT ARRAY[point(1, 2)] < ARRAY[point(1, 3)]
SELECT ARRAY['<a/>'::xml] @> ARRAY['<a/>'::xml]
SELECT ARRAY['1'::json] IS DISTINCT FROM '{1}'
SELECT ARRAY['1'::json] ORDER BY 1
SELECT array_position(ARRAY['1'::json], '1')
SELECT array_remove(ARRAY['1'::json], NULL)
CREATE TABLE tagged (id int PRIMARY KEY, tags json[] CHECK (tags <> '{}')); INSERT INTO tagged VALUES (1, '{1}'), (2, NULL)
SELECT id, tags = '{}', tags NOT IN ('{}', '{1,2}'), nullif(tags, '{}'), tags IS DISTINCT FROM NULL, array_position(tags, NULL), array_positions(tags, NULL) FROM tagged
SELECT tags < tags, tags @> '{1}', array_remove(tags, '1'), array_replace('{}', tags[1], '2') FROM tagged WHERE id = 2
SELECT greatest(tags, '{1}') FROM tagged
SELECT id, max(tags) FROM tagged GROUP BY id
SELECT max(tags), min(tags) FROM tagged
SELECT max(ARRAY[to_json(id)]) FROM tagged
SELECT min(ARRAY[point(id, 0)]) OVER () FROM tagged
SELECT count(*) FROM tagged WHERE NOT tags = '{}'
SELECT count(*) FROM tagged WHERE NOT tags = '{1}'
SELECT count(*) FROM tagged a JOIN tagged b USING (tags)
SELECT count(*) FROM tagged WHERE tags IN (SELECT tags FROM tagged)
CREATE VIEW untagged AS SELECT id FROM tagged WHERE tags = '{}'
CREATE FUNCTION has_tags(tags json[]) RETURNS bool IMMUTABLE LANGUAGE sql AS $$ SELECT tags <> '{}' $$
CREATE INDEX ON tagged (has_tags(tags))
SELECT has_tags(tags), (SELECT count(*) FROM untagged) FROM tagged
SELECT ARRAY['1'::json] || '2'::json, ARRAY['1'::jsonb] = '{1}'
-- The functions behind operators.
SELECT textregexeq('a', 'a'), texticlike('A', 'a'), text_lt('a', 'B'), text_lt('a' COLLATE "de-x-icu", 'B'), bpcharle('a ', 'a'), nameregexne('a', 'b')
CREATE OPERATOR ~~~ (LEFTARG = text, RIGHTARG = text, FUNCTION = textregexeq)
SELECT 'abc' ~~~ '^a', 'abc' ~~~ ANY (ARRAY['x', 'y'])
SELECT xmlconcat2('<a/>', '<b/>'), xmlconcat2(NULL, '<b/>'), xmlconcat2(NULL, NULL), xmlconcat2('<?xml version="1.1" standalone="yes"?><a/>', '<?xml version="1.1" standalone="no"?><b/>'), xmlconcat2('<?xml version="1.1"?><a/>', 'b')
CREATE FUNCTION file_limit() RETURNS text SET temp_file_limit = '1024kB' RETURN current_setting('temp_file_limit')
SELECT file_limit()
