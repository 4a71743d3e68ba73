CREATE SCHEMA shop
CREATE TYPE mood AS ENUM ('calm', 'cross')
CREATE FUNCTION is_big(int) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT $1 > 9'
CREATE COLLATION own FROM "C"
CREATE TABLE items (id int PRIMARY KEY, "Label" text, price int NOT NULL, doubled int GENERATED ALWAYS AS (price * 2) STORED, mood mood, seen timestamptz)
CREATE TABLE notes (item int REFERENCES items ON DELETE CASCADE, body text)
CREATE TABLE events (id int PRIMARY KEY, kind text) PARTITION BY RANGE (id)
CREATE TABLE shop.early (kind text, id int PRIMARY KEY)
ALTER TABLE events ATTACH PARTITION shop.early FOR VALUES FROM (0) TO (10)
CREATE TABLE late PARTITION OF events FOR VALUES FROM (10) TO (20)
CREATE VIEW cheap AS SELECT id FROM items
CREATE MATERIALIZED VIEW kept AS SELECT 1 AS one
CREATE SEQUENCE counter
INSERT INTO items (id, price) VALUES (1, 1), (2, 2)
INSERT INTO notes VALUES (1, 'a')

-- Refusals
CREATE PUBLICATION p FOR items
CREATE PUBLICATION p FOR TABLE absent
CREATE PUBLICATION p FOR TABLE cheap
CREATE PUBLICATION p FOR TABLE kept
CREATE PUBLICATION p FOR TABLE counter
CREATE PUBLICATION p FOR TABLE items_pkey
CREATE PUBLICATION p FOR TABLE pg_class
CREATE TEMP TABLE scratch (a int); CREATE PUBLICATION p FOR TABLE scratch
CREATE PUBLICATION p FOR TABLES IN SCHEMA absent
CREATE PUBLICATION p FOR TABLES IN SCHEMA pg_catalog
CREATE PUBLICATION p FOR TABLES IN SCHEMA shop (id)
CREATE PUBLICATION p FOR TABLES IN SCHEMA shop, TABLE items (id)
CREATE PUBLICATION p FOR TABLE items (id, id)
CREATE PUBLICATION p FOR TABLE items (absent)
CREATE PUBLICATION p FOR TABLE items (ctid)
CREATE PUBLICATION p FOR TABLE items (doubled)
CREATE PUBLICATION p FOR TABLE items (id), items
CREATE PUBLICATION p FOR TABLE events (id)
CREATE PUBLICATION p FOR TABLE events WHERE (id > 1)
CREATE PUBLICATION p FOR TABLE items WHERE id > 1
CREATE PUBLICATION p FOR TABLE items WHERE (id)
CREATE PUBLICATION p FOR TABLE items WHERE (absent > 1)
CREATE PUBLICATION p FOR TABLE items WHERE (max(id) > 1)
CREATE PUBLICATION p FOR TABLE items WHERE (id IN (SELECT 1))
CREATE PUBLICATION p FOR TABLE items WHERE (random() > 0.5)
CREATE PUBLICATION p FOR TABLE items WHERE (seen > now())
CREATE PUBLICATION p FOR TABLE items WHERE (is_big(id))
CREATE PUBLICATION p FOR TABLE items WHERE (mood = 'calm')
CREATE PUBLICATION p FOR TABLE items WHERE ("Label" > 'a' COLLATE own)
CREATE PUBLICATION p WITH (absent)
CREATE PUBLICATION p WITH (publish)
CREATE PUBLICATION p WITH (publish = 'select')
CREATE PUBLICATION p WITH (publish = 'insert', publish = 'update')
CREATE PUBLICATION p WITH (publish_via_partition_root = 'perhaps')
ALTER PUBLICATION p ADD TABLE items
DROP PUBLICATION p
SELECT * FROM pg_get_publication_tables('p')

-- The catalog
CREATE PUBLICATION everything FOR ALL TABLES WITH (publish = '')
CREATE PUBLICATION roots FOR ALL TABLES WITH (publish = ' Insert,truncate ', publish_via_partition_root)
CREATE PUBLICATION p FOR TABLE ONLY items ("Label", id) WHERE (id > 1 AND items."Label" <> 'x'), events, TABLE events
CREATE PUBLICATION mixed FOR TABLES IN SCHEMA shop, TABLE shop.early WHERE (id > 3), late WHERE (id IN (11, 12))
CREATE PUBLICATION p
ALTER PUBLICATION mixed RENAME TO p
ALTER PUBLICATION everything ADD TABLE items
ALTER PUBLICATION p ADD TABLE items
ALTER PUBLICATION p ADD TABLES IN SCHEMA shop
ALTER PUBLICATION p DROP TABLE notes
ALTER PUBLICATION p DROP TABLE items (id)
ALTER PUBLICATION p DROP TABLES IN SCHEMA shop
ALTER PUBLICATION mixed ADD TABLES IN SCHEMA shop
COMMENT ON PUBLICATION p IS 'for the shop'
SELECT pubname, puballtables, pubinsert, pubupdate, pubdelete, pubtruncate, pubviaroot, obj_description(oid, 'pg_publication') FROM pg_publication
SELECT * FROM pg_publication_tables
SELECT prrelid::regclass, prattrs, pg_get_expr(prqual, prrelid) FROM pg_publication_rel
SELECT pnnspid::regnamespace FROM pg_publication_namespace
SELECT relid::regclass, attrs, pg_get_expr(qual, relid) FROM pg_get_publication_tables('p')
SELECT DISTINCT pg_describe_object(classid, objid, 0), pg_describe_object(refclassid, refobjid, refobjsubid), deptype FROM pg_depend WHERE classid IN ('pg_publication_rel'::regclass, 'pg_publication_namespace'::regclass)
SELECT name, pg_relation_is_publishable(name) FROM unnest('{items,events,cheap,kept,counter,items_pkey,pg_class,1}'::regclass[]) name

-- Replica identities
UPDATE items SET price = 3
INSERT INTO items (id, price) VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET price = 2
ALTER PUBLICATION p SET TABLE items (price)
DELETE FROM items WHERE false
ALTER PUBLICATION p SET TABLE items (id, price) WHERE (id > 0), notes
UPDATE items SET price = 3 WHERE id = 1
INSERT INTO notes VALUES (2, 'b')
UPDATE notes SET body = 'c'
WITH gone AS (DELETE FROM notes RETURNING 1) SELECT count(*) FROM gone
MERGE INTO notes USING items ON item = id WHEN MATCHED THEN DELETE
DO $$BEGIN DELETE FROM notes; END$$
DELETE FROM items WHERE id = 1
ALTER TABLE notes REPLICA IDENTITY FULL
DELETE FROM items WHERE id = 1
ALTER TABLE items REPLICA IDENTITY FULL
UPDATE items SET price = 3 WHERE id = 1
UPDATE cheap SET id = 7
CREATE UNIQUE INDEX by_price ON items (price)
ALTER TABLE items REPLICA IDENTITY USING INDEX by_price
ALTER TABLE items ALTER price DROP NOT NULL
UPDATE items SET price = 4
ALTER PUBLICATION p SET TABLE items WHERE (price > 0)
UPDATE items SET price = 4
ALTER TABLE items ALTER "Label" TYPE varchar(9)
REINDEX TABLE items
SELECT pg_get_replica_identity_index('items'), pg_get_replica_identity_index('late')
DROP INDEX by_price
ALTER PUBLICATION p SET TABLE items
DELETE FROM items
ALTER PUBLICATION p SET (publish = 'delete')
MERGE INTO items USING notes ON item = id WHEN MATCHED AND id > 5 THEN UPDATE SET price = 1 WHEN MATCHED THEN DELETE
ALTER PUBLICATION p SET (publish = 'insert, update')
DELETE FROM items
ALTER PUBLICATION p SET (publish_via_partition_root = true)
ALTER PUBLICATION p SET TABLE events (id) WHERE (id > 0)
ALTER PUBLICATION p SET (publish_via_partition_root = false)
UPDATE shop.early SET kind = 'a'
ALTER PUBLICATION p SET TABLE events WHERE (kind = 'a')
UPDATE shop.early SET kind = 'a'
UPDATE events SET kind = 'a'
ALTER PUBLICATION everything SET (publish = 'update, delete')
CREATE TEMP TABLE scratch (a int); DELETE FROM scratch; DROP TABLE scratch
REFRESH MATERIALIZED VIEW kept
TRUNCATE items CASCADE
DROP PUBLICATION IF EXISTS everything, absent, roots CASCADE

-- Dependencies
ALTER PUBLICATION p ADD TABLE items (id, mood), notes (item) WHERE (body <> '')
ALTER TABLE notes RENAME body TO "Text"
ALTER TABLE notes RENAME TO remarks
ALTER TABLE remarks ALTER "Text" TYPE varchar
ALTER TABLE remarks ALTER item TYPE bigint
ALTER TABLE remarks DROP "Text"
ALTER TABLE remarks DROP item
SELECT * FROM pg_publication_tables
ALTER TABLE remarks DROP "Text" CASCADE
DROP TYPE mood CASCADE
DROP SCHEMA shop CASCADE
SELECT * FROM pg_publication_tables
DROP TABLE events
SELECT count(*) FROM pg_depend WHERE refclassid = 'pg_publication'::regclass
ALTER PUBLICATION mixed ADD TABLES IN SCHEMA CURRENT_SCHEMA
CREATE ROLE slt_publisher
CREATE ROLE slt_publisher_heir
ALTER PUBLICATION p OWNER TO slt_publisher
DROP ROLE slt_publisher
REASSIGN OWNED BY slt_publisher TO slt_publisher_heir
SELECT pg_describe_object(classid, objid, 0), deptype FROM pg_shdepend WHERE refobjid = 'slt_publisher_heir'::regrole
DROP OWNED BY slt_publisher_heir
DROP ROLE slt_publisher, slt_publisher_heir
SELECT pubname, tablename FROM pg_publication LEFT JOIN pg_publication_tables USING (pubname)
CREATE UNLOGGED TABLE scratch (id serial PRIMARY KEY); CREATE UNLOGGED TABLE scratch_as AS SELECT 1 AS n; SELECT 1 AS n INTO UNLOGGED scratch_into
CREATE TABLE scratch_set (n int); ALTER TABLE scratch_set SET UNLOGGED; CREATE PUBLICATION of_logged FOR ALL TABLES
SELECT relname, relpersistence FROM pg_class WHERE relname LIKE 'scratch%' ORDER BY 1
SELECT count(*) FROM pg_publication_tables WHERE tablename LIKE 'scratch%'
UPDATE scratch_as SET n = 2
CREATE PUBLICATION of_scratch FOR TABLE scratch
ALTER TABLE scratch SET LOGGED; CREATE PUBLICATION of_scratch FOR TABLE scratch
SELECT pubname, tablename FROM pg_publication_tables WHERE pubname IN ('of_logged', 'of_scratch') AND tablename LIKE 'scratch%' ORDER BY 1
ALTER TABLE scratch SET UNLOGGED
