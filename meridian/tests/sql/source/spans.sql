CREATE TABLE sp (id int PRIMARY KEY, tenant int, email varchar(40) UNIQUE, small smallint, weight real, born date, seen timestamp, placed timestamptz, tags text[], note text)
INSERT INTO sp SELECT g, g % 100, 'u' || g || '@x', nullif(g % 1500, 7), g / 10.0, date '2018-01-01' + g, timestamp '2024-03-09' + g * interval '15 min', timestamptz '2024-11-02 00:00Z' + g * interval '15 min', ARRAY['t' || g % 1000, 'all', 'h' || g % 2, 'q' || g % 20], NULL FROM generate_series(1, 3000) g
INSERT INTO sp (id, weight, born, seen, placed) VALUES (2147483647, 'NaN', 'infinity', 'infinity', 'infinity'), (-2147483648, '-Infinity', '-infinity', '-infinity', '-infinity')
CREATE INDEX ON sp (tenant, id DESC)
CREATE INDEX ON sp (small DESC)
CREATE INDEX ON sp (weight)
CREATE INDEX ON sp (born)
CREATE INDEX ON sp (seen)
CREATE INDEX ON sp (placed)
CREATE INDEX ON sp (upper(email)) WHERE tenant < 50
CREATE INDEX ON sp USING gin (tags)
CREATE TABLE sp_few (id int, big bigint, name text, wide float8, at timestamptz, tag text)
INSERT INTO sp_few VALUES (5, 5, 'u5@x', 0.5, '2024-03-10 07:30Z', 't5'), (9, 5000000000, 'u10@x', 0.1, '2024-11-03 05:30Z', NULL), (0, -2147483648, NULL, 'NaN', 'infinity', 't0')
ANALYZE sp, sp_few
-- One index.
SELECT id FROM sp WHERE id = 5 OR id = 9 OR id BETWEEN 8 AND 11 ORDER BY id DESC
SELECT id FROM sp WHERE NOT (id > 2 AND id < 2999) ORDER BY id
SELECT id FROM sp WHERE id > 5 AND id > 2995 AND id <= 4000 AND id IN (1, 2996, 2998)
SELECT tenant, id FROM sp WHERE (tenant, id) IN ((5, 105), (9, 9), (5, 105), (9, 10), (NULL, 1))
SELECT tenant, id FROM sp WHERE (tenant, id) > (7, 2807) ORDER BY tenant, id LIMIT 3
SELECT tenant, id FROM sp WHERE (tenant, id) <= (7, 107) ORDER BY tenant DESC, id LIMIT 4
SELECT tenant, id FROM sp WHERE tenant IN (9, 3) AND (id < 200 OR id > 2900) ORDER BY tenant, id DESC
SELECT id FROM sp WHERE small IS NULL OR small < 1 OR small > 1498
SELECT id FROM sp WHERE email ~ '^u299' AND email !~ '5'
SELECT id FROM sp WHERE email SIMILAR TO 'u12(1|2)@%' OR email LIKE 'u7@x'
SELECT id FROM sp WHERE email ~ '^zz('
SELECT count(*) FROM sp WHERE tenant = ANY (ARRAY(SELECT generate_series(1, 400))) AND id = ANY (ARRAY(SELECT generate_series(1, 1200, 3)))
SELECT count(*) FROM sp WHERE id = ANY (ARRAY(SELECT generate_series(2990::bigint, 103000)))
SELECT id FROM sp WHERE id = 5 AND 1 = 0
-- Several indexes.
SELECT id FROM sp WHERE id = 5 OR email = 'u5@x' OR email = 'u9@x' OR small = 9
SELECT id FROM sp WHERE (id = 5 AND note = 'no') OR small = 5 OR tags @> '{t5}' OR tags && '{t6,t5}'
SELECT count(*) FROM sp WHERE id = 5 OR tags @> '{}'
SELECT id FROM sp WHERE tags @> '{all,t999,h1}'
SELECT count(*), sum(id) FROM sp WHERE tags @> '{all,q3}' AND tags && '{h1,t4}'
SELECT count(*) FROM sp WHERE tags @> '{q3,h0}'
SELECT id FROM sp WHERE tenant < 50 AND (upper(email) = 'U5@X' OR id IN (5, 6, 60))
SELECT count(*) FROM (SELECT FROM sp WHERE id < 4 OR small < 4 LIMIT 6) s
SELECT id FROM sp WHERE id = 5 OR small = 5 OR email = 'u6@x' ORDER BY id FOR UPDATE
SELECT id FROM sp WHERE id = 5 OR small = 5 OR email = 'u6@x' FOR UPDATE SKIP LOCKED
UPDATE sp SET small = small + 1, note = coalesce(note, '') || 'x' WHERE id = 20 OR small IN (20, 21) RETURNING id, small, note
DELETE FROM sp WHERE id = 30 OR email IN ('u30@x', 'u31@x') RETURNING id
-- Values beyond the key's type, and between its keys.
SELECT id FROM sp WHERE id = (SELECT 5000000000)
SELECT id FROM sp WHERE id > (SELECT 2147483646::bigint) OR id < (SELECT -2147483647::bigint)
SELECT count(*) FROM sp WHERE small < (SELECT 100000) AND small > (SELECT -100000)
SELECT id FROM sp WHERE id = ANY ('{5,5000000000,NULL}'::bigint[]) OR email = ANY ('{u6@x}'::text[])
SELECT id FROM sp WHERE weight = 0.1::float8 OR weight = 0.5::float8 OR weight > 1e300::float8
SELECT id FROM sp WHERE weight < 0.3::float8 ORDER BY weight
SELECT id FROM sp WHERE born > timestamp '2018-01-03 00:01' AND born <= timestamp '2018-01-05 23:59'
SELECT id FROM sp WHERE seen > date '300000-01-01'
-- Days on which clocks change.
SET LOCAL TimeZone = 'America/New_York'; SELECT id FROM sp WHERE seen BETWEEN timestamptz '2024-03-10 06:30Z' AND timestamptz '2024-03-10 08:15Z'
SET LOCAL TimeZone = 'America/New_York'; SELECT id FROM sp WHERE placed >= timestamp '2024-11-03 00:45' AND placed < timestamp '2024-11-03 01:15'
SET LOCAL TimeZone = 'America/Sao_Paulo'; SELECT id FROM sp WHERE born = timestamptz '2018-11-04 03:00Z'
-- Joins.
SELECT f.id, s.id FROM sp_few f LEFT JOIN sp s ON s.id = f.big
SELECT f.id, s.id FROM sp_few f JOIN sp s ON s.weight = f.wide
SELECT f.id, s.id FROM sp_few f JOIN sp s ON s.seen = f.at
SELECT f.id, s.id FROM sp_few f JOIN sp s ON s.id = f.id OR s.email = f.name
SELECT f.id, s.id FROM sp_few f LEFT JOIN sp s ON s.id BETWEEN f.big AND f.big + 2
SELECT f.id, s.id FROM sp_few f JOIN sp s ON s.tags @> ARRAY[f.tag]
SELECT f.id, s.id FROM sp_few f JOIN sp s ON s.id = ANY (ARRAY[f.id, f.big])
SELECT f.id, s.id FROM sp_few f JOIN sp s ON s.email LIKE left(f.name, 3) || '0%'
SELECT f.id, s.id FROM sp_few f JOIN sp s ON s.tenant = f.id AND s.id < f.id * 30
SELECT f.id, s.id FROM sp_few f LEFT JOIN sp s ON f.name > 'u' AND s.id BETWEEN f.id AND f.id + 1
SELECT id FROM sp_few f WHERE NOT EXISTS (SELECT FROM sp s WHERE s.id = f.id OR s.email = f.name)
UPDATE sp s SET note = 'f' || f.id FROM sp_few f WHERE s.id = f.id OR s.email = f.name RETURNING s.id, s.note
MERGE INTO sp s USING sp_few f ON s.id = f.big OR s.email = f.name WHEN MATCHED THEN UPDATE SET note = 'm' || f.id
DELETE FROM sp s USING sp_few f WHERE s.tags @> ARRAY[f.tag] AND f.id = 0 RETURNING s.id
SELECT id, note FROM sp WHERE note IS NOT NULL
-- Partitions.
CREATE TABLE sp_parts (id int, at timestamp, name text, PRIMARY KEY (at, id)) PARTITION BY RANGE (at)
CREATE TABLE sp_early PARTITION OF sp_parts FOR VALUES FROM (MINVALUE) TO ('2024-03-10 03:00')
CREATE TABLE sp_late PARTITION OF sp_parts FOR VALUES FROM ('2024-03-10 03:00') TO ('2024-03-20')
CREATE TABLE sp_rest PARTITION OF sp_parts DEFAULT
CREATE INDEX ON sp_parts (id)
CREATE INDEX ON sp_parts (name)
INSERT INTO sp_parts SELECT id, seen, email FROM sp
ANALYZE sp_parts
SELECT id FROM sp_parts WHERE (at, id) > ('2024-03-10 02:45', 0) ORDER BY at, id LIMIT 3
SELECT id FROM sp_parts WHERE NOT (at >= '2024-03-09 00:30') OR at = ANY ('{2024-03-20}'::date[])
SELECT id FROM sp_parts WHERE id = 5::bigint OR name IN ('u5@x', 'u2500@x')
SELECT f.id, p.id FROM sp_few f JOIN sp_parts p ON p.at BETWEEN f.at AND f.at + interval '20 min'
SELECT f.id, p.id FROM sp_few f LEFT JOIN sp_parts p ON p.id = f.big OR p.name = f.name
DROP TABLE sp, sp_few, sp_parts
CREATE TABLE sp_guarded (id int PRIMARY KEY, a int, b int)
CREATE INDEX ON sp_guarded (a)
CREATE INDEX ON sp_guarded (b)
INSERT INTO sp_guarded SELECT g, g % 100, g % 77 FROM generate_series(1, 300) g
SELECT k, (SELECT count(*) FROM sp_guarded WHERE k <> 0 AND id = 10 / k) FROM generate_series(0, 2) k
SELECT k, (SELECT count(*) FROM sp_guarded WHERE k <> 0 AND (a = 10 / k OR b = 10 / k)) FROM generate_series(0, 2) k
SELECT k, (SELECT id FROM sp_guarded WHERE k <> 0 AND (a, id) > (10 / k, 1) ORDER BY a, id LIMIT 1) FROM generate_series(0, 2) k ORDER BY k
DROP TABLE sp_guarded
