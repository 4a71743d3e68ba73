-- Wide rows go through every operator in batches that are cut by bytes, and spill where they must.
SET meridian.query_memory = '4MB'
CREATE TABLE wide (id int PRIMARY KEY, k int, pad text)
INSERT INTO wide SELECT g, g % 50, repeat(md5(g::text), 32) FROM generate_series(1, 6000) g
CREATE INDEX wide_k ON wide (k)
SELECT md5(string_agg(left(pad, 4), '')) FROM (SELECT pad FROM wide ORDER BY pad OFFSET 0) q
SELECT count(x), md5(string_agg(left(x, 4), '')) FROM (SELECT repeat(md5(g::text), 1000) x FROM generate_series(1, 300) g ORDER BY x OFFSET 0) q
SELECT count(x), md5(string_agg(left(x, 4), '')) FROM (SELECT repeat(md5(g::text), 1000) x FROM generate_series(1, 300) g ORDER BY x LIMIT 200) q
SELECT md5(string_agg(g::text, ',')) FROM (SELECT g FROM generate_series(1, 300) g ORDER BY repeat(md5(g::text), 1000) OFFSET 0) q
-- The wide rows come after many narrow ones.
SELECT count(x), sum(length(x)) FROM (SELECT repeat(md5(g::text), CASE WHEN g > 9000 THEN 1000 ELSE 0 END) x FROM generate_series(1, 9300) g ORDER BY x OFFSET 0) q
SELECT count(*), sum(length(x)) FROM (SELECT DISTINCT repeat(md5((g % 200)::text), 1000) x FROM generate_series(1, 400) g) q
SELECT count(*), sum(n) FROM (SELECT repeat(md5((g % 200)::text), 1000) x, count(*) n FROM generate_series(1, 400) g GROUP BY 1) q
SELECT count(*), sum(length(a.x || b.x)) FROM (SELECT g, repeat(md5(g::text), 1000) x FROM generate_series(1, 300) g OFFSET 0) a JOIN (SELECT g, repeat(md5(g::text), 1000) x FROM generate_series(101, 400) g OFFSET 0) b USING (g)
SELECT count(a.x), count(b.x), sum(length(a.x)) FROM (SELECT g, repeat(md5(g::text), 1000) x FROM generate_series(1, 300) g OFFSET 0) a FULL JOIN (SELECT g, repeat(md5(g::text), 1000) x FROM generate_series(101, 400) g OFFSET 0) b USING (g)
SELECT count(*), sum(length(a.x) + b) FROM (SELECT g, repeat(md5(g::text), 1000) x FROM generate_series(1, 10) g OFFSET 0) a LEFT JOIN generate_series(1, 100) b ON (a.g + b) % 3 = 0
SELECT sum(length(x)) FROM (SELECT (SELECT repeat(md5(g::text), 1000) FROM generate_series(g, g) OFFSET 0) x FROM generate_series(1, 300) g OFFSET 0) q
RESET meridian.query_memory
-- A cell gives up a program whose page grows large, and the router computes it piece by piece.
SELECT count(*), sum(length(x)) FROM (SELECT repeat(pad, 60) x FROM wide WHERE id <= 700 OFFSET 0) q WHERE x <> ''
SELECT id FROM wide WHERE id <= 400 ORDER BY repeat(pad, 60) LIMIT 3
-- The compiled executor keeps rows for its next batch, across a limit.
CREATE TABLE copies (id int PRIMARY KEY, length int)
INSERT INTO copies SELECT id, length(x) FROM (SELECT id, repeat(pad, 100) x FROM wide ORDER BY id LIMIT 150 OFFSET 20) q
SELECT count(*), min(id), max(id), sum(length) FROM copies
CREATE TABLE longer (id int PRIMARY KEY, k int, pad text)
CREATE INDEX longer_k ON longer (k)
INSERT INTO longer SELECT id, k, repeat(pad, 50) FROM wide WHERE id > 20 LIMIT 200
SELECT count(*), min(id), max(id), sum(length(pad)) FROM longer
-- A range refuses to answer for all these keys at once, and is asked for fewer.
CREATE TABLE blobs (id int PRIMARY KEY, k int, pad text)
CREATE INDEX blobs_k ON blobs (k)
INSERT INTO blobs SELECT g, g % 2, repeat(md5(g::text), 32000) FROM generate_series(1, 20) g
SELECT id, md5(pad) FROM blobs WHERE id IN (1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21)
SET enable_seqscan = off
SELECT id, md5(pad) FROM blobs WHERE k IN (0, 1) FOR UPDATE
RESET enable_seqscan
-- Long texts are searched in steps that can be interrupted, with the same answers.
SELECT repeat('ab', 200000) || 'c' ~ '(a|b){1,200}c', repeat('ab', 200000) ~ '(a|b){1,200}c', repeat('é ', 200000) || 'x' ~ '\m[x-z]{1,200}'
SELECT regexp_count(repeat(repeat('-', 4000) || 'abbb', 100), 'ab{1,200}'), length(regexp_replace(repeat(repeat('-', 4000) || 'abbb', 100), '(a)b{1,200}', '\1\\\&\q', 'g'))
SELECT translate('abcdé', repeat('x', 100) || 'éba', repeat('y', 100) || 'EB'), btrim('xxabcé', repeat('x', 100) || 'é'), split_part('a,,b', ',', -3), position('\x0203'::bytea IN '\x02020203')
SELECT (repeat('0', 200000) || '12')::numeric
SELECT repeat('9', 20000000)::numeric
