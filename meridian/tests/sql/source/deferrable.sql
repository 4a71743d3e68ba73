CREATE TABLE df_many (id int PRIMARY KEY, u int UNIQUE DEFERRABLE)
INSERT INTO df_many VALUES (0, 1)
INSERT INTO df_many SELECT i, i FROM generate_series(1, 400) i
SELECT * FROM df_many WHERE u + 0 = 1
CREATE TABLE df_large (u int PRIMARY KEY DEFERRABLE, v int)
INSERT INTO df_large SELECT i, i FROM generate_series(1, 12000) i
SELECT count(*), count(DISTINCT u), sum(u) FROM df_large WHERE u > 0
INSERT INTO df_large SELECT i, i FROM generate_series(12000, 12400) i
SELECT u FROM df_large WHERE u > 11997 ORDER BY u DESC
CREATE TABLE df_kinds (id int PRIMARY KEY, a int UNIQUE DEFERRABLE, b text, c int, UNIQUE NULLS NOT DISTINCT (b) DEFERRABLE, EXCLUDE (c WITH =) DEFERRABLE)
INSERT INTO df_kinds VALUES (1, 1, 'a', 1), (2, 2, NULL, 2), (3, NULL, 'ab', NULL), (4, NULL, '', NULL)
INSERT INTO df_kinds VALUES (5, 5, NULL, 5)
INSERT INTO df_kinds SELECT i, i, 'b' || i, i - 10 FROM generate_series(12, 400) i
UPDATE df_kinds SET a = 3 - a, c = 3 - c
SELECT id FROM df_kinds WHERE a IS NULL
SELECT id FROM df_kinds WHERE b IS NULL
SELECT id FROM df_kinds WHERE b LIKE 'a%'
SELECT k.id, l.v FROM df_kinds k JOIN df_large l ON l.u = k.a
SELECT sum(id), min(a), max(a) FROM df_kinds WHERE a <= 2
ALTER TABLE df_kinds ALTER id TYPE bigint
REINDEX TABLE df_kinds
UPDATE df_kinds SET a = 3 - a RETURNING id, a
CREATE TABLE df_adopted (id int PRIMARY KEY, u int)
INSERT INTO df_adopted SELECT i, i FROM generate_series(1, 3000) i
CREATE UNIQUE INDEX df_by_u ON df_adopted (u)
ALTER TABLE df_adopted ADD CONSTRAINT df_adopted_u UNIQUE USING INDEX df_by_u DEFERRABLE
UPDATE df_adopted SET u = 3001 - u WHERE id IN (1, 3000)
INSERT INTO df_adopted VALUES (0, 7)
SELECT id FROM df_adopted WHERE u IN (1, 7)
CREATE TABLE df_parted (k int, u int, UNIQUE (k, u) DEFERRABLE) PARTITION BY LIST (k)
CREATE TABLE df_parted_1 PARTITION OF df_parted FOR VALUES IN (1)
INSERT INTO df_parted VALUES (1, 1), (1, 2)
UPDATE df_parted SET u = 3 - u
INSERT INTO df_parted SELECT 1, i FROM generate_series(2, 400) i
SELECT count(*) FROM df_parted WHERE k = 1 AND u > 0
-- Of two deferred violations, the earlier one is reported.
CREATE TABLE df_owner (id int PRIMARY KEY); INSERT INTO df_owner VALUES (1); CREATE TABLE df_both (u int UNIQUE DEFERRABLE INITIALLY DEFERRED, o int REFERENCES df_owner DEFERRABLE INITIALLY DEFERRED)
INSERT INTO df_both VALUES (1, 1); INSERT INTO df_both VALUES (2, 9); INSERT INTO df_both VALUES (1, 1)
INSERT INTO df_both VALUES (1, 1); INSERT INTO df_both VALUES (1, 1); INSERT INTO df_both VALUES (2, 9)
