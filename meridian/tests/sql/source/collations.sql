CREATE TABLE words (id int PRIMARY KEY, de text COLLATE "de-x-icu", sv varchar(20) COLLATE "sv-x-icu", c text COLLATE "C", plain text)
INSERT INTO words SELECT n, w, w, w, w FROM unnest(ARRAY['zebra', 'Äpfel', 'apfel', 'Zebra', 'öl', 'Ofen', 'Apfel', NULL]) WITH ORDINALITY AS u (w, n)
SELECT de FROM words ORDER BY de
SELECT sv FROM words ORDER BY sv DESC
SELECT c FROM words ORDER BY 1
SELECT plain FROM words ORDER BY plain COLLATE "und-x-icu" NULLS FIRST
SELECT de FROM words ORDER BY de COLLATE "C" LIMIT 3
SELECT de FROM words ORDER BY de LIMIT 3
SELECT de || '!' FROM words ORDER BY 1
SELECT x FROM (SELECT coalesce(sv, 'm') AS x FROM words) s ORDER BY x
WITH w AS MATERIALIZED (SELECT sv FROM words) SELECT sv FROM w ORDER BY sv
SELECT id FROM words ORDER BY (SELECT w.sv FROM words w WHERE w.id = words.id), id
SELECT id FROM words ORDER BY ROW(de, id)
SELECT u FROM unnest((SELECT array_agg(sv) FROM words)) u ORDER BY u LIMIT 1
SELECT id FROM words WHERE de < 'b'
SELECT id FROM words WHERE sv < 'b'
SELECT id FROM words WHERE sv BETWEEN 'p' AND 'ö'
SELECT id FROM words WHERE de > ALL (ARRAY['b', 'P'])
SELECT id FROM words WHERE de >= ALL (SELECT plain FROM words WHERE plain IS NOT NULL)
SELECT id FROM words WHERE (de, id) > ('Ofen', 0)
SELECT id FROM words WHERE de = 'apfel' OR sv IN ('öl', 'ÖL')
SELECT id FROM words WHERE de LIKE 'A%'
SELECT 'a' < 'B', 'a' < 'B' COLLATE "en-x-icu", 'a' COLLATE "en-US-x-icu" < 'B', ARRAY['a'] < ARRAY['B'] COLLATE "en-x-icu"
SELECT 'a  '::char(3) <= 'a'::char(1) COLLATE "en-x-icu", 'b'::name < 'C'::name COLLATE "en-x-icu"
SELECT greatest(de, 'b'), least(sv, 'b'), nullif(de, 'öl') FROM words
SELECT min(de), max(de), min(sv), max(sv), min(c), max(plain COLLATE "sv-x-icu") FROM words
SELECT id % 2, max(sv) FROM words GROUP BY 1 HAVING max(sv) > 'Zebra'
SELECT min(de) FROM words WHERE false
SELECT string_agg(de, ' ' ORDER BY de), array_agg(DISTINCT sv) FROM words
SELECT percentile_disc(0.3) WITHIN GROUP (ORDER BY de), rank('b') WITHIN GROUP (ORDER BY sv) FROM words
SELECT percentile_disc(ARRAY[0.3, NULL, 1]) WITHIN GROUP (ORDER BY sv DESC) FROM words
SELECT id, rank() OVER (ORDER BY sv), max(de) OVER (ORDER BY id) FROM words ORDER BY id
SELECT DISTINCT lower(de) FROM words ORDER BY 1
SELECT DISTINCT ON (lower(de)) de FROM words ORDER BY lower(de), de DESC
SELECT de FROM words UNION SELECT 'b' ORDER BY 1
SELECT de FROM words EXCEPT SELECT sv COLLATE "sv-x-icu" FROM words WHERE id < 3 ORDER BY 1
SELECT * FROM (VALUES ('B' COLLATE "en-x-icu"), ('a')) v ORDER BY 1
SELECT upper('iß' COLLATE "tr-x-icu"), lower('IΣΑΣ' COLLATE "tr-x-icu"), initcap('ijs o''neil-éCOLE' COLLATE "en-x-icu")
SELECT 'KI' COLLATE "tr-x-icu" ILIKE 'ki', 'KI' COLLATE "en-x-icu" ILIKE 'ki', 'KI' COLLATE "tr-x-icu" NOT ILIKE 'kı'
SELECT collation for (de), collation for (de || plain), collation for (plain), collation for ('a'), collation for (de || sv) FROM words WHERE id = 1
SELECT collation for (1)
SELECT id FROM words WHERE de < sv
SELECT upper(de || sv) FROM words
SELECT count(de || sv) FROM words
SELECT id FROM words ORDER BY de || sv
SELECT id FROM words WHERE de COLLATE "C" < sv COLLATE "POSIX"
SELECT coalesce(de COLLATE "C", sv COLLATE "en-x-icu") FROM words
SELECT de FROM words UNION SELECT sv FROM words
SELECT count(*) FROM (SELECT de FROM words UNION ALL SELECT sv FROM words) s
WITH RECURSIVE r (x) AS (SELECT 'a'::text UNION ALL SELECT x || 'b' COLLATE "de-x-icu" FROM r WHERE length(x) < 3) SELECT x FROM r
WITH RECURSIVE r (x) AS (SELECT 'a' COLLATE "de-x-icu" UNION SELECT 'B' FROM r) SELECT x FROM r ORDER BY x
SELECT 1 COLLATE "C"
SELECT 'a' COLLATE nothing_like_it
CREATE TABLE wrong (a int COLLATE "C")
CREATE TABLE wrong AS SELECT de || sv AS x FROM words
CREATE INDEX words_de ON words (de)
CREATE INDEX words_sv ON words (sv DESC, id)
CREATE INDEX words_plain ON words (plain COLLATE "sv-x-icu")
CREATE INDEX words_upper ON words (upper(de))
CREATE INDEX words_pattern ON words (de text_pattern_ops)
CREATE INDEX wrong ON words (id COLLATE "C")
CREATE INDEX wrong ON words ((de || sv))
SELECT pg_get_indexdef(indexrelid), indkey, (SELECT collname FROM pg_collation WHERE oid = indcollation[0]) FROM pg_index WHERE indrelid = 'words'::regclass
UPDATE words SET de = 'Straße', sv = 'Straße', plain = 'Straße' WHERE de > 'zebra'
SELECT de FROM words WHERE de > 'b' ORDER BY de LIMIT 3
SELECT sv FROM words ORDER BY sv DESC LIMIT 3
SELECT id FROM words WHERE de = 'Apfel'
SELECT id FROM words WHERE sv IN ('Apfel', 'öl') OR sv IS NULL
SELECT id FROM words WHERE sv = ANY ('{apfel,Ofen}')
SELECT id FROM words WHERE plain < 'b'
SELECT id FROM words WHERE plain < 'b' COLLATE "sv-x-icu"
SELECT id FROM words WHERE de < 'b' COLLATE "C"
SELECT id FROM words WHERE upper(de) = 'STRASSE'
SELECT a.id, b.id FROM words a JOIN words b ON a.plain = b.de
CREATE COLLATION phonebook (provider = icu, locale = 'de@collation=phonebook')
CREATE COLLATION numbers (provider = icu, locale = 'en-u-kn-true')
CREATE COLLATION upper_first (provider = icu, locale = '@colCaseFirst=upper')
CREATE COLLATION shifted (provider = icu, locale = 'und-u-ka-shifted')
CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false)
CREATE COLLATION accentless (provider = icu, locale = '@colStrength=primary;colCaseLevel=yes', deterministic = false)
CREATE COLLATION copied FROM numbers
CREATE COLLATION copied FROM "C"
CREATE COLLATION IF NOT EXISTS copied FROM "C"
CREATE COLLATION wrong FROM "default"
CREATE COLLATION wrong (provider = icu)
CREATE COLLATION wrong (provider = other, locale = 'C')
CREATE COLLATION wrong (locale = 'C', deterministic = false)
CREATE COLLATION wrong (locale = 'C', lc_ctype = 'C')
CREATE COLLATION wrong (locale = 'C', locale = 'C')
CREATE COLLATION wrong (colour = 'C')
CREATE COLLATION wrong (locale = 'no_such_locale')
SELECT 'Götz' < 'Goldmann' COLLATE phonebook, 'a9' < 'a10' COLLATE copied, 'A' < 'a' COLLATE upper_first, 'a-c' > 'ab' COLLATE shifted
SELECT 'é' = 'e' COLLATE accentless, 'E' = 'e' COLLATE accentless, 'É' = 'é' COLLATE caseless, 'é' = 'e' COLLATE caseless
SELECT collname, collprovider, collisdeterministic, collencoding FROM pg_collation WHERE collnamespace = 'public'::regnamespace OR collname IN ('default', 'C', 'ucs_basic', 'de-AT-x-icu')
SELECT column_name, collation_schema, collation_name FROM information_schema.columns WHERE table_name = 'words'
SELECT collation_schema, pad_attribute FROM information_schema.collations WHERE collation_name = 'numbers'
CREATE TABLE tags (n int, tag text COLLATE caseless)
INSERT INTO tags VALUES (1, 'red'), (2, 'RED'), (3, 'Red'), (4, 'blue'), (5, 'Blue'), (6, 'green'), (7, NULL)
SELECT n FROM tags WHERE tag = 'rEd'
SELECT n FROM tags WHERE tag NOT IN ('rEd', 'GREEN')
SELECT n FROM tags WHERE tag IS DISTINCT FROM 'BLUE'
SELECT n FROM tags WHERE tag IN (SELECT upper(tag) FROM tags WHERE n = 4)
SELECT n, CASE tag WHEN 'BLUE' THEN 1 END, nullif(tag, 'RED') FROM tags
SELECT lower(tag), count(*) FROM tags GROUP BY tag
SELECT lower(tag), grouping(tag), sum(n) FROM tags GROUP BY ROLLUP (tag)
SELECT lower(tag), (SELECT max(n) FROM tags i WHERE i.tag = o.tag) FROM tags o GROUP BY tag HAVING tag <> 'GREEN'
SELECT lower(tag) FROM (SELECT DISTINCT tag FROM tags) s
SELECT DISTINCT ON (tag) n FROM tags ORDER BY tag, n DESC
SELECT count(DISTINCT tag), lower(string_agg(DISTINCT tag, ' ')), cardinality(array_agg(DISTINCT tag) FILTER (WHERE n > 2)) FROM tags
SELECT n, count(*) OVER (PARTITION BY tag), dense_rank() OVER (ORDER BY tag) FROM tags ORDER BY n
SELECT a.n, b.n FROM tags a JOIN tags b USING (tag) WHERE a.n < b.n
SELECT lower(tag) FROM (SELECT tag FROM tags UNION SELECT 'GREEN') s
SELECT lower(tag) FROM (SELECT tag FROM tags INTERSECT VALUES ('RED'), ('RED'), (NULL)) s
SELECT lower(tag) FROM (SELECT tag FROM tags INTERSECT ALL VALUES ('RED'), ('rEd')) s
SELECT lower(tag) FROM (SELECT tag FROM tags EXCEPT VALUES ('RED')) s
SELECT lower(tag) FROM (SELECT tag FROM tags EXCEPT ALL VALUES ('RED'), ('GREEN')) s
SELECT ARRAY[tag] @> '{RED}', array_position(ARRAY['x', tag], 'RED'), array_remove(ARRAY['x', tag], 'RED'), array_replace(ARRAY[tag], 'RED', 'y') FROM tags WHERE n = 1
SELECT n FROM tags WHERE tag LIKE 'r%'
SELECT n FROM tags WHERE tag ~ 'r'
SELECT strpos(tag, 'r') FROM tags
SELECT n FROM tags WHERE tag COLLATE "C" LIKE 'r%'
CREATE INDEX wrong ON tags (tag text_pattern_ops)
CREATE UNIQUE INDEX wrong ON tags (tag)
DELETE FROM tags WHERE tag IS NULL
ALTER TABLE tags ADD PRIMARY KEY (tag)
CREATE TABLE users (name text COLLATE caseless PRIMARY KEY, mail text COLLATE caseless UNIQUE, visits int)
INSERT INTO users VALUES ('Ann', 'Ann@x', 1), ('Bob', 'Bob@x', 1)
INSERT INTO users VALUES ('ANN', 'other', 1)
INSERT INTO users VALUES ('Cy', 'bob@X', 1)
INSERT INTO users VALUES (NULL, 'nobody', 1)
INSERT INTO users VALUES ('ann', 'a', 1) ON CONFLICT (name) DO UPDATE SET visits = users.visits + 1 RETURNING *
UPDATE users SET mail = 'BOB@X' WHERE name = 'bob' RETURNING *
SELECT visits, count(*) FROM users GROUP BY name
SELECT pg_get_constraintdef(oid), conkey FROM pg_constraint WHERE conrelid = 'users'::regclass
CREATE TABLE posts (id int PRIMARY KEY, author text COLLATE caseless REFERENCES users ON UPDATE CASCADE, reader text REFERENCES users (mail) ON DELETE SET NULL)
CREATE INDEX ON posts (author)
CREATE INDEX ON posts (reader)
INSERT INTO posts VALUES (1, 'ANN', 'bob@x'), (2, 'ann', NULL)
INSERT INTO posts VALUES (3, 'Anna', NULL)
DELETE FROM users WHERE name = 'aNN'
UPDATE users SET name = 'Anne' WHERE name = 'ann'
DELETE FROM users WHERE name = 'BOB'
SELECT * FROM posts
CREATE DOMAIN login AS text COLLATE caseless CHECK (VALUE <> 'root')
CREATE DOMAIN guest AS login
CREATE TYPE pair AS (who login, n int)
CREATE TABLE logins (a guest UNIQUE, b login COLLATE "C", p pair)
INSERT INTO logins VALUES ('b', 'b', '(b,1)'), ('A', 'A', '(B,1)'), ('C', 'C', '(c,1)')
INSERT INTO logins VALUES ('B')
INSERT INTO logins VALUES ('ROOT')
SELECT a FROM logins ORDER BY a
SELECT b FROM logins ORDER BY b
SELECT count(DISTINCT p), count(*) FILTER (WHERE (p).who = 'b'), count(*) FILTER (WHERE p = '(C,1)'::pair) FROM logins
SELECT 'a'::login = 'A', collation for ('a'::guest), (SELECT collname FROM pg_collation c, pg_type t WHERE c.oid = typcollation AND typname = 'guest')
CREATE TABLE later (a text, b text UNIQUE)
INSERT INTO later VALUES ('x', 'x'), ('Y', 'X')
ALTER TABLE later ALTER b TYPE text COLLATE caseless
CREATE INDEX later_a ON later (a)
ALTER TABLE later ALTER a TYPE text COLLATE caseless
SELECT b FROM later WHERE a = 'y'
ALTER TABLE later ADD PRIMARY KEY (a)
INSERT INTO later VALUES ('X', 'z')
CREATE TABLE alike (LIKE later INCLUDING ALL)
INSERT INTO alike VALUES ('q', '1'), ('Q', '2')
ALTER TABLE later ALTER a TYPE text
INSERT INTO later VALUES ('X', 'z')
SELECT a FROM later ORDER BY a
CREATE TABLE made AS SELECT sv, plain COLLATE numbers AS numbered, id FROM words
SELECT attname, attcollation::int = 0, (SELECT collname FROM pg_collation WHERE oid = attcollation) FROM pg_attribute WHERE attrelid = 'made'::regclass AND attnum > 0
CREATE TABLE checked (a text CHECK (a < 'a10' COLLATE numbers), b bool GENERATED ALWAYS AS (a < 'a5' COLLATE numbers) STORED, c text)
CREATE INDEX checked_c ON checked (c COLLATE numbers)
CREATE VIEW sorted AS SELECT x COLLATE numbers AS x FROM (VALUES ('a10'), ('a9')) v (x)
CREATE SCHEMA elsewhere
ALTER COLLATION numbers RENAME TO copied
ALTER COLLATION numbers RENAME TO digits
ALTER COLLATION digits SET SCHEMA elsewhere
ALTER COLLATION elsewhere.digits REFRESH VERSION
COMMENT ON COLLATION elsewhere.digits IS 'by value'
SELECT obj_description(oid, 'pg_collation'), pg_collation_is_visible(oid) FROM pg_collation WHERE collname = 'digits'
SELECT 'a' COLLATE digits
INSERT INTO checked (a) VALUES ('a9') RETURNING b
INSERT INTO checked (a) VALUES ('a11')
SELECT x, collation for (x) FROM sorted ORDER BY x
SELECT pg_get_indexdef('checked_c'::regclass)
DROP COLLATION elsewhere.digits
DROP SCHEMA elsewhere
DROP SCHEMA elsewhere CASCADE
SELECT table_name, column_name FROM information_schema.columns WHERE table_name IN ('made', 'checked', 'sorted')
INSERT INTO checked (a) VALUES ('a11')
DROP COLLATION copied, shifted
DROP COLLATION copied
DROP COLLATION IF EXISTS copied
DROP COLLATION "C"
CREATE COLLATION plain_letters (locale = 'C'); CREATE COLLATION like_c FROM "C"
SELECT upper('é' COLLATE plain_letters), 'É' ILIKE 'é' COLLATE like_c
