CREATE SCHEMA lib; CREATE TYPE lib.mood AS ENUM ('sad', 'glad'); CREATE TABLE notes (id int PRIMARY KEY, body text, spare int); INSERT INTO notes VALUES (1, 'a', 0), (2, 'b', 0); CREATE SEQUENCE counter
CREATE FUNCTION lib.twice(n int, factor int = 2) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT n * factor'
CREATE FUNCTION lib.listing(VARIADIC ids int[]) RETURNS TABLE (id int, body text) STABLE LANGUAGE sql AS 'SELECT id, body FROM notes WHERE id = ANY (ids)'
CREATE FUNCTION of_mood(lib.mood = 'glad') RETURNS text LANGUAGE sql AS 'SELECT $1::text'
CREATE FUNCTION of_note(notes) RETURNS int LANGUAGE sql AS 'SELECT $1.id'
CREATE FUNCTION drawn(n bigint = nextval('counter'), m int = lib.twice(1)) RETURNS bigint LANGUAGE sql AS 'SELECT n + m'
CREATE FUNCTION bodies() RETURNS text RETURN (SELECT string_agg(body, '' ORDER BY lib.twice(id)) FROM notes)
SET search_path = lib, public; CREATE VIEW public.shown AS SELECT twice(l.id), twice(factor => 3, n => l.id) AS thrice, l.body, of_mood() FROM listing(VARIADIC ARRAY[1, 2]) l
ALTER TABLE notes ENABLE ROW LEVEL SECURITY; CREATE POLICY even ON notes USING (lib.twice(id) = 4)
SELECT replace(pg_get_viewdef('shown'), E'\n', '|')
SELECT qual FROM pg_policies WHERE tablename = 'notes'
SELECT * FROM shown
SELECT DISTINCT pg_describe_object(classid, objid, objsubid), pg_describe_object(refclassid, refobjid, refobjsubid), deptype FROM pg_depend WHERE 'pg_proc'::regclass IN (classid, refclassid) AND objid >= 16384
SELECT routine_name, table_name, column_name FROM information_schema.routine_column_usage WHERE routine_schema = 'public'
SELECT table_name, regexp_replace(specific_name, '_\d+$', '') FROM information_schema.view_routine_usage WHERE table_schema = 'public'
-- What they name may be renamed, and gain overloads
ALTER FUNCTION lib.twice RENAME TO times; ALTER FUNCTION lib.listing SET SCHEMA public; ALTER TYPE lib.mood RENAME TO humour; ALTER SEQUENCE counter RENAME TO tally; ALTER TABLE notes RENAME body TO words
CREATE FUNCTION lib.twice(int) RETURNS int RETURN -1; CREATE FUNCTION listing(int, int) RETURNS int RETURN -1
CREATE OR REPLACE FUNCTION listing(VARIADIC ids int[]) RETURNS TABLE (id int, body text) STABLE LANGUAGE sql AS 'SELECT id, words FROM notes WHERE id = ANY (ids)'
CREATE OR REPLACE FUNCTION lib.times(n int, factor int = 10) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT n * factor'
SELECT *, bodies() FROM shown
SELECT drawn(), pg_get_function_arguments('drawn'::regproc), 'of_mood'::regproc::regprocedure, regexp_replace(pg_get_function_sqlbody('bodies'::regproc), '\s', '', 'g')
-- but not dropped
DROP FUNCTION lib.times
DROP FUNCTION listing(int[])
DROP TYPE lib.humour
DROP SEQUENCE tally
DROP TABLE notes
DROP SCHEMA lib
ALTER TABLE notes DROP COLUMN words
ALTER TABLE notes ALTER COLUMN words TYPE varchar
ALTER TABLE notes DROP COLUMN spare
BEGIN; DROP FUNCTION lib.times CASCADE; SELECT proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace UNION ALL SELECT viewname FROM pg_views WHERE schemaname = 'public' UNION ALL SELECT polname FROM pg_policy; ROLLBACK
BEGIN; DROP TABLE notes CASCADE; SELECT proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace; ROLLBACK
BEGIN; ALTER TABLE notes DROP COLUMN words CASCADE; SELECT to_regproc('bodies'); ROLLBACK
BEGIN; DROP TYPE lib.humour CASCADE; SELECT to_regproc('of_mood'), to_regclass('shown'); ROLLBACK
BEGIN; DROP SEQUENCE tally CASCADE; SELECT to_regproc('drawn'); ROLLBACK
BEGIN; DROP VIEW shown; DROP POLICY even ON notes; DROP FUNCTION lib.times, drawn, bodies; SELECT to_regproc('lib.times'); ROLLBACK
DROP SCHEMA lib CASCADE
SELECT oid::regprocedure FROM pg_proc WHERE pronamespace = 'public'::regnamespace
SELECT count(*) FROM pg_policy
CREATE TEXT SEARCH CONFIGURATION own_words (COPY = simple); CREATE FUNCTION words(text) RETURNS tsvector RETURN to_tsvector('own_words', $1)
DROP TEXT SEARCH CONFIGURATION own_words
DROP TEXT SEARCH CONFIGURATION own_words CASCADE; SELECT to_regproc('words')
-- Rights
CREATE ROLE routine_maker; CREATE ROLE routine_user; CREATE SCHEMA made AUTHORIZATION routine_maker; GRANT USAGE ON SCHEMA made TO routine_user
SET ROLE routine_maker; CREATE FUNCTION made.open() RETURNS int RETURN 1; CREATE FUNCTION made.closed() RETURNS int RETURN 2; CREATE PROCEDURE made.run() BEGIN ATOMIC END; REVOKE ALL ON ROUTINE made.closed, made.run FROM PUBLIC
SET ROLE routine_maker; CREATE VIEW made.through AS SELECT made.closed(); GRANT SELECT ON made.through TO routine_user
SET ROLE routine_user; SELECT made.open(), has_function_privilege('made.open()', 'execute'), has_function_privilege('made.closed()', 'execute')
SET ROLE routine_user; SELECT made.closed()
SET ROLE routine_user; SELECT * FROM made.closed()
SET ROLE routine_user; SELECT * FROM made.through
SET ROLE routine_user; CALL made.run()
SET ROLE routine_user; CREATE FUNCTION made.other() RETURNS int RETURN 1
SET ROLE routine_user; DROP FUNCTION made.open
SET ROLE routine_user; ALTER FUNCTION made.open STABLE
SET ROLE routine_user; COMMENT ON FUNCTION made.open IS 'mine'
SET ROLE routine_user; GRANT EXECUTE ON FUNCTION made.closed TO routine_user
SET ROLE routine_maker; ALTER FUNCTION made.open LEAKPROOF
SET ROLE routine_maker; ALTER FUNCTION made.open OWNER TO routine_user
SET ROLE routine_maker; ALTER FUNCTION made.open SET SCHEMA public
SET ROLE routine_maker; GRANT SELECT ON FUNCTION made.open TO routine_user
SET ROLE routine_maker; GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA made TO routine_user WITH GRANT OPTION
SELECT proname, proacl FROM pg_proc WHERE pronamespace = 'made'::regnamespace
SELECT routine_name, grantor, grantee, is_grantable FROM information_schema.routine_privileges WHERE routine_schema = 'made'
SET ROLE routine_user; SELECT * FROM made.through
SET ROLE routine_user; PREPARE kept AS SELECT made.closed(); EXECUTE kept; SET ROLE routine_maker; REVOKE EXECUTE ON FUNCTION made.closed FROM routine_user; SET ROLE routine_user; EXECUTE kept
GRANT CREATE ON SCHEMA made TO routine_user
SET ROLE routine_user; CREATE OR REPLACE FUNCTION made.open() RETURNS int RETURN 3
REVOKE USAGE ON LANGUAGE plpgsql FROM PUBLIC; SET ROLE routine_user; CREATE FUNCTION made.other() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END'
REVOKE USAGE ON SCHEMA made FROM routine_user; SET ROLE routine_user; SELECT made.open()
ALTER DEFAULT PRIVILEGES FOR ROLE routine_maker REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC; ALTER DEFAULT PRIVILEGES FOR ROLE routine_maker IN SCHEMA made GRANT EXECUTE ON ROUTINES TO routine_user
SET ROLE routine_maker; CREATE FUNCTION made.later() RETURNS int RETURN 4; SELECT proacl FROM pg_proc WHERE proname = 'later'
ALTER PROCEDURE made.run OWNER TO routine_user; SELECT proowner::regrole, proacl FROM pg_proc WHERE proname = 'run'
DROP ROLE routine_user
DROP OWNED BY routine_user
SELECT proname, coalesce(proacl, acldefault('f', proowner)) FROM pg_proc WHERE pronamespace = 'made'::regnamespace
REASSIGN OWNED BY routine_maker TO routine_user; SELECT DISTINCT proowner::regrole FROM pg_proc WHERE pronamespace = 'made'::regnamespace
DROP OWNED BY routine_user, routine_maker; DROP ROLE routine_user, routine_maker
SELECT count(*) FROM pg_proc WHERE proname IN ('open', 'closed', 'later')
-- A view keeps the columns of a table whose rows it opens
CREATE TABLE people (id int PRIMARY KEY, spare text, name text); INSERT INTO people VALUES (1, 'x', 'Ann'); CREATE FUNCTION everybody() RETURNS SETOF people STABLE LANGUAGE plpgsql AS 'BEGIN RETURN QUERY TABLE people; END'
CREATE VIEW some_columns AS SELECT id, name, ordinality FROM everybody() WITH ORDINALITY; CREATE VIEW aliased AS SELECT a, c FROM everybody() e(a, b, c); CREATE VIEW one_field AS SELECT (everybody()).name
ALTER TABLE people DROP COLUMN spare; CREATE VIEW all_columns AS SELECT *, 5 AS five FROM everybody(); CREATE VIEW all_fields AS SELECT (everybody()).*, 5 AS five
ALTER TABLE people ADD COLUMN added date; ALTER TABLE people RENAME name TO label
SELECT * FROM some_columns, aliased, one_field, all_columns, all_fields
SELECT regexp_replace(pg_get_viewdef(name), '\s+', ' ', 'g') FROM unnest('{aliased,one_field,all_fields}'::text[]) name
ALTER TABLE people DROP COLUMN label
ALTER TABLE people ALTER COLUMN label TYPE varchar
ALTER TABLE people DROP COLUMN added
-- CASCADE takes columns, defaults and checks from every partition and child
CREATE FUNCTION in_parts(n int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT n + 1'; CREATE EXTENSION fuzzystrmatch
CREATE TABLE parted (id int PRIMARY KEY, a int DEFAULT in_parts(1), b int GENERATED ALWAYS AS (in_parts(id)) STORED, c text DEFAULT soundex('a'), d text GENERATED ALWAYS AS (soundex(id::text)) STORED, CONSTRAINT own CHECK (in_parts(id) < 50), CONSTRAINT lent CHECK (soundex(id::text) <> 'x')) PARTITION BY RANGE (id)
CREATE TABLE parted_low PARTITION OF parted FOR VALUES FROM (0) TO (100) PARTITION BY RANGE (id); CREATE TABLE parted_leaf PARTITION OF parted_low DEFAULT; CREATE INDEX ON parted (b); INSERT INTO parted (id) VALUES (1)
CREATE TABLE ancestor (id int, a int DEFAULT in_parts(1), b int GENERATED ALWAYS AS (in_parts(id)) STORED, CHECK (in_parts(id) < 50)); CREATE TABLE heir () INHERITS (ancestor); INSERT INTO heir (id) VALUES (1)
DROP FUNCTION in_parts CASCADE
DROP EXTENSION fuzzystrmatch CASCADE
SELECT table_name, column_name, column_default FROM information_schema.columns WHERE table_name ~ '^(parted|ancestor|heir)' ORDER BY 1, 2
SELECT conrelid::regclass::text, conname FROM pg_constraint WHERE conrelid::regclass::text ~ '^(parted|ancestor|heir)' ORDER BY 1, 2
INSERT INTO parted_leaf (id) VALUES (60); INSERT INTO heir (id) VALUES (60)
SELECT * FROM parted_leaf
SELECT * FROM heir
