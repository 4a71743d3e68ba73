CREATE TABLE stays (id int PRIMARY KEY, room int, during int4range, EXCLUDE USING gist (room WITH =, during WITH &&))
CREATE EXTENSION btree_gist
CREATE TABLE stays (id int PRIMARY KEY, room int, during int4range, note text, EXCLUDE USING gist (during WITH &&, room WITH =) INCLUDE (note))
INSERT INTO stays VALUES (1, 1, '[10,20)'), (2, 1, '[20,30)'), (3, 2, '[10,30)'), (4, 1, 'empty'), (5, 1, 'empty'), (6, NULL, '(,)'), (7, NULL, '(,)'), (8, 1, NULL)
INSERT INTO stays VALUES (9, 1, '[15,16)')
INSERT INTO stays VALUES (9, 1, '[5,11)')
INSERT INTO stays VALUES (9, 1, '[10,20)')
INSERT INTO stays VALUES (0, 1, '[10,20)')
INSERT INTO stays VALUES (9, 1, '[29,)')
INSERT INTO stays VALUES (9, 1, '(,)')
INSERT INTO stays VALUES (1, 1, '[10,20)')
INSERT INTO stays VALUES (9, 3, '[1,100)'), (10, 3, '[200,300)'), (11, 3, '[50,60)')
INSERT INTO stays VALUES (9, 1, '(,10)'), (10, 1, '[30,)')
UPDATE stays SET during = '[10,21)' WHERE id = 1
UPDATE stays SET room = 1 WHERE id = 3
UPDATE stays SET during = '[12,20)', id = 100 WHERE id = 1
UPDATE stays SET note = 'kept'
INSERT INTO stays VALUES (20, 1, '[15,16)'), (21, 1, '[10,12)'), (22, 1, '[11,12)'), (23, 4, '[1,2)'), (23, 5, '[1,2)') ON CONFLICT DO NOTHING RETURNING id
INSERT INTO stays VALUES (2, 1, '[20,30)') ON CONFLICT ON CONSTRAINT stays_during_room_note_excl DO NOTHING RETURNING id
INSERT INTO stays VALUES (30, 1, '[15,16)') ON CONFLICT (id) DO NOTHING
INSERT INTO stays VALUES (30, 1, '[15,16)') ON CONFLICT ON CONSTRAINT stays_during_room_note_excl DO UPDATE SET note = ''
INSERT INTO stays VALUES (2, 1, '[0,1)') ON CONFLICT (id) DO UPDATE SET during = '[19,30)'
INSERT INTO stays SELECT 1000 + n, 9, int4range(n, n + 1) FROM generate_series(1, 200) n
INSERT INTO stays VALUES (30, 9, '[150,150]')
SELECT id, room, during FROM stays WHERE room = 1 ORDER BY during, id
SELECT id FROM stays WHERE during = '[20,30)' AND room = 1
SELECT pg_get_constraintdef(oid), conexclop, conkey FROM pg_constraint WHERE conrelid = 'stays'::regclass AND contype = 'x'
SELECT indisunique, indisexclusion, pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = 'stays'::regclass
SELECT opcname FROM pg_index, pg_opclass o WHERE indrelid = 'stays'::regclass AND o.oid = ANY (indclass)
SELECT classid::regclass, count(*) FROM pg_depend d JOIN pg_extension e ON e.oid = d.refobjid WHERE extname = 'btree_gist' AND deptype = 'e' AND classid IN (2616, 2753) GROUP BY 1
ALTER TABLE stays ADD EXCLUDE USING gist (during WITH &&)
ALTER TABLE stays ADD EXCLUDE USING gist (room WITH <)
ALTER TABLE stays ADD EXCLUDE USING gist (room WITH &&)
ALTER TABLE stays ADD EXCLUDE USING gist (during WITH <>)
ALTER TABLE stays ADD EXCLUDE USING gist (during WITH +)
ALTER TABLE stays ADD EXCLUDE (during WITH &&)
ALTER TABLE stays ADD EXCLUDE USING spgist (during WITH &&, note WITH =)
ALTER TABLE stays ADD CONSTRAINT few EXCLUDE USING spgist (during WITH OPERATOR(pg_catalog.&&)) WHERE (room = 9)
ALTER TABLE stays ALTER room TYPE bigint USING room / 100
ALTER TABLE stays ALTER during TYPE text
ALTER TABLE stays ALTER during TYPE int8range USING during::text::int8range
INSERT INTO stays VALUES (30, 1, '[15,16)')
CREATE TABLE copies (LIKE stays INCLUDING ALL)
INSERT INTO copies VALUES (1, 1, '[1,5)'), (2, 1, '[4,5)')
DROP EXTENSION btree_gist
CREATE TABLE cages (cage int, animal text, EXCLUDE USING gist (cage WITH =, animal WITH <>))
INSERT INTO cages VALUES (1, 'lion'), (1, 'lion'), (2, 'zebra'), (1, NULL)
INSERT INTO cages VALUES (1, 'zebra')
INSERT INTO cages VALUES (2, 'lion')
CREATE TABLE shifts (who text, starts timestamp, ends timestamp, CONSTRAINT rest EXCLUDE USING gist (tsrange(starts, ends) WITH -|-, lower(who) WITH =))
INSERT INTO shifts VALUES ('Ann', '2020-01-01 08:00', '2020-01-01 16:00'), ('ann', '2020-01-01 09:00', '2020-01-01 10:00'), ('Bob', '2020-01-01 16:00', NULL)
INSERT INTO shifts VALUES ('ANN', '2020-01-01 16:00', '2020-01-01 17:00')
INSERT INTO shifts VALUES ('ANN', NULL, '2020-01-01 09:00')
ALTER TABLE shifts ADD PRIMARY KEY (starts)
INSERT INTO shifts VALUES ('bob', '2020-01-01 15:00', '2020-01-01 16:00')
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'rest'
CREATE TABLE plots (x numrange, y numrange, EXCLUDE USING gist (x WITH &&, y WITH &&))
INSERT INTO plots VALUES ('[0,100)', '[0,1)'), ('[1,2)', '[5,6)'), ('[3,4)', '[5,6)')
INSERT INTO plots VALUES ('[50,51)', '[0.5,9)')
CREATE TABLE leases (free int4multirange, net cidr, EXCLUDE USING gist (free WITH &&), EXCLUDE USING gist (net inet_ops WITH &&))
INSERT INTO leases VALUES ('{[1,3),[10,12)}', '10.0.0.0/8'), ('{[3,10)}', '192.168.0.0/24')
INSERT INTO leases VALUES ('{[11,20)}', NULL)
INSERT INTO leases VALUES (NULL, '10.1.0.0/16')
INSERT INTO leases VALUES (NULL, '192.0.0.0/8')
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'leases'::regclass
CREATE TABLE slots (id int PRIMARY KEY, at int4range, CONSTRAINT apart EXCLUDE USING gist (at WITH &&) DEFERRABLE INITIALLY DEFERRED)
INSERT INTO slots VALUES (1, '[0,100)'), (2, '[100,200)')
BEGIN; UPDATE slots SET at = '[100,200)' WHERE id = 1; UPDATE slots SET at = '[0,100)' WHERE id = 2; COMMIT
BEGIN; INSERT INTO slots VALUES (3, '[10,20)'), (4, '[30,40)'); DELETE FROM slots WHERE id = 3; COMMIT
BEGIN; SAVEPOINT s; INSERT INTO slots VALUES (3, '[10,20)'); ROLLBACK TO s; COMMIT
INSERT INTO slots VALUES (3, '[10,20)')
INSERT INTO slots VALUES (3, '[10,20)') ON CONFLICT DO NOTHING
SELECT * FROM slots
CREATE TABLE rooms (id int PRIMARY KEY)
CREATE TABLE visits (room int DEFAULT 0 REFERENCES rooms ON DELETE SET DEFAULT, at int4range, EXCLUDE USING gist (room WITH =, at WITH &&))
INSERT INTO rooms VALUES (0), (1), (2)
INSERT INTO visits VALUES (0, '[1,5)'), (1, '[4,9)'), (2, '[5,9)')
DELETE FROM rooms WHERE id = 1
DELETE FROM rooms WHERE id = 2
CREATE INDEX near ON visits USING gist (at, room gist_int4_ops)
CREATE INDEX quad ON visits USING spgist (at)
CREATE UNIQUE INDEX ON visits USING gist (at)
CREATE INDEX ON visits USING spgist (room)
SELECT pg_get_indexdef(c.oid), amname FROM pg_class c JOIN pg_am a ON a.oid = relam WHERE relname IN ('near', 'quad')
SELECT room FROM visits WHERE at && '[4,6)'
