-- A query raises no error for a row that a condition, a FILTER or a correlation leaves out.
CREATE TABLE shares (id int PRIMARY KEY, k int, amount int, doc jsonb)
INSERT INTO shares VALUES (1, 1, 0, '{"k": "s", "v": "x"}'), (2, 2, 5, '{"k": "n", "v": "5"}'), (3, 2, 2, '{"v": "y"}'), (4, 3, NULL, NULL)
SELECT id FROM shares WHERE 10 / amount > 1 AND amount <> 0
SELECT id FROM shares WHERE (doc ->> 'v')::int > 1 AND doc ->> 'k' = 'n'
SELECT id FROM shares WHERE id < 4 AND (doc ->> 'v')::int > 1 AND doc ->> 'k' = 'n'
SELECT count(*) FROM (SELECT * FROM shares OFFSET 0) s WHERE (doc ->> 'v')::int > 1 AND doc ->> 'k' = 'n'
SELECT count(*) FROM shares a JOIN shares b ON a.id / b.amount > 0 AND a.amount < b.amount AND a.k <> b.k
SELECT id FROM shares WHERE 10 / amount > 1 AND id > 0
CREATE VIEW known_shares WITH (security_barrier) AS SELECT * FROM shares WHERE lower(doc ->> 'k') = 'n'
SELECT id FROM known_shares WHERE 10 / amount > 1
SELECT sum((SELECT 10 / amount)) FILTER (WHERE amount <> 0) FROM shares
SELECT sum((SELECT b.id FROM shares b WHERE b.k = a.k)) FILTER (WHERE k <> 2) FROM shares a
SELECT id, sum((SELECT 10 / amount)) FILTER (WHERE amount <> 0) OVER (ORDER BY id) FROM shares ORDER BY id
SELECT sum((SELECT 10 / amount)) FILTER (WHERE amount = 0) FROM shares
CREATE TABLE askers (id int PRIMARY KEY, k int); INSERT INTO askers SELECT n, 2 + n % 3 FROM generate_series(1, 600) n
CREATE VIEW tenths AS SELECT k, 10 / amount AS tenth FROM shares
SELECT sum((SELECT sum(10 / amount) FROM shares s WHERE s.k = a.k)) FROM askers a
SELECT sum((SELECT count(*) FROM shares s WHERE s.k = a.k AND 10 / amount > 2)) FROM askers a
SELECT sum((SELECT max(tenth) FROM tenths s WHERE s.k = a.k)) FROM askers a
SELECT count(*) FROM askers a WHERE id > (SELECT sum(10 / amount) FILTER (WHERE id > 0) + count(*) FROM shares s WHERE s.k = a.k)
SELECT sum(CASE WHEN k > 2 THEN (SELECT sum(10 / amount) FROM shares s WHERE s.k = a.k - 1) END) FROM askers a
SELECT sum((SELECT sum((SELECT t.id FROM shares t WHERE t.k = s.k)) FROM shares s WHERE s.k = a.k + 1)) FROM askers a
SELECT sum((SELECT sum(10 / amount) FROM shares s WHERE s.k = a.k - 1)) FROM askers a
ALTER TABLE shares ADD word text; UPDATE shares SET word = CASE k WHEN 2 THEN 'two' ELSE 'other' END
SELECT sum(EXISTS (SELECT FROM shares s WHERE s.k = a.k AND s.word LIKE 't' || '%')::int) FROM askers a
SELECT sum(EXISTS (SELECT FROM shares s WHERE s.k = a.k AND s.amount::numeric(5, 1) > 1)::int) FROM askers a
SELECT sum((SELECT count(*) FROM shares s, shares t WHERE s.k = a.k AND s.id + 1 = t.id)) FROM askers a
UPDATE askers a SET k = (SELECT sum(10 / amount) FROM shares s WHERE s.k = a.k)
SELECT k, count(*) FROM askers GROUP BY k
-- The error of an uncorrelated subquery is raised when its value is used.
SELECT CASE WHEN id < 0 THEN (SELECT id FROM shares) ELSE 0 END FROM shares
SELECT CASE WHEN id < 2 THEN (SELECT id FROM shares) ELSE 0 END FROM shares
SELECT coalesce(id, (SELECT 1 / amount FROM shares WHERE id = 1)) FROM shares WHERE id = 2
SELECT coalesce(amount, (SELECT 1 / amount FROM shares WHERE id = 1)) FROM shares WHERE id = 4
SELECT count(*) FROM shares WHERE id > 0 OR k = (SELECT k FROM shares)
SELECT count(*) FROM shares WHERE id > 1 OR k = (SELECT k FROM shares)
SELECT sum(k + (SELECT k FROM shares)) FROM shares WHERE k < 0
SELECT sum(k + (SELECT k FROM shares)) FROM shares
SELECT id FROM shares WHERE id = (SELECT k FROM shares)
SELECT (SELECT (SELECT k FROM shares))
SELECT a.id, (SELECT k FROM shares) FROM shares a JOIN shares b ON a.k = b.id + 9 ORDER BY 1
UPDATE shares SET k = (SELECT k FROM shares) WHERE id = 99
UPDATE shares SET k = (SELECT k FROM shares) WHERE id = 1
UPDATE shares SET k = k WHERE id = 99 RETURNING (SELECT k FROM shares)
UPDATE shares SET k = k WHERE id = 1 RETURNING (SELECT k FROM shares)
-- Rows that cannot be locked are refused.
SELECT id FROM (SELECT id FROM shares UNION ALL SELECT id FROM askers) u FOR UPDATE
SELECT s.id FROM shares s, (SELECT max(k) FROM askers) m FOR UPDATE
SELECT s.id FROM shares s, (SELECT max(k) FROM askers) m FOR UPDATE OF s
DROP VIEW known_shares, tenths; DROP TABLE shares, askers
