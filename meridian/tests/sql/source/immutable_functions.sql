-- Functions that say IMMUTABLE, with the bodies that need the extended evaluator.
CREATE FUNCTION im_tags(j jsonb) RETURNS text[] LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN ARRAY(SELECT x FROM jsonb_array_elements_text(j -> 'tags') x); EXCEPTION WHEN others THEN RETURN '{broken}'; END $$
CREATE FUNCTION im_count(j jsonb) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$ DECLARE n int; BEGIN SELECT count(*) INTO n FROM jsonb_object_keys(j); PERFORM FROM jsonb_each(j) WHERE key = 'tags'; IF NOT FOUND THEN n := -n; END IF; RETURN n; END $$
CREATE FUNCTION im_keys(j jsonb) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$ DECLARE r record; i int; keys text := ''; BEGIN FOR r IN SELECT * FROM jsonb_each(j) ORDER BY key LOOP keys := keys || r.key; FOR i IN SELECT generate_series(1, 70) LOOP EXIT WHEN i > 65; END LOOP; END LOOP; SELECT i AS last INTO r; RETURN keys || r.last; END $$
CREATE FUNCTION im_first(j jsonb) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$ DECLARE k text; BEGIN BEGIN FOR k IN SELECT jsonb_object_keys(j) LOOP SELECT x INTO STRICT k FROM jsonb_object_keys(j) x; END LOOP; EXCEPTION WHEN too_many_rows THEN k := 'many'; END; IF EXISTS (SELECT FROM jsonb_object_keys(j) x WHERE x = 'a') THEN k := upper(k); END IF; RETURN k; END $$
CREATE FUNCTION im_words(text) RETURNS tsvector LANGUAGE sql IMMUTABLE AS 'SELECT to_tsvector($1)'
CREATE FUNCTION im_words_in(text, text) RETURNS tsvector LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN to_tsvector($1::regconfig, $2); END'
CREATE FUNCTION im_noisy(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RAISE NOTICE 'at %', n; RETURN n + 1; END $$
CREATE FUNCTION im_sum(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN IF n <= 0 THEN RETURN 0; END IF; RETURN n + im_sum(n - 1); END'
CREATE FUNCTION im_odd(n int) RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN CASE WHEN n = 0 THEN false ELSE im_even(n - 1) END; END'
CREATE FUNCTION im_even(n int) RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT CASE WHEN n = 0 THEN true ELSE im_odd(n - 1) END'
CREATE FUNCTION im_steps(int) RETURNS bigint LANGUAGE sql IMMUTABLE AS 'WITH RECURSIVE s (n) AS (SELECT $1 UNION SELECT CASE WHEN n % 2 = 0 THEN n / 2 ELSE 3 * n + 1 END FROM s) SELECT count(*) FROM s'
CREATE FUNCTION im_powers(int) RETURNS numeric[] LANGUAGE sql IMMUTABLE AS 'WITH RECURSIVE p (n) AS (SELECT 1::numeric UNION ALL SELECT n * $1 FROM p) SELECT ARRAY(SELECT n FROM p LIMIT 3)'
CREATE TABLE im_docs (id int PRIMARY KEY, doc jsonb, language text, body text, tags text[] GENERATED ALWAYS AS (im_tags(doc)) STORED, entries int GENERATED ALWAYS AS (im_count(doc)) STORED, keys text GENERATED ALWAYS AS (im_keys(doc)) STORED, first text GENERATED ALWAYS AS (im_first(doc)) STORED, next int GENERATED ALWAYS AS (im_noisy(id)) STORED, is_even boolean GENERATED ALWAYS AS (im_even(id)) STORED, powers numeric[] GENERATED ALWAYS AS (im_powers(id)) STORED)
INSERT INTO im_docs VALUES (1, '{"tags": ["a", "b"], "n": 1}', 'english', 'running dogs'), (6, '{"tags": 1}', 'simple', 'running cats'), (27, '{"a": null}', 'german', 'Häuser')
CREATE UNIQUE INDEX im_by_sum ON im_docs (im_sum(id))
CREATE INDEX im_by_steps ON im_docs (im_steps(id)) WHERE im_count(doc) > 0
CREATE INDEX im_by_words ON im_docs USING gin (im_words(body), im_words_in(language, body))
INSERT INTO im_docs VALUES (200, '{}', 'english', 'a dog runs') ON CONFLICT (im_sum(id)) DO NOTHING RETURNING tags, entries, keys, first, next, is_even
UPDATE im_docs SET doc = '{"tags": ["c"]}', body = 'walking cats' WHERE id = 6 RETURNING tags
SELECT id, tags, entries, keys, first, next, is_even, powers FROM im_docs ORDER BY id
SELECT indexrelid::regclass::text, indisvalid FROM pg_index WHERE indrelid = 'im_docs'::regclass
SELECT id FROM im_docs WHERE im_sum(id) = 20100
SELECT id FROM im_docs WHERE im_steps(id) = 9 AND im_count(doc) > 0
SELECT id FROM im_docs WHERE im_words(body) @@ to_tsquery('dog')
SELECT id FROM im_docs WHERE im_words_in(language, body) @@ 'haus | walking'::tsquery
INSERT INTO im_docs VALUES (1000000, '{}', 'english', '')
INSERT INTO im_docs VALUES (2, '[]', 'english', '')
INSERT INTO im_docs VALUES (2, '{}', 'klingon', '')
DELETE FROM im_docs WHERE im_sum(id) > 21 RETURNING id
-- The final function of an aggregate reads a common table expression twice, or has a window.
CREATE FUNCTION im_middle(int[]) RETURNS int LANGUAGE sql IMMUTABLE AS 'WITH q AS (SELECT v FROM unnest($1) v WHERE v IS NOT NULL ORDER BY v) SELECT v FROM q LIMIT 1 OFFSET (SELECT (count(*) - 1) / 2 FROM q)'
CREATE FUNCTION im_gap(int[]) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT max(gap) FROM (SELECT v - lag(v) OVER (ORDER BY v) AS gap FROM unnest($1) v) gaps'
CREATE AGGREGATE im_median(int) (sfunc = array_append, stype = int[], finalfunc = im_middle, initcond = '{}')
CREATE AGGREGATE im_widest(int) (sfunc = array_append, stype = int[], finalfunc = im_gap, initcond = '{}')
SELECT n % 2, im_median(n * n), im_widest(n * n) FROM generate_series(1, 9) n GROUP BY 1 ORDER BY 1
