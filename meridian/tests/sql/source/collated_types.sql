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
