CREATE TABLE crates (id int PRIMARY KEY WITH (fillfactor = 70), code text NOT NULL UNIQUE DEFERRABLE, label text, tags int[], weight int NOT NULL) WITH (fillfactor = 60, autovacuum_enabled = 'off', toast.vacuum_truncate = false, oids = false)
SELECT relname, reloptions FROM pg_class WHERE relname IN ('crates', 'crates_pkey') ORDER BY 1
ALTER TABLE crates SET (fillfactor = 80, user_catalog_table, autovacuum_vacuum_scale_factor = 0.05)
SELECT reloptions FROM pg_class WHERE relname = 'crates'
ALTER TABLE crates RESET (autovacuum_enabled, never_set)
SELECT reloptions FROM pg_class WHERE relname = 'crates'
ALTER TABLE crates RESET (fillfactor = 3)
ALTER TABLE crates SET (fillfactor = 5)
ALTER TABLE crates SET (fillfactor = 'much')
ALTER TABLE crates SET (fillfactor = 50, fillfactor = 60)
ALTER TABLE crates SET (autovacuum_enabled = 7)
ALTER TABLE crates SET (vacuum_index_cleanup = sometimes)
ALTER TABLE crates SET (autovacuum_vacuum_scale_factor = -1)
CREATE TABLE with_oids (i int) WITH (oids = true)
CREATE TABLE copied WITH (fillfactor = 40) AS SELECT 1 AS one
CREATE MATERIALIZED VIEW kept WITH (fillfactor = 30) AS SELECT 1 AS one
ALTER MATERIALIZED VIEW kept SET (parallel_workers = 2)
SELECT relname, reloptions FROM pg_class WHERE relname IN ('copied', 'kept') ORDER BY 1
CREATE INDEX by_label ON crates (lower(label), weight) INCLUDE (id) WITH (fillfactor = 50, deduplicate_items = off) WHERE weight > 0
CREATE INDEX by_tags ON crates USING gin (tags) WITH (fastupdate = on)
CREATE UNIQUE INDEX by_weight ON crates (weight)
ALTER INDEX by_tags SET (gin_pending_list_limit = 256), RESET (fastupdate)
ALTER INDEX by_weight SET (fillfactor = 101)
ALTER INDEX crates SET (fillfactor = 50)
ALTER INDEX missing SET (fillfactor = 50)
ALTER INDEX IF EXISTS missing SET (fillfactor = 50)
ALTER TABLE crates ADD CONSTRAINT apart EXCLUDE (label WITH =) WITH (fillfactor = 20)
SELECT indexdef FROM pg_indexes WHERE tablename = 'crates' ORDER BY indexname
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname IN ('apart', 'crates_pkey') ORDER BY conname
ALTER INDEX by_label ALTER COLUMN 1 SET STATISTICS 300
ALTER INDEX by_label ALTER COLUMN 2 SET STATISTICS 300
ALTER INDEX by_label ALTER COLUMN 3 SET STATISTICS 300
ALTER INDEX by_label ALTER COLUMN 4 SET STATISTICS 300
SELECT attnum, attstattarget FROM pg_attribute WHERE attrelid = 'by_label'::regclass ORDER BY 1
SELECT atttypid::regtype FROM pg_attribute WHERE attrelid = 'by_tags'::regclass
ALTER TABLE crates CLUSTER ON by_label
ALTER TABLE crates CLUSTER ON by_tags
ALTER TABLE crates REPLICA IDENTITY USING INDEX by_tags
ALTER TABLE crates REPLICA IDENTITY USING INDEX crates_code_key
ALTER TABLE crates CLUSTER ON crates_pkey, REPLICA IDENTITY USING INDEX by_weight
REINDEX TABLE crates
SELECT indexrelid::regclass::text, indisclustered, indisreplident FROM pg_index WHERE indrelid = 'crates'::regclass ORDER BY 1
ALTER TABLE crates SET WITHOUT CLUSTER, REPLICA IDENTITY FULL
SELECT relreplident, (SELECT count(*) FROM pg_index WHERE indrelid = c.oid AND (indisclustered OR indisreplident)) FROM pg_class c WHERE relname = 'crates'
ALTER TABLE crates ALTER label SET STORAGE EXTERNAL, ALTER label SET COMPRESSION pglz, ALTER label SET STATISTICS 20, ALTER weight SET (n_distinct = -0.5)
ALTER TABLE crates ALTER weight SET STORAGE MAIN
ALTER TABLE crates ALTER weight SET COMPRESSION pglz
ALTER TABLE crates ALTER label SET STORAGE elsewhere
ALTER TABLE crates ALTER label SET COMPRESSION zip
ALTER TABLE crates ALTER label SET STATISTICS -2
ALTER TABLE crates ALTER label SET (n_distinct = -2)
CREATE STATISTICS crates_mixed ON (weight || label) FROM crates
COMMENT ON STATISTICS crates_mixed IS 'both'
COMMENT ON STATISTICS missing IS 'none'
CREATE TABLE alike (LIKE crates INCLUDING ALL)
CREATE TABLE bare (LIKE crates)
SELECT attrelid::regclass::text, attname, attstorage, attcompression = 'p', attstattarget, attoptions FROM pg_attribute WHERE attrelid IN ('crates'::regclass, 'alike'::regclass, 'bare'::regclass) AND attname IN ('label', 'weight') ORDER BY 1, 2
SELECT relname, reloptions FROM pg_class WHERE relname IN ('alike', 'alike_pkey', 'alike_tags_idx') ORDER BY 1
SELECT stxname, obj_description(oid, 'pg_statistic_ext') FROM pg_statistic_ext ORDER BY 1
ALTER TABLE bare ALTER label SET STORAGE PLAIN, ALTER label SET STATISTICS 5
ALTER TABLE bare ALTER label TYPE varchar
SELECT attstorage, attstattarget FROM pg_attribute WHERE attrelid = 'bare'::regclass AND attname = 'label'
CREATE TYPE size AS (width int, height int)
CREATE TABLE sized (LIKE size, CHECK (width < height) NO INHERIT)
SELECT pg_get_constraintdef(oid), connoinherit FROM pg_constraint WHERE conrelid = 'sized'::regclass
CREATE TABLE parted (LIKE sized INCLUDING CONSTRAINTS) PARTITION BY LIST (width)
CREATE INDEX by_text ON sized ((width::text COLLATE "C"))
SELECT pg_get_indexdef('by_text'::regclass)
SELECT pg_describe_object(classid, objid, objsubid), pg_describe_object(refclassid, refobjid, refobjsubid), deptype FROM pg_depend WHERE objid IN ('by_text'::regclass, 'crates_pkey'::regclass, 'kept'::regclass) AND classid = 'pg_class'::regclass ORDER BY 1, 2
