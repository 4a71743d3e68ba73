DROP ROLE IF EXISTS ur_own, ur_ann, ur_bob
CREATE ROLE ur_own; CREATE ROLE ur_ann; CREATE ROLE ur_bob; CREATE SCHEMA ur AUTHORIZATION ur_own; GRANT ALL ON SCHEMA ur TO PUBLIC
SET LOCAL ROLE ur_own; CREATE TYPE ur.mood AS ENUM ('sad', 'ok'); CREATE DOMAIN ur.age AS int; CREATE TYPE ur.pair AS (x int, y int)
SELECT typname, typacl::text, has_type_privilege('ur_ann', oid, 'USAGE') FROM pg_type WHERE typname IN ('mood', 'age', 'pair')
SET LOCAL ROLE ur_ann; CREATE TABLE ur.early (m ur.mood, n int); CREATE TYPE ur.own_pair AS (n int)
SET LOCAL ROLE ur_own; REVOKE USAGE ON TYPE ur.mood, ur.pair FROM PUBLIC; REVOKE ALL ON DOMAIN ur.age FROM PUBLIC
SET LOCAL ROLE ur_own; GRANT USAGE ON TYPE ur.mood, ur.age TO ur_bob WITH GRANT OPTION
SELECT typname, typacl::text FROM pg_type WHERE typname IN ('mood', 'age', 'pair')
SELECT has_type_privilege('ur_ann', 'ur.mood', 'USAGE'), has_type_privilege('ur_ann', 'ur.mood[]', 'USAGE'), has_type_privilege('ur_bob', 'ur.mood', 'USAGE WITH GRANT OPTION'), has_type_privilege('ur_ann', 'int', 'USAGE')
SELECT has_type_privilege('ur.nothing', 'USAGE')
SELECT has_type_privilege('ur.mood', 'SELECT')
GRANT SELECT ON TYPE ur.mood TO ur_ann
GRANT USAGE ON DOMAIN ur.mood TO ur_ann
GRANT USAGE ON TYPE ur._mood TO ur_ann
GRANT USAGE ON TYPE ur.nothing TO ur_ann
SET LOCAL ROLE ur_ann; GRANT USAGE ON TYPE ur.mood TO ur_ann
SET LOCAL ROLE ur_ann; CREATE TABLE ur.t (m ur.mood)
SET LOCAL ROLE ur_ann; CREATE TABLE ur.t (ages ur.age[])
SET LOCAL ROLE ur_ann; CREATE TABLE ur.t OF ur.pair
SET LOCAL ROLE ur_ann; CREATE TABLE ur.t AS SELECT 'ok'::ur.mood AS m
SET LOCAL ROLE ur_ann; CREATE TABLE ur.t (LIKE ur.early)
SET LOCAL ROLE ur_ann; CREATE VIEW ur.v AS SELECT m FROM ur.early
SET LOCAL ROLE ur_ann; CREATE DOMAIN ur.d AS ur.age
SET LOCAL ROLE ur_ann; CREATE TYPE ur.c AS (m ur.mood)
SET LOCAL ROLE ur_ann; ALTER TYPE ur.own_pair ADD ATTRIBUTE m ur.mood
SET LOCAL ROLE ur_ann; ALTER TABLE ur.early ADD COLUMN second ur.mood
SET LOCAL ROLE ur_ann; ALTER TABLE ur.early ALTER COLUMN n TYPE ur.age
SET LOCAL ROLE ur_ann; ALTER TABLE ur.early RENAME m TO feeling; ALTER TABLE ur.early ADD COLUMN note text; INSERT INTO ur.early VALUES ('ok', 1)
SET LOCAL ROLE ur_ann; ALTER TABLE ur.early ALTER COLUMN n TYPE bigint
SET LOCAL ROLE ur_ann; SELECT feeling, 3::ur.age FROM ur.early
SET LOCAL ROLE ur_bob; GRANT USAGE ON TYPE ur.mood TO ur_ann
SET LOCAL ROLE ur_ann; CREATE TABLE ur.t (m ur.mood)
SET LOCAL ROLE ur_own; REVOKE USAGE ON TYPE ur.mood FROM ur_bob
SET LOCAL ROLE ur_own; REVOKE USAGE ON TYPE ur.mood FROM ur_bob CASCADE
SELECT has_type_privilege('ur_ann', 'ur.mood', 'USAGE')
DROP ROLE ur_bob
ALTER TYPE ur.pair OWNER TO ur_bob
SELECT typacl::text FROM pg_type WHERE typname = 'pair'
ALTER DEFAULT PRIVILEGES FOR ROLE ur_own REVOKE USAGE ON TYPES FROM PUBLIC; ALTER DEFAULT PRIVILEGES FOR ROLE ur_own IN SCHEMA ur GRANT USAGE ON TYPES TO ur_ann
SET LOCAL ROLE ur_own; CREATE DOMAIN ur.later AS text
SELECT has_type_privilege('ur_ann', 'ur.later', 'USAGE'), has_type_privilege('ur_bob', 'ur.later', 'USAGE')
SELECT defaclobjtype, defaclacl::text FROM pg_default_acl
SELECT classid::regclass::text, deptype FROM pg_shdepend WHERE refobjid = 'ur_ann'::regrole AND deptype = 'a'
REVOKE USAGE ON LANGUAGE sql FROM PUBLIC; GRANT USAGE ON LANGUAGE sql TO ur_ann
SELECT has_language_privilege('ur_ann', 'sql', 'USAGE'), has_language_privilege('ur_bob', 'sql', 'USAGE')
SELECT lanacl::text FROM pg_language WHERE lanname = 'c'
SET LOCAL ROLE ur_bob; GRANT USAGE ON LANGUAGE sql TO ur_bob
GRANT USAGE ON LANGUAGE c TO ur_ann
GRANT USAGE ON LANGUAGE latin TO ur_ann
GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA ur TO ur_ann; REVOKE ALL ON ALL ROUTINES IN SCHEMA ur FROM PUBLIC; GRANT ALL ON ALL PROCEDURES IN SCHEMA ur TO ur_ann
GRANT SELECT ON ALL FUNCTIONS IN SCHEMA ur TO ur_ann
GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA nowhere TO ur_ann
SET LOCAL ROLE ur_ann; GRANT SELECT ON ur.early TO ur_bob WITH GRANT OPTION GRANTED BY CURRENT_USER
GRANT SELECT ON ur.early TO ur_bob GRANTED BY ur_ann
SELECT has_table_privilege('ur.early', 'RULE')
SELECT has_table_privilege('ur.early', 'USAGE')
SELECT has_schema_privilege('ur', 'SELECT')
SET LOCAL ROLE ur_own; CREATE TABLE ur.parts (k int, secret int) PARTITION BY LIST (k); CREATE TABLE ur.one PARTITION OF ur.parts FOR VALUES IN (1); INSERT INTO ur.parts VALUES (1, 2); GRANT SELECT (k) ON ur.parts TO ur_ann
SET LOCAL ROLE ur_ann; SELECT tableoid::regclass, k FROM ur.parts
SET LOCAL ROLE ur_own; GRANT SELECT (tableoid) ON ur.parts TO ur_ann
SET LOCAL ROLE ur_ann; SELECT tableoid::regclass, k FROM ur.parts
SET LOCAL ROLE ur_ann; SELECT secret FROM ur.parts
SET LOCAL ROLE ur_own; CREATE TABLE ur.forced (n int); INSERT INTO ur.forced VALUES (1); ALTER TABLE ur.forced ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE FUNCTION ur.plus(int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN $1 + (SELECT count(*) FROM pg_roles WHERE rolname = 'ur_own'); END $$
SET LOCAL ROLE ur_own; ALTER TABLE ur.forced ALTER n TYPE bigint USING ur.plus(n)
SET LOCAL ROLE ur_own; ALTER TABLE ur.forced ADD CHECK (ur.plus(n::int) = 0)
SELECT n FROM ur.forced
SELECT set_config('role', 'ur_ann', true), current_user, has_table_privilege('ur.forced', 'SELECT')
DROP OWNED BY ur_ann, ur_bob, ur_own CASCADE
SELECT has_language_privilege('ur_ann', 'sql', 'USAGE')
DROP ROLE ur_own, ur_ann, ur_bob
