-- Definitions as a dump reads them, with an empty search path.
CREATE EXTENSION citext
CREATE EXTENSION pg_trgm
CREATE FUNCTION dumped(query text) RETURNS SETOF text LANGUAGE plpgsql SET search_path = '' AS $$ DECLARE line text; BEGIN FOR line IN EXECUTE query LOOP RETURN NEXT regexp_replace(trim(line), '\s+', ' ', 'g'); END LOOP; END $$
CREATE FUNCTION twice(text) RETURNS text IMMUTABLE RETURN $1 || $1
CREATE DOMAIN mail AS citext CHECK (VALUE ~ '@' AND VALUE <> 'root@')
CREATE TABLE users (m citext CHECK (m <> 'admin'), n citext CHECK (n ~ 'a' AND n NOT LIKE 'b%'), s text CHECK (s % 'abc'), day date, g bool GENERATED ALWAYS AS (m = 'x') STORED, e bool DEFAULT ('a'::citext = 'A'), EXCLUDE USING btree (m WITH =))
ALTER TABLE users ADD CHECK (m NOT IN ('a', 'b')), ADD CHECK (m BETWEEN 'a' AND 'z'), ADD CHECK (strpos(m, 'Q') = 0), ADD CHECK (replace(m, 'a', 'b') <> regexp_replace(n, 'a', 'b')), ADD CHECK (m !~ twice(s))
SELECT dumped($$SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE connamespace = 'public'::regnamespace$$)
SELECT dumped($$SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'public.users'::regclass$$)
CREATE INDEX partial ON users (n) WHERE m = 'a' AND n LIKE 'x%' AND m ~<~ n
CREATE INDEX strings ON users (trim(s), normalize(s, nfkc), btrim(s), substring(s FROM 2), position('a' IN s), twice(trim(LEADING 'x' FROM s)))
CREATE INDEX days ON users (extract(year FROM day), (day::timestamp AT TIME ZONE 'utc'))
SELECT dumped($$SELECT indexdef FROM pg_indexes WHERE tablename = 'users'$$)
CREATE TABLE codes (v varchar(9))
CREATE INDEX of_varchar ON codes (trim(v), normalize(v), substring(v FROM 2), position('a' IN v))
SELECT pg_get_indexdef('of_varchar'::regclass)
CREATE VIEW compared AS SELECT m = 'a' AS a, m ~ 'b' AS b, m IN ('a', 'b') AS c, m IN (SELECT n FROM users) AS d, m = ANY (ARRAY[n]) AS e, m IS DISTINCT FROM n AS f, (m, n) < (n, m) AS g, (SELECT max(m) FROM users) AS h, m LIKE ANY ('{a}') AS i, m = s AS j, m NOT IN (SELECT n FROM users) AS k FROM users
SELECT dumped($$SELECT pg_get_viewdef('public.compared'::regclass)$$)
SELECT dumped($$SELECT count(*) FROM ($$ || rtrim(query, ';') || ') restored') FROM dumped($$SELECT pg_get_viewdef('public.compared'::regclass)$$) query
CREATE POLICY own ON users USING (m = 'me')
SELECT dumped('SELECT qual FROM pg_policies')
CREATE TABLE words (w text COLLATE "de-x-icu")
CREATE VIEW early AS SELECT w FROM words WHERE w < 'b'
SELECT dumped($$SELECT pg_get_viewdef('public.early'::regclass)$$)
-- The same forms are read back, also beside a user's overload and after the schema has got another name.
CREATE FUNCTION strpos(int, int) RETURNS int RETURN 0
CREATE TABLE restored (m citext CHECK (m OPERATOR(public.<>) 'admin'::public.citext) CHECK (public.strpos(m, 'q'::public.citext) = 0), EXCLUDE USING btree (m WITH OPERATOR(public.=)))
INSERT INTO restored VALUES ('a'), ('B')
INSERT INTO restored VALUES ('A')
SELECT public.max(m), public.min(m) FROM restored
SELECT * FROM public.regexp_split_to_table('aXb'::citext, 'x'::citext)
SELECT public.max(1)
CREATE FUNCTION forget() RETURNS citext BEGIN ATOMIC DELETE FROM restored WHERE m ~ 'b' AND m = 'b' RETURNING m; END
SELECT forget()
-- A dump must create a primary key before the queries that group by it.
CREATE TABLE things (id int PRIMARY KEY, kind text)
CREATE FUNCTION kinds() RETURNS SETOF things BEGIN ATOMIC SELECT id, kind FROM things GROUP BY id; END
CREATE POLICY known ON words USING (EXISTS (SELECT kind FROM things GROUP BY id))
SELECT classid::regclass FROM pg_depend JOIN pg_constraint c ON c.oid = refobjid WHERE conname = 'things_pkey' AND deptype = 'n'
SELECT classid::regclass FROM pg_depend WHERE refobjid = (SELECT oid FROM pg_constraint WHERE conname = 'things_pkey') AND deptype = 'n'
-- Identical keys become one.
CREATE TABLE keys (a int NOT NULL UNIQUE UNIQUE, b int CONSTRAINT named UNIQUE, c int, PRIMARY KEY (b), EXCLUDE (c WITH =), CONSTRAINT apart EXCLUDE (c WITH =), UNIQUE (a) DEFERRABLE, UNIQUE (a) WITH (fillfactor = 50), UNIQUE NULLS NOT DISTINCT (a), UNIQUE (a, b), UNIQUE (b, a))
ALTER TABLE keys ADD d int UNIQUE UNIQUE
SELECT conname, contype FROM pg_constraint WHERE conrelid = 'keys'::regclass
SELECT pg_get_replica_identity_index('keys'), pg_get_replica_identity_index('words')
ALTER TABLE keys REPLICA IDENTITY USING INDEX keys_a_key
SELECT pg_get_replica_identity_index('keys')
ALTER TABLE keys REPLICA IDENTITY FULL
SELECT pg_get_replica_identity_index('keys')
-- obj_description finds an object without its catalog.
CREATE TRIGGER quiet BEFORE UPDATE ON keys FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()
COMMENT ON TRIGGER quiet ON keys IS 'trigger'; COMMENT ON POLICY own ON users IS 'policy'; COMMENT ON CONSTRAINT users_m_check ON users IS 'check'; COMMENT ON CONSTRAINT named ON keys IS 'key'
SELECT obj_description(oid) FROM (SELECT oid FROM pg_trigger WHERE tgname = 'quiet' UNION SELECT oid FROM pg_policy UNION SELECT oid FROM pg_constraint WHERE conname IN ('users_m_check', 'named') UNION SELECT 'named'::regclass::oid) objects
ALTER SCHEMA public RENAME TO other
INSERT INTO other.restored VALUES ('ADMIN')
INSERT INTO other.restored VALUES ('Q')
-- A check reads as in PostgreSQL, however it was written.
CREATE SCHEMA checked; CREATE TABLE checked.spelled (a int, n numeric(5, 2), v varchar(9), t text, CONSTRAINT k1 CHECK (a>0 or n is not null), CONSTRAINT k2 CHECK (v in ('a','b')), CONSTRAINT k3 CHECK (t != '' and t like 'a%'), CONSTRAINT k4 CHECK (n between 0 and 9.5) NO INHERIT)
SELECT conname, pg_get_constraintdef(oid), pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conrelid = 'checked.spelled'::regclass
SELECT conname, pg_get_expr(conbin, conrelid), pg_get_expr(conbin, conrelid, true) FROM pg_constraint WHERE conrelid = 'checked.spelled'::regclass
SELECT check_clause FROM information_schema.check_constraints WHERE constraint_name = 'k3'
