CREATE TABLE ww_t (id int PRIMARY KEY, n int UNIQUE, note text)
CREATE TABLE ww_log (id int, note text)
CREATE TABLE ww_child (id int PRIMARY KEY, t_id int REFERENCES ww_t)
INSERT INTO ww_t VALUES (1, 10, 'a'), (2, 20, 'b'), (3, 30, 'c')

WITH added AS (INSERT INTO ww_t VALUES (4, 40, 'd') RETURNING *) SELECT id, (SELECT count(*) FROM ww_t) FROM added
WITH changed AS (UPDATE ww_t SET n = n + 1 RETURNING id, n) SELECT t.id, t.n, c.n FROM ww_t t JOIN changed c USING (id)
WITH gone AS (DELETE FROM ww_t WHERE id > 3 RETURNING id, note) INSERT INTO ww_log SELECT * FROM gone RETURNING *
WITH unread AS (INSERT INTO ww_log VALUES (5, 'unread')) SELECT 1 LIMIT 0
WITH all_of AS (INSERT INTO ww_log SELECT g, 'all' FROM generate_series(6, 8) g RETURNING id) SELECT count(*) FROM (SELECT * FROM all_of LIMIT 1) one
WITH none AS (DELETE FROM ww_t WHERE id = 99 RETURNING id) SELECT count(*), (SELECT max(id) FROM none) FROM none
WITH a AS (INSERT INTO ww_log VALUES (9, 'once') RETURNING id), b AS (INSERT INTO ww_log SELECT id + 1, 'then' FROM a RETURNING id) SELECT * FROM a, a again, b
SELECT * FROM ww_log
WITH up AS (UPDATE ww_t SET note = 'up' WHERE id = 7 RETURNING id) INSERT INTO ww_t SELECT 7, 70, 'new' WHERE NOT EXISTS (SELECT 1 FROM up)
WITH up AS (UPDATE ww_t SET note = 'up' WHERE id = 7 RETURNING id) INSERT INTO ww_t SELECT 7, 70, 'new' WHERE NOT EXISTS (SELECT 1 FROM up)
WITH first AS (UPDATE ww_t SET n = 100 WHERE id = 1 RETURNING id) UPDATE ww_t SET n = 200 WHERE id IN (SELECT id FROM first) RETURNING id
WITH last AS (DELETE FROM ww_t WHERE id = 2) UPDATE ww_t SET n = 222 WHERE id = 2 RETURNING id
SELECT * FROM ww_t
SELECT id FROM ww_t WHERE n IN (100, 200, 222, 21)
WITH one AS (INSERT INTO ww_t VALUES (8, 80) RETURNING id) INSERT INTO ww_t SELECT id, 81 FROM one ON CONFLICT DO NOTHING RETURNING id
WITH one AS (UPDATE ww_t SET n = 82 WHERE id = 8 RETURNING id) INSERT INTO ww_t SELECT id, 83 FROM one ON CONFLICT (id) DO UPDATE SET n = 84
WITH one AS (INSERT INTO ww_log VALUES (0, 'never') RETURNING id) INSERT INTO ww_t SELECT 1, 5 FROM one
WITH r AS (SELECT gen_random_uuid()::text AS v), kept AS (INSERT INTO ww_log SELECT -1, v FROM r RETURNING note) SELECT v = note FROM r, kept
WITH child AS (INSERT INTO ww_child VALUES (1, 9) RETURNING t_id) INSERT INTO ww_t SELECT t_id, 90 FROM child
WITH child AS (INSERT INTO ww_child VALUES (2, 11) RETURNING t_id) INSERT INTO ww_t SELECT t_id + 1, 110 FROM child
WITH parent AS (DELETE FROM ww_t WHERE id = 9 RETURNING id) SELECT * FROM parent
WITH parent AS (DELETE FROM ww_t WHERE id = 9 RETURNING id) DELETE FROM ww_child WHERE t_id IN (SELECT id FROM parent)
WITH next AS (SELECT id FROM ww_t ORDER BY id LIMIT 2 FOR UPDATE SKIP LOCKED), taken AS (UPDATE ww_t SET note = 'taken' FROM next WHERE ww_t.id = next.id RETURNING ww_t.id) SELECT * FROM next JOIN taken USING (id)
WITH silent AS (DELETE FROM ww_log) SELECT * FROM silent
SELECT * FROM (WITH inner_write AS (DELETE FROM ww_log RETURNING id) SELECT * FROM inner_write) s
CREATE TABLE ww_moved AS WITH gone AS (DELETE FROM ww_log WHERE id > 8 RETURNING id) SELECT * FROM gone
SELECT * FROM ww_moved
SELECT id FROM ww_log
SELECT * FROM ww_t

CREATE TABLE ww_source (id int, delta int)
INSERT INTO ww_source VALUES (1, 1), (2, 0), (3, -1), (20, 5), (21, NULL)
MERGE INTO ww_t t USING ww_source s ON t.id = s.id WHEN MATCHED AND s.delta = 0 THEN DELETE WHEN MATCHED AND s.delta < 0 THEN DO NOTHING WHEN MATCHED THEN UPDATE SET n = t.n + s.delta, note = (SELECT max(note) FROM ww_log WHERE id = s.id + 4) WHEN NOT MATCHED AND delta IS NOT NULL THEN INSERT VALUES (s.id, delta, 'merged') WHEN NOT MATCHED THEN INSERT (id) VALUES (id)
SELECT * FROM ww_t
MERGE INTO ww_t USING (VALUES (1), (1)) s (id) ON ww_t.id = s.id WHEN MATCHED THEN UPDATE SET note = 'twice'
MERGE INTO ww_t USING (VALUES (1, true), (1, false)) s (id, goes) ON ww_t.id = s.id WHEN MATCHED AND goes THEN DELETE WHEN MATCHED THEN UPDATE SET note = 'twice'
MERGE INTO ww_t USING (VALUES (30), (30)) s (id) ON ww_t.id = s.id WHEN NOT MATCHED THEN INSERT VALUES (s.id)
MERGE INTO ww_t USING ww_source s ON ww_t.id = s.id WHEN MATCHED THEN DO NOTHING
MERGE INTO ww_t USING ww_source s ON ww_t.id = s.id WHEN MATCHED THEN DELETE WHEN MATCHED THEN DO NOTHING
MERGE INTO ww_t USING ww_source s ON ww_t.id = s.id WHEN NOT MATCHED THEN INSERT VALUES (ww_t.id)
MERGE INTO ww_child USING (SELECT 5 AS id) s ON false WHEN NOT MATCHED THEN INSERT VALUES (s.id, 999)
WITH gone AS (DELETE FROM ww_source WHERE id > 10 RETURNING id) MERGE INTO ww_log USING gone ON ww_log.id = gone.id WHEN NOT MATCHED THEN INSERT VALUES (gone.id, 'moved')
SELECT id FROM ww_log WHERE note = 'moved'
SELECT * FROM ww_t
DROP TABLE ww_child, ww_t, ww_log, ww_moved, ww_source
