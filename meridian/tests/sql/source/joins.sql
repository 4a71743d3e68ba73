CREATE TABLE jn_a (id int PRIMARY KEY, k int, v text);
CREATE TABLE jn_b (id int PRIMARY KEY, k int, w text);
INSERT INTO jn_a VALUES (1,10,'a'),(2,20,'b'),(3,NULL,'c'),(4,20,'d'),(5,50,'e');
INSERT INTO jn_b VALUES (1,10,'x'),(2,20,'y'),(3,20,'z'),(4,NULL,'n'),(5,60,'q');
SELECT a.id, b.id FROM jn_a a JOIN jn_b b ON a.k = b.k ORDER BY 1, 2;
SELECT a.id, b.id FROM jn_a a LEFT JOIN jn_b b ON a.k = b.k ORDER BY 1, 2;
SELECT a.id, b.id FROM jn_a a RIGHT JOIN jn_b b ON a.k = b.k ORDER BY 2, 1;
SELECT a.id, b.id FROM jn_a a FULL JOIN jn_b b ON a.k = b.k ORDER BY 1, 2;
SELECT a.id, b.w FROM jn_a a LEFT JOIN jn_b b ON a.k = b.k AND b.w > 'y' ORDER BY 1, 2;
SELECT a.id, b.w FROM jn_a a LEFT JOIN jn_b b ON a.k = b.k AND a.id > 2 ORDER BY 1, 2;
SELECT a.id, b.id FROM jn_a a JOIN jn_b b ON a.k < b.k ORDER BY 1, 2;
SELECT count(*) FROM jn_a CROSS JOIN jn_b;
SELECT count(*) FROM jn_a a JOIN jn_b b USING (k);
SELECT k, v, w FROM jn_a JOIN jn_b USING (k) ORDER BY k, v, w;
SELECT id FROM jn_a a WHERE EXISTS (SELECT 1 FROM jn_b b WHERE b.k = a.k) ORDER BY id;
SELECT id FROM jn_a a WHERE NOT EXISTS (SELECT 1 FROM jn_b b WHERE b.k = a.k) ORDER BY id;
SELECT a.id, b.id, c.id FROM jn_a a JOIN jn_b b ON a.k = b.k JOIN jn_a c ON c.k = b.k AND c.id <> a.id ORDER BY 1, 2, 3;
SELECT a.id, b.id FROM jn_a a JOIN jn_b b ON a.k IS NOT DISTINCT FROM b.k ORDER BY 1, 2;
SELECT a.v FROM jn_a a, jn_b b WHERE a.k = b.k AND b.w = 'y' ORDER BY 1;
SELECT x.k, a.id, b.id FROM jn_a a JOIN jn_b b USING (k) AS x ORDER BY 1, 2, 3;
SELECT x.id FROM jn_a a JOIN jn_b b USING (k) AS x;
SELECT * FROM jn_a NATURAL JOIN jn_b ORDER BY 1, 2;
SELECT * FROM jn_a a FULL JOIN jn_b b USING (k) ORDER BY k, a.id, b.id;
SELECT * FROM (jn_a a JOIN jn_b b ON a.id = b.id) AS j (a1, a2, a3) ORDER BY a1;
SELECT a.id, b.id FROM jn_a a FULL JOIN jn_b b ON a.id = b.id AND a.k = 20 ORDER BY 1, 2;
-- The right side of a join may be any chain of joins, without parentheses.
SELECT a.id, b.id, c.id FROM jn_a a LEFT JOIN jn_b b CROSS JOIN jn_b c ON a.id = b.id + c.id ORDER BY 1, 2, 3;
SELECT a.id, b.id, c.id, d.id FROM jn_a a LEFT JOIN jn_b b JOIN jn_b c ON c.id = b.id JOIN jn_a d ON d.k = c.k ON a.id = b.id ORDER BY 1, 2, 3, 4;
-- The right side of a right join sees earlier FROM items, but not the left side.
SELECT a.id, b.id FROM jn_a a, jn_b b RIGHT JOIN generate_series(a.id, a.id) g ON g = b.id + 1 ORDER BY 1, 2;
-- Parentheses around a query make no subquery.
(SELECT id, k FROM jn_b LIMIT 2) ORDER BY k DESC, id;
((SELECT id FROM jn_b ORDER BY id LIMIT 2)) OFFSET 1;
(SELECT count(*) FROM jn_b) FOR UPDATE;
(SELECT id FROM jn_b) ORDER BY id LIMIT 1 FOR UPDATE;
SELECT id AS x, k AS x FROM jn_a UNION SELECT 1, 2 ORDER BY x;
-- NOT may follow a comparison, and `values` may name a column within parentheses.
SELECT true = NOT false AND false, true IS DISTINCT FROM NOT true, false = NOT 1 = 1;
CREATE TABLE jn_values (values int[]);
INSERT INTO jn_values (values) (VALUES ('{1,2}'::int[]));
SELECT 1 = ANY (values), (values)[2] FROM jn_values;
(SELECT id FROM jn_b) ORDER BY k DESC, jn_b.id LIMIT 3;
(SELECT -id AS id FROM jn_b) ORDER BY id;
(SELECT DISTINCT ON (k) k, id FROM jn_b) ORDER BY k, id DESC;
SELECT id FROM jn_b ORDER BY id FETCH FIRST NULL ROWS WITH TIES;
-- A lateral item is joined first to the table that it names.
SELECT * FROM jn_a a, jn_b b JOIN LATERAL (VALUES (a.id), (1)) l (x) ON b.id = l.x ORDER BY a.id, x, b.id;
SELECT a.id, b.id FROM jn_a a JOIN (LATERAL generate_series(1, a.id) g JOIN jn_b b ON b.id = g) ON a.k = b.k ORDER BY 1, 2;
