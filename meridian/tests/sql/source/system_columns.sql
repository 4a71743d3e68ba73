CREATE TABLE stock (item text PRIMARY KEY, amount int, CONSTRAINT z_small CHECK (amount < 100), CONSTRAINT a_even CHECK (amount % 2 = 0))
INSERT INTO stock VALUES ('nail', 2) RETURNING xmax, xmax = 0
INSERT INTO stock VALUES ('nail', 4), ('bolt', 6) ON CONFLICT (item) DO UPDATE SET amount = stock.amount + excluded.amount RETURNING *, (xmax = 0) AS is_new
INSERT INTO stock AS s VALUES ('nail', 4), ('nut', 6) ON CONFLICT (item) DO UPDATE SET amount = 0 RETURNING item, CASE WHEN s.xmax::text::bigint > 0 THEN 'updated' ELSE 'inserted' END
INSERT INTO stock VALUES ('nail', 4), ('pin', 6) ON CONFLICT DO NOTHING RETURNING item, xmax <> 0
WITH written AS (INSERT INTO stock VALUES ('pin', 2), ('rod', 2), ('cog', 2) ON CONFLICT (item) DO UPDATE SET amount = 8 RETURNING xmax = 0 AS is_new) SELECT is_new, count(*) FROM written GROUP BY 1 ORDER BY 1
INSERT INTO stock VALUES ('pin', 2), ('cam', 2) ON CONFLICT (item) DO UPDATE SET amount = 2 RETURNING item, xmax = 0, (SELECT count(*) FROM generate_series(1, amount))
INSERT INTO stock VALUES ('pin', 2) ON CONFLICT (item) DO UPDATE SET amount = 2 RETURNING xmax::text::int > 0
INSERT INTO stock VALUES ('pin', 2) ON CONFLICT (item) DO UPDATE SET amount = excluded.xmax::text::int
SELECT stock.item FROM stock AS s
CREATE INDEX ON stock (ctid)
CREATE INDEX ON stock (amount) WHERE xmin::text = '1'
CREATE TABLE wrong (i int CHECK (xmin::text <> '1'))
CREATE TABLE wrong (i int, j text GENERATED ALWAYS AS (ctid::text) STORED)
CREATE TABLE named (is_allowed bool, CHECK (is_allowed OR tableoid::regclass::text <> 'named'))
INSERT INTO named VALUES (true)
INSERT INTO named VALUES (false)
COPY stock TO STDOUT (FORMAT csv, FORMAT text)
COPY stock TO STDOUT WHERE amount > 0
COPY stock (item) FROM STDIN (FORMAT csv, FORCE_NULL (amount))
COPY stock (item) FROM STDIN (FORMAT csv, FORCE_NULL (missing))
CREATE TABLE members (id int PRIMARY KEY, mail text, is_active bool, visits int DEFAULT 0)
CREATE UNIQUE INDEX ON members (lower(mail)) WHERE is_active
CREATE VIEW people AS SELECT visits, mail AS address, id AS number, is_active AS is_here, lower(mail) AS folded FROM members
INSERT INTO people (number, address, is_here) VALUES (1, 'A@x', true)
INSERT INTO people AS p (number, address, is_here) VALUES (2, 'a@X', true) ON CONFLICT (lower(address)) WHERE p.is_here DO UPDATE SET visits = p.visits + 1 RETURNING *
INSERT INTO people (number, address, is_here) VALUES (3, 'a@x', true) ON CONFLICT (folded) WHERE is_here DO NOTHING
INSERT INTO people (number, address, is_here) VALUES (3, 'a@x', true) ON CONFLICT (lower(address)) DO NOTHING
INSERT INTO people (number) VALUES (1) ON CONFLICT (id) DO NOTHING
INSERT INTO people (number) VALUES (1) ON CONFLICT (number) DO UPDATE SET visits = 9 RETURNING visits
-- An outer join pads tableoid too.
CREATE TABLE lone (id int PRIMARY KEY); CREATE TABLE partner (id int); INSERT INTO lone VALUES (1), (2); INSERT INTO partner VALUES (1)
CREATE VIEW paired AS SELECT l.id, p.tableoid::regclass::text AS home FROM lone l LEFT JOIN partner p USING (id)
SELECT * FROM paired
SELECT pg_get_viewdef('paired') LIKE '%p.tableoid%'
SELECT p.tableoid::regclass, count(*) FROM lone l LEFT JOIN partner p USING (id) GROUP BY p.tableoid
-- The whole row of a CHECK has neither the hidden key nor dropped columns.
CREATE TABLE keyless (gone int, a int, b int); ALTER TABLE keyless DROP gone; INSERT INTO keyless VALUES (1, 2)
CREATE FUNCTION ascends(keyless) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT $1.a < $1.b'
ALTER TABLE keyless ADD CHECK (NOT ascends(keyless))
ALTER TABLE keyless ADD CHECK (ascends(keyless))
INSERT INTO keyless VALUES (3, 4)
INSERT INTO keyless VALUES (4, 3)
SELECT conname FROM pg_constraint WHERE conrelid = 'keyless'::regclass AND contype = 'c'
-- Each FORCE option needs CSV, and has one direction.
CREATE TABLE forced (a text)
COPY forced TO STDOUT (FORCE_QUOTE *)
COPY forced FROM STDIN (FORMAT csv, FORCE_QUOTE (a))
COPY forced FROM STDIN (FORCE_NOT_NULL (a))
COPY forced TO STDOUT (FORMAT csv, FORCE_NOT_NULL (a))
COPY forced FROM STDIN (FORCE_NULL (a))
COPY forced TO STDOUT (FORMAT csv, FORCE_NULL (a))
