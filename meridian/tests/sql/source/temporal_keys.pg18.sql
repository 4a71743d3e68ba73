-- WITHOUT OVERLAPS.
CREATE TABLE bad (id int, r int4range, PRIMARY KEY (id, r WITHOUT OVERLAPS))
CREATE EXTENSION btree_gist
CREATE TABLE bad (r int4range, PRIMARY KEY (r WITHOUT OVERLAPS))
CREATE TABLE bad (id int, r text, PRIMARY KEY (id, r WITHOUT OVERLAPS))
CREATE TABLE bad (id int, r int4range, UNIQUE (r WITHOUT OVERLAPS, id))
CREATE TABLE prices (id int, r int4range, price int, PRIMARY KEY (id, r WITHOUT OVERLAPS))
INSERT INTO prices VALUES (1, '[0,10)', 1), (1, '[10,20)', 2), (1, '[30,)', 3), (2, '[5,15)', 4)
INSERT INTO prices VALUES (1, '[19,21)', 0)
INSERT INTO prices VALUES (1, 'empty', 0)
INSERT INTO prices VALUES (1, NULL, 0)
UPDATE prices SET r = 'empty' WHERE id = 2
INSERT INTO prices VALUES (1, '[5,6)', 0) ON CONFLICT DO NOTHING RETURNING id
INSERT INTO prices VALUES (1, '[5,6)', 0) ON CONFLICT (id, r) DO NOTHING
INSERT INTO prices VALUES (1, '[5,6)', 0) ON CONFLICT ON CONSTRAINT prices_pkey DO UPDATE SET price = 0
SELECT id, r, price FROM prices GROUP BY id, r
CREATE TABLE late (id text, m int4multirange); INSERT INTO late VALUES ('a', '{[1,3),[7,9)}'), ('a', '{[3,7)}'), (NULL, '{[1,9)}'), (NULL, '{[1,9)}'), ('a', '{[8,9)}'), ('b', '{}')
DELETE FROM late WHERE id = 'a' AND m = '{[8,9)}'; ALTER TABLE late ADD UNIQUE (id, m WITHOUT OVERLAPS)
DELETE FROM late WHERE id = 'b'
ALTER TABLE late ADD UNIQUE (id, m WITHOUT OVERLAPS)
DELETE FROM late WHERE m = '{[8,9)}'; ALTER TABLE late ADD UNIQUE (id, m WITHOUT OVERLAPS)
ALTER TABLE late ADD PRIMARY KEY (id, m WITHOUT OVERLAPS)
CREATE TABLE copied (LIKE prices INCLUDING ALL)
-- PERIOD.
CREATE TABLE bad (id int, r int4range, FOREIGN KEY (id, r) REFERENCES prices)
CREATE TABLE bad (id int, r int4range, FOREIGN KEY (id, r) REFERENCES prices (id, r))
CREATE TABLE bad (id int, r int4range, FOREIGN KEY (id, PERIOD r) REFERENCES prices (id, r))
CREATE TABLE bad (id int, r int8range, FOREIGN KEY (id, PERIOD r) REFERENCES prices)
CREATE TABLE bad (id int, r int4range, FOREIGN KEY (id, PERIOD r) REFERENCES prices ON DELETE CASCADE)
CREATE TABLE offers (id int, period int4range, FOREIGN KEY (id, PERIOD period) REFERENCES prices (id, PERIOD r) DEFERRABLE)
INSERT INTO offers VALUES (1, '[5,15)'), (1, '[40,)'), (2, '[5,15)'), (NULL, '[0,99)'), (9, NULL)
INSERT INTO offers VALUES (1, '[15,35)')
INSERT INTO offers VALUES (1, 'empty')
INSERT INTO offers VALUES (3, '[5,6)')
UPDATE offers SET period = '[4,15)' WHERE id = 2
DELETE FROM prices WHERE price = 2
UPDATE prices SET r = '[10,14)' WHERE price = 2
UPDATE prices SET r = '[10,15)' WHERE price = 2
UPDATE prices SET id = 3 WHERE id = 2
UPDATE prices SET price = price + 10
WITH cut AS (UPDATE prices SET r = '[0,7)' WHERE price = 11 RETURNING id) INSERT INTO prices SELECT id, '[7,10)', 5 FROM cut
BEGIN; SET CONSTRAINTS ALL DEFERRED; DELETE FROM prices WHERE id = 2; INSERT INTO prices VALUES (2, '[0,9)', 6), (2, '[9,99)', 7); COMMIT
BEGIN; SET CONSTRAINTS ALL DEFERRED; DELETE FROM prices WHERE price = 7; COMMIT
BEGIN; SET CONSTRAINTS ALL DEFERRED; INSERT INTO offers VALUES (7, '[1,2)'); DELETE FROM offers WHERE id = 7; COMMIT
SELECT * FROM prices
ALTER TABLE prices DROP CONSTRAINT prices_pkey
CREATE TABLE uses (id text, m int4multirange); INSERT INTO uses VALUES ('a', '{[1,2),[6,8)}'), ('a', '{[8,10)}')
ALTER TABLE uses ADD FOREIGN KEY (id, PERIOD m) REFERENCES late (id, PERIOD m)
ALTER TABLE uses ADD FOREIGN KEY (id, PERIOD m) REFERENCES late (id, PERIOD m) MATCH FULL NOT VALID
INSERT INTO uses VALUES ('a', NULL)
DELETE FROM uses WHERE m = '{[8,10)}'; ALTER TABLE uses VALIDATE CONSTRAINT uses_id_m_fkey
DELETE FROM late WHERE m = '{[3,7)}'
CREATE TABLE staff (id int, r int4range, boss int, PRIMARY KEY (id, r WITHOUT OVERLAPS), FOREIGN KEY (boss, PERIOD r) REFERENCES staff)
INSERT INTO staff VALUES (2, '[1,5)', 1), (1, '[0,3)', NULL), (1, '[3,9)', NULL)
DELETE FROM staff WHERE id = 1
DELETE FROM staff
-- Partitions.
CREATE TABLE bad (id int, r int4range, PRIMARY KEY (id, r WITHOUT OVERLAPS)) PARTITION BY LIST (r)
CREATE TABLE tiers (id int, r int4range, PRIMARY KEY (id, r WITHOUT OVERLAPS)) PARTITION BY LIST (id); CREATE TABLE tiers1 PARTITION OF tiers FOR VALUES IN (1); CREATE TABLE tiers2 (r int4range NOT NULL, id int NOT NULL); ALTER TABLE tiers ATTACH PARTITION tiers2 FOR VALUES IN (2)
CREATE TABLE plans (id int, r int4range, FOREIGN KEY (id, PERIOD r) REFERENCES tiers) PARTITION BY HASH (id); CREATE TABLE plans0 PARTITION OF plans FOR VALUES WITH (MODULUS 1, REMAINDER 0)
INSERT INTO tiers VALUES (1, '[0,5)'), (2, '[0,5)'), (2, '[5,9)'); INSERT INTO plans VALUES (1, '[1,2)'), (2, '[4,6)')
INSERT INTO tiers VALUES (2, '[8,10)')
INSERT INTO plans VALUES (1, '[4,6)')
DELETE FROM tiers WHERE r = '[5,9)'
ALTER TABLE tiers DETACH PARTITION tiers2
-- Catalogs.
SELECT conname, contype, conperiod, conexclop, conpfeqop, pg_get_constraintdef(oid) FROM pg_constraint WHERE conperiod AND conparentid = 0
SELECT indisunique, indisprimary, indisexclusion, pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid IN ('prices'::regclass, 'late'::regclass, 'tiers2'::regclass)
SELECT constraint_name, constraint_type FROM information_schema.table_constraints WHERE table_name IN ('prices', 'late') AND constraint_type <> 'CHECK'
ALTER TABLE prices REPLICA IDENTITY USING INDEX prices_pkey
-- Other constraints of partitioned tables.
CREATE TABLE bad (k int, r int4range, EXCLUDE USING gist (r WITH &&)) PARTITION BY LIST (k)
CREATE TABLE e (k int, r int4range, EXCLUDE USING gist (k WITH =, r WITH &&)) PARTITION BY LIST (k); CREATE TABLE e1 PARTITION OF e FOR VALUES IN (1, 2); INSERT INTO e VALUES (1, '[1,5)'), (2, '[1,5)')
INSERT INTO e VALUES (1, '[4,6)')
INSERT INTO e VALUES (1, '[4,6)') ON CONFLICT DO NOTHING RETURNING k
CREATE TABLE own (id int PRIMARY KEY); INSERT INTO own VALUES (1); ALTER TABLE e ADD FOREIGN KEY (k) REFERENCES own ON DELETE RESTRICT NOT VALID; CREATE TABLE e3 PARTITION OF e FOR VALUES IN (3)
SELECT conrelid::regclass, conname, convalidated FROM pg_constraint WHERE conrelid IN ('e'::regclass, 'e1'::regclass)
INSERT INTO e VALUES (3, '[1,2)')
ALTER TABLE e VALIDATE CONSTRAINT e_k_fkey
INSERT INTO own VALUES (2); ALTER TABLE e VALIDATE CONSTRAINT e_k_fkey
SELECT conrelid::regclass, convalidated FROM pg_constraint WHERE conname = 'e_k_fkey'
DELETE FROM own
CREATE TABLE narrow (k int, r int4range, PRIMARY KEY (k, r WITHOUT OVERLAPS)); CREATE TABLE narrower (k smallint, r int4range, FOREIGN KEY (k, PERIOD r) REFERENCES narrow)
CREATE TABLE wider (k bigint, r int4range, FOREIGN KEY (k, PERIOD r) REFERENCES narrow)
