CREATE TABLE wr_kinds (kind text PRIMARY KEY, price int, cap int)
INSERT INTO wr_kinds VALUES ('pen', 2, 10), ('ink', 5, 3), ('gift', 0, 1)
CREATE TABLE wr_stock (id int PRIMARY KEY, kind text, n int)

INSERT INTO wr_stock VALUES (1, 'pen', 4), (2, 'ink', 1), (3, 'odd', 2) RETURNING id, n * (SELECT price FROM wr_kinds k WHERE k.kind = wr_stock.kind), (SELECT count(*) FROM wr_kinds)
INSERT INTO wr_stock AS s VALUES (4, 'pen', 1), (5, 'pen', 1) RETURNING id, (SELECT count(*) FROM wr_stock o WHERE o.kind = s.kind)
UPDATE wr_stock s SET n = n + 1 FROM wr_kinds k WHERE k.kind = s.kind RETURNING s.id, s.n, (SELECT o.n + k.cap FROM wr_stock o WHERE o.id = s.id)
DELETE FROM wr_stock s WHERE id = 5 RETURNING EXISTS (SELECT FROM wr_stock o WHERE o.id = s.id), ARRAY(SELECT id FROM wr_stock o WHERE o.kind = s.kind ORDER BY 1), (kind, n) IN (SELECT kind, price FROM wr_kinds)
UPDATE wr_stock SET n = id - 1 RETURNING id, CASE WHEN n <> 0 THEN (SELECT 12 / n) END, (WITH w AS (SELECT n + 1 AS m) SELECT m FROM w)
UPDATE wr_stock s SET n = 0 RETURNING (SELECT price FROM wr_kinds WHERE cap >= s.n)
WITH low AS (UPDATE wr_kinds SET price = price + 1 RETURNING kind, price) UPDATE wr_stock s SET n = 2 RETURNING id, (SELECT price FROM low WHERE low.kind = s.kind)
WITH moved AS (UPDATE wr_stock s SET n = 3 RETURNING (SELECT cap FROM wr_kinds k WHERE k.kind = s.kind) AS cap) SELECT sum(cap) FROM moved
CREATE SEQUENCE wr_numbers
WITH once AS (SELECT nextval('wr_numbers') AS v) UPDATE wr_stock SET n = 1 RETURNING id, (SELECT v + n FROM once)

INSERT INTO wr_stock AS s VALUES (1, 'pen', 50), (2, 'ink', 1), (9, 'gift', 1) ON CONFLICT (id) DO UPDATE SET n = (SELECT least(cap, s.n + excluded.n) FROM wr_kinds k WHERE k.kind = s.kind) RETURNING *
INSERT INTO wr_stock AS s VALUES (1, 'ink', 0), (3, 'odd', 0) ON CONFLICT (id) DO UPDATE SET (kind, n) = (SELECT kind, cap FROM wr_kinds k WHERE k.kind = excluded.kind) WHERE EXISTS (SELECT FROM wr_kinds k WHERE k.kind = s.kind) RETURNING *
WITH extra AS (SELECT 7 AS m) INSERT INTO wr_stock AS s VALUES (2, 'ink', 0) ON CONFLICT (id) DO UPDATE SET n = (SELECT m + s.n FROM extra), kind = upper(excluded.kind) RETURNING *

CREATE VIEW wr_fitting AS SELECT *, (SELECT price FROM wr_kinds k WHERE k.kind = s.kind) AS price FROM wr_stock s WHERE EXISTS (SELECT FROM wr_kinds k WHERE k.kind = s.kind AND k.cap >= s.n) WITH CHECK OPTION
INSERT INTO wr_fitting VALUES (10, 'pen', 10) RETURNING *
INSERT INTO wr_fitting VALUES (11, 'pen', 1), (12, 'ink', 4)
UPDATE wr_fitting SET n = n + 1 WHERE id = 10
UPDATE wr_fitting SET n = n - 1 WHERE id = 10
INSERT INTO wr_fitting VALUES (10, 'pen', 1) ON CONFLICT (id) DO UPDATE SET kind = 'gift'
SELECT * FROM wr_stock

CREATE TABLE wr_parted (kind text, n int) PARTITION BY RANGE (n)
CREATE TABLE wr_few PARTITION OF wr_parted FOR VALUES FROM (0) TO (5)
CREATE TABLE wr_many PARTITION OF wr_parted DEFAULT
CREATE VIEW wr_capped AS SELECT * FROM wr_parted p WHERE n <= (SELECT cap FROM wr_kinds k WHERE k.kind = p.kind) WITH CHECK OPTION
INSERT INTO wr_capped AS c VALUES ('pen', 1), ('pen', 6) RETURNING n, (SELECT cap - c.n FROM wr_kinds k WHERE k.kind = c.kind)
UPDATE wr_capped c SET n = n + 4 RETURNING n, (SELECT cap - c.n FROM wr_kinds k WHERE k.kind = c.kind)
UPDATE wr_capped SET n = n + 1

INSERT INTO wr_stock AS s VALUES (20, 'pen', 1) RETURNING wr_stock.id
MERGE INTO wr_stock s USING wr_kinds k ON s.kind = k.kind WHEN NOT MATCHED THEN INSERT VALUES (s.id)
SELECT id, (id, n) < ALL (VALUES (3, 2), (4, 0)), (id, n) >= ANY (SELECT price, nullif(cap, 3) FROM wr_kinds WHERE price > 1) FROM wr_stock

CREATE TABLE wr_people (id int PRIMARY KEY, mail text, is_active bool DEFAULT true)
CREATE UNIQUE INDEX ON wr_people (lower(mail)) WHERE is_active
CREATE VIEW wr_users AS SELECT id AS number, mail AS address, mail AS login, lower(mail) AS folded, is_active AS is_on FROM wr_people
INSERT INTO wr_users VALUES (1, 'Ann')
INSERT INTO wr_users VALUES (2, 'ANN') ON CONFLICT (lower(address)) WHERE is_on DO NOTHING RETURNING *
INSERT INTO wr_users VALUES (3, 'aNN') ON CONFLICT (folded) WHERE is_on DO UPDATE SET login = excluded.address RETURNING *
INSERT INTO wr_users VALUES (4, 'ann') ON CONFLICT (folded) DO NOTHING
INSERT INTO wr_users VALUES (4, 'ann') ON CONFLICT (id) DO NOTHING
INSERT INTO wr_users VALUES (5, 'bo', 'b')
