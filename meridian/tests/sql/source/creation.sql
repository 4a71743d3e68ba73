CREATE TABLE model (gone int, id int GENERATED ALWAYS AS IDENTITY (START 5 INCREMENT 2) PRIMARY KEY, n serial, name varchar(9) NOT NULL DEFAULT 'x' UNIQUE, twice int GENERATED ALWAYS AS (n * 2) STORED, CONSTRAINT small CHECK (n < 100))
ALTER TABLE model DROP COLUMN gone
CREATE INDEX by_twice ON model (twice DESC) INCLUDE (name)
COMMENT ON COLUMN model.name IS 'of a column'; COMMENT ON INDEX by_twice IS 'of an index'; COMMENT ON CONSTRAINT small ON model IS 'of a check'
CREATE TABLE like_bare (first text, LIKE model, last text, CHECK (n > 0))
CREATE TABLE like_whole (LIKE model INCLUDING ALL)
CREATE TABLE like_most (LIKE model INCLUDING ALL EXCLUDING INDEXES EXCLUDING COMMENTS EXCLUDING IDENTITY, PRIMARY KEY (name))
SELECT table_name, column_name, data_type, is_nullable, column_default, identity_generation, identity_start, is_generated FROM information_schema.columns WHERE table_name LIKE 'like\_%' ORDER BY table_name, ordinal_position
SELECT indexdef FROM pg_indexes WHERE tablename LIKE 'like\_%'
SELECT conrelid::regclass, conname, obj_description(oid, 'pg_constraint') FROM pg_constraint WHERE conrelid::regclass::text LIKE 'like\_%'
SELECT col_description('like_whole'::regclass, 3), col_description('like_most'::regclass, 3), obj_description('like_whole_twice_name_idx'::regclass)
INSERT INTO model DEFAULT VALUES RETURNING *
INSERT INTO like_whole DEFAULT VALUES RETURNING *
INSERT INTO like_whole DEFAULT VALUES
INSERT INTO like_whole (n, name) VALUES (100, 'y')
INSERT INTO like_bare VALUES ('a', 1, 100, 'x', 3, 'b') RETURNING *
CREATE TABLE like_twice (LIKE model, name text)
CREATE TABLE like_twice (LIKE model, LIKE like_whole)
CREATE TABLE like_twice (other int PRIMARY KEY, LIKE model INCLUDING INDEXES)
CREATE TABLE like_nothing (LIKE no_such_table)
CREATE TABLE like_sequence (LIKE model_n_seq)
CREATE TABLE like_wrong (LIKE model INCLUDING EVERYTHING)
DROP TABLE model
DROP TABLE like_bare, like_whole, like_most, model
CREATE TEMP TABLE passing (id int PRIMARY KEY) ON COMMIT DELETE ROWS; INSERT INTO passing VALUES (1); COMMIT; INSERT INTO passing VALUES (1), (2); SELECT * FROM passing
CREATE TABLE lasting (id int) ON COMMIT DELETE ROWS
CREATE TEMP TABLE brief ON COMMIT DROP AS SELECT 1 AS n; SELECT * FROM brief
CREATE TEMP TABLE brief (n) ON COMMIT DROP AS VALUES (1); COMMIT; SELECT * FROM brief
CREATE TEMP TABLE emptied (n) USING heap WITH (fillfactor = 50) ON COMMIT DELETE ROWS TABLESPACE pg_default AS VALUES (1); COMMIT; SELECT count(*) FROM emptied
CREATE TEMP TABLE preserved WITHOUT OIDS ON COMMIT PRESERVE ROWS AS SELECT 1 AS n; COMMIT; SELECT * FROM preserved
CREATE TEMP TABLE brief ON COMMIT DROP AS SELECT 1
CREATE TEMP TABLE brief (n int) ON COMMIT DROP; ALTER TABLE brief RENAME TO renamed; COMMIT; SELECT * FROM renamed
CREATE TEMP TABLE again (n int) ON COMMIT DROP; DROP TABLE again; CREATE TEMP TABLE again AS SELECT 2; COMMIT; SELECT * FROM again
CREATE TABLE lasting ON COMMIT DROP AS SELECT 1
CREATE TEMP TABLE brief ON COMMIT DROP (n int)
CREATE SCHEMA filled CREATE INDEX ON child (parent) GRANT SELECT ON child TO PUBLIC CREATE TABLE parent (id int PRIMARY KEY DEFAULT nextval('numbers')) CREATE TABLE filled.child (parent int REFERENCES parent) CREATE SEQUENCE numbers START 7
SELECT relname, relkind FROM pg_class WHERE relnamespace = 'filled'::regnamespace
INSERT INTO filled.parent DEFAULT VALUES RETURNING id
CREATE SCHEMA astray CREATE TABLE public.stray (id int)
CREATE SCHEMA broken CREATE TABLE once (id int) CREATE TABLE once (id int)
CREATE SCHEMA IF NOT EXISTS broken CREATE TABLE once (id int)
SELECT count(*) FROM pg_namespace WHERE nspname IN ('astray', 'broken')
DROP SCHEMA filled CASCADE
CREATE ROLE maker; CREATE ROLE reader; CREATE SCHEMA made AUTHORIZATION maker
ALTER DEFAULT PRIVILEGES FOR ROLE maker GRANT SELECT ON TABLES TO reader WITH GRANT OPTION
ALTER DEFAULT PRIVILEGES FOR ROLE maker REVOKE DELETE ON TABLES FROM maker
ALTER DEFAULT PRIVILEGES IN SCHEMA made FOR USER maker GRANT INSERT ON TABLES TO PUBLIC
ALTER DEFAULT PRIVILEGES FOR ROLE maker IN SCHEMA made GRANT ALL ON SEQUENCES TO reader
ALTER DEFAULT PRIVILEGES FOR ROLE maker GRANT USAGE ON SCHEMAS TO reader
ALTER DEFAULT PRIVILEGES FOR ROLE maker REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC
ALTER DEFAULT PRIVILEGES IN SCHEMA made GRANT USAGE ON SCHEMAS TO reader
ALTER DEFAULT PRIVILEGES GRANT USAGE ON TABLES TO reader
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC WITH GRANT OPTION
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO nobody
SET LOCAL ROLE reader; ALTER DEFAULT PRIVILEGES FOR ROLE maker GRANT ALL ON TABLES TO reader
SELECT defaclrole::regrole, defaclnamespace::regnamespace, defaclobjtype, defaclacl FROM pg_default_acl
SET LOCAL ROLE maker; CREATE TABLE made.granted (id serial)
CREATE TABLE made.of_another (id int)
CREATE SCHEMA owned AUTHORIZATION maker CREATE TABLE inside (id int)
SELECT relname, relowner = 'maker'::regrole, item::text FROM pg_class LEFT JOIN unnest(relacl) item ON true WHERE relnamespace IN ('made'::regnamespace, 'owned'::regnamespace)
SELECT nspacl FROM pg_namespace WHERE nspname = 'owned'
ALTER DEFAULT PRIVILEGES FOR ROLE maker REVOKE GRANT OPTION FOR SELECT ON TABLES FROM reader
ALTER DEFAULT PRIVILEGES FOR ROLE maker GRANT EXECUTE ON ROUTINES TO PUBLIC
DROP SCHEMA made, owned CASCADE
SELECT defaclobjtype, defaclacl FROM pg_default_acl
DROP ROLE reader
DROP OWNED BY reader; DROP ROLE reader
SELECT defaclobjtype, defaclacl FROM pg_default_acl
DROP ROLE maker
DROP OWNED BY maker; DROP ROLE maker
