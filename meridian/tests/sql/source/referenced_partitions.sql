CREATE TABLE shelf (id int PRIMARY KEY, label text) PARTITION BY RANGE (id)
CREATE TABLE shelf_a PARTITION OF shelf FOR VALUES FROM (0) TO (10)
CREATE TABLE shelf_b PARTITION OF shelf FOR VALUES FROM (10) TO (30) PARTITION BY RANGE (id)
CREATE TABLE shelf_b1 PARTITION OF shelf_b FOR VALUES FROM (10) TO (20)
CREATE TABLE book (title text, shelf bigint REFERENCES shelf)
CREATE TABLE shelf_b2 (label text, id int NOT NULL)
INSERT INTO shelf_b2 VALUES ('late', 25)
ALTER TABLE shelf_b ATTACH PARTITION shelf_b2 FOR VALUES FROM (20) TO (30)
INSERT INTO shelf VALUES (1, 'one'), (2, 'two'), (15, 'fifteen')
INSERT INTO book VALUES ('a', 1), ('b', 15), ('c', 25), ('none', NULL)
INSERT INTO book VALUES ('no row', 3)
INSERT INTO book VALUES ('no partition', 99)
INSERT INTO book VALUES ('no integer', 9999999999)
INSERT INTO book SELECT 'many', n FROM generate_series(1, 40) n
DELETE FROM shelf WHERE id = 1
DELETE FROM shelf_b2
UPDATE shelf SET id = 3 WHERE id = 1
UPDATE shelf SET id = 16 WHERE id = 1
UPDATE shelf_b SET id = 26 WHERE id = 15
UPDATE shelf SET label = 'new' WHERE id = 1
UPDATE shelf SET id = 12 WHERE id = 2
SELECT c.conname, c.confrelid::regclass, p.conname, c.conindid::regclass, c.confkey, c.conislocal, c.coninhcount, pg_get_constraintdef(c.oid) FROM pg_constraint c LEFT JOIN pg_constraint p ON p.oid = c.conparentid WHERE c.conrelid = 'book'::regclass ORDER BY 1
SELECT constraint_name, unique_constraint_name FROM information_schema.referential_constraints ORDER BY 1
SELECT relname, relhastriggers FROM pg_class WHERE relname LIKE 'shelf%' AND relkind IN ('r', 'p') ORDER BY 1
ALTER TABLE book DROP CONSTRAINT book_shelf_fkey1
ALTER TABLE shelf DROP CONSTRAINT shelf_pkey
DROP TABLE shelf_a
DROP TABLE shelf_b
DROP TABLE shelf
TRUNCATE shelf_a
ALTER TABLE shelf DETACH PARTITION shelf_a
ALTER TABLE shelf DETACH PARTITION shelf_b
ALTER TABLE shelf_b DETACH PARTITION shelf_b2
DELETE FROM book WHERE shelf = 25
ALTER TABLE shelf_b DETACH PARTITION shelf_b2
INSERT INTO book VALUES ('gone', 25)
SELECT conname, confrelid::regclass FROM pg_constraint WHERE conrelid = 'book'::regclass ORDER BY 1
DROP TABLE shelf_b2
ALTER TABLE book ALTER CONSTRAINT book_shelf_fkey DEFERRABLE INITIALLY DEFERRED
BEGIN; INSERT INTO book VALUES ('early', 5); INSERT INTO shelf VALUES (5); COMMIT
BEGIN; UPDATE shelf SET id = 17 WHERE id = 5; INSERT INTO shelf VALUES (5); COMMIT
BEGIN; UPDATE shelf SET id = 18 WHERE id = 5; COMMIT
BEGIN; DELETE FROM shelf_a; COMMIT
TRUNCATE shelf_a CASCADE
SELECT count(*) FROM book
DROP TABLE shelf_a CASCADE
SELECT count(*) FROM pg_constraint WHERE conrelid = 'book'::regclass
SELECT relname, relkind FROM pg_class WHERE relname LIKE 'shelf%' AND relkind IN ('r', 'p') ORDER BY 1
INSERT INTO book VALUES ('stray', 7), ('placed', 15)
ALTER TABLE book ADD CONSTRAINT stands FOREIGN KEY (shelf) REFERENCES shelf
ALTER TABLE book ADD CONSTRAINT stands FOREIGN KEY (shelf) REFERENCES shelf NOT VALID
CREATE TABLE shelf_rest PARTITION OF shelf DEFAULT
ALTER TABLE book VALIDATE CONSTRAINT stands
ALTER TABLE shelf DETACH PARTITION shelf_rest
ALTER TABLE shelf DETACH PARTITION shelf_b
INSERT INTO shelf_rest VALUES (7)
ALTER TABLE shelf ATTACH PARTITION shelf_rest DEFAULT
ALTER TABLE book VALIDATE CONSTRAINT stands
DELETE FROM shelf_rest
DROP TABLE book, shelf
CREATE TABLE rack (id int PRIMARY KEY) PARTITION BY LIST (id)
CREATE TABLE rack_odd PARTITION OF rack FOR VALUES IN (1, 3, 5, 7)
CREATE TABLE rack_even PARTITION OF rack FOR VALUES IN (0, 2, 4, 6)
CREATE TABLE bin (rack int PRIMARY KEY REFERENCES rack ON UPDATE CASCADE ON DELETE CASCADE, size int, twice int GENERATED ALWAYS AS (rack * 2) STORED) PARTITION BY RANGE (rack)
CREATE TABLE bin_low PARTITION OF bin FOR VALUES FROM (0) TO (3)
CREATE TABLE bin_high (twice int GENERATED ALWAYS AS (rack * 2) STORED, size int CHECK (size < 100), rack int NOT NULL)
ALTER TABLE bin ATTACH PARTITION bin_high FOR VALUES FROM (3) TO (7)
CREATE TABLE screw (name text, bin int DEFAULT 0 REFERENCES bin ON UPDATE CASCADE ON DELETE SET DEFAULT) PARTITION BY LIST (bin)
CREATE TABLE screw_two PARTITION OF screw FOR VALUES IN (2)
CREATE TABLE screw_rest (bin int, name text)
ALTER TABLE screw ATTACH PARTITION screw_rest DEFAULT
INSERT INTO rack VALUES (0), (3), (2)
INSERT INTO bin VALUES (0, 100), (2, 20), (3, 30)
INSERT INTO screw VALUES ('x', 2), ('y', 3)
UPDATE rack SET id = id + 3 WHERE id > 0
SELECT tableoid::regclass, * FROM bin ORDER BY rack
SELECT tableoid::regclass, * FROM screw ORDER BY name
UPDATE rack SET id = 7 WHERE id = 6
UPDATE rack SET id = 4 WHERE id = 0
UPDATE rack SET id = 2 WHERE id = 6
DELETE FROM rack WHERE id = 2
SELECT tableoid::regclass, * FROM screw ORDER BY name
DELETE FROM rack WHERE id = 0
DELETE FROM rack_odd
SELECT tableoid::regclass, * FROM screw ORDER BY name
CREATE TABLE tag (rack int REFERENCES rack_even ON UPDATE CASCADE ON DELETE SET NULL)
INSERT INTO rack VALUES (4)
INSERT INTO tag VALUES (4)
UPDATE rack SET id = 1 WHERE id = 4
SELECT * FROM tag
CREATE TABLE fixed (rack int REFERENCES rack ON UPDATE RESTRICT ON DELETE RESTRICT)
INSERT INTO fixed VALUES (1)
UPDATE rack SET id = 2 WHERE id = 1
DELETE FROM rack WHERE id = 1
MERGE INTO rack USING (VALUES (1)) v (id) ON rack.id = v.id WHEN MATCHED THEN DELETE
DROP TABLE fixed, tag, screw, bin, rack
CREATE TABLE node (id int PRIMARY KEY, above int REFERENCES node ON UPDATE CASCADE ON DELETE CASCADE) PARTITION BY HASH (id)
CREATE TABLE node_0 PARTITION OF node FOR VALUES WITH (MODULUS 2, REMAINDER 0)
CREATE TABLE node_1 PARTITION OF node FOR VALUES WITH (MODULUS 2, REMAINDER 1)
INSERT INTO node SELECT n, nullif(n - 1, 0) FROM generate_series(1, 8) n
INSERT INTO node VALUES (9, 20)
UPDATE node SET id = id + 100
SELECT tableoid::regclass, * FROM node ORDER BY id
ALTER TABLE node DETACH PARTITION node_0
DELETE FROM node WHERE id = 104
SELECT id FROM node ORDER BY id
DROP TABLE node
CREATE TABLE zone (land text, id int, UNIQUE (id, land)) PARTITION BY LIST (land)
CREATE TABLE zone_north PARTITION OF zone FOR VALUES IN ('no', 'se') PARTITION BY LIST (land)
CREATE TABLE zone_no PARTITION OF zone_north FOR VALUES IN ('no')
CREATE TABLE zone_se PARTITION OF zone_north FOR VALUES IN ('se')
CREATE TABLE stop (land varchar(2), id int, FOREIGN KEY (land, id) REFERENCES zone (land, id) MATCH FULL)
INSERT INTO zone VALUES ('no', 1), ('se', 2)
INSERT INTO stop VALUES ('no', 1)
INSERT INTO stop VALUES ('se', 1)
INSERT INTO stop VALUES ('se', NULL)
ALTER TABLE zone ALTER COLUMN id TYPE bigint USING id + 1
ALTER TABLE zone ALTER COLUMN id TYPE bigint
ALTER TABLE zone RENAME COLUMN id TO number
DELETE FROM zone_no
ALTER TABLE zone DROP COLUMN number
CREATE TABLE ferry (land text, number int, FOREIGN KEY (land, number) REFERENCES zone_north (land, number) ON UPDATE CASCADE)
INSERT INTO ferry VALUES ('se', 2)
UPDATE zone SET land = 'no' WHERE number = 2
UPDATE zone_north SET land = 'no' WHERE number = 2
SELECT * FROM ferry
CREATE UNIQUE INDEX ON ONLY zone (land)
CREATE TABLE flag (land text REFERENCES zone (land))
CREATE TABLE post (id int PRIMARY KEY)
CREATE TABLE mail (id int REFERENCES post) PARTITION BY LIST (id)
ALTER TABLE mail ATTACH PARTITION post DEFAULT
CREATE TABLE staff (id int, boss int) PARTITION BY RANGE (id)
CREATE TABLE staff_old PARTITION OF staff FOR VALUES FROM (0) TO (10)
CREATE TABLE staff_new PARTITION OF staff FOR VALUES FROM (10) TO (20)
INSERT INTO staff VALUES (1, 11), (11, 1), (12, NULL)
ALTER TABLE staff ADD UNIQUE (id), ADD CONSTRAINT led FOREIGN KEY (boss) REFERENCES staff (id) ON UPDATE CASCADE ON DELETE SET NULL DEFERRABLE
CREATE TABLE temps (id int, boss int) PARTITION BY LIST (id)
CREATE TABLE temps_a PARTITION OF temps FOR VALUES IN (21)
CREATE TABLE temps_b PARTITION OF temps FOR VALUES IN (22)
INSERT INTO temps VALUES (21, 22), (22, 23)
ALTER TABLE staff ATTACH PARTITION temps FOR VALUES FROM (20) TO (30)
UPDATE temps SET boss = 1 WHERE id = 22
ALTER TABLE staff ATTACH PARTITION temps FOR VALUES FROM (20) TO (30)
INSERT INTO staff VALUES (1, NULL) ON CONFLICT (id) DO UPDATE SET id = 2
WITH gone AS (DELETE FROM staff WHERE id = 22 RETURNING id) UPDATE staff SET id = 3 WHERE id = 11
SELECT tableoid::regclass, * FROM staff ORDER BY id
BEGIN; SET CONSTRAINTS led DEFERRED; INSERT INTO staff VALUES (4, 14); INSERT INTO staff VALUES (14, 4); COMMIT
ALTER TABLE staff RENAME CONSTRAINT staff_boss_fkey TO led_old
SELECT conname, confrelid::regclass FROM pg_constraint WHERE conrelid = 'staff'::regclass AND contype = 'f' ORDER BY 1
ALTER TABLE staff DROP CONSTRAINT led
SELECT count(*) FROM pg_constraint WHERE contype = 'f' AND conrelid IN (SELECT relid FROM pg_partition_tree('staff'))
DROP TABLE staff_old
