CREATE TABLE stock (id int PRIMARY KEY, n int, note text, twice int GENERATED ALWAYS AS (n * 2) STORED)
-- The old and the new row.
INSERT INTO stock VALUES (1, 10, 'a'), (2, 20, 'b') RETURNING old.id, old.tableoid, old, old IS NULL, new.*
UPDATE stock SET n = n + 1 WHERE id = 1 RETURNING old.n, new.n, n, old.twice, new.twice
UPDATE stock SET id = id + 10 RETURNING WITH (OLD AS o, NEW AS w) o, w, (SELECT w.id - o.id)
UPDATE stock s SET id = v.id FROM (VALUES (11, 1), (12, 2)) v (was, id) WHERE s.id = was RETURNING old.id, new.id, v.*
INSERT INTO stock VALUES (2, 5), (3, 30) ON CONFLICT (id) DO UPDATE SET n = stock.n + excluded.n RETURNING old, new, old.n, xmax::text = '0'
INSERT INTO stock VALUES (2, 1) ON CONFLICT (id) DO UPDATE SET n = 20 RETURNING old.n, new.n
DELETE FROM stock WHERE id = 3 RETURNING old.*, new.n, new
UPDATE stock AS old SET n = 10 WHERE id = 1 RETURNING old.n
UPDATE stock SET n = 0 RETURNING WITH (OLD AS stock) 1
UPDATE stock SET n = 0 RETURNING WITH (OLD AS o) old.n
WITH changed AS (UPDATE stock SET n = n RETURNING new.n - old.n AS by) SELECT sum(by) FROM changed
-- A large value that only RETURNING reads.
UPDATE stock SET note = (SELECT string_agg(md5(g::text), '') FROM generate_series(1, 3000) g) WHERE id = 2
UPDATE stock SET n = n WHERE id = 2 RETURNING md5(old.note)
MERGE INTO stock USING (VALUES (2)) v (k) ON id = k WHEN MATCHED THEN UPDATE SET n = n RETURNING md5(old.note)
UPDATE stock SET note = 'b' WHERE id = 2 RETURNING length(old.note), new.note
-- MERGE.
CREATE TABLE counted (id int, n int)
INSERT INTO counted VALUES (2, 7), (4, 40), (NULL, NULL)
MERGE INTO stock s USING counted c ON s.id = c.id WHEN MATCHED THEN UPDATE SET n = c.n WHEN NOT MATCHED BY TARGET AND c.id > 0 THEN INSERT VALUES (c.id, c.n) WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING merge_action(), *, old.n, new.n, c
MERGE INTO stock s USING (SELECT 2 AS id) c ON s.id = c.id WHEN NOT MATCHED BY SOURCE AND s.n > 0 THEN UPDATE SET note = 'missing' RETURNING s.*, c.id
MERGE INTO stock s USING counted c ON s.id = c.id WHEN NOT MATCHED BY SOURCE THEN UPDATE SET n = c.n
MERGE INTO stock s USING counted c ON s.id < c.id WHEN NOT MATCHED BY SOURCE THEN UPDATE SET n = s.n WHEN NOT MATCHED THEN DO NOTHING RETURNING s.id
WITH m AS (MERGE INTO stock s USING (VALUES (4), (5)) v (k) ON id = k WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (k, 50) RETURNING merge_action() AS did, k) SELECT *, (SELECT count(*) FROM stock WHERE id = 5) FROM m
WITH m AS (MERGE INTO stock s USING (VALUES (5), (6)) v (k) ON id = k WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (k, 60)) SELECT 1
SELECT * FROM stock
WITH RECURSIVE m AS (MERGE INTO stock s USING counted c ON s.id = c.id WHEN MATCHED THEN UPDATE SET n = s.n RETURNING s.id), counted AS (SELECT 6 AS id) SELECT * FROM m
SELECT merge_action()
-- With triggers, in a function, and through a view.
CREATE FUNCTION capped() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN new.n := least(new.n, 100); RETURN new; END $$
CREATE TRIGGER capped BEFORE INSERT OR UPDATE ON stock FOR EACH ROW EXECUTE FUNCTION capped()
MERGE INTO stock s USING (VALUES (6, 500), (7, 700)) v (k, m) ON id = k WHEN MATCHED THEN UPDATE SET n = m WHEN NOT MATCHED THEN INSERT VALUES (k, m) RETURNING m, old.n, new.n, new.twice
CREATE FUNCTION take(k int) RETURNS text LANGUAGE plpgsql AS $$ DECLARE a int; b text; BEGIN UPDATE stock SET n = n - 1 WHERE id = k RETURNING old.n INTO a; MERGE INTO stock USING (SELECT) s ON id = k WHEN MATCHED THEN UPDATE SET n = n - 1 RETURNING merge_action() || new.n INTO b; RETURN a || b; END $$
CREATE FUNCTION reset(k int) RETURNS int BEGIN ATOMIC UPDATE stock SET n = 0 WHERE id = k RETURNING old.n; END
CREATE FUNCTION removed(k int) RETURNS SETOF int LANGUAGE sql AS $$ MERGE INTO stock USING (SELECT) s ON id = k WHEN MATCHED THEN DELETE RETURNING id $$
SELECT take(7), reset(6)
SELECT removed(7)
CREATE VIEW labels AS SELECT id, n AS amount, 'no. ' || id AS label, 1 AS one FROM stock
UPDATE labels SET amount = 3 WHERE id = 6 RETURNING old.*, new.*
INSERT INTO labels VALUES (6, 4), (8, 8) ON CONFLICT (id) DO UPDATE SET amount = excluded.amount RETURNING old.*, new.amount
DELETE FROM labels WHERE id = 8 RETURNING old, new.*
-- A row that moves to another partition.
CREATE TABLE parts (k int, v text) PARTITION BY LIST (k)
CREATE TABLE parts_1 PARTITION OF parts FOR VALUES IN (1)
CREATE TABLE parts_2 PARTITION OF parts FOR VALUES IN (2)
INSERT INTO parts VALUES (1, 'a') RETURNING old.tableoid::regclass, new.tableoid::regclass
UPDATE parts SET k = 2 RETURNING old.tableoid::regclass, old.*, new.tableoid::regclass, new.*
MERGE INTO parts USING (VALUES (1, 'b'), (2, 'c')) s (j, w) ON k = j WHEN MATCHED THEN UPDATE SET k = 1 WHEN NOT MATCHED THEN INSERT VALUES (2, w) RETURNING w, old.k, new.*
-- MERGE into a view.
CREATE VIEW few AS SELECT id AS k, n AS amount, n + 1 AS next FROM stock WHERE n < 10 WITH CHECK OPTION
MERGE INTO few USING (VALUES (2), (9)) v (j) ON k = j WHEN MATCHED THEN UPDATE SET amount = next WHEN NOT MATCHED THEN INSERT VALUES (j, 1) WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING merge_action(), old.*, new.*
MERGE INTO few USING (VALUES (2)) v (j) ON k = j WHEN MATCHED THEN UPDATE SET amount = 10
MERGE INTO few USING (VALUES (2)) v (j) ON k = j WHEN MATCHED THEN UPDATE SET next = 1
SELECT * FROM stock
-- The old row needs SELECT, and passes row security.
CREATE ROLE returning_writer; CREATE TABLE secrets (id int PRIMARY KEY, pin int, is_shown boolean); INSERT INTO secrets VALUES (1, 11, true), (2, 22, false); GRANT INSERT, UPDATE, DELETE, SELECT (id) ON secrets TO returning_writer
SET ROLE returning_writer; UPDATE secrets SET pin = 0 RETURNING old.pin
SET ROLE returning_writer; DELETE FROM secrets RETURNING old
SET ROLE returning_writer; INSERT INTO secrets VALUES (1) ON CONFLICT (id) DO UPDATE SET pin = 0 RETURNING old.pin
SET ROLE returning_writer; MERGE INTO secrets USING (SELECT) s ON false WHEN NOT MATCHED BY SOURCE THEN DELETE RETURNING old.pin
SET ROLE returning_writer; MERGE INTO few USING (SELECT) s ON true WHEN MATCHED THEN DELETE
GRANT SELECT ON secrets TO returning_writer; ALTER TABLE secrets ENABLE ROW LEVEL SECURITY; CREATE POLICY reads ON secrets FOR SELECT USING (is_shown); CREATE POLICY adds ON secrets FOR INSERT WITH CHECK (true); CREATE POLICY changes ON secrets FOR UPDATE USING (true)
SET ROLE returning_writer; UPDATE secrets SET is_shown = true RETURNING old.pin
SET ROLE returning_writer; INSERT INTO secrets VALUES (2, 0, true) ON CONFLICT (id) DO UPDATE SET is_shown = true RETURNING old.pin
SET ROLE returning_writer; MERGE INTO secrets USING (SELECT) s ON false WHEN NOT MATCHED BY SOURCE THEN UPDATE SET is_shown = true RETURNING old.pin
SET ROLE returning_writer; MERGE INTO secrets USING (SELECT) s ON false WHEN NOT MATCHED THEN INSERT VALUES (3, 33, false) RETURNING pin
SET ROLE returning_writer; MERGE INTO secrets USING (SELECT) s ON false WHEN NOT MATCHED THEN INSERT VALUES (3, 33, false)
DROP TABLE secrets; DROP ROLE returning_writer
CREATE TABLE homes (id int PRIMARY KEY); INSERT INTO homes VALUES (1)
INSERT INTO homes VALUES (1), (2) ON CONFLICT (id) DO UPDATE SET id = excluded.id RETURNING id, old.tableoid::regclass, new.tableoid::regclass
-- In a trigger, NEW is also a variable.
CREATE FUNCTION counted() RETURNS trigger LANGUAGE plpgsql AS $$ DECLARE n int; BEGIN UPDATE homes SET id = id RETURNING new.id INTO n; RETURN new; END $$; CREATE TABLE visits (id int); CREATE TRIGGER counted BEFORE INSERT ON visits FOR EACH ROW EXECUTE FUNCTION counted()
INSERT INTO visits VALUES (1)
