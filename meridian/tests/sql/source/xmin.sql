-- Optimistic locking. xm_seen holds the versions that a client has read.
CREATE TABLE xm_owners (id int PRIMARY KEY)
CREATE TABLE xm_items (id int PRIMARY KEY, owner int REFERENCES xm_owners, name text UNIQUE, tags varchar[], doc jsonb, price numeric)
CREATE TABLE xm_seen (step text, version xid)
INSERT INTO xm_owners VALUES (1)
INSERT INTO xm_items VALUES (1, 1, 'a', '{x}', '{"k": 1}', 1.50), (2, NULL, 'b', NULL, NULL, NULL)
INSERT INTO xm_seen SELECT 'old', xmin FROM xm_items WHERE id = 1
SELECT pg_typeof(xmin), xmin::text::bigint NOT IN (0, 1, 2) FROM xm_items
WITH w AS (UPDATE xm_items SET name = name WHERE id = 1 AND xmin = (SELECT version FROM xm_seen WHERE step = 'old') RETURNING xmin AS v) INSERT INTO xm_seen SELECT 'touched', v FROM w RETURNING step
UPDATE xm_items SET name = 'lost' WHERE id = 1 AND xmin = (SELECT version FROM xm_seen WHERE step = 'old') RETURNING id
UPDATE xm_items SET price = 2 WHERE id = 2
SELECT step, id FROM xm_seen JOIN xm_items i ON i.xmin = version
UPDATE xm_items SET price = 9 WHERE id = 1
UPDATE xm_items SET price = 1.50 WHERE id = 1
SELECT count(*) FROM xm_seen JOIN xm_items i ON i.xmin = version WHERE step = 'touched'
WITH w AS (INSERT INTO xm_items VALUES (3, 1, 'c', '{y,NULL}', '[1]', 3) RETURNING xmin AS v) INSERT INTO xm_seen SELECT 'inserted', v FROM w
WITH w AS (INSERT INTO xm_items AS i (id, name) VALUES (2, 'b') ON CONFLICT (id) DO UPDATE SET name = excluded.name RETURNING i.xmin AS v) INSERT INTO xm_seen SELECT 'upserted', v FROM w
ALTER TABLE xm_items ADD note text
SELECT step, id FROM xm_seen JOIN xm_items i ON i.xmin = version WHERE id > 1
SELECT o.id, i.xmin IS NULL, s.xmin IS NULL FROM xm_owners o LEFT JOIN xm_items i ON false LEFT JOIN xm_seen s ON step = 'old'
SELECT xmin FROM xm_items, xm_owners
SELECT xmin FROM (SELECT id FROM xm_items) s
-- Through a view, and beside a trigger.
CREATE VIEW xm_shown AS SELECT id, name, xmin AS version FROM xm_items
SELECT pg_get_viewdef('xm_shown') LIKE '%xmin AS version%'
CREATE FUNCTION xm_note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.note := OLD.name; RETURN NEW; END'
CREATE TRIGGER note BEFORE UPDATE ON xm_items FOR EACH ROW WHEN (OLD.name <> NEW.name) EXECUTE FUNCTION xm_note()
WITH w AS (UPDATE xm_shown SET name = 'd' WHERE id = 3 AND version = (SELECT version FROM xm_seen WHERE step = 'inserted') RETURNING version) INSERT INTO xm_seen SELECT 'renamed', version FROM w
ALTER TABLE xm_items DROP tags
SELECT count(*) FROM xm_shown v JOIN xm_items i ON i.id = v.id AND i.xmin = v.version
DELETE FROM xm_items WHERE id = 3 AND xmin = (SELECT version FROM xm_shown WHERE id = 3) RETURNING name, note
-- A partition gives the same version as its parent, whatever the order of its columns.
CREATE TABLE xm_parted (id int PRIMARY KEY, name text) PARTITION BY RANGE (id)
CREATE TABLE xm_part (name text, id int NOT NULL)
ALTER TABLE xm_parted ATTACH PARTITION xm_part DEFAULT
WITH w AS (INSERT INTO xm_parted VALUES (1, 'a') RETURNING xmin AS v) INSERT INTO xm_seen SELECT 'parted', v FROM w
UPDATE xm_part SET name = 'b' WHERE xmin = (SELECT version FROM xm_seen WHERE step = 'parted') RETURNING id
UPDATE xm_parted SET name = 'c' WHERE xmin = (SELECT version FROM xm_seen WHERE step = 'parted') RETURNING id
-- Every update gives a new version, whether or not it names xmin or changes a value.
CREATE TABLE xm_plain (id int PRIMARY KEY, n int)
CREATE TABLE xm_heap (id int, n int)
CREATE TABLE xm_split (id int, n int) PARTITION BY LIST (n)
CREATE TABLE xm_one PARTITION OF xm_split FOR VALUES IN (1)
CREATE TABLE xm_two PARTITION OF xm_split DEFAULT
CREATE TABLE xm_parent (id int PRIMARY KEY, n int)
CREATE TABLE xm_child (own int) INHERITS (xm_parent)
CREATE TABLE xm_history (name text, id int, version text)
CREATE VIEW xm_versions AS SELECT 'plain' AS name, id, xmin::text AS version FROM xm_plain UNION ALL SELECT 'heap', id, xmin::text FROM xm_heap UNION ALL SELECT 'split', id, xmin::text FROM xm_split UNION ALL SELECT 'parent', id, xmin::text FROM xm_parent
INSERT INTO xm_plain VALUES (1, 1)
INSERT INTO xm_heap VALUES (1, 1)
INSERT INTO xm_split VALUES (1, 1)
INSERT INTO xm_parent VALUES (1, 1)
INSERT INTO xm_child VALUES (2, 1)
INSERT INTO xm_history TABLE xm_versions
UPDATE xm_plain SET n = 2 WHERE id = 1
UPDATE xm_heap SET n = 2 WHERE id = 1
UPDATE xm_split SET n = 2 WHERE id = 1
UPDATE xm_parent SET n = 2 WHERE id > 0
INSERT INTO xm_history TABLE xm_versions
UPDATE xm_plain SET n = 1 WHERE id = 1
UPDATE xm_heap SET n = 1 WHERE id = 1
UPDATE xm_split SET n = 1 WHERE id = 1
UPDATE xm_parent SET n = 1 WHERE id > 0
INSERT INTO xm_history TABLE xm_versions
UPDATE xm_plain SET n = n WHERE id = 1
UPDATE xm_heap SET n = n WHERE id = 1
UPDATE xm_split SET n = n WHERE id = 1
UPDATE xm_parent SET n = n WHERE id > 0
INSERT INTO xm_history TABLE xm_versions
SELECT name, id, count(DISTINCT version) FROM xm_history GROUP BY name, id
-- RETURNING gives the version that later statements read.
TRUNCATE xm_history
WITH w AS (UPDATE xm_split SET id = id RETURNING id, xmin::text AS v) INSERT INTO xm_history SELECT 'split', * FROM w
WITH w AS (UPDATE xm_parent SET n = n RETURNING id, xmin::text AS v) INSERT INTO xm_history SELECT 'parent', * FROM w
SELECT name, id FROM xm_history NATURAL JOIN xm_versions
WITH w AS (UPDATE xm_split SET n = 2 RETURNING id, xmin::text AS v) INSERT INTO xm_history SELECT 'split', * FROM w
WITH w AS (INSERT INTO xm_parent VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = 1 RETURNING id, xmin::text AS v) INSERT INTO xm_history SELECT 'parent', * FROM w
SELECT name, id, count(*), count(v.version) FROM xm_history LEFT JOIN xm_versions v USING (name, id, version) GROUP BY name, id
UPDATE xm_child SET own = 1
SELECT name, id FROM xm_history NATURAL JOIN xm_versions
-- A function that could become a subquery of its caller.
CREATE FUNCTION xm_all() RETURNS SETOF xid LANGUAGE sql STABLE AS 'SELECT xmin FROM xm_plain'
INSERT INTO xm_seen SELECT 'called', v FROM xm_all() v
SELECT step FROM xm_seen JOIN xm_plain p ON p.xmin = version
-- Neither a trigger's second update, nor a new or renamed column, outdates what a client has read.
CREATE TABLE xm_posts (id int PRIMARY KEY, title text, slug text)
CREATE FUNCTION xm_slug() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN UPDATE xm_posts SET slug = lower(NEW.title) WHERE id = NEW.id; RETURN NULL; END'
INSERT INTO xm_posts VALUES (1, 'Old', 'old')
CREATE TRIGGER slug AFTER INSERT OR UPDATE OF title ON xm_posts FOR EACH ROW EXECUTE FUNCTION xm_slug()
TRUNCATE xm_seen; INSERT INTO xm_seen SELECT 'read', xmin FROM xm_posts
WITH w AS (INSERT INTO xm_posts VALUES (2, 'New') RETURNING xmin AS v) INSERT INTO xm_seen SELECT 'inserted', v FROM w
ALTER TABLE xm_posts ADD likes int DEFAULT 0; ALTER TABLE xm_posts RENAME title TO headline
SELECT step, id, slug FROM xm_seen JOIN xm_posts p ON p.xmin = version
