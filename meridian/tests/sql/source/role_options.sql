DROP ROLE IF EXISTS ro_boss, ro_team, ro_ann, ro_copy, ro_super
CREATE ROLE ro_boss CREATEROLE; CREATE GROUP ro_team; CREATE ROLE ro_ann VALID UNTIL '2031-02-03 04:05:06+00'; CREATE ROLE ro_copy REPLICATION; CREATE ROLE ro_super SUPERUSER
SELECT rolname, rolreplication, rolvaliduntil = '2031-02-03 04:05:06+00' FROM pg_roles WHERE rolname IN ('ro_ann', 'ro_copy')
ALTER ROLE ro_copy VALID UNTIL 'infinity'; SELECT rolvaliduntil FROM pg_roles WHERE rolname = 'ro_copy'
ALTER ROLE ro_ann VALID UNTIL 'some day'
ALTER ROLE ro_ann LOGIN NOLOGIN
ALTER ROLE ro_ann CONNECTION LIMIT -2
ALTER ROLE ro_ann IN ROLE ro_team
SET LOCAL ROLE ro_boss; CREATE ROLE ro_other REPLICATION
SET LOCAL ROLE ro_boss; ALTER ROLE ro_ann REPLICATION
SET LOCAL ROLE ro_boss; ALTER ROLE ro_copy PASSWORD 'mine'
SET LOCAL ROLE ro_boss; DROP ROLE ro_super
SET LOCAL ROLE ro_ann; ALTER ROLE ro_ann VALID UNTIL 'infinity'
ALTER GROUP ro_team ADD USER ro_ann, ro_copy
ALTER GROUP ro_team DROP USER ro_copy
SELECT pg_has_role('ro_ann', 'ro_team', 'MEMBER'), pg_has_role('ro_copy', 'ro_team', 'MEMBER')
SET LOCAL ROLE ro_ann; ALTER GROUP ro_team ADD USER ro_copy
GRANT ro_team TO ro_ann WITH ADMIN OPTION GRANTED BY ro_boss
SET LOCAL ROLE ro_ann; GRANT ro_team TO ro_copy GRANTED BY ro_boss
SET LOCAL ROLE ro_ann; ALTER GROUP ro_team ADD USER ro_copy
SELECT pg_has_role('ro_copy', 'ro_team', 'MEMBER')
GRANT ro_team TO ro_ann GRANTED BY ro_nobody
SELECT oid, rolname FROM pg_roles WHERE rolname LIKE 'pg\_%'
CREATE TABLE owners_only (x int); GRANT SELECT ON owners_only TO pg_database_owner
SET LOCAL ROLE ro_ann; SELECT x FROM owners_only
ALTER DATABASE slt_role_options OWNER TO ro_team
SET LOCAL ROLE ro_ann; SELECT count(*) FROM owners_only
SELECT pg_has_role('ro_ann', 'pg_database_owner', 'USAGE'), pg_has_role('ro_boss', 'pg_database_owner', 'MEMBER')
ALTER DATABASE slt_role_options OWNER TO CURRENT_USER
SET LOCAL ROLE ro_ann; SELECT x FROM owners_only
ALTER ROLE ro_ann SET search_path = shop, "Other"; ALTER ROLE ro_ann SET statement_timeout = '5s'; ALTER ROLE ro_ann SET app.tenant = 7; ALTER ROLE ro_ann SET log_statement = 'all'
ALTER ROLE ro_ann SET statement_timeout = '6s'; ALTER ROLE ro_ann IN DATABASE slt_role_options SET timezone = 'Asia/Tokyo'
SELECT rolconfig::text FROM pg_roles WHERE rolname = 'ro_ann'
SELECT setdatabase <> 0, cardinality(setconfig) FROM pg_db_role_setting WHERE setrole = 'ro_ann'::regrole
ALTER ROLE ro_ann SET statement_timeout = 'soon'
ALTER ROLE ro_ann SET no_such_parameter = 1
ALTER ROLE ro_ann SET server_version = '16'
ALTER ROLE ro_ann IN DATABASE nowhere SET work_mem = '8MB'
SET LOCAL ROLE ro_ann; ALTER ROLE ro_ann SET app.tenant = 8
SET LOCAL ROLE ro_ann; ALTER ROLE ro_ann RESET log_statement
SET LOCAL ROLE ro_ann; ALTER ROLE ro_copy SET work_mem = '8MB'
SET LOCAL ROLE ro_ann; ALTER DATABASE slt_role_options SET work_mem = '8MB'
SET LOCAL ROLE ro_ann; ALTER ROLE ro_ann RESET ALL
SELECT rolconfig::text FROM pg_roles WHERE rolname = 'ro_ann'
ALTER ROLE ro_ann RESET ALL; SET LOCAL lock_timeout = '3s'; ALTER ROLE ro_ann SET lock_timeout FROM CURRENT
SELECT rolconfig::text FROM pg_roles WHERE rolname = 'ro_ann'
GRANT CREATE ON DATABASE slt_role_options TO ro_ann
SET LOCAL ROLE ro_ann; CREATE SCHEMA AUTHORIZATION CURRENT_ROLE CREATE TABLE elsewhere.t (x int)
SET LOCAL ROLE ro_ann; CREATE SCHEMA AUTHORIZATION CURRENT_ROLE CREATE TABLE ro_ann.t (x int)
SELECT nspname, nspowner::regrole FROM pg_namespace WHERE nspname IN ('ro_ann', 'current_role')
DROP OWNED BY ro_ann CASCADE
DROP ROLE ro_boss, ro_team, ro_ann, ro_copy, ro_super
