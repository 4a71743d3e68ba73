CREATE TYPE sr_state AS ENUM ('open', 'done')
CREATE FUNCTION sr_in(mask bit(2), state sr_state) RETURNS boolean LANGUAGE sql IMMUTABLE AS $$SELECT CASE state WHEN 'open' THEN get_bit(mask, 1) WHEN 'done' THEN get_bit(mask, 0) END = 1$$
CREATE FUNCTION sr_trim(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT btrim($1)'
CREATE FUNCTION sr_key(t text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$DECLARE s sr_state := 'open'; BEGIN IF t = '' THEN RETURN NULL; END IF; RETURN lower(sr_trim(t)); END$$
CREATE FUNCTION sr_words(text) RETURNS text[] LANGUAGE sql IMMUTABLE AS $$SELECT ARRAY(SELECT DISTINCT lower(w) FROM regexp_split_to_table($1, ' ') w ORDER BY 1)$$
CREATE FUNCTION sr_one() RETURNS int LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION sr_small(n int) RETURNS boolean LANGUAGE plpgsql AS 'BEGIN RETURN n < 100; END'
CREATE FUNCTION sr_double(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 2 * n; END'

-- Indexes.
CREATE TABLE sr_jobs (id int PRIMARY KEY, name text, mask bit(2), state sr_state)
INSERT INTO sr_jobs VALUES (1, ' Ada', '01', 'open'), (2, 'Bob Ada', '01', 'done')
CREATE UNIQUE INDEX sr_by_key ON sr_jobs (sr_key(name)) WHERE mask IS NOT NULL AND sr_in(mask, state)
CREATE INDEX sr_by_words ON sr_jobs USING gin (sr_words(name))
SELECT pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = 'sr_jobs'::regclass
INSERT INTO sr_jobs VALUES (3, 'ADA ', '01', 'open')
INSERT INTO sr_jobs VALUES (3, 'ADA ', '01', 'done')
INSERT INTO sr_jobs VALUES (4, 'ada', '11', 'done') ON CONFLICT (sr_key(name)) WHERE mask IS NOT NULL AND sr_in(mask, state) DO UPDATE SET name = 'Eve' RETURNING id
INSERT INTO sr_jobs VALUES (4, 'ada', '11', 'done') ON CONFLICT (sr_key(name)) DO NOTHING
SELECT id FROM sr_jobs WHERE sr_key(name) = 'eve' AND mask IS NOT NULL AND sr_in(mask, state)
SELECT id FROM sr_jobs WHERE sr_words(name) @> '{ada}'
CREATE INDEX ON sr_jobs (sr_small(id))
CREATE INDEX ON sr_jobs (id) WHERE sr_small(id)
CREATE INDEX sr_by_one ON sr_jobs ((id + sr_one()))
DROP INDEX sr_by_one
ALTER TABLE sr_jobs ALTER COLUMN id TYPE bigint
ALTER TABLE sr_jobs RENAME COLUMN name TO title
INSERT INTO sr_jobs VALUES (5, 'EVE', '10', 'done')

-- New names and overloads change nothing.
CREATE SCHEMA sr_other
ALTER FUNCTION sr_key RENAME TO sr_folded
ALTER FUNCTION sr_folded SET SCHEMA sr_other
CREATE FUNCTION sr_key(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT $1'
SELECT pg_get_indexdef('sr_by_key'::regclass)
INSERT INTO sr_jobs VALUES (5, 'EVE', '10', 'done')

-- Defaults, checks and generated columns.
CREATE TABLE sr_t (id int PRIMARY KEY DEFAULT sr_one(), n int CONSTRAINT small CHECK (sr_small(n)), d int GENERATED ALWAYS AS (sr_double(n)) STORED)
INSERT INTO sr_t (n) VALUES (4) RETURNING *
INSERT INTO sr_t VALUES (2, 100)
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'sr_t'::regclass
SELECT pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conname = 'small'
CREATE TABLE sr_bad (n int, b boolean GENERATED ALWAYS AS (sr_small(n)) STORED)
ALTER TABLE sr_t ADD COLUMN e int GENERATED ALWAYS AS (sr_double(id)) STORED
ALTER TABLE sr_t ADD COLUMN f int NOT NULL DEFAULT sr_double(21)
ALTER TABLE sr_t ADD CHECK (sr_small(f * 3))
ALTER TABLE sr_t ALTER COLUMN f TYPE text USING sr_double(f)
CREATE OR REPLACE FUNCTION sr_one() RETURNS int LANGUAGE sql AS 'SELECT 11'
CREATE OR REPLACE FUNCTION sr_small(n int) RETURNS boolean LANGUAGE plpgsql AS 'BEGIN RETURN n < 1000; END'
CREATE OR REPLACE FUNCTION sr_double(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 3 * n; END'
INSERT INTO sr_t (n) VALUES (500)
ALTER TABLE sr_t ADD CONSTRAINT smaller CHECK (sr_small(f::int * 10))
SELECT * FROM sr_t
CREATE TABLE sr_like (LIKE sr_t INCLUDING ALL)
INSERT INTO sr_like (n) VALUES (1) RETURNING *
DROP TABLE sr_like

-- Functions that need the session.
CREATE SEQUENCE sr_s
CREATE FUNCTION sr_number() RETURNS text LANGUAGE plpgsql AS $$BEGIN RETURN 'n' || nextval('sr_s'); END$$
CREATE FUNCTION sr_known(k int) RETURNS boolean LANGUAGE plpgsql STABLE AS 'BEGIN RETURN EXISTS (SELECT FROM sr_t WHERE id = k); END'
CREATE TABLE sr_hosted (number text DEFAULT sr_number(), n int CHECK (sr_known(n)))
INSERT INTO sr_hosted (n) VALUES (1), (11) RETURNING *
INSERT INTO sr_hosted (n) VALUES (2)
ALTER TABLE sr_hosted ADD CHECK (sr_known(n + 10)) NOT VALID
INSERT INTO sr_hosted (n) VALUES (11)
TRUNCATE sr_hosted
ALTER TABLE sr_hosted ADD COLUMN other text NOT NULL DEFAULT sr_number(), ADD CHECK (sr_known(12 - n))
INSERT INTO sr_hosted (n) VALUES (1) RETURNING number < other

-- Domains and partitions.
CREATE DOMAIN sr_d AS int DEFAULT sr_one() CHECK (sr_small(VALUE))
CREATE TABLE sr_parts (id int, v sr_d) PARTITION BY LIST (sr_trim(id::text))
CREATE TABLE sr_part_1 PARTITION OF sr_parts FOR VALUES IN ('1')
CREATE TABLE sr_part_rest PARTITION OF sr_parts DEFAULT
INSERT INTO sr_parts (id) VALUES (1), (2)
INSERT INTO sr_parts VALUES (1, 1000)
SELECT tableoid::regclass, * FROM sr_parts WHERE sr_trim(id::text) = '1'
SELECT pg_get_partkeydef('sr_parts'::regclass)
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'sr_d_check'
ALTER TABLE sr_parts ADD COLUMN w sr_d
SELECT id, w FROM sr_parts

-- Dependencies.
DROP FUNCTION sr_in
DROP FUNCTION sr_one
DROP FUNCTION sr_small
DROP FUNCTION sr_double
DROP FUNCTION sr_trim
DROP FUNCTION sr_in, sr_one, sr_small, sr_double, sr_trim CASCADE
SELECT indexname FROM pg_indexes WHERE tablename = 'sr_jobs'
SELECT column_name, column_default FROM information_schema.columns WHERE table_name = 'sr_t'
SELECT conname FROM pg_constraint WHERE conrelid = 'sr_t'::regclass OR conname = 'sr_d_check'
SELECT to_regclass('sr_parts'), to_regtype('sr_d')

-- Text search.
CREATE SCHEMA sr_search
CREATE EXTENSION IF NOT EXISTS unaccent SCHEMA sr_search
CREATE TEXT SEARCH CONFIGURATION sr_search.plain (COPY = english)
CREATE FUNCTION sr_bare(text) RETURNS text LANGUAGE sql IMMUTABLE STRICT SET search_path = sr_search, public AS $$SELECT unaccent('unaccent', $1)$$
CREATE FUNCTION sr_vector(t text) RETURNS tsvector LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN to_tsvector('sr_search.plain', sr_bare(t)); END$$
CREATE TABLE sr_texts (t text, v tsvector GENERATED ALWAYS AS (sr_vector(t)) STORED)
INSERT INTO sr_texts VALUES ('Cafés')
CREATE UNIQUE INDEX ON sr_texts (sr_bare(t))
CREATE INDEX ON sr_texts USING gin (sr_vector(t))
INSERT INTO sr_texts VALUES ('Cafes')
INSERT INTO sr_texts VALUES ('Hôtels')
SELECT * FROM sr_texts WHERE sr_vector(t) @@ 'hotel'
DROP TABLE sr_texts
DROP SCHEMA sr_search CASCADE
-- The session fills and checks stored rows with functions that need it
CREATE TABLE sr_calls (n int); CREATE TABLE sr_late (id int PRIMARY KEY, touched int); INSERT INTO sr_late VALUES (1), (2), (3); CREATE FUNCTION sr_drawn() RETURNS bigint LANGUAGE plpgsql AS 'BEGIN INSERT INTO sr_calls VALUES (1); RETURN (SELECT count(*) FROM sr_calls); END'; CREATE FUNCTION sr_limit() RETURNS bigint STABLE LANGUAGE sql AS 'SELECT count(*) FROM sr_calls'
CREATE FUNCTION sr_touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.touched := 1; RETURN NEW; END'; CREATE TRIGGER touch BEFORE UPDATE ON sr_late FOR EACH ROW EXECUTE FUNCTION sr_touch()
ALTER TABLE sr_late ADD COLUMN ticket bigint NOT NULL UNIQUE DEFAULT sr_drawn(), ADD COLUMN plain int DEFAULT 5
ALTER TABLE sr_late ADD COLUMN IF NOT EXISTS ticket bigint DEFAULT sr_drawn(), ADD COLUMN seen bigint DEFAULT sr_limit()
SELECT sum(ticket), count(DISTINCT ticket), count(touched), min(plain), min(seen), sr_limit() FROM sr_late
ALTER TABLE sr_late ADD CHECK (id < sr_limit())
ALTER TABLE sr_late ADD COLUMN gone int, ADD CONSTRAINT within CHECK (id + 1 <= sr_limit())
BEGIN; ALTER TABLE sr_late ADD CONSTRAINT within CHECK (id <= sr_limit()); UPDATE sr_late SET plain = 6 WHERE id = 1; COMMIT
INSERT INTO sr_late (id) VALUES (9)
SELECT conname, convalidated, (SELECT count(*) FROM pg_attribute WHERE attrelid = conrelid AND attname = 'gone'), (SELECT count(touched) FROM sr_late) FROM pg_constraint WHERE conrelid = 'sr_late'::regclass
CREATE TABLE sr_parts (id int) PARTITION BY RANGE (id); CREATE TABLE sr_low PARTITION OF sr_parts DEFAULT; INSERT INTO sr_parts VALUES (1), (100); ALTER TABLE sr_parts ADD COLUMN seen bigint NOT NULL DEFAULT sr_limit()
ALTER TABLE sr_parts ADD CHECK (id <= sr_limit())
SELECT * FROM sr_low
-- A cascade runs the checks of the children
CREATE TABLE sr_parent (id int PRIMARY KEY); CREATE TABLE sr_child (id int PRIMARY KEY, parent int REFERENCES sr_parent ON UPDATE CASCADE CHECK (parent <= sr_limit())); INSERT INTO sr_parent VALUES (1); INSERT INTO sr_child VALUES (1, 1)
UPDATE sr_parent SET id = 2
UPDATE sr_parent SET id = 50
SELECT * FROM sr_child
-- Work on stored rows needs EXECUTE
CREATE ROLE sr_stranger; CREATE FUNCTION sr_secret() RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 7; END'; REVOKE EXECUTE ON FUNCTION sr_secret FROM PUBLIC; CREATE TABLE sr_own (id int); INSERT INTO sr_own VALUES (1); ALTER TABLE sr_own OWNER TO sr_stranger
SET ROLE sr_stranger; ALTER TABLE sr_own ADD COLUMN k int DEFAULT sr_secret()
SET ROLE sr_stranger; ALTER TABLE sr_own ALTER id TYPE bigint USING sr_secret()
SET ROLE sr_stranger; ALTER TABLE sr_own ADD CHECK (id < sr_secret())
DROP TABLE sr_own; DROP ROLE sr_stranger
CREATE EXTENSION "uuid-ossp"; REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA public FROM PUBLIC; SELECT to_regprocedure('public.uuid_nil()'), to_regproc('information_schema.uuid_nil'), has_function_privilege('public', 'sr_limit()', 'execute')
