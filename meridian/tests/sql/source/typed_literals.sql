-- The types that literals, defaults and casts of rows get.
CREATE TABLE lit_from (k int PRIMARY KEY); INSERT INTO lit_from VALUES (1), (2); CREATE TABLE lit_into (n int, d date, s varchar(9))
INSERT INTO lit_into (n) SELECT '1' FROM lit_from ORDER BY k
INSERT INTO lit_into (n) SELECT NULL FROM lit_from ORDER BY k + 1
INSERT INTO lit_into (n, d) SELECT k, '2020-01-02' FROM lit_from ORDER BY 1 LIMIT 1 OFFSET 1
INSERT INTO lit_into (n) SELECT '3' FROM lit_from GROUP BY k HAVING k > 1
INSERT INTO lit_into (n) SELECT DISTINCT ON (k) '4' FROM lit_from
INSERT INTO lit_into (n) SELECT DISTINCT '1' FROM lit_from
INSERT INTO lit_into (n) SELECT '1' FROM lit_from ORDER BY 1
INSERT INTO lit_into (n) SELECT '1' FROM lit_from GROUP BY 1
PREPARE later AS INSERT INTO lit_into (d) SELECT $1 FROM lit_from LIMIT 1; EXECUTE later ('2021-03-04'); DEALLOCATE later
INSERT INTO lit_into (s) VALUES (N'Leith ')
SELECT n, d, length(s) FROM lit_into
(SELECT '1' FROM lit_from LIMIT 1) UNION SELECT 2
SELECT length(N'a '::varchar), N'a ' = 'a', pg_typeof(n'a'), N'abc' LIKE N'a%'
CREATE TABLE lit_flags (a bool DEFAULT 1 = 0 NOT NULL, b bool DEFAULT 1 < 2, c bool DEFAULT 1 IS DISTINCT FROM 2 NULL, d bool DEFAULT 1 IS NOT DISTINCT FROM 2, e text DEFAULT N'x ')
INSERT INTO lit_flags DEFAULT VALUES RETURNING a, b, c, d, length(e)
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'lit_flags'::regclass AND adnum <= 2 ORDER BY adnum
CREATE TABLE lit_wrong (a bool DEFAULT 1 IS NULL)
SELECT row_to_json(s) FROM (SELECT false) s
PREPARE listed AS SELECT FROM lit_into WHERE s IN ($1, $2); CREATE TABLE lit_types AS SELECT parameter_types::text FROM pg_prepared_statements WHERE name = 'listed'; DEALLOCATE listed
SELECT * FROM lit_types
SELECT attnum, attname, atttypid::regtype, attlen, attnotnull FROM pg_attribute WHERE attrelid = 'lit_from'::regclass ORDER BY 1
SELECT ROW(1, NULL::int)::record = ROW(1, NULL::int)::record, ROW(1, NULL::int) = ROW(1, NULL::int)::record, ROW(1, NULL::int) = ROW(1, NULL::int)
SELECT ROW(1, NULL::int)::record > ROW(1, 2)::record, ROW(1, NULL::int)::record <> ROW(1, 2)::record
SELECT ROW(1)::record = ROW(1::bigint)::record
SELECT ROW(1)::record = ROW(1, 2)::record
CREATE TABLE lit_hashed (a int, b text) PARTITION BY HASH (a, b)
SELECT satisfies_hash_partition('lit_hashed'::regclass, 2, 0, NULL::text, NULL::text)
SELECT satisfies_hash_partition('lit_hashed'::regclass, 2, 0, NULL::int, NULL)
SELECT satisfies_hash_partition('lit_hashed'::regclass, 2, 0, VARIADIC ARRAY[NULL::int, NULL])
SELECT satisfies_hash_partition('lit_hashed'::regclass, 2, 0, NULL::int, NULL::text), satisfies_hash_partition('lit_hashed'::regclass, 2, 0, 1, NULL::varchar)
DROP TABLE lit_from, lit_into, lit_flags, lit_types, lit_hashed
