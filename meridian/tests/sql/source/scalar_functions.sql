-- Templates of dates
SELECT to_timestamp('2024-02-09 12:30', 'YYYY-MM-DD HH:MI')::timestamp, to_date('2024-00-00', 'YYYY-MM-DD'), to_date('2024', 'IYYY'), to_date('2024 06 Fri', 'IYYY IW Dy')
SELECT to_date('21 00', 'CC YY'), to_date('6 97 BC', 'CC YY BC'), to_date('20 2024', 'CC YYYY'), to_date('1000000-01-01', 'YYYY-MM-DD'), to_date('2,024', 'Y,YYY')
SELECT to_date('2024/2/9', 'FXYYYY/MM/DD'), to_date('  2024 -02 09', 'YYYY-MM-DD'), to_date('9th2024', 'DDthYYYY'), to_timestamp('2024 10 -05', 'YYYY HH24 TZH') AT TIME ZONE 'UTC'
SELECT to_timestamp('2018-11-02 12:34:56.123456789', 'YYYY-MM-DD HH24:MI:SS.FF3')
SELECT to_timestamp('2024 2025', 'YYYY YYYY')
SELECT to_timestamp('2024 +16', 'YYYY TZH')
SELECT to_date('40', 'DDD')
SELECT to_char(interval '-5 hours', 'AM'), to_char(interval '-3 days', 'DDD'), to_char(timestamp '2024-02-09', 'TZMth|DDsp')
SELECT jsonb_path_query('"1000000-01-01"', '$.datetime() > "2020-01-01 12:00:00".datetime()'), jsonb_path_query('"1000000-01-01"', '$.datetime()')
-- Templates of numbers
SELECT to_number('123-', '999MI'), to_number('1.5-', '9.9SG'), to_number('12-3', '9999')
SELECT to_char(1.2345e131071, '9.999EEEE'), to_char('inf'::float4, 'MI99.99')
-- Time zones
CREATE FUNCTION in_zone(zone text, expression text) RETURNS text LANGUAGE plpgsql SET timezone = 'UTC' AS $$ DECLARE answer text; BEGIN PERFORM set_config('timezone', zone, true); EXECUTE 'SELECT ' || expression INTO answer; RETURN answer; END $$
SELECT in_zone('America/New_York', 'age(to_timestamp(1719806400), to_timestamp(1704085200))')
SELECT in_zone('America/New_York', $$(timestamptz '2024-02-10 02:30-05' + interval '1 mon 1 day')::text$$)
SELECT in_zone('<-01:30>+01:30', $$to_char(now(), 'TZ')$$)
CREATE TABLE stays (id int PRIMARY KEY, arrival timestamptz, departure timestamptz)
CREATE INDEX ON stays (age(departure, arrival))
CREATE FUNCTION half_years() RETURNS bigint LANGUAGE plpgsql SET timezone = 'America/New_York' SET enable_seqscan = off AS $$ BEGIN INSERT INTO stays VALUES (1, '2024-01-01', '2024-07-01'); RETURN (SELECT count(*) FROM stays WHERE age(departure, arrival) = '6 mons'); END $$
SELECT half_years()
-- Series and rows of functions
SELECT * FROM generate_series(1, 2, 0.5) n ORDER BY n
SELECT count(*) FROM generate_series(8e131071, 9e131071, 1e131071)
SELECT ts_debug('english', 'rats')
SELECT '010'::xid, '0xff'::xid
-- Regular expressions under the collation C
CREATE TABLE words (word text COLLATE "C" PRIMARY KEY)
INSERT INTO words VALUES ('été'), ('ÉTÉ'), ('ete'), ('ETE')
SELECT word, word ~ '^\w+$', word ~* '^été$', word !~* '^[a-z]+$', word ~ '^[[:upper:]]', word COLLATE "default" ~ '^\w+$' FROM words ORDER BY word
SELECT word, word ~ ANY (ARRAY['^\w+$']), word ILIKE ANY (ARRAY['été']), word SIMILAR TO '[[:alpha:]]+', word ~ '\mt\M' FROM words ORDER BY word
SELECT word, regexp_replace(word, '\W', '_', 'g'), regexp_count(word, '[[:lower:]]', 1, 'i'), substring(word FROM '\w+'), regexp_like(word, '(.)t\1', 'i') FROM words ORDER BY word
SELECT regexp_split_to_table(word, '\w') FROM words WHERE word = 'été'
CREATE INDEX words_plain ON words (regexp_replace(word, '\W', '', 'g'))
SELECT word FROM words WHERE regexp_replace(word, '\W', '', 'g') = 't'
SELECT pg_get_indexdef('words_plain'::regclass, 1, true)
CREATE VIEW plain_words AS SELECT word FROM words WHERE word ~ '^\w+$'
SELECT * FROM plain_words
SELECT regexp_like('a b', 'a b', 'xt'), regexp_like('abc', 'a.c', 'b')
CREATE TABLE codes (code text COLLATE "C" CHECK (code ~ '^\w+$'))
INSERT INTO codes VALUES ('é')
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'codes_code_check'
-- Hashes
SELECT hashint2(1::int2), hashint4(-1), hashint8(5000000000), hashint8extended(1, 7), hashfloat8(1.5), hash_numeric(12.50), hash_numeric_extended(0, 0), hashbpchar('a '::char(3))
SELECT uuid_hash('a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'), timetz_hash('12:00+05:30'), interval_hash('1 mon') = interval_hash('30 days'), hash_array(ARRAY[1, NULL]), hash_range(int4range(1, 5)), hashtext('a')
-- Encodings
SELECT length(encode(repeat('x', n)::bytea, 'base64')) FROM unnest(ARRAY[0, 56, 57, 58, 114]) n ORDER BY n
SELECT parse_ident('Été.B')
CREATE TABLE blobs (raw bytea, coded text GENERATED ALWAYS AS (encode(raw, 'base64')) STORED)
INSERT INTO blobs VALUES (repeat('x', 57)::bytea) RETURNING length(coded)
CREATE TABLE formatted (raw bytea, format text, coded text GENERATED ALWAYS AS (encode(raw, format)) STORED)
INSERT INTO formatted VALUES (repeat('x', 57)::bytea, 'base64') RETURNING length(coded)
SELECT convert_from('\xc6a5a145', 'BIG5'), convert_from('\xa1a4', 'EUC_CN'), convert_to('Ⅰ', 'SJIS'), convert_to('ぁ', 'BIG5'), convert_to('é丨', 'EUC_JP'), convert_to('︐', 'GB18030')
SELECT convert_to('·', 'EUC_CN')
