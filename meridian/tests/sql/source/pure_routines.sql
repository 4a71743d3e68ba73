-- Inlined bodies.
CREATE TABLE pr_t (id int PRIMARY KEY, a int, s text, tags text[])
INSERT INTO pr_t VALUES (1, 10, 'One', '{B,a,b}'), (2, NULL, NULL, NULL), (3, 0, 'three', '{}'), (4, 10, 'Four', '{z,NULL}')
CREATE FUNCTION pr_add(x int, y int DEFAULT 1) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT x + pr_add.y'
CREATE FUNCTION pr_or(int, int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT coalesce($1, $2)'
CREATE FUNCTION pr_strict(int, int) RETURNS int LANGUAGE sql STRICT IMMUTABLE AS 'SELECT coalesce($1, 7)'
CREATE FUNCTION pr_twice(x float8) RETURNS boolean LANGUAGE sql AS 'SELECT x = x'
CREATE FUNCTION pr_wide(x int) RETURNS bigint IMMUTABLE RETURN pr_add(x, x)
CREATE FUNCTION pr_first(anyarray) RETURNS anyelement LANGUAGE sql IMMUTABLE AS 'SELECT $1[1]'
CREATE FUNCTION pr_label(r pr_t) RETURNS text LANGUAGE sql STABLE AS $$SELECT r.s || ':' || ($1).id$$
SELECT id, pr_add(a), pr_add(y => id, x => a), pr_or(a, id), pr_strict(id, a), pr_wide(a), pr_first(tags), pr_label(pr_t) FROM pr_t
SELECT pg_typeof(pr_wide(1)), pr_first(ARRAY[1.50])
SELECT bool_and(pr_twice(random())) FROM generate_series(1, 50)
SELECT pr_add(a), pr_add(count(*)::int, max(id)) FROM pr_t GROUP BY pr_add(a)
SELECT id FROM pr_t WHERE pr_add(id, (SELECT min(a) FROM pr_t)) = 3
SELECT pr_add(generate_series(1, 3))
SELECT pr_add(2147483647)
CREATE SEQUENCE pr_s
CREATE FUNCTION pr_next() RETURNS bigint LANGUAGE sql AS $$SELECT nextval('pr_s')$$
CREATE FUNCTION pr_square(bigint) RETURNS bigint LANGUAGE sql IMMUTABLE AS 'SELECT $1 * $1'
SELECT pr_square(pr_next()) FROM generate_series(1, 3)
CREATE OR REPLACE FUNCTION pr_add(x int, y int DEFAULT 1) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT x - y'
SELECT pr_wide(4), pr_add(4)

-- Queries without tables.
CREATE FUNCTION pr_norm(text[]) RETURNS text[] LANGUAGE sql IMMUTABLE AS 'SELECT ARRAY(SELECT DISTINCT lower(x) FROM unnest($1) x ORDER BY 1)'
CREATE FUNCTION pr_join(text[]) RETURNS text LANGUAGE sql IMMUTABLE AS $$SELECT string_agg(n || x, '' ORDER BY n DESC) FILTER (WHERE x <> 'a') FROM unnest($1) WITH ORDINALITY u (x, n)$$
CREATE FUNCTION pr_mode(int[]) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT x FROM unnest($1) x GROUP BY x ORDER BY count(*) DESC, x LIMIT 1'
CREATE FUNCTION pr_minus(a int[], b int[]) RETURNS int[] LANGUAGE sql IMMUTABLE AS 'SELECT array_agg(x ORDER BY x) FROM (SELECT unnest(a) EXCEPT ALL SELECT unnest(b)) e (x)'
CREATE FUNCTION pr_apart(a int[], b int[]) RETURNS bigint LANGUAGE sql IMMUTABLE AS 'SELECT count(*) FROM unnest(a) x WHERE x NOT IN (SELECT unnest(b))'
CREATE FUNCTION pr_pairs(a int[], b int[]) RETURNS text LANGUAGE sql IMMUTABLE AS $$SELECT string_agg(concat(x, '/', y), ' ' ORDER BY x, y) FROM unnest(a) x LEFT JOIN unnest(b) y ON x = y$$
CREATE FUNCTION pr_below(int[]) RETURNS int[] LANGUAGE sql IMMUTABLE AS 'SELECT array_agg((SELECT count(*)::int FROM unnest($1) y WHERE y < x) ORDER BY x) FROM unnest($1) x'
CREATE FUNCTION pr_only(int[]) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT (SELECT x FROM unnest($1) x)'
CREATE FUNCTION pr_nth(bigint) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT x FROM generate_series(1, 1000) x OFFSET $1'
CREATE FUNCTION pr_ranked(int[]) RETURNS bigint LANGUAGE sql IMMUTABLE AS 'SELECT max(r) FROM (SELECT rank() OVER (ORDER BY x) r FROM unnest($1) x) q'
SELECT id, pr_norm(tags), pr_join(tags) FROM pr_t
SELECT pr_mode('{3,1,3,2,1}'), pr_mode('{}'), pr_minus('{1,1,2,3}', '{1,3,4}'), pr_pairs('{1,2,NULL}', '{2,2,NULL}'), pr_below('{5,1,3}')
SELECT pr_apart('{1,2,NULL}', '{2}'), pr_apart('{1,2}', '{2,NULL}'), pr_apart('{1,NULL}', '{}')
SELECT pr_only('{4}'), pr_only('{}'), pr_nth(2), pr_nth(1000), pr_ranked('{1,1,2}')
SELECT pr_only('{4,5}')
SELECT pr_nth(-1)
CREATE FUNCTION pr_split(x int, OUT half int, OUT rest bigint) LANGUAGE sql IMMUTABLE AS 'SELECT x / 2, x % 2'
CREATE FUNCTION pr_row(x int) RETURNS pr_t LANGUAGE sql IMMUTABLE AS $$SELECT x, NULL::int, 'r', NULL::text[]$$
SELECT pr_split(7), (pr_split(9)).half, (pr_row(5)).s, pr_row(1) = pr_row(1)

-- PL/pgSQL.
CREATE FUNCTION pr_fib(n int) RETURNS numeric LANGUAGE plpgsql IMMUTABLE STRICT AS $$DECLARE a numeric := 0; b numeric := 1; BEGIN FOR i IN 1..n LOOP b := a + b; a := b - a; END LOOP; RETURN a; END$$
CREATE FUNCTION pr_int(t text) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN t::int; EXCEPTION WHEN invalid_text_representation THEN RETURN pr_add(0); END$$
CREATE FUNCTION pr_positive(n int) RETURNS int LANGUAGE plpgsql AS $$BEGIN IF n <= 0 THEN RAISE 'not positive' USING ERRCODE = 'P1234'; END IF; RETURN n; END$$
CREATE FUNCTION pr_caught(n int) RETURNS text LANGUAGE plpgsql AS $$BEGIN RETURN pr_positive(n); EXCEPTION WHEN SQLSTATE 'P1234' THEN RETURN SQLERRM; END$$
CREATE FUNCTION pr_factorial(n int) RETURNS bigint LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN CASE WHEN n < 2 THEN 1 ELSE n * pr_factorial(n - 1) END; END$$
SELECT id, pr_fib(a), pr_int(s), pr_int(id::text), pr_caught(a), pr_factorial(id) FROM pr_t
SELECT pr_fib(3000) % 1000
SELECT pr_positive(a) FROM pr_t
SELECT CASE WHEN a > 0 THEN pr_positive(a) END FROM pr_t

-- Names and settings.
CREATE SCHEMA pr_other
CREATE FUNCTION pr_other.pr_add(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 100'
CREATE FUNCTION pr_there(int) RETURNS int LANGUAGE sql IMMUTABLE SET search_path = pr_other AS 'SELECT pr_add($1)'
CREATE FUNCTION pr_path() RETURNS text LANGUAGE sql STABLE SET search_path = pr_other AS $$SELECT current_setting('search_path')$$
SELECT pr_there(1), pr_path()

-- Functions that read tables.
CREATE FUNCTION pr_count(x int) RETURNS bigint LANGUAGE sql STABLE AS 'SELECT count(*) FROM pr_t WHERE a = x'
CREATE FUNCTION pr_has(a int) RETURNS boolean LANGUAGE sql STABLE AS 'SELECT EXISTS (SELECT FROM pr_t WHERE id = pr_has.a + 1)'
CREATE FUNCTION pr_from(low int) RETURNS SETOF pr_t LANGUAGE sql STABLE AS 'SELECT * FROM pr_t WHERE id >= low'
CREATE FUNCTION pr_names(low int) RETURNS TABLE (n bigint, name text) LANGUAGE sql STABLE AS 'SELECT id, s FROM pr_from(low) ORDER BY id DESC LIMIT 2'
SELECT id, pr_count(a), pr_has(id) FROM pr_t
SELECT pr_count(a), count(*) FROM pr_t GROUP BY pr_count(a)
SELECT id FROM pr_t WHERE pr_has(id) AND pr_count(a) > 0
SELECT id, s FROM pr_from(2) WHERE a = 10
SELECT t.id, f.* FROM pr_t t LEFT JOIN pr_names(t.id + 1) f ON true
SELECT f FROM pr_names(1) f
