DROP ROLE IF EXISTS ep_web, ep_ann, ep_bob
CREATE ROLE ep_web; CREATE ROLE ep_ann; CREATE ROLE ep_bob; GRANT ALL ON SCHEMA public TO PUBLIC; CREATE SCHEMA ep; GRANT USAGE ON SCHEMA ep TO PUBLIC
-- Default privileges apply to the functions of a new extension.
ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC; ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT EXECUTE ON FUNCTIONS TO ep_bob
CREATE EXTENSION pgcrypto
ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO PUBLIC; ALTER DEFAULT PRIVILEGES IN SCHEMA public REVOKE EXECUTE ON FUNCTIONS FROM ep_bob
SET LOCAL ROLE ep_web; SELECT length(gen_salt('bf'))
SET LOCAL ROLE ep_bob; SELECT length(gen_salt('bf'))
SET LOCAL ROLE ep_web; SELECT length(gen_random_uuid()::text), md5('a')
-- By name, for one overload.
GRANT EXECUTE ON FUNCTION digest TO ep_web
GRANT SELECT ON FUNCTION digest(text, text) TO ep_web
GRANT EXECUTE ON FUNCTION digest(int) TO ep_web
GRANT EXECUTE ON FUNCTION public.digest(text, text), crypt TO ep_ann WITH GRANT OPTION
SET LOCAL ROLE ep_ann; SELECT length(digest('a'::text, 'sha1'))
SET LOCAL ROLE ep_ann; SELECT length(digest('a'::bytea, 'sha1'))
SET LOCAL ROLE ep_web; GRANT EXECUTE ON FUNCTION crypt TO ep_web
SET LOCAL ROLE ep_ann; GRANT EXECUTE ON FUNCTION crypt TO ep_web
SELECT has_function_privilege('ep_web', 'crypt(text, text)', 'EXECUTE'), has_function_privilege('ep_web', 'digest(text, text)', 'EXECUTE'), has_function_privilege('ep_ann', 'crypt(text, text)', 'EXECUTE WITH GRANT OPTION')
SELECT grantee::regrole, is_grantable FROM pg_proc, aclexplode(proacl) WHERE proname = 'crypt' AND grantee <> proowner
REVOKE EXECUTE ON FUNCTION crypt FROM ep_ann
REVOKE EXECUTE ON FUNCTION crypt FROM ep_ann CASCADE
SET LOCAL ROLE ep_web; SELECT crypt('a', 'ab')
-- Views, routines and the expressions of tables.
CREATE TABLE hashed (v text, h bytea GENERATED ALWAYS AS (digest(v, 'md5')) STORED, salt text DEFAULT gen_salt('bf'), CHECK (length(digest(v, 'sha1')) > 0)); CREATE INDEX ON hashed (digest(v, 'sha1')); INSERT INTO hashed VALUES ('a'); GRANT ALL ON hashed TO PUBLIC
CREATE VIEW salts AS SELECT length(gen_salt('bf')); GRANT SELECT ON salts TO PUBLIC
CREATE FUNCTION as_caller() RETURNS int LANGUAGE sql AS 'SELECT length(gen_salt(''bf''))'; CREATE FUNCTION as_owner() RETURNS int LANGUAGE sql SECURITY DEFINER AS 'SELECT length(gen_salt(''bf''))'
SET LOCAL ROLE ep_web; SELECT v, length(h) FROM hashed WHERE v = 'a'
SET LOCAL ROLE ep_web; INSERT INTO hashed (v) VALUES ('b')
SET LOCAL ROLE ep_web; SELECT * FROM salts
SET LOCAL ROLE ep_web; SELECT as_caller()
SET LOCAL ROLE ep_web; SELECT as_owner()
SET LOCAL ROLE ep_web; DO $$ DECLARE s text := gen_salt('bf'); BEGIN END $$
SET LOCAL ROLE ep_web; CREATE TABLE own (v text); INSERT INTO own VALUES ('a'); CREATE INDEX ON own (digest(v, 'md5'))
CREATE FUNCTION hashed(v text) RETURNS bytea LANGUAGE sql IMMUTABLE RETURN digest(v, 'md5')
CREATE FUNCTION hashed_by_owner(v text) RETURNS bytea LANGUAGE sql IMMUTABLE SECURITY DEFINER RETURN digest(v, 'md5')
SET LOCAL ROLE ep_web; CREATE TABLE own (v text); INSERT INTO own VALUES ('a'); CREATE INDEX ON own (hashed(v))
SET LOCAL ROLE ep_web; CREATE TABLE own (v text); INSERT INTO own VALUES ('a'); CREATE INDEX ON own (hashed_by_owner(v)); DROP TABLE own
SET LOCAL ROLE ep_web; CREATE TABLE own (v text, h bytea GENERATED ALWAYS AS (digest(v, 'md5')) STORED); INSERT INTO own VALUES ('a')
SET LOCAL ROLE ep_web; CREATE TABLE own (v text DEFAULT gen_salt('bf')); INSERT INTO own DEFAULT VALUES
SET LOCAL ROLE ep_web; CREATE TABLE own (v text); INSERT INTO own VALUES ('a'); ALTER TABLE own ADD s text DEFAULT gen_salt('bf')
SET LOCAL ROLE ep_web; CREATE TABLE own (v text); INSERT INTO own VALUES ('a'); ALTER TABLE own ALTER v TYPE bytea USING digest(v, 'md5')
SET LOCAL ROLE ep_web; CREATE OPERATOR ### (LEFTARG = text, RIGHTARG = text, FUNCTION = crypt)
-- All functions of a schema, with those that return sets and those of operators.
CREATE EXTENSION hstore SCHEMA ep; CREATE EXTENSION pg_trgm SCHEMA ep
SET LOCAL ROLE ep_web; SELECT ep.skeys('a=>1'), ep.similarity('a', 'a'), 'a=>1'::ep.hstore OPERATOR(ep.->) 'a'
SELECT count(proacl) FROM pg_proc WHERE pronamespace = 'ep'::regnamespace
REVOKE EXECUTE ON ALL PROCEDURES IN SCHEMA ep FROM PUBLIC; SET LOCAL ROLE ep_web; SELECT ep.similarity('a', 'a')
REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA ep FROM PUBLIC
SET LOCAL ROLE ep_web; SELECT ep.skeys('a=>1')
SET LOCAL ROLE ep_web; SELECT * FROM ep.each('a=>1')
SET LOCAL ROLE ep_web; SELECT ep.similarity('a', 'a')
SET LOCAL ROLE ep_web; SELECT 'a=>1'::ep.hstore OPERATOR(ep.->) 'a'
GRANT EXECUTE ON ALL ROUTINES IN SCHEMA ep TO ep_web; SET LOCAL ROLE ep_web; SELECT ep.skeys('a=>1')
-- A role with such privileges cannot be dropped.
DROP ROLE ep_bob
DROP OWNED BY ep_web, ep_ann, ep_bob; DROP ROLE ep_web, ep_ann, ep_bob
