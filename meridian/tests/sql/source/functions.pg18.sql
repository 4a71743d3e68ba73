-- Numbers.
SELECT 0x1F, 0o17, 0b101, 1_000, -0x8000_0000, pg_typeof(0x1_0000_0000), 1_0.5_0e0_1, '0x1F'::int, '1_000'::numeric, '{0b11}'::int[]
SELECT v::int FROM (VALUES ('1_000'), (' -0o7 ')) t (v)
SELECT 1__0
SELECT '0x8000'::smallint
SELECT to_bin(5), to_oct(-1), 258::int2::bytea, '\x0102'::bytea::int, round(erf(1)::numeric, 9), round(erfc(1)::numeric, 9), gamma(5), round(lgamma(5)::numeric, 9)
SELECT '\x010203'::bytea::int2
SELECT min(random(1, 3)), max(random(1, 3)), max(scale(random(0.0, 1.00))), min(random_normal(5, 0)), min(random(min => 4, max => 4)) FROM generate_series(1, 200)
SELECT random(2, 1)
-- Strings and arrays.
SELECT crc32('abc'), crc32c('abc'), reverse('\x0102'::bytea), casefold('Straße' COLLATE pg_unicode_fast), casefold('ÄB' COLLATE pg_c_utf8), unicode_assigned('a')
SELECT regexp_replace(string => 'aba', pattern => 'a', replacement => 'x', flags => 'g'), regexp_count('aba', pattern => 'a')
SELECT array_sort('{3,NULL,1}'::int[]), array_sort('{3,NULL,1}'::int[], true, false), array_sort('{{2,1},{1,9}}'::int[]), array_sort('{b,A,a}'::text[] COLLATE unicode), array_reverse('[2:4]={1,2,3}'::int[])
SELECT array_sort(array_shuffle('{1,2,3}'::int[])), cardinality(array_sample('{1,2,3}'::int[], 2))
SELECT array_sample('{1}'::int[], 2)
SELECT jsonb_strip_nulls('[1, null, {"a": null}]', true), json_strip_nulls('[null, 1, null]', strip_in_arrays => true), jsonb_strip_nulls('[null]')
SELECT 'null'::jsonb::int, 'null'::jsonb::boolean, '1.5'::jsonb::float8
-- Times and UUIDs.
SELECT date_add('2024-03-30 12:00+00', '1 day', 'Europe/Berlin') AT TIME ZONE 'UTC', date_subtract('2024-03-31 12:00+00', '1 day', 'Europe/Berlin') AT TIME ZONE 'UTC'
SELECT count(*) FROM generate_series('2024-03-30 12:00+00'::timestamptz, '2024-03-31 11:00+00', '1 day', 'Europe/Berlin')
SELECT timestamp '2024-01-01 10:00' AT LOCAL AT LOCAL, pg_typeof(now() AT LOCAL)
CREATE TABLE events (id uuid PRIMARY KEY DEFAULT uuidv7(), n int, bytes bytea)
INSERT INTO events (n, bytes) SELECT n, int4send(n) FROM generate_series(1, 50) n
SELECT array_agg(n ORDER BY id) = array_agg(n ORDER BY n), min(uuid_extract_version(id)), bool_and(uuid_extract_timestamp(id) BETWEEN now() - interval '1 hour' AND now() + interval '1 minute') FROM events
SELECT uuid_extract_version(uuidv4()), uuid_extract_timestamp(uuidv4()), uuid_extract_timestamp(uuidv7('-2 days')) < now() - interval '1 day', uuid_extract_timestamp('C232AB00-9414-11EC-B3C8-9F6BDECED846') AT TIME ZONE 'UTC'
-- Aggregates.
SELECT n % 2, any_value(n % 2), any_value(nullif(n, n)), max(bytes), min(ROW(n % 5, n)) FROM events GROUP BY 1
SELECT json_agg_strict(nullif(n, 2) ORDER BY n), jsonb_object_agg_strict(n, nullif(n, 2)), jsonb_object_agg_unique(n, n), jsonb_agg_strict(NULL::int) FROM events WHERE n < 4
SELECT json_object_agg_unique(n % 2, n) FROM events
-- Testing input, and types.
CREATE DOMAIN small AS int CHECK (VALUE < 10)
SELECT pg_input_is_valid('1', 'int'), pg_input_is_valid('x', 'int'), pg_input_is_valid('abc', 'varchar(2)'), pg_input_is_valid('10', 'small'), pg_input_is_valid('{1_0}', 'int[]')
SELECT message, sql_error_code FROM (VALUES ('smallint'), ('small')) v (t), pg_input_error_info('99999', t)
SELECT pg_input_is_valid('(,1,)', 'events'), pg_input_is_valid('(x,1,)', 'events'), pg_input_is_valid('{10}', 'small[]'), pg_input_is_valid('absent', 'regclass')
SELECT pg_input_is_valid('1', 'no_such_type')
SELECT pg_basetype('small'::regtype), to_regtypemod('varchar(5)'), split_part(system_user, ':', 2) = session_user
-- Each FORCE option needs CSV, and has one direction.
CREATE TABLE forced (a text)
COPY forced TO STDOUT (FORCE_QUOTE *)
COPY forced FROM STDIN (FORMAT csv, FORCE_QUOTE (a))
COPY forced FROM STDIN (FORCE_NOT_NULL (a))
COPY forced TO STDOUT (FORMAT csv, FORCE_NOT_NULL (a))
COPY forced FROM STDIN (FORCE_NULL (a))
COPY forced TO STDOUT (FORMAT csv, FORCE_NULL (a))
SELECT '+infinity'::date, ' +Infinity '::timestamp(0), timestamptz '+infinity' > now(), pg_input_is_valid('+infinity', 'date')
SELECT v::date, v::timestamp(0), v::timestamptz = '+infinity' FROM (VALUES ('+infinity'), ('2020-01-02 03:04:05.6')) t (v)
CREATE TABLE open_ended (id int PRIMARY KEY, until date DEFAULT '+infinity'); INSERT INTO open_ended VALUES (1)
SELECT * FROM open_ended WHERE until = '+infinity'
-- LIKE under a nondeterministic collation.
CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level1', deterministic = false)
SELECT s, p, s LIKE p COLLATE loose, s NOT LIKE p COLLATE loose FROM (VALUES ('ABC', '%b%'), ('ABC', 'a_c'), ('ABC', 'ab'), ('Straße', '%SS_'), (U&'a\0308bc', U&'\00E4_c'), ('a%C', 'A\%c'), ('abc', 'A\%c'), ('', '%'), ('', '_'), ('abab', '%AB'), ('ab', '%_%B%')) v (s, p)
SELECT 'a' LIKE 'A\' COLLATE loose
SELECT 'a' ILIKE 'A' COLLATE loose
-- Arrays of copied types.
CREATE TABLE copied (id int, tags text[]); CREATE FUNCTION copies() RETURNS text LANGUAGE plpgsql AS $$DECLARE a copied.id%type[] := '{1}'; b copied.tags%type ARRAY[2]; c copied%rowtype[][3]; d a%type[]; BEGIN c[1] := ROW(2, NULL); RETURN concat_ws(' ', a, c, pg_typeof(b), pg_typeof(c), pg_typeof(d)); END$$
SELECT copies()
-- Bound cursors of one name in nested functions.
CREATE FUNCTION first_of() RETURNS int LANGUAGE plpgsql AS $$ DECLARE c CURSOR FOR SELECT 1 AS x; BEGIN FOR r IN c LOOP RETURN r.x; END LOOP; END $$
CREATE FUNCTION sum_of() RETURNS int LANGUAGE plpgsql AS $$ DECLARE c CURSOR FOR VALUES (1), (2); n int := 0; BEGIN FOR r IN c LOOP n := n + first_of(); END LOOP; RETURN n; END $$
SELECT sum_of()
