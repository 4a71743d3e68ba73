CREATE TABLE visits (who text, day int)
INSERT INTO visits VALUES ('ann', 1), ('ann', 1), ('bob', 2), ('bob', 2), ('bob', 2), ('cy', 3), ('cy', 4)
SELECT count(DISTINCT ctid), pg_typeof(min(ctid)) FROM visits
DELETE FROM visits a USING visits b WHERE a.ctid < b.ctid AND a.who = b.who AND a.day = b.day AND a.who = 'ann' RETURNING a.*
DELETE FROM visits WHERE ctid NOT IN (SELECT min(ctid) FROM visits GROUP BY who, day) RETURNING *
DELETE FROM visits WHERE ctid IN (SELECT ctid FROM visits WHERE who = 'cy' ORDER BY day LIMIT 1) RETURNING *
WITH written AS (UPDATE visits SET day = 9 WHERE ctid = ANY (ARRAY(SELECT ctid FROM visits ORDER BY who LIMIT 2 FOR UPDATE SKIP LOCKED)) RETURNING *) SELECT * FROM written ORDER BY 1, 2
UPDATE visits t SET day = 5 WHERE CTID = (SELECT ctid::text FROM visits WHERE who = 'cy')::tid RETURNING t.*
SELECT who FROM (SELECT ctid, who FROM visits) s WHERE s.ctid IN (SELECT ctid FROM visits WHERE day = 5)
SELECT a.who, b.ctid IS NULL FROM visits a LEFT JOIN visits b ON b.ctid = a.ctid AND b.day = 5
SELECT who FROM visits a WHERE NOT EXISTS (SELECT FROM visits b WHERE b.ctid = a.ctid AND b.day = 9)
WITH chosen AS (SELECT ctid FROM visits WHERE who = 'bob') DELETE FROM visits USING chosen WHERE ctid = chosen.ctid
WITH chosen AS (SELECT ctid FROM visits WHERE who = 'bob') DELETE FROM visits USING chosen WHERE visits.ctid = chosen.ctid RETURNING who
INSERT INTO visits VALUES ('dee', 1) RETURNING ctid IS NOT NULL
SELECT ctid FROM visits a, visits b
SELECT ctid FROM (SELECT * FROM visits) s
SELECT count(*) FROM visits WHERE ctid IN ('(77,1)', NULL, '(4294967295,65535)')

CREATE TABLE tickets (id bigint PRIMARY KEY, note text)
INSERT INTO tickets VALUES (1, 'a'), (2, 'b'), (3, 'c')
SELECT ctid, id FROM tickets
SELECT note FROM tickets WHERE ctid = '(0,2)' OR ctid = '(0,3)'
SELECT note FROM tickets WHERE ctid IN ('(0,1)', '(0,3)', '(9,9)')
SELECT note FROM tickets WHERE ctid = ANY ('{"(0,2)",NULL}')
INSERT INTO tickets VALUES (-1, 'd'), (281474976710657, 'e'), (140737488355328, 'f'), (-140737488355328, 'g'), (9223372036854775807, 'h')
SELECT count(DISTINCT ctid), count(DISTINCT ctid::text) FROM tickets
DELETE FROM tickets WHERE ctid IN (SELECT ctid::text::tid FROM tickets WHERE note > 'c' LIMIT 9) RETURNING id
MERGE INTO tickets t USING (SELECT ctid AS place FROM tickets WHERE id = 2) s ON t.ctid = s.place WHEN MATCHED THEN DELETE
SELECT id FROM tickets

CREATE TABLE tags (owner varchar(9), id uuid, code char(3), weight numeric, PRIMARY KEY (owner, id, code, weight))
INSERT INTO tags SELECT o, md5(c)::uuid, c, w FROM unnest('{a,ab}'::text[]) o, unnest('{b,c}'::text[]) c, unnest('{1.50,2}'::numeric[]) w
SELECT count(DISTINCT ctid) FROM tags
WITH written AS (DELETE FROM tags WHERE ctid IN (SELECT ctid FROM tags ORDER BY owner, code, weight LIMIT 3) RETURNING owner, code, weight) SELECT * FROM written ORDER BY 1, 2, 3
WITH written AS (DELETE FROM tags WHERE ctid = ANY (ARRAY(SELECT ctid FROM tags ORDER BY owner, code, weight LIMIT 2)) RETURNING owner, code, weight) SELECT * FROM written ORDER BY 1, 2, 3
SELECT a.owner, a.code, a.weight FROM tags a JOIN tags b ON a.ctid = b.ctid

CREATE TABLE logs (day int, line text) PARTITION BY LIST (day)
CREATE TABLE logs_1 PARTITION OF logs FOR VALUES IN (1)
CREATE TABLE logs_2 PARTITION OF logs DEFAULT
INSERT INTO logs VALUES (1, 'a'), (1, 'b'), (2, 'c') RETURNING ctid IS NOT NULL
DELETE FROM logs_1 WHERE ctid IN (SELECT ctid FROM logs WHERE line = 'b') RETURNING line
DELETE FROM logs WHERE (tableoid, ctid) IN (SELECT tableoid, ctid FROM logs WHERE day = 2 LIMIT 1) RETURNING line

CREATE VIEW placed AS SELECT ctid, who, day FROM visits WHERE visits.ctid <> '(0,0)'
SELECT replace(pg_get_viewdef('placed'), E'\n', '|')
UPDATE placed SET day = 7 WHERE ctid IN (SELECT ctid FROM placed WHERE who = 'dee') RETURNING who, day
UPDATE placed SET ctid = NULL
SELECT ctid FROM (SELECT who FROM placed) s
ALTER TABLE visits ADD PRIMARY KEY (who)
SELECT who FROM placed WHERE ctid IN (SELECT ctid FROM visits WHERE day = 7)
ALTER TABLE visits DROP CONSTRAINT visits_pkey
SELECT who FROM placed WHERE ctid IN (SELECT ctid FROM visits WHERE day = 7)

CREATE ROLE ctid_reader; GRANT USAGE ON SCHEMA public TO ctid_reader; GRANT SELECT (note), DELETE ON tickets TO ctid_reader; GRANT DELETE ON visits TO ctid_reader
SET LOCAL ROLE ctid_reader; SELECT ctid FROM tickets
SET LOCAL ROLE ctid_reader; DELETE FROM visits WHERE ctid = '(0,1)'
DROP OWNED BY ctid_reader; DROP ROLE ctid_reader

-- It names one version of a row.
CREATE TABLE leases (id int PRIMARY KEY, state text)
CREATE TABLE wide_leases (id bigint PRIMARY KEY, state text)
CREATE TABLE heap_leases (id int, state text)
CREATE TABLE saved (place tid)
INSERT INTO leases VALUES (1, 'expired'), (2, 'expired'), (-3, 'expired'); INSERT INTO wide_leases VALUES (1e15, 'expired'); INSERT INTO heap_leases TABLE leases
INSERT INTO saved SELECT ctid FROM leases UNION SELECT ctid FROM wide_leases UNION SELECT ctid FROM heap_leases
UPDATE leases SET state = 'renewed' WHERE id = 1
UPDATE leases SET state = state WHERE id < 0; UPDATE wide_leases SET state = 'renewed'; UPDATE heap_leases SET state = 'renewed' WHERE id <> 2
SELECT (SELECT array_agg(id) FROM leases WHERE ctid = ANY (ARRAY(TABLE saved))), (SELECT array_agg(id) FROM heap_leases WHERE ctid IN (TABLE saved))
SELECT id FROM leases WHERE ctid IN (SELECT ctid::text::tid FROM leases LIMIT 9) UNION ALL SELECT id FROM wide_leases WHERE ctid = (SELECT ctid::text::tid FROM wide_leases)
TRUNCATE saved; WITH w AS (UPDATE leases SET state = 'a' RETURNING ctid) INSERT INTO saved TABLE w; UPDATE leases SET state = 'a' WHERE id = 2; SELECT id FROM leases WHERE ctid IN (TABLE saved)
INSERT INTO leases VALUES (7, 'old'); TRUNCATE saved; INSERT INTO saved SELECT ctid FROM leases WHERE id = 7; DELETE FROM leases WHERE id = 7; INSERT INTO leases VALUES (7, 'new'); DELETE FROM leases WHERE ctid IN (TABLE saved) RETURNING *

-- So does a cursor.
CREATE TABLE bills (id int PRIMARY KEY, n int)
CREATE TABLE split_bills (id int, n int) PARTITION BY HASH (id); CREATE TABLE split_0 PARTITION OF split_bills FOR VALUES WITH (MODULUS 2, REMAINDER 0); CREATE TABLE split_1 PARTITION OF split_bills FOR VALUES WITH (MODULUS 2, REMAINDER 1)
CREATE TABLE keyed_bills (id int PRIMARY KEY, n int) PARTITION BY RANGE (id); CREATE TABLE keyed_rest PARTITION OF keyed_bills DEFAULT
CREATE TABLE old_bills (id int, n int); CREATE TABLE older_bills (PRIMARY KEY (id)) INHERITS (old_bills)
INSERT INTO bills SELECT g, 0 FROM generate_series(1, 6) g; INSERT INTO split_bills TABLE bills; INSERT INTO keyed_bills TABLE bills; INSERT INTO older_bills TABLE bills
CREATE FUNCTION pay(t text) RETURNS text LANGUAGE plpgsql AS $$ DECLARE c refcursor := 'c'; r record; seen text := ''; BEGIN OPEN c FOR EXECUTE format('SELECT * FROM %s ORDER BY id FOR UPDATE', t); LOOP FETCH c INTO r; EXIT WHEN NOT FOUND; seen := seen || r.id; IF r.id = 1 THEN EXECUTE format('DELETE FROM %1$s WHERE id = 2; UPDATE %1$s SET n = 5 WHERE id = 3', t); BEGIN EXECUTE format('DELETE FROM %s WHERE id = 4', t); RAISE 'undone'; EXCEPTION WHEN raise_exception THEN END; ELSIF r.id = 5 THEN EXECUTE format('DELETE FROM %1$s WHERE id = 5; INSERT INTO %1$s VALUES (5, 100)', t); END IF; EXECUTE format('UPDATE %1$s SET n = n + 1 WHERE CURRENT OF c; UPDATE %1$s SET n = n + 1 WHERE CURRENT OF c', t); END LOOP; CLOSE c; RETURN seen; END $$
SELECT t, pay(t) FROM unnest('{bills,split_bills,keyed_bills,old_bills}'::text[]) t
SELECT id, n, count(*) FROM (TABLE bills UNION ALL TABLE split_bills UNION ALL TABLE keyed_bills UNION ALL TABLE old_bills) every GROUP BY 1, 2
CREATE VIEW old_places AS SELECT ctid AS place FROM old_bills
SELECT pg_get_viewdef('old_places') LIKE '%old_bills.ctid AS place%'
SELECT x, id FROM (SELECT 1 AS x) one, bills WHERE id = x FOR UPDATE OF one, bills
-- Enough rows are locked in batches, partition by partition.
INSERT INTO split_bills SELECT g, g FROM generate_series(10, 99) g; INSERT INTO older_bills SELECT g, g FROM generate_series(10, 99) g; INSERT INTO old_bills VALUES (10, 10), (11, 11)
WITH s AS (UPDATE split_bills b SET n = n + g FROM generate_series(1, 80) g WHERE b.n = g RETURNING n), o AS (UPDATE old_bills b SET n = n + g FROM generate_series(1, 80) g WHERE b.n = g RETURNING n) SELECT count(*), sum(n) FROM s UNION ALL SELECT count(*), sum(n) FROM o
