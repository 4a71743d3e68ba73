CREATE TABLE ix (id int PRIMARY KEY, email varchar(40), n int, live boolean, gone timestamptz, price numeric)
INSERT INTO ix VALUES (1, 'Ann@x', 5, true, NULL, 1.50), (2, 'ann@X', 0, false, '2020-01-01 00:00+00', 1.5), (3, 'bob@x', 20, true, NULL, 2), (4, NULL, NULL, NULL, NULL, NULL)
CREATE UNIQUE INDEX ON ix (lower(email))
CREATE UNIQUE INDEX ON ix (lower(email)) WHERE gone IS NULL
CREATE INDEX ON ix ((100 / n))
CREATE INDEX ON ix ((100 / n) DESC, (n + id * 2), email) INCLUDE (price) WHERE n <> 0
CREATE INDEX ix_mixed ON ix (coalesce(email, 'none'::varchar), (n::text) text_pattern_ops) WHERE live AND (n IN (1, 5) OR NOT price > 1.5) AND gone IS NULL
CREATE INDEX ix_since ON ix (id) WHERE gone > '2019-06-01'
SELECT indexname, indexdef FROM pg_indexes WHERE tablename = 'ix' ORDER BY 1
SELECT pg_get_indexdef(indexrelid, 0, true), pg_get_indexdef(indexrelid, 1, true), indkey, indnatts, indnkeyatts FROM pg_index WHERE indrelid = 'ix'::regclass
SELECT pg_get_expr(indexprs, indrelid), pg_get_expr(indpred, indrelid), pg_get_expr(indpred, indrelid, true) FROM pg_index WHERE indrelid = 'ix'::regclass
SELECT attname, atttypid::regtype FROM pg_attribute WHERE attrelid = 'ix_expr_expr1_email_price_idx'::regclass ORDER BY attnum
INSERT INTO ix (id, email) VALUES (5, 'BOB@x')
INSERT INTO ix (id, email, n, gone) VALUES (5, 'BOB@x', 0, '2021-01-01 00:00+00')
UPDATE ix SET gone = NULL WHERE id = 5
UPDATE ix SET gone = CASE id WHEN 3 THEN timestamptz '2022-01-01 00:00+00' END WHERE id IN (3, 5)
SELECT id FROM ix WHERE lower(email) = 'bob@x' AND gone IS NULL
SELECT id FROM ix WHERE lower(email) = 'bob@x'
SELECT id FROM ix WHERE lower(email) LIKE 'a%' AND gone IS NULL
SELECT id FROM ix WHERE n > 0 ORDER BY 100 / n DESC
SELECT id FROM ix WHERE gone > '2019-06-01 00:00+00'
SELECT email, price FROM ix WHERE n <> 0
SELECT count(*) FROM ix WHERE live AND n = 5 AND gone IS NULL
INSERT INTO ix (id, email) VALUES (6, 'ANN@x') ON CONFLICT (lower(email)) DO NOTHING
INSERT INTO ix (id, email) VALUES (6, 'ANN@x') ON CONFLICT (email) WHERE gone IS NULL DO NOTHING
INSERT INTO ix (id, email) VALUES (6, 'ANN@x') ON CONFLICT (lower(email)) WHERE gone IS NULL DO UPDATE SET n = ix.n + 1 RETURNING id, n
INSERT INTO ix (id, email, gone) VALUES (6, 'ANN@x', 'infinity'), (7, 'ann@x', NULL), (8, 'cy@x', NULL), (9, 'CY@x', NULL) ON CONFLICT (lower(email) text_ops) WHERE gone IS NULL AND n > 0 DO NOTHING RETURNING id
INSERT INTO ix (id, email) VALUES (10, 'di@x'), (11, 'DI@x') ON CONFLICT (lower(email)) WHERE gone IS NULL DO UPDATE SET n = 1
INSERT INTO ix (id, email) VALUES (10, 'cy@X'), (11, 'Cy@x') ON CONFLICT (lower(email)) WHERE gone IS NULL DO UPDATE SET gone = 'infinity' RETURNING id
INSERT INTO ix (id, email) VALUES (12, 'ann@x') ON CONFLICT DO NOTHING RETURNING id
INSERT INTO ix (id) VALUES (12) ON CONFLICT (lower(email) text_pattern_ops) WHERE gone IS NULL DO NOTHING
INSERT INTO ix (id) VALUES (12) ON CONFLICT (lower(nothing)) DO NOTHING
CREATE INDEX ON ix ((n + random()))
CREATE INDEX ON ix (n) WHERE gone > now()
CREATE INDEX ON ix ((gone::date))
CREATE INDEX ON ix ((gone::text))
CREATE INDEX ON ix (sum(n))
CREATE INDEX ON ix (n) WHERE n
CREATE INDEX ON ix (n) WHERE n IN (SELECT 1)
CREATE INDEX ON ix (generate_series(1, n))
CREATE INDEX ON ix ((nothing + 1))
CREATE INDEX ON ix ((ROW(n)))
CREATE INDEX ON ix ((email::json))
CREATE INDEX ON ix (n) INCLUDE ((n + 1))
ALTER TABLE ix ADD UNIQUE USING INDEX ix_lower_idx
ALTER TABLE ix RENAME COLUMN email TO "Mail"
ALTER TABLE ix RENAME COLUMN n TO c2
INSERT INTO ix (id, "Mail") VALUES (13, 'ANN@X')
ALTER TABLE ix ALTER COLUMN c2 TYPE text
ALTER TABLE ix ALTER COLUMN c2 TYPE bigint, ALTER COLUMN "Mail" TYPE text
ALTER TABLE ix ALTER COLUMN "Mail" TYPE text USING 'same'
SELECT id FROM ix WHERE c2 <> 0 AND 100 / c2 = 5
SELECT indexdef FROM pg_indexes WHERE indexname = 'ix_expr_expr1_email_price_idx'
ALTER TABLE ix DROP COLUMN gone
SELECT indexname FROM pg_indexes WHERE tablename = 'ix' ORDER BY 1
CREATE TABLE ix_parent (a int, b int)
CREATE UNIQUE INDEX ix_some ON ix_parent (a) WHERE b > 0
CREATE TABLE ix_child (a int REFERENCES ix_parent (a))
ALTER TABLE ix_parent ADD UNIQUE USING INDEX ix_some
CREATE UNIQUE INDEX ix_class ON ix_parent (a oid_ops); ALTER TABLE ix_parent ADD UNIQUE USING INDEX ix_class
CREATE INDEX IF NOT EXISTS ON ix_parent (a)
INSERT INTO ix_parent VALUES (1, 1), (1, 0), (1, -1), (2, 5)
SELECT b FROM ix_parent WHERE a = 1
SELECT b FROM ix_parent WHERE a = 1 AND b >= 0
SELECT b FROM ix_parent WHERE a = 1 AND b >= 1
SELECT min(a), max(a) FROM ix_parent WHERE b > 0
ALTER TABLE ix_parent ADD PRIMARY KEY (b) INCLUDE (a)
INSERT INTO ix_parent VALUES (2, 6)
INSERT INTO ix_parent VALUES (2, -6)
CREATE TABLE ix_owner (id int PRIMARY KEY)
CREATE TABLE ix_owned (id int PRIMARY KEY, owner int REFERENCES ix_owner ON DELETE CASCADE ON UPDATE CASCADE, live boolean)
CREATE UNIQUE INDEX ON ix_owned (owner) WHERE live
INSERT INTO ix_owner VALUES (1), (2)
INSERT INTO ix_owned VALUES (1, 1, true), (2, 1, false), (3, 2, true), (4, 2, false)
UPDATE ix_owner SET id = 3 WHERE id = 2
DELETE FROM ix_owner WHERE id = 1
SELECT id, owner FROM ix_owned
SELECT id FROM ix_owned WHERE live AND owner = 3
CREATE TABLE ix_single (a int)
CREATE UNIQUE INDEX ON ix_single ((true))
INSERT INTO ix_single VALUES (1)
INSERT INTO ix_single VALUES (2)
CREATE TYPE ix_state AS ENUM ('new', 'done')
CREATE TABLE ix_jobs (id int PRIMARY KEY, state ix_state, k int)
CREATE UNIQUE INDEX ix_new ON ix_jobs (k) WHERE state = 'new'
CREATE INDEX ON ix_jobs ((state::text))
INSERT INTO ix_jobs VALUES (1, 'new', 1), (2, 'done', 1)
ALTER TYPE ix_state RENAME VALUE 'new' TO 'fresh'
ALTER TYPE ix_state ADD VALUE 'new' BEFORE 'fresh'
INSERT INTO ix_jobs VALUES (3, 'fresh', 1)
INSERT INTO ix_jobs VALUES (3, 'new', 1)
SELECT id FROM ix_jobs WHERE state = 'fresh' AND k = 1
SELECT pg_get_indexdef('ix_new'::regclass, 0, true)
CREATE TABLE ix_nulls (id int, a int UNIQUE NULLS NOT DISTINCT, b int, c int, PRIMARY KEY (id) INCLUDE (c), UNIQUE NULLS NOT DISTINCT (b, c) INCLUDE (a))
INSERT INTO ix_nulls VALUES (1, NULL, 1, NULL), (2, 2, NULL, NULL)
INSERT INTO ix_nulls VALUES (3, NULL, 3, 3)
INSERT INTO ix_nulls VALUES (3, 3, 1, NULL)
INSERT INTO ix_nulls VALUES (3, NULL, 3, 3) ON CONFLICT (a) DO UPDATE SET b = 7 RETURNING *
SELECT id FROM ix_nulls WHERE a IS NULL
SELECT id, a FROM ix_nulls WHERE b IS NULL AND c IS NULL
CREATE UNIQUE INDEX ON ix_nulls (c) NULLS NOT DISTINCT
CREATE UNIQUE INDEX ON ix_nulls (c) NULLS NOT DISTINCT WHERE id > 1
SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'ix_nulls'::regclass
SELECT pg_get_indexdef(indexrelid), indnullsnotdistinct FROM pg_index WHERE indrelid = 'ix_nulls'::regclass
CREATE TABLE ix_tags (id int PRIMARY KEY, name text, tags varchar(9)[], ns int[], ok boolean)
INSERT INTO ix_tags VALUES (1, 'a', '{x,y}', '{1,2,2}', true), (2, 'b', '{y}', '{}', true), (3, 'c', '{}', '{NULL}', false), (4, 'd', NULL, NULL, NULL), (5, 'e', '{z,NULL}', '{2,3}', true)
CREATE INDEX ON ix_tags USING hash (name)
CREATE INDEX ON ix_tags USING brin (id int4_minmax_ops, name) WHERE ok
CREATE INDEX ON ix_tags USING gin (tags array_ops, ns)
CREATE INDEX ON ix_tags USING gin (string_to_array(name, ',')) WHERE ok
CREATE UNIQUE INDEX ON ix_tags USING hash (name)
CREATE INDEX ON ix_tags USING hash (name, id)
CREATE INDEX ON ix_tags USING hash (name DESC)
CREATE INDEX ON ix_tags USING brin (name) INCLUDE (id)
CREATE INDEX ON ix_tags USING brin (ns)
CREATE INDEX ON ix_tags USING gin (name)
CREATE INDEX ON ix_tags USING gin (name gin_trgm_ops)
CREATE INDEX ON ix_tags USING gin (name array_ops)
CREATE INDEX ON ix_tags USING nothing (name)
ALTER TABLE ix_tags ALTER COLUMN ns TYPE text
SELECT amname, pg_get_indexdef(indexrelid) FROM pg_index JOIN pg_class c ON c.oid = indexrelid JOIN pg_am a ON a.oid = relam WHERE indrelid = 'ix_tags'::regclass
SELECT id FROM ix_tags WHERE name = 'b'
SELECT id FROM ix_tags WHERE tags @> '{y}'
SELECT id FROM ix_tags WHERE tags @> '{y,x}' AND ns && '{2,9}'
SELECT id FROM ix_tags WHERE tags @> '{}'
SELECT id FROM ix_tags WHERE tags @> '{NULL}'
SELECT id FROM ix_tags WHERE ns && '{}'
SELECT id FROM ix_tags WHERE ns && '{1,2,3}'
SELECT id FROM ix_tags WHERE ns <@ '{1,2}'
SELECT id FROM ix_tags WHERE '{2}' <@ ns
SELECT id FROM ix_tags WHERE ns = '{NULL}'
SELECT id FROM ix_tags WHERE ns = '{}'
SELECT id FROM ix_tags WHERE ok AND string_to_array(name, ',') && '{a,c}'
SELECT id FROM ix_tags WHERE ok AND string_to_array(name, ',') @> '{}'
SELECT t.id, (SELECT count(*) FROM ix_tags u WHERE u.ns && t.ns) FROM ix_tags t
UPDATE ix_tags SET ns = ns || 7 WHERE ns && '{1,2}' RETURNING id, ns
DELETE FROM ix_tags WHERE ns @> '{7,3}' RETURNING id
ALTER TABLE ix_tags ALTER COLUMN ns TYPE bigint[]
SELECT id FROM ix_tags WHERE ns @> '{7}'
CREATE TABLE ix_order (id int PRIMARY KEY, place int UNIQUE DEFERRABLE, code text, CONSTRAINT ix_code UNIQUE (code) INCLUDE (place) DEFERRABLE INITIALLY DEFERRED)
INSERT INTO ix_order VALUES (1, 1, 'a'), (2, 2, 'b'), (3, 3, 'c'), (4, NULL, NULL), (5, NULL, NULL)
INSERT INTO ix_order VALUES (6, 1, 'x')
INSERT INTO ix_order VALUES (6, 6, 'x'), (7, 7, 'x')
UPDATE ix_order SET place = 4 - place
UPDATE ix_order SET place = 1 WHERE id = 2; UPDATE ix_order SET place = 2 WHERE id = 3
BEGIN; SET CONSTRAINTS ix_order_place_key DEFERRED; UPDATE ix_order SET place = 1 WHERE id = 2; UPDATE ix_order SET place = 2 WHERE id = 3; COMMIT
BEGIN; INSERT INTO ix_order VALUES (6, 6, 'a'); UPDATE ix_order SET id = id + 10, place = place + 10 WHERE code = 'a'; DELETE FROM ix_order WHERE id = 11; COMMIT
INSERT INTO ix_order VALUES (7, 7, 'b'); UPDATE ix_order SET place = 8 WHERE id = 7
INSERT INTO ix_order VALUES (7, 7, 'b'); SET CONSTRAINTS ALL IMMEDIATE; DELETE FROM ix_order WHERE id = 7
INSERT INTO ix_order VALUES (7, 7, 'b'); ALTER TABLE ix_order ADD COLUMN more int
INSERT INTO ix_order VALUES (7, 7, 'b'); DELETE FROM ix_order WHERE id = 7
BEGIN; INSERT INTO ix_order VALUES (8, 8, 'h'); SAVEPOINT s; SET CONSTRAINTS ALL IMMEDIATE; ROLLBACK TO s; INSERT INTO ix_order VALUES (9, 9, 'h'); ROLLBACK TO s; COMMIT
INSERT INTO ix_order VALUES (9, 9, 'h')
SELECT * FROM ix_order ORDER BY id
SELECT code, place FROM ix_order WHERE code IN ('a', 'b', 'h')
INSERT INTO ix_order VALUES (9, 9, 'h') ON CONFLICT (code) DO NOTHING
INSERT INTO ix_order VALUES (9, 9, 'h') ON CONFLICT DO NOTHING
INSERT INTO ix_order VALUES (2, 9, 'c'), (3, 9, 'b') ON CONFLICT (id) DO UPDATE SET code = excluded.code RETURNING *
CREATE TABLE ix_follower (place int REFERENCES ix_order (place))
CREATE TABLE ix_late (id int PRIMARY KEY DEFERRABLE INITIALLY DEFERRED, n int)
INSERT INTO ix_late VALUES (1, 1), (2, 1)
INSERT INTO ix_late VALUES (NULL, 1)
INSERT INTO ix_late VALUES (1, 3)
INSERT INTO ix_late VALUES (1, 3); DELETE FROM ix_late WHERE id = 1 AND n = 1
SELECT * FROM ix_late ORDER BY id
CREATE TABLE ix_follower (id int REFERENCES ix_late)
ALTER TABLE ix_late ADD PRIMARY KEY (n)
ALTER TABLE ix_late ALTER COLUMN id DROP NOT NULL
ALTER TABLE ix_late ADD UNIQUE (n) DEFERRABLE
ALTER TABLE ix_late DROP CONSTRAINT ix_late_pkey
INSERT INTO ix_late VALUES (1, 4)
ALTER TABLE ix_late ADD PRIMARY KEY (id) DEFERRABLE
ALTER TABLE ix_late ADD PRIMARY KEY (n, id) DEFERRABLE
SELECT conname, contype, condeferrable, condeferred, pg_get_constraintdef(oid), indimmediate, indisprimary FROM pg_constraint JOIN pg_index ON indexrelid = conindid WHERE conrelid IN ('ix_late'::regclass, 'ix_order'::regclass)
SELECT constraint_name, constraint_type, is_deferrable, initially_deferred, nulls_distinct FROM information_schema.table_constraints WHERE table_name IN ('ix_order', 'ix_nulls') AND constraint_type <> 'CHECK'
CREATE TABLE ix_docs (id int PRIMARY KEY, doc jsonb, same jsonb GENERATED ALWAYS AS (doc) STORED)
INSERT INTO ix_docs VALUES (1, '{"a": 1, "b": {"c": ["x", 2.0]}}'), (2, '{"a": 1.0, "x": null}'), (3, '["a", {"b": 2}]'), (4, '{}'), (5, '"a"'), (6, NULL), (7, '{"a": "x", "b": {"c": "x"}}')
CREATE INDEX ON ix_docs USING gin (doc jsonb_ops)
CREATE INDEX ON ix_docs USING gin (same jsonb_path_ops)
CREATE INDEX ON ix_docs USING gin ((doc -> 'b'))
CREATE UNIQUE INDEX ON ix_docs ((doc ->> 'a'), (doc['b']['c'])) WHERE doc ? 'b'
CREATE INDEX ON ix_docs (doc jsonb_path_ops)
CREATE INDEX ON ix_docs USING gin (id jsonb_path_ops)
CREATE INDEX ON ix_docs USING brin (doc)
SELECT indexname, indexdef FROM pg_indexes WHERE tablename = 'ix_docs' AND indexdef LIKE '%gin%'
SELECT opcname, opcdefault FROM pg_index JOIN pg_opclass o ON o.oid = indclass[0] WHERE indrelid = 'ix_docs'::regclass
INSERT INTO ix_docs VALUES (8, '{"a": "x", "b": {"c": "x", "d": 1}}')
SELECT id FROM ix_docs WHERE doc @> '{"a": 1}'
SELECT id FROM ix_docs WHERE same @> '{"a": 1}'
SELECT id FROM ix_docs WHERE '{"b": {"c": [2]}}' <@ doc
SELECT id FROM ix_docs WHERE same @> '{"b": {"c": ["x"]}}'
SELECT id FROM ix_docs WHERE doc <@ '{"a": 1, "x": null}'
SELECT id FROM ix_docs WHERE doc @> '{}'
SELECT id FROM ix_docs WHERE same @> '{"b": {}}'
SELECT id FROM ix_docs WHERE doc @> '"a"'
SELECT id FROM ix_docs WHERE same @> '"a"'
SELECT id FROM ix_docs WHERE doc ? 'a'
SELECT id FROM ix_docs WHERE same ? 'x'
SELECT id FROM ix_docs WHERE doc ?| '{x,b}'
SELECT id FROM ix_docs WHERE doc ?& '{a,b}'
SELECT id FROM ix_docs WHERE doc ?& '{}'
SELECT id FROM ix_docs WHERE doc -> 'b' ? 'c'
SELECT id FROM ix_docs WHERE doc @@ '$.b.c[*] == "x"'
SELECT id FROM ix_docs WHERE same @@ '$.b.c == "x" && $.a == 1'
SELECT id FROM ix_docs WHERE same @? '$.b ? (@ == 2)'
SELECT id FROM ix_docs WHERE doc @? '$.x'
UPDATE ix_docs SET doc = doc - 'a' || '{"n": 1}' WHERE doc @> '{"a": 1}' RETURNING id
SELECT id FROM ix_docs WHERE same @> '{"n": 1}' AND NOT doc ? 'a'
SELECT id FROM ix_docs WHERE doc @> '{"a": 1}'
