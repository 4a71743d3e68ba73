SET default_with_oids = false
SET default_with_oids = true
CREATE EXTENSION IF NOT EXISTS plpgsql WITH SCHEMA pg_catalog
COMMENT ON EXTENSION plpgsql IS 'PL/pgSQL procedural language'
SELECT extname, extnamespace::regnamespace, extrelocatable, extversion, obj_description(oid, 'pg_extension') FROM pg_extension WHERE extname = 'plpgsql'
SELECT lanname, lanispl, lanpltrusted, has_language_privilege(oid, 'usage') FROM pg_language ORDER BY oid
SELECT pg_describe_object(classid, objid, 0), pg_describe_object(refclassid, refobjid, 0) FROM pg_depend WHERE classid = 'pg_language'::regclass AND deptype = 'e'
CREATE EXTENSION btree_gist
SELECT pg_describe_object('pg_opclass'::regclass, oid, 0), pg_describe_object('pg_opfamily'::regclass, opcfamily, 0) FROM pg_opclass WHERE opcname IN ('gist_int4_ops', 'text_pattern_ops', 'jsonb_path_ops') AND opcmethod <> 405
CREATE TABLE stock (id int PRIMARY KEY, label text)
CREATE INDEX by_label ON stock (label)
CREATE INDEX some_labels ON stock (label) WHERE id > 0
CLUSTER stock
CLUSTER stock USING by_label
SELECT indexrelid::regclass FROM pg_index WHERE indrelid = 'stock'::regclass AND indisclustered
CLUSTER public.stock
CLUSTER stock_pkey ON stock
SELECT indexrelid::regclass FROM pg_index WHERE indrelid = 'stock'::regclass AND indisclustered
CLUSTER (VERBOSE false) stock USING by_label
CLUSTER
CLUSTER stock USING some_labels
CLUSTER stock USING missing
CLUSTER missing USING by_label
CREATE VIEW labels AS SELECT label FROM stock
CLUSTER labels USING by_label
CREATE MATERIALIZED VIEW kept AS SELECT id FROM stock
CREATE INDEX by_id ON kept (id)
CLUSTER kept USING by_id
CREATE TABLE years (year int PRIMARY KEY) PARTITION BY RANGE (year)
CLUSTER years USING years_pkey
ALTER TABLE stock SET ACCESS METHOD heap
SELECT set_config('search_path', '"public","$user",  Other', true), current_setting('search_path'), current_schemas(false)
BEGIN; SET LOCAL app.tenant = 1; COMMIT; SET app.reset = 1; RESET app.reset; BEGIN; SET app.undone = 1; ROLLBACK; CREATE TABLE settings AS SELECT current_setting('app.tenant') AS a, current_setting('app.reset', true) AS b, current_setting('app.undone') AS c, current_setting('app.never', true) AS d
SELECT * FROM settings
COPY (DELETE FROM stock) TO STDOUT
COPY (MERGE INTO stock USING kept ON true WHEN MATCHED THEN DELETE) TO STDOUT
