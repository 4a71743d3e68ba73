-- The options of a membership.
DROP ROLE IF EXISTS pv_owner, pv_team, pv_ann, pv_bob, pv_keeper, pv_all
CREATE ROLE pv_owner; CREATE ROLE pv_team; CREATE ROLE pv_ann; CREATE ROLE pv_bob NOINHERIT; CREATE ROLE pv_keeper; CREATE ROLE pv_all IN ROLE pg_maintain
CREATE TABLE t (id int PRIMARY KEY, n int); CREATE INDEX t_n ON t (n); INSERT INTO t VALUES (1, 1); ALTER TABLE t OWNER TO pv_owner
CREATE MATERIALIZED VIEW m AS SELECT count(*) FROM t; ALTER MATERIALIZED VIEW m OWNER TO pv_owner
CREATE VIEW options AS SELECT member::regrole::text AS who, admin_option, inherit_option, set_option, pg_has_role(member, roleid, 'MEMBER') AS is_member, pg_has_role(member, roleid, 'USAGE') AS uses, pg_has_role(member, roleid, 'SET') AS sets, has_table_privilege(member, 't', 'SELECT') AS reads FROM pg_auth_members WHERE roleid::regrole::text = 'pv_team'
GRANT SELECT ON t TO pv_team; GRANT pv_team TO pv_ann, pv_bob
SELECT * FROM options
GRANT pv_team TO pv_ann WITH INHERIT FALSE, ADMIN OPTION; GRANT pv_team TO pv_bob WITH INHERIT TRUE, SET FALSE
SELECT * FROM options
SET LOCAL ROLE pv_ann; SELECT * FROM t
SET LOCAL SESSION AUTHORIZATION pv_bob; SET LOCAL ROLE pv_team
SET LOCAL SESSION AUTHORIZATION pv_ann; SET LOCAL ROLE pv_team
CREATE SCHEMA own AUTHORIZATION pv_bob; GRANT CREATE ON SCHEMA own TO pv_team; CREATE TABLE own.t (); ALTER TABLE own.t OWNER TO pv_bob
SET LOCAL ROLE pv_bob; ALTER TABLE own.t OWNER TO pv_team
ALTER ROLE pv_ann NOINHERIT; ALTER ROLE pv_ann INHERIT; GRANT pv_team TO pv_ann, pv_bob
SELECT * FROM options
REVOKE ADMIN OPTION FOR pv_team FROM pv_ann; REVOKE SET OPTION FOR pv_team FROM pv_ann; REVOKE INHERIT OPTION FOR pv_team FROM pv_bob
SELECT * FROM options
REVOKE pv_team FROM pv_ann; GRANT pv_team TO pv_ann
SELECT * FROM options
GRANT pv_ann TO pv_keeper WITH SET FALSE
SELECT pg_has_role('pv_keeper', 'pv_team', 'SET'), pg_has_role('pv_keeper', 'pv_team', 'USAGE')
REVOKE pv_ann FROM pv_keeper
GRANT pv_team TO pv_ann WITH LOGIN TRUE
-- MAINTAIN.
SELECT acldefault('r', 'pv_owner'::regrole), relacl FROM pg_class WHERE oid = 't'::regclass
SET LOCAL ROLE pv_keeper; REINDEX TABLE t
SET LOCAL ROLE pv_keeper; REFRESH MATERIALIZED VIEW m
SET LOCAL ROLE pv_keeper; LOCK t
GRANT MAINTAIN ON t, m TO pv_keeper WITH GRANT OPTION
SELECT has_table_privilege('pv_keeper', 't', 'MAINTAIN WITH GRANT OPTION'), has_table_privilege('pv_ann', 't', 'MAINTAIN'), has_table_privilege('pv_all', 't', 'MAINTAIN'), has_table_privilege('pv_all', 't', 'SELECT')
SET LOCAL ROLE pv_keeper; REINDEX TABLE t
SET LOCAL ROLE pv_keeper; REINDEX INDEX t_n
SET LOCAL ROLE pv_keeper; CLUSTER t USING t_pkey
SET LOCAL ROLE pv_keeper; LOCK t
INSERT INTO t VALUES (2, 2)
SET LOCAL ROLE pv_keeper; REFRESH MATERIALIZED VIEW m
SELECT * FROM m
SET LOCAL ROLE pv_keeper; ANALYZE t
SELECT reltuples FROM pg_class WHERE oid = 't'::regclass
SET LOCAL ROLE pv_keeper; SELECT * FROM t
SET LOCAL ROLE pv_keeper; ALTER TABLE t CLUSTER ON t_n
SET LOCAL ROLE pv_all; REFRESH MATERIALIZED VIEW m; REINDEX INDEX t_n
SET LOCAL ROLE pv_keeper; GRANT MAINTAIN ON t TO pv_ann
GRANT ALL ON t TO pv_bob
SELECT relacl FROM pg_class WHERE oid = 't'::regclass
SELECT privilege_type FROM information_schema.table_privileges WHERE table_name = 't' AND table_schema = 'public' AND grantee = 'pv_bob'
REVOKE MAINTAIN ON t FROM pv_keeper
REVOKE ALL ON t FROM pv_keeper CASCADE; REVOKE MAINTAIN ON t FROM pv_owner
SELECT relacl FROM pg_class WHERE oid = 't'::regclass
SET LOCAL ROLE pv_owner; REINDEX TABLE t
GRANT MAINTAIN (n) ON t TO pv_ann
GRANT MAINTAIN ON SCHEMA own TO pv_ann
ALTER DEFAULT PRIVILEGES FOR ROLE pv_bob GRANT MAINTAIN ON TABLES TO pv_keeper
SET LOCAL ROLE pv_bob; CREATE TABLE own.later ()
SELECT defaclacl, relacl FROM pg_default_acl, pg_class WHERE relname = 'later'
DROP VIEW options; DROP OWNED BY pv_bob; DROP OWNED BY pv_owner, pv_team, pv_ann, pv_keeper, pv_all CASCADE
DROP ROLE pv_owner, pv_team, pv_ann, pv_bob, pv_keeper, pv_all
