CREATE COLLATION german (provider = icu, locale = 'de')
CREATE COLLATION blind (provider = icu, locale = '@colStrength=secondary', deterministic = false)
CREATE TYPE person AS (name text COLLATE german, login text COLLATE blind, age int)
CREATE TYPE wrong AS (age int COLLATE german)
CREATE TABLE people (id int PRIMARY KEY, who person)
INSERT INTO people VALUES (1, ('Zoe', 'zoe', 1)), (2, ('Ärne', 'ARNE', 2)), (3, ('bert', 'Arne', 3))
SELECT id FROM people ORDER BY (who).name
SELECT id FROM people ORDER BY who
SELECT name FROM (SELECT (who).* FROM people) p ORDER BY name
SELECT p.name FROM unnest(ARRAY(SELECT who FROM people)) p ORDER BY 1
SELECT id FROM people WHERE (who).login = 'arne' ORDER BY id
SELECT id FROM people WHERE who = ROW('Zoe', 'ZOE', 1)::person
SELECT id FROM people WHERE ROW('Zoe', 'ZOE', 1)::person = who
SELECT count(DISTINCT (who).login), collation for (min((who).name)) FROM people
CREATE UNIQUE INDEX people_login ON people (((who).login))
SELECT attname, collname FROM pg_attribute LEFT JOIN pg_collation c ON c.oid = attcollation WHERE attrelid = 'person'::regclass ORDER BY attnum
ALTER TYPE person ALTER ATTRIBUTE name TYPE text COLLATE "C"
CREATE TYPE label AS (short text)
ALTER TYPE label ALTER ATTRIBUTE short TYPE text COLLATE german
CREATE TABLE labels OF label
ALTER TYPE label ADD ATTRIBUTE long text COLLATE blind CASCADE
INSERT INTO labels VALUES ('b', 'One'), ('Ä', 'ONE')
SELECT short FROM labels WHERE long = 'one' ORDER BY short
DROP TABLE labels
CREATE DOMAIN word AS text COLLATE german
CREATE DOMAIN early AS text CHECK (VALUE < 'b' COLLATE german)
CREATE TABLE entries (id int, head word, tail early)
DROP COLLATION german
DROP COLLATION german CASCADE
SELECT who FROM people ORDER BY id
INSERT INTO entries VALUES (1, 'zulu') RETURNING *
SELECT to_regtype('word') IS NULL
CREATE COLLATION from_the_end (provider = icu, locale = 'fr@colBackwards=yes')
CREATE COLLATION from_the_start (provider = icu, locale = 'fr-CA@colBackwards=no')
SELECT w FROM unnest('{pêche,péché,pèche,pêché}'::text[]) w ORDER BY w COLLATE from_the_end
SELECT w FROM unnest('{pêche,péché,pèche,pêché}'::text[]) w ORDER BY w COLLATE from_the_start
SELECT string_to_array('aXbx' COLLATE blind, NULL, 'x'), string_to_array('aX' COLLATE blind, NULL)
SELECT string_to_array('aXbx' COLLATE blind, 'b', 'x')
DROP TABLE people, entries
DROP TYPE person, label, early
DROP COLLATION blind, from_the_end, from_the_start
-- The collation of a call reaches the body.
CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false); CREATE TABLE callers (name text COLLATE caseless, de text COLLATE "de-x-icu", code text COLLATE "C", plain text); INSERT INTO callers VALUES ('Ann', 'a', 'éCOLE d''Été', 'Ann')
CREATE FUNCTION same(a text, b text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'DECLARE c text := a; BEGIN RETURN c = b; END'; CREATE FUNCTION same_sql(a text, b text) RETURNS bool LANGUAGE sql AS 'SELECT a = b'; CREATE FUNCTION less(a text, b text) RETURNS bool LANGUAGE sql AS 'SELECT a < b'
CREATE FUNCTION same_read(a text) RETURNS bigint LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT count(*) FROM callers WHERE plain = a); END'; CREATE FUNCTION same_nested(a text) RETURNS bool LANGUAGE sql AS $$ SELECT same(a, 'ANN') $$
SELECT same(name, 'ANN'), same(plain, 'ANN'), same_sql(name, 'ANN'), same_sql(plain, 'ANN'), less(de, 'B'), less('a', 'B'), same_read(upper(name)), same_read(upper(plain)), same_nested(name), same_nested(plain) FROM callers
SELECT same('a' COLLATE "C", 'b' COLLATE caseless)
CREATE UNIQUE INDEX one_ann ON callers (plain) WHERE same(name, 'ANN')
INSERT INTO callers (name, plain) VALUES ('aNN', 'Ann')
-- Under "C" only the letters of ASCII have a case.
SELECT upper(code), lower(code), initcap(code), code ILIKE 'École%', code ILIKE 'école%', code NOT ILIKE 'École%', upper('é' COLLATE "POSIX"), 'É' ILIKE 'é' COLLATE "C" FROM callers
CREATE UNIQUE INDEX one_code ON callers (lower(code))
INSERT INTO callers (code) VALUES ('École d''Été'), ('école D''Été') ON CONFLICT (lower(code)) DO NOTHING RETURNING code
SET enable_seqscan = off; SELECT code FROM callers WHERE lower(code) = 'École d''Été'
-- The fields of rows keep their collations in lists and subqueries.
CREATE TYPE tag AS (s text COLLATE caseless); CREATE TABLE tagged (a tag, b tag); INSERT INTO tagged VALUES (ROW('x'), ROW('X'))
SELECT a IS DISTINCT FROM b, a IN (ROW('X')::tag, ROW('y')::tag), a IN (SELECT b FROM tagged) FROM tagged
DROP TABLE callers, tagged; DROP TYPE tag; DROP FUNCTION same, same_sql, less, same_read, same_nested; DROP COLLATION caseless
