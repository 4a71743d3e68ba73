-- The power of a numeric has 16 significant digits.
SELECT b, e, b ^ e, power(b, e), pow(b, e) FROM unnest('{0.001,0.1,1.5,2,-3.25,10,9999.9999999999999999,12345.678}'::numeric[]) b, unnest('{-20,-2,-1,0,1,3,2.000000000000000000,17}'::numeric[]) e ORDER BY b, e
SELECT 0.0 ^ 5, 0.0 ^ 0, 2.0 ^ 0.5, numeric_power(2, 10), scale(1e-600 ^ 2), 1.000001 ^ 1000000, scale(0.001 ^ 2147483647)
SELECT 1000.0 ^ 2147483647

-- The quarter of a negative interval is negative, and an interval has weeks.
SELECT n, extract(quarter FROM make_interval(months => n)), date_part('quarter', make_interval(months => n)), extract(week FROM make_interval(days => 5 * n)) FROM generate_series(-13, 4) n ORDER BY n
SELECT unit, date_part(unit, interval '-4 months -8 days') FROM unnest('{quarter,week,month}'::text[]) unit

-- Definitions compute as statements do, and print as they were written.
CREATE FUNCTION cube(numeric) RETURNS numeric IMMUTABLE LANGUAGE sql RETURN $1 ^ 3
CREATE TABLE t (x numeric, d numeric DEFAULT 2.0 ^ 10, s numeric GENERATED ALWAYS AS (x ^ 2) STORED, v numeric GENERATED ALWAYS AS (power(x, 3)), c numeric GENERATED ALWAYS AS (cube(x)) STORED, CHECK (x ^ 20 > 0))
CREATE UNIQUE INDEX powers ON t ((x ^ 20)); CREATE VIEW shown AS SELECT x ^ 2 AS square, extract(quarter FROM x * interval '-1 month') AS quarter FROM t
INSERT INTO t VALUES (0.01), (0.02), (25)
INSERT INTO t VALUES (0.01) ON CONFLICT ((x ^ 20)) DO NOTHING
ALTER TABLE t RENAME x TO y
INSERT INTO t VALUES (0.03)
SELECT * FROM t ORDER BY y
SELECT * FROM shown ORDER BY 1
SET LOCAL enable_seqscan = off; SELECT y FROM t WHERE y ^ 20 = 0.02 ^ 20
SELECT pg_get_indexdef('powers'::regclass)
SELECT adnum, pg_get_expr(adbin, adrelid) ~ '^[(p]' FROM pg_attrdef WHERE adnum IN (3, 4)
ALTER TABLE t ALTER d TYPE numeric USING y ^ 4
SELECT d FROM t ORDER BY y

-- A stored row may go on violating a NOT NULL that is NOT VALID, also if only the session can compute a column.
CREATE TABLE gaps (id int PRIMARY KEY, a int, b int); INSERT INTO gaps VALUES (1, NULL, 1); ALTER TABLE gaps ADD NOT NULL a NOT VALID
CREATE FUNCTION counted() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT count(*) FROM t); END $$
ALTER TABLE gaps ADD c int DEFAULT counted()
ALTER TABLE gaps ALTER b TYPE bigint USING b + counted()
SELECT * FROM gaps
UPDATE gaps SET b = 0
