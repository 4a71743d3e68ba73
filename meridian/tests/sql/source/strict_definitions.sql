-- Checks, defaults, generated columns and partition keys pass collations into the bodies of functions.
CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false)
CREATE FUNCTION same(a text, b text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN a = b; END'; CREATE FUNCTION less(a text, b text) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT a < b'
CREATE TABLE named (id int PRIMARY KEY, name text COLLATE caseless CHECK (NOT same(name, 'root')), de text COLLATE "de-x-icu", is_ann bool GENERATED ALWAYS AS (same(name, 'ANN')) STORED, is_early bool DEFAULT less('a' COLLATE "de-x-icu", 'B'))
INSERT INTO named (id, name, de) VALUES (1, 'Ann', 'a') RETURNING is_ann, is_early
INSERT INTO named (id, name) VALUES (2, 'ROOT')
ALTER TABLE named ADD CHECK (NOT same(name, 'ann'))
ALTER TABLE named ADD COLUMN before_b bool GENERATED ALWAYS AS (less(de, 'B')) STORED
CREATE TABLE named_copy (LIKE named INCLUDING ALL); ALTER TABLE named_copy RENAME name TO login; INSERT INTO named_copy (id, login, de) SELECT id, name, de FROM named
SELECT is_ann, before_b FROM named UNION ALL SELECT is_ann, before_b FROM named_copy
ALTER TABLE named_copy ALTER is_early TYPE bool USING NOT same(login, 'ANN')
SELECT is_early FROM named_copy
CREATE DOMAIN account AS text CHECK (NOT same(VALUE COLLATE caseless, 'root'))
SELECT 'Root'::account
CREATE TABLE split (name text COLLATE caseless) PARTITION BY LIST (same(name, 'ann')); CREATE TABLE split_ann PARTITION OF split FOR VALUES IN (true); CREATE TABLE split_rest PARTITION OF split DEFAULT
INSERT INTO split VALUES ('ANN'), ('Bob'); INSERT INTO split_ann VALUES ('aNN')
INSERT INTO split_rest VALUES ('Ann')
SELECT tableoid::regclass, name FROM split WHERE same(name, 'ann')
-- Under "C" they know only the case of ASCII, also if the column gets that collation later.
CREATE TABLE coded (code text CHECK (code = lower(code)), loud text COLLATE "C" DEFAULT upper('é' COLLATE "C")); ALTER TABLE coded ALTER code TYPE text COLLATE "C"; ALTER TABLE coded ADD shout text GENERATED ALWAYS AS (upper(code)) STORED; CREATE INDEX ON coded (lower(code)) WHERE code NOT ILIKE 'x%'
INSERT INTO coded VALUES ('Éé') RETURNING loud, shout
CREATE DOMAIN word AS text CHECK (VALUE COLLATE "C" ~ '^\w+$'); SELECT 'é'::word
SELECT pg_get_constraintdef(oid), pg_get_constraintdef(oid, true), pg_get_expr(conbin, conrelid) FROM pg_constraint WHERE conrelid IN ('coded'::regclass, 'named'::regclass) AND contype = 'c'
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'coded'::regclass AND adnum > 2
SELECT pg_get_indexdef('coded_lower_idx'::regclass, 1, true), pg_get_partkeydef('split'::regclass)
CREATE TABLE recoded (a text, b text); INSERT INTO recoded VALUES ('É', 'Ann'); CREATE UNIQUE INDEX ON recoded (lower(a)); CREATE UNIQUE INDEX ON recoded (same(b, 'ann'))
ALTER TABLE recoded ALTER a TYPE text COLLATE "C"
ALTER TABLE recoded ALTER b TYPE text COLLATE caseless
INSERT INTO recoded VALUES ('é', 'Bob')
INSERT INTO recoded VALUES ('x', 'aNN')
-- The row type of a table has the collations of its columns.
CREATE FUNCTION all_named() RETURNS SETOF named LANGUAGE plpgsql AS 'BEGIN RETURN QUERY SELECT * FROM named; END'
CREATE TABLE kept (r named CHECK ((r).name <> 'BOB')); INSERT INTO kept SELECT named FROM named; CREATE UNIQUE INDEX ON kept (((r).name))
SELECT (SELECT count(*) FROM all_named() WHERE name = 'ANN' AND de < 'B'), (SELECT count(*) FROM kept WHERE (r).name = 'ANN' AND (r).de < 'B')
CREATE FUNCTION is_ann(r named) RETURNS bool LANGUAGE sql AS $$ SELECT r.name = 'ANN' $$; SELECT is_ann(r) FROM kept
INSERT INTO kept (r.id, r.name) VALUES (2, 'Bob')
INSERT INTO kept (r.id, r.name) VALUES (2, 'aNN')
CREATE FUNCTION greet() RETURNS trigger LANGUAGE plpgsql AS $$ DECLARE own named.name%TYPE := NEW.name; whole named%ROWTYPE := NEW; found record; BEGIN SELECT name, lower(de) AS de INTO found FROM named WHERE id = 1; NEW.de := concat(NEW.name = 'CAT', own = 'CAT', whole.name = 'CAT', found.name = 'ANN', found.de < 'B'); RETURN NEW; END $$; CREATE TRIGGER greet BEFORE INSERT ON named FOR EACH ROW EXECUTE FUNCTION greet()
INSERT INTO named (id, name) VALUES (3, 'Cat') RETURNING de
-- Views and checks compare composites under the collations of their fields.
CREATE TYPE tag AS (s text COLLATE caseless); CREATE TABLE tagged (a tag, b tag CHECK (a IS NOT DISTINCT FROM b)); INSERT INTO tagged VALUES (ROW('x'), ROW('X')); CREATE VIEW alike AS SELECT a IS DISTINCT FROM b AS differs, a IN (b, NULL) AS listed FROM tagged
SELECT * FROM alike
-- No definition compares json by its bytes.
CREATE TABLE docs (a json[], b json[] CHECK (a = b)); CREATE VIEW equal_docs AS SELECT a = ARRAY['1'::json] AS same FROM docs; INSERT INTO docs VALUES (ARRAY['1'::json], NULL)
INSERT INTO docs VALUES (ARRAY['1'::json], ARRAY['1'::json])
SELECT * FROM equal_docs
SELECT pg_get_viewdef('equal_docs') LIKE '%a = ARRAY[''1''::json]%'
CREATE INDEX ON docs ((a = a))
CREATE VIEW distinct_docs AS SELECT DISTINCT a FROM docs
DO $$ BEGIN EXECUTE 'SELECT a = a FROM docs'; END $$
SELECT s = s FROM (SELECT 1, '{}'::json) s
-- Nor does one take a set in a conditional expression.
SELECT coalesce(generate_series(1, 2), 0)
CREATE VIEW doubled AS SELECT CASE WHEN false THEN generate_series(1, 2) ELSE 0 END
SELECT CASE WHEN true THEN (SELECT generate_series(1, 1)) END, generate_series(1, 2)
-- A generated column is computed under its writer's settings, and a query in its own time zone.
CREATE FUNCTION day(t timestamptz) RETURNS date LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN t; END'; CREATE FUNCTION to_day(s text) RETURNS date LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN s::date; END'
SET timezone = 'UTC'; CREATE TABLE visits (at timestamptz, s text, d date GENERATED ALWAYS AS (day(at)) STORED, read date GENERATED ALWAYS AS (to_day(s)) STORED); CREATE INDEX ON visits (day(at))
SET timezone = 'Asia/Tokyo'; INSERT INTO visits VALUES ('2027-01-01 01:00+09', 'today') RETURNING d, read = current_date
SET timezone = 'Asia/Tokyo'; SET enable_seqscan = off; SELECT count(*) FROM visits WHERE day(at) = '2027-01-01'
SET timezone = 'Asia/Tokyo'; ALTER TABLE visits ADD later date GENERATED ALWAYS AS (day(at)) STORED
SELECT later FROM visits
-- A domain goes with what its default needs.
CREATE SEQUENCE tickets; CREATE TYPE mood AS ENUM ('ok'); CREATE DOMAIN ticket AS bigint DEFAULT nextval('tickets'); CREATE DOMAIN feeling AS text DEFAULT 'ok'::mood::text; CREATE DOMAIN yes AS bool DEFAULT ('a' = 'A' COLLATE caseless); CREATE TABLE queue (id int, n ticket, f feeling, y yes)
DROP TABLE named_copy, kept, split, coded, recoded, tagged, docs, visits, named CASCADE; DROP FUNCTION same, less, greet, day, to_day CASCADE; DROP TYPE tag; DROP DOMAIN account
DROP SEQUENCE tickets CASCADE; DROP TYPE mood CASCADE; DROP COLLATION caseless CASCADE
SELECT attname FROM pg_attribute WHERE attrelid = 'queue'::regclass AND attnum > 0 AND NOT attisdropped UNION ALL SELECT typname FROM pg_type WHERE typname IN ('ticket', 'feeling', 'yes')
CREATE SCHEMA desk CREATE TABLE owners (id serial); CREATE DOMAIN desk.ticket AS bigint DEFAULT nextval('desk.owners_id_seq'); ALTER TABLE desk.owners ADD n desk.ticket; ALTER TABLE queue ADD n desk.ticket
BEGIN; DROP TABLE desk.owners CASCADE; SELECT to_regtype('desk.ticket'); ROLLBACK
DROP SCHEMA desk CASCADE; DROP TABLE queue
-- The characters of the mark are ordinary text within a literal.
CREATE TABLE quoting (a text DEFAULT lower('A/*‹strict›*/'), b text DEFAULT $q$it's /*‹strict›*/$q$, c text DEFAULT upper(E'\'/*‹strict›*/'), CHECK (a <> 'a'))
INSERT INTO quoting DEFAULT VALUES RETURNING *
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'quoting'::regclass
DROP TABLE quoting
