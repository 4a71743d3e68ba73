-- Calls with effects are made as often as in PostgreSQL, and in its order.
CREATE TABLE chores (id int PRIMARY KEY, k int); CREATE SEQUENCE tickets
INSERT INTO chores SELECT n, 301 - n FROM generate_series(1, 300) n
ALTER SEQUENCE tickets RESTART
SELECT EXISTS (SELECT FROM chores WHERE nextval('tickets') > 2)
SELECT nextval('tickets')
ALTER SEQUENCE tickets RESTART
SELECT EXISTS (SELECT nextval('tickets') FROM chores)
SELECT nextval('tickets')
ALTER SEQUENCE tickets RESTART
SELECT count(*) FROM chores a WHERE id <= 3 AND EXISTS (SELECT FROM chores b WHERE b.k > a.id AND nextval('tickets') > 0)
SELECT nextval('tickets')
ALTER SEQUENCE tickets RESTART
WITH c AS (SELECT id, nextval('tickets') FROM chores) SELECT id FROM c WHERE id = 5
SELECT nextval('tickets')
ALTER SEQUENCE tickets RESTART
WITH c AS (SELECT id, nextval('tickets') FROM chores) SELECT id FROM c WHERE id > 3 LIMIT 1
SELECT nextval('tickets')
ALTER SEQUENCE tickets RESTART
WITH c AS (SELECT id FROM chores WHERE nextval('tickets') > 0) SELECT id FROM c WHERE id > 3 LIMIT 1
SELECT nextval('tickets')
ALTER SEQUENCE tickets RESTART
WITH c AS (SELECT id, nextval('tickets') AS t FROM chores) SELECT (SELECT t FROM c WHERE c.id = a.k) FROM chores a WHERE id <= 3
SELECT nextval('tickets')
ALTER SEQUENCE tickets RESTART
WITH c AS (SELECT nextval('tickets') AS t), d AS (SELECT t FROM c) SELECT v FROM chores a, LATERAL (SELECT t + a.id AS v FROM d) l WHERE id <= 3
SELECT nextval('tickets')
ALTER SEQUENCE tickets RESTART
WITH RECURSIVE c AS (SELECT nextval('tickets') AS t), r (n) AS (SELECT 1::bigint UNION ALL SELECT n + t FROM r, c WHERE n < 4) SELECT n FROM r
SELECT nextval('tickets')
ALTER SEQUENCE tickets RESTART
SELECT nextval('tickets') FROM generate_series(1, 5000) LIMIT 2
SELECT nextval('tickets')
ALTER SEQUENCE tickets RESTART
SELECT nextval('tickets') FROM chores LIMIT 2 OFFSET 1
SELECT nextval('tickets')
ALTER SEQUENCE tickets RESTART
SELECT id, nextval('tickets'), currval('tickets') FROM chores ORDER BY k LIMIT 3
SELECT nextval('tickets')
ALTER SEQUENCE tickets RESTART
SELECT currval('tickets') FROM (SELECT nextval('tickets') FROM generate_series(1, 3)) s
SELECT nextval('tickets')
SELECT set_config('app.x', x::text, true), current_setting('app.x') FROM generate_series(1, 3) x
SELECT current_setting('app.x') FROM (SELECT set_config('app.x', id::text, true) FROM chores WHERE k > 297) s
CREATE TABLE tried (n bigint)
BEGIN; INSERT INTO tried SELECT 0 WHERE NOT EXISTS (SELECT FROM chores WHERE pg_try_advisory_xact_lock(7707, id)); INSERT INTO tried SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND classid = 7707; COMMIT
SELECT n FROM tried
-- A subquery runs when it is first needed, and only once.
CREATE TABLE charges (n serial); CREATE TABLE carts (id int PRIMARY KEY, charge bigint); INSERT INTO carts VALUES (1), (2), (3)
CREATE FUNCTION charge() RETURNS bigint LANGUAGE sql AS 'INSERT INTO charges DEFAULT VALUES RETURNING n'
UPDATE carts SET charge = (SELECT charge()) WHERE id = 99
UPDATE carts SET charge = (SELECT (SELECT charge())) WHERE id = 99
UPDATE carts SET charge = (SELECT max(id) FROM carts WHERE id > (SELECT charge())) WHERE id = 99
UPDATE carts SET charge = 0 WHERE id = 99 RETURNING (SELECT charge())
INSERT INTO carts VALUES (4) ON CONFLICT (id) DO UPDATE SET charge = (SELECT charge())
INSERT INTO carts VALUES (4) ON CONFLICT (id) DO UPDATE SET charge = (SELECT charge()) WHERE carts.id < 0
INSERT INTO carts SELECT 1, (SELECT charge()) WHERE NOT EXISTS (SELECT FROM carts WHERE id = 1)
SELECT (SELECT charge()), EXISTS (SELECT FROM carts WHERE charge() > 0), ARRAY(SELECT charge()) FROM carts WHERE id < 0
SELECT CASE WHEN id < 0 THEN (SELECT charge()) END, coalesce(id, (SELECT charge())) FROM carts
SELECT count(*) FROM carts WHERE id > 0 OR id IN (SELECT charge())
SELECT count(*) FROM charges
UPDATE carts SET charge = (SELECT charge()) RETURNING id, charge
INSERT INTO carts VALUES (1), (2), (5) ON CONFLICT (id) DO UPDATE SET charge = carts.id + (SELECT charge()) RETURNING id, charge
UPDATE carts SET charge = 0 WHERE id < 3 RETURNING id, (SELECT charge())
SELECT id, CASE WHEN id > 1 THEN (SELECT charge()) END FROM carts
SELECT count(*) FROM charges
ALTER SEQUENCE tickets RESTART
SELECT CASE WHEN id < 0 THEN (SELECT setval('tickets', 50)) END FROM carts
SELECT id, (SELECT nextval('tickets')) FROM carts
SELECT nextval('tickets')
-- A condition runs its subquery for the first row that has passed the others, unless it names no column or is a search key.
CREATE TABLE bills (id int PRIMARY KEY, n bigint, k bigint); CREATE INDEX ON bills (k); INSERT INTO bills SELECT g, nullif(g, 3), g FROM generate_series(1, 6) g
TRUNCATE charges RESTART IDENTITY
UPDATE bills SET k = 0 WHERE id = 99 AND n = (SELECT charge())
DELETE FROM bills WHERE id = 99 AND n IN (SELECT charge())
SELECT id FROM bills WHERE id < 0 AND n NOT IN (SELECT charge())
SELECT id FROM bills WHERE id = 99 AND k <> (SELECT charge())
CREATE TABLE lines (bill int, pos int, k bigint, PRIMARY KEY (bill, pos)); CREATE UNIQUE INDEX ON lines (k); CREATE INDEX ON lines (pos, bill)
SELECT pos FROM lines WHERE k = 99 AND pos > (SELECT charge())
DELETE FROM lines WHERE k = 99 AND bill < (SELECT charge())
INSERT INTO bills SELECT 7 WHERE NOT EXISTS (SELECT FROM bills) AND (SELECT charge()) > 0
SELECT id FROM bills WHERE id = (SELECT charge()) AND EXISTS (SELECT FROM bills WHERE id = 99)
SELECT (SELECT id + (SELECT charge())) FROM bills WHERE id = 99
WITH c AS (SELECT charge()) UPDATE bills SET n = (SELECT * FROM c) WHERE id = 99
SELECT count(*) FROM charges
SELECT id FROM bills WHERE id = (SELECT charge())
SELECT id FROM bills WHERE n = (SELECT charge())
SELECT id FROM bills WHERE id = 99 AND (SELECT charge()) > 0
SELECT id FROM bills WHERE EXISTS (SELECT FROM bills) AND id IN (SELECT charge())
SELECT id FROM bills WHERE (SELECT charge()) < 0 AND (SELECT charge()) > 0
UPDATE bills SET k = 0 WHERE id > 1 AND n = (SELECT charge()) RETURNING id
SELECT count(*) FROM charges
SELECT id, n IN (SELECT id FROM bills WHERE id < 3 AND charge() > 0), id NOT IN (SELECT n FROM bills WHERE id < 5 AND charge() > 0) FROM bills
SELECT id, (n, id) IN (SELECT nullif(id, 1), nullif(id, 5) FROM bills WHERE id <> 4 AND charge() > 0), n IN (SELECT charge() WHERE false) FROM bills
DROP TABLE chores, tried; DROP SEQUENCE tickets

-- A subquery does not run for a scan that a limit keeps from starting.
CREATE TABLE fees (n serial); CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1), (2)
CREATE FUNCTION fee() RETURNS int LANGUAGE sql AS 'INSERT INTO fees DEFAULT VALUES RETURNING 2'
SELECT id FROM orders WHERE id = (SELECT fee()) LIMIT 0
SELECT count(*) FROM fees
SELECT id FROM orders WHERE id = 1 UNION ALL SELECT id FROM orders WHERE id = (SELECT fee()) LIMIT 1
SELECT count(*) FROM fees
SELECT id FROM orders WHERE id = 1 UNION ALL SELECT (SELECT fee()) UNION ALL SELECT 3 LIMIT 1
SELECT count(*) FROM fees
SELECT id FROM orders WHERE id = 9 UNION ALL SELECT id FROM orders WHERE id = (SELECT fee()) LIMIT 1
SELECT count(*) FROM fees

-- A subquery sees a setting that FROM has changed.
CREATE TABLE ef_tenants (tenant text)
INSERT INTO ef_tenants VALUES ('old'), ('new')
WITH s AS (SELECT set_config('ef.tenant', 'new', true)) SELECT (SELECT tenant FROM ef_tenants WHERE tenant = current_setting('ef.tenant', true)) FROM s
