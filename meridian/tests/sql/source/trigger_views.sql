CREATE TABLE log (n serial PRIMARY KEY, what text)
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN INSERT INTO log (what) VALUES (concat_ws(' ', TG_NAME, TG_WHEN, TG_OP, TG_LEVEL, TG_TABLE_NAME, OLD::text, NEW::text)); IF TG_OP = 'DELETE' THEN RETURN OLD; END IF; RETURN NEW; END$$
CREATE TABLE people (id int PRIMARY KEY, name text, town int); CREATE TABLE towns (id int PRIMARY KEY, name text); INSERT INTO towns VALUES (1, 'Oslo'), (2, 'Rome')
CREATE VIEW living AS SELECT p.id, p.name, t.name AS town FROM people p JOIN towns t ON t.id = p.town; ALTER VIEW living ALTER town SET DEFAULT 'Oslo'
CREATE FUNCTION live() RETURNS trigger LANGUAGE plpgsql AS $$DECLARE t int := (SELECT id FROM towns WHERE name = NEW.town); BEGIN IF TG_OP = 'DELETE' THEN DELETE FROM people WHERE id = OLD.id; RETURN OLD; END IF; IF t IS NULL THEN RETURN NULL; END IF; NEW.name := initcap(NEW.name); IF TG_OP = 'INSERT' THEN INSERT INTO people VALUES (NEW.id, NEW.name, t); ELSE UPDATE people SET name = NEW.name, town = t WHERE id = OLD.id; END IF; RETURN NEW; END$$
CREATE TRIGGER s1 BEFORE INSERT OR UPDATE OR DELETE ON living EXECUTE FUNCTION note(); CREATE TRIGGER s2 AFTER INSERT OR UPDATE OR DELETE ON living EXECUTE FUNCTION note()
INSERT INTO living VALUES (1, 'ann')
CREATE TRIGGER live INSTEAD OF INSERT OR UPDATE OR DELETE ON living FOR EACH ROW EXECUTE FUNCTION live(); CREATE TRIGGER next INSTEAD OF INSERT OR UPDATE OR DELETE ON living FOR EACH ROW EXECUTE FUNCTION note()
INSERT INTO living (id, name) VALUES (1, 'ann') RETURNING *
INSERT INTO living VALUES (2, 'bob', 'Rome'), (3, 'cy', 'Nowhere') RETURNING id, upper(name)
UPDATE living SET town = 'Rome', name = 'anna' WHERE town = 'Oslo' RETURNING *
UPDATE living l SET name = v.name FROM (VALUES (2, 'bo'), (2, 'bo')) v (id, name) WHERE l.id = v.id RETURNING l.*, v.name
DELETE FROM living WHERE id = 2 RETURNING *
WITH seen AS (DELETE FROM log RETURNING *) SELECT what FROM seen ORDER BY n
SELECT * FROM people
INSERT INTO living VALUES (4, 'di') ON CONFLICT DO NOTHING RETURNING id
INSERT INTO living VALUES (4, 'di') ON CONFLICT (id) DO NOTHING
WITH moved AS (UPDATE living SET town = 'Oslo' RETURNING id) SELECT count(*) FROM moved
MERGE INTO living USING towns ON false WHEN NOT MATCHED THEN DO NOTHING
SELECT pg_relation_is_updatable('living'::regclass, false), pg_relation_is_updatable('living'::regclass, true)
-- A view above one with triggers.
CREATE VIEW romans (number, name, town) AS SELECT * FROM living WHERE town = 'Rome' WITH CHECK OPTION
DELETE FROM log
INSERT INTO romans VALUES (5, 'ed', 'Rome') RETURNING *
INSERT INTO romans VALUES (6, 'flo', 'Oslo')
UPDATE romans SET name = 'eddy' RETURNING number
DELETE FROM romans
WITH seen AS (DELETE FROM log RETURNING *) SELECT what FROM seen ORDER BY n
-- Without INSTEAD OF, the triggers of the table fire, and not those of the view.
CREATE VIEW simple AS SELECT * FROM towns; CREATE TRIGGER of_view BEFORE INSERT OR DELETE ON simple EXECUTE FUNCTION note(); CREATE TRIGGER of_table BEFORE INSERT OR DELETE ON towns FOR EACH ROW EXECUTE FUNCTION note()
CREATE TRIGGER instead INSTEAD OF DELETE ON simple FOR EACH ROW EXECUTE FUNCTION note()
INSERT INTO simple VALUES (3, 'Bern'); DELETE FROM simple WHERE id = 3
WITH seen AS (DELETE FROM log RETURNING *) SELECT what FROM seen ORDER BY n
SELECT count(*) FROM towns
CREATE ROLE slt_view_writer; GRANT DELETE ON simple TO slt_view_writer; ALTER FUNCTION note() SECURITY DEFINER
SET LOCAL ROLE slt_view_writer; DELETE FROM simple WHERE id = 3
SET LOCAL ROLE slt_view_writer; UPDATE living SET name = 'x'
SET LOCAL ROLE slt_view_writer; DELETE FROM simple
DROP VIEW simple; DROP ROLE slt_view_writer
-- Transition tables.
CREATE TABLE t (id int PRIMARY KEY, n int)
CREATE FUNCTION of_new() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN INSERT INTO log (what) SELECT concat_ws(' ', TG_OP, TG_LEVEL, count(*), string_agg(x::text, '' ORDER BY id)) FROM news x; RETURN NULL; END$$
CREATE FUNCTION of_old() RETURNS trigger LANGUAGE plpgsql AS $$DECLARE all_ids text; BEGIN EXECUTE 'SELECT string_agg(id::text, '','' ORDER BY id) FROM olds' INTO all_ids; INSERT INTO log (what) VALUES (concat_ws(' ', TG_OP, all_ids)); RETURN NULL; END$$
CREATE FUNCTION of_both() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN INSERT INTO log (what) SELECT concat_ws(' ', TG_OP, count(*), sum(news.n - olds.n)) FROM olds JOIN news USING (id); RETURN NULL; END$$
CREATE TRIGGER i AFTER INSERT ON t REFERENCING NEW TABLE AS news EXECUTE FUNCTION of_new(); CREATE TRIGGER u AFTER UPDATE ON t REFERENCING OLD TABLE AS olds NEW TABLE AS news EXECUTE FUNCTION of_both(); CREATE TRIGGER d AFTER DELETE ON t REFERENCING OLD TABLE AS olds FOR EACH ROW EXECUTE FUNCTION of_old()
DELETE FROM log
INSERT INTO t VALUES (1, 10), (2, 20), (3, NULL)
INSERT INTO t SELECT 1, 1 WHERE false
UPDATE t SET n = n * 2
INSERT INTO t VALUES (2, 0), (4, 0) ON CONFLICT (id) DO UPDATE SET n = t.n + 1
WITH first AS (INSERT INTO t VALUES (5, 5)) INSERT INTO t VALUES (6, 6)
DELETE FROM t WHERE id < 3
WITH seen AS (DELETE FROM log RETURNING *) SELECT what FROM seen ORDER BY n
ALTER TABLE t DISABLE TRIGGER i; INSERT INTO t SELECT n, n FROM generate_series(10, 5009) n; UPDATE t SET n = n + 1
WITH seen AS (DELETE FROM log RETURNING *) SELECT what FROM seen ORDER BY n
CREATE FUNCTION write_to_it() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN DELETE FROM news; RETURN NULL; END$$
CREATE TRIGGER w AFTER INSERT ON t REFERENCING NEW TABLE AS news EXECUTE FUNCTION write_to_it()
INSERT INTO t VALUES (7, 7)
