-- Aggregates.
CREATE TABLE br_t (g int, n int, s text)
INSERT INTO br_t VALUES (1, 1, 'b'), (1, 2, NULL), (1, 2, 'a'), (2, NULL, NULL), (2, 7, 'c'), (3, NULL, NULL)
CREATE FUNCTION br_step(text, text) RETURNS text LANGUAGE sql IMMUTABLE AS $$SELECT CASE WHEN $2 IS NULL THEN $1 WHEN $1 IS NULL THEN $2 ELSE $1 || ', ' || $2 END$$
CREATE AGGREGATE br_concat(text) (SFUNC = br_step, STYPE = text)
CREATE AGGREGATE br_sum(int) (sfunc = int4pl, stype = int, combinefunc = int4pl, parallel = safe)
CREATE AGGREGATE br_old (basetype = int, sfunc1 = int4mul, stype1 = int4, initcond1 = '1')
CREATE FUNCTION br_inc(n bigint) RETURNS bigint LANGUAGE plpgsql STRICT AS 'BEGIN RETURN n + 1; END'
CREATE AGGREGATE br_count(*) (sfunc = br_inc, stype = bigint, initcond = 0)
CREATE FUNCTION br_middle(anycompatiblearray) RETURNS numeric LANGUAGE sql IMMUTABLE AS 'SELECT x::numeric FROM unnest($1) x WHERE x IS NOT NULL ORDER BY x OFFSET cardinality(array_remove($1, NULL)) / 2'
CREATE AGGREGATE br_median(anycompatible) (sfunc = array_append, stype = anycompatiblearray, initcond = '{}', finalfunc = br_middle)
CREATE FUNCTION br_keep(anyelement, anyelement) RETURNS anyelement LANGUAGE sql IMMUTABLE STRICT AS 'SELECT $1'
CREATE AGGREGATE br_first(anyelement) (sfunc = br_keep, stype = anyelement)
CREATE FUNCTION br_weigh(s numeric, a int, b int) RETURNS numeric LANGUAGE sql STRICT AS 'SELECT s + a * b'
CREATE AGGREGATE br_dot(a int, b int) (sfunc = br_weigh, stype = numeric, initcond = '0.0')
SELECT g, br_concat(s ORDER BY s), br_sum(n), br_old(n), br_count(*), br_median(n), br_first(s ORDER BY n DESC, s), br_dot(g, n) FROM br_t GROUP BY g ORDER BY g
SELECT br_sum(DISTINCT n), br_count(*) FILTER (WHERE n = 2), br_concat(DISTINCT n::text), br_median(n / 2.0) > 0 FROM br_t
SELECT br_sum(n), br_old(n), br_count(*), br_median(n) FROM br_t WHERE false
SELECT g, n, br_sum(n) OVER (ORDER BY g, n), br_count(*) OVER (PARTITION BY g) FROM br_t
SELECT g, br_sum(n) FROM br_t GROUP BY ROLLUP (g) HAVING br_count(*) > 1
SELECT g, (SELECT br_old(n) FROM br_t i WHERE i.g = o.g + 1) FROM br_t o
SELECT g FROM br_t WHERE br_sum(n) > 1
SELECT br_sum(br_sum(n)) FROM br_t
SELECT br_sum(s) FROM br_t
SELECT br_count() FROM br_t
SELECT br_sum(1) WITHIN GROUP (ORDER BY n) FROM br_t
CREATE VIEW br_v AS SELECT g, br_concat(s ORDER BY s DESC) FROM br_t GROUP BY g
SELECT * FROM br_v
CREATE AGGREGATE br_bad(int) (stype = int)
CREATE AGGREGATE br_bad(int) (sfunc = int4pl)
CREATE AGGREGATE br_bad(int) (sfunc = br_step, stype = int)
CREATE AGGREGATE br_bad(int) (sfunc = int4eq, stype = int)
CREATE AGGREGATE br_bad(int) (sfunc = int4pl, stype = int, initcond = 'x')
CREATE AGGREGATE br_bad(int, int) (sfunc = br_weigh, stype = numeric)
CREATE AGGREGATE br_bad(int) (sfunc = br_keep, stype = anyelement)
CREATE AGGREGATE br_sum(int) (sfunc = int4pl, stype = int)
CREATE OR REPLACE AGGREGATE br_sum(int) (sfunc = int4pl, stype = int, initcond = '100')
SELECT br_sum(n) FROM br_t
SELECT aggfnoid, aggkind, aggtransfn, aggfinalfn, aggtranstype::regtype, agginitval FROM pg_aggregate WHERE aggfnoid::text LIKE 'br\_%'
SELECT proname, prokind, prorettype::regtype, provolatile, prosrc FROM pg_proc WHERE proname IN ('br_median', 'br_count')
DROP FUNCTION br_step
DROP FUNCTION br_sum(int)
DROP AGGREGATE br_concat(text)
ALTER AGGREGATE br_concat(text) RENAME TO br_list
SELECT pg_get_viewdef('br_v') ~ 'br_list'
DROP FUNCTION br_step CASCADE
SELECT to_regclass('br_v'), to_regproc('br_list')
DROP AGGREGATE br_count(*), br_old(int)

-- Operators.
CREATE FUNCTION br_alike(text, text) RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT lower($1) = lower($2)'
CREATE FUNCTION br_plus(int, boolean) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN $1 + $2::int; END'
CREATE OPERATOR === (leftarg = text, rightarg = text, function = br_alike, commutator = ===, restrict = eqsel)
CREATE OPERATOR + (leftarg = int, rightarg = boolean, procedure = br_plus)
CREATE OPERATOR @- (rightarg = int, function = int4um)
SELECT 'A' === s, 2 * n + (g = 1), @- n, n + 1, s OPERATOR(public.===) 'C' FROM br_t
SELECT s FROM br_t WHERE s === ANY (ARRAY['A', 'C'])
SELECT 'a' === ALL (ARRAY['A', NULL]), 'a' === ALL (ARRAY['B', NULL]), 'a' === ANY ('{}')
SELECT 1 === 2
CREATE OPERATOR === (leftarg = text, rightarg = text, function = br_alike)
CREATE OPERATOR ==== (leftarg = int, rightarg = text, function = br_alike)
CREATE OPERATOR ==== (leftarg = text, rightarg = text)
CREATE OPERATOR ==== (leftarg = int, function = int4um)
CREATE OPERATOR ==== (rightarg = int, function = int4um, commutator = ====)
SELECT oprname, oprkind, oprleft::regtype, oprright::regtype, oprresult::regtype, oprcode, oprcom = oid FROM pg_operator WHERE oprnamespace = 'public'::regnamespace
SELECT '===(text,text)'::regoperator, '@-'::regoper, count(*) FROM pg_proc WHERE proname = '==='
CREATE TABLE br_checked (s text CHECK (NOT s === 'no'))
INSERT INTO br_checked VALUES ('NO')
CREATE VIEW br_w AS SELECT s FROM br_t WHERE s === 'B'
SELECT * FROM br_w
COMMENT ON OPERATOR === (text, text) IS 'alike'
SELECT obj_description('===(text,text)'::regoperator, 'pg_operator')
CREATE SCHEMA br_other
ALTER OPERATOR === (text, text) SET SCHEMA br_other
SELECT 'a' === 'A'
SELECT * FROM br_w
SELECT pg_get_viewdef('br_w') ~ 'OPERATOR\(br_other.===\)'
DROP OPERATOR br_other.=== (text, text)
DROP FUNCTION br_plus
DROP OPERATOR + (int, boolean), @- (NONE, int)
DROP OPERATOR IF EXISTS + (int, boolean)
DROP OPERATOR + (int, boolean)
SELECT 1 + true

-- Casts.
CREATE TYPE br_mood AS ENUM ('sad', 'glad')
CREATE TABLE br_moods (m br_mood)
INSERT INTO br_moods VALUES ('sad'::varchar)
CREATE CAST (varchar AS br_mood) WITH INOUT AS IMPLICIT
INSERT INTO br_moods VALUES ('sad'::varchar)
UPDATE br_moods SET m = 'glad'::varchar RETURNING m
CREATE FUNCTION br_rank(br_mood) RETURNS int LANGUAGE sql IMMUTABLE AS $$SELECT CASE $1::text WHEN 'sad' THEN 0 ELSE 1 END$$
SELECT br_rank('glad'::varchar)
SELECT m::int FROM br_moods
CREATE CAST (br_mood AS int) WITH FUNCTION br_rank(br_mood)
SELECT m::int FROM br_moods
INSERT INTO br_t (n) SELECT m FROM br_moods
DROP CAST (br_mood AS int)
CREATE CAST (br_mood AS int) WITH FUNCTION br_rank AS ASSIGNMENT
INSERT INTO br_t (n) SELECT m FROM br_moods RETURNING n
SELECT m + 1 FROM br_moods
DROP CAST (br_mood AS int)
CREATE CAST (br_mood AS int) WITH FUNCTION br_rank(br_mood) AS IMPLICIT
SELECT m + 1 FROM br_moods
SELECT abs(m) FROM br_moods
CREATE CAST (br_mood AS int) WITH INOUT
CREATE CAST (int AS bigint) WITH INOUT
CREATE CAST (br_mood AS br_mood) WITH INOUT
CREATE CAST (br_mood AS date) WITH FUNCTION br_rank(br_mood)
CREATE CAST (date AS int) WITH FUNCTION br_rank(br_mood)
CREATE CAST (br_mood AS anyelement) WITH INOUT
SELECT castsource::regtype, casttarget::regtype, castfunc::regproc, castcontext, castmethod FROM pg_cast WHERE 'br_mood'::regtype IN (castsource, casttarget)
COMMENT ON CAST (varchar AS br_mood) IS 'for drivers'
DROP FUNCTION br_rank
DROP CAST (br_mood AS date)
DROP CAST IF EXISTS (br_mood AS date)
DROP TYPE br_mood CASCADE
SELECT count(*) FROM pg_cast WHERE oid > 16383
-- The functions of PostgreSQL's own aggregates
CREATE AGGREGATE br_mean(float8) (sfunc = float8_accum, stype = float8[], finalfunc = float8_avg, initcond = '{0,0,0}'); CREATE AGGREGATE br_spread(float8) (sfunc = float8_accum, stype = float8[], finalfunc = float8_stddev_samp, initcond = '{0,0,0}'); CREATE AGGREGATE br_exact(int) (sfunc = int4_avg_accum, stype = int8[], finalfunc = int8_avg, initcond = '{0,0}')
CREATE AGGREGATE br_rows(*) (sfunc = int8inc, stype = int8, initcond = '0'); CREATE AGGREGATE br_total(int) (sfunc = int4_sum, stype = int8); CREATE AGGREGATE br_last(anyarray) (sfunc = array_larger, stype = anyarray); CREATE AGGREGATE br_least(numeric) (sfunc = numeric_smaller, stype = numeric)
SELECT br_mean(n), br_spread(n), br_exact(n), br_rows(*), br_total(n), br_last(ARRAY[n, 1]), br_least(n) FROM (VALUES (NULL), (2), (9), (4)) v(n)
SELECT br_mean(n), br_spread(n), br_exact(n), br_rows(*), br_total(n) FROM (SELECT 1 WHERE false) v(n)
CREATE AGGREGATE br_unfit(int8) (sfunc = array_append, stype = int2[])
-- A cast comes before the conversion through text, also in arrays and in assignments to variables.
CREATE TABLE br_days (id int, written text, shown text GENERATED ALWAYS AS (id) STORED, d date, ds date[]); INSERT INTO br_days VALUES (1, '04/03/2026'); CREATE VIEW br_earlier AS SELECT written::date FROM br_days
CREATE FUNCTION br_dmy(text) RETURNS date IMMUTABLE LANGUAGE sql AS $$ SELECT to_date($1, 'DD/MM/YYYY') $$; CREATE CAST (text AS date) WITH FUNCTION br_dmy(text) AS ASSIGNMENT
CREATE VIEW br_later AS SELECT written::date, ARRAY[written, NULL]::text[]::date[] AS days FROM br_days
SELECT '04/03/2026'::text::date, '04/03/2026'::date, '04/03/2026'::varchar::date, '{{04/03/2026},{NULL}}'::text[]::date[], * FROM br_earlier, br_later
UPDATE br_days SET d = written, ds[1] = written RETURNING d, ds
CREATE FUNCTION br_assigned(t text) RETURNS date IMMUTABLE LANGUAGE plpgsql AS $$ DECLARE d date := t; BEGIN RETURN d; END $$
CREATE FUNCTION br_written(t text) RETURNS date IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN t::date; END $$
SELECT br_assigned(written), br_written(written) FROM br_days
CREATE FUNCTION br_hash(int) RETURNS text IMMUTABLE LANGUAGE sql AS $$ SELECT concat('#', $1) $$; CREATE CAST (int AS text) WITH FUNCTION br_hash(int)
INSERT INTO br_days (id) VALUES (2) RETURNING id::text, id::varchar, shown
UPDATE br_days SET written = id
DROP VIEW br_later; DROP CAST (int AS text); DROP CAST (text AS date)
-- The user's = also decides IN, IS DISTINCT FROM and NULLIF.
CREATE TYPE br_amount AS (cents int, note text); CREATE FUNCTION br_eq(a br_amount, b br_amount) RETURNS bool LANGUAGE sql IMMUTABLE AS 'SELECT a.cents = b.cents'; CREATE OPERATOR = (leftarg = br_amount, rightarg = br_amount, function = br_eq)
CREATE TABLE br_paid (id int, a br_amount, b br_amount); INSERT INTO br_paid VALUES (1, (1, 'x'), (1, 'y')), (2, (2, 'x'), (3, 'x')), (3, NULL, (1, 'x')), (4, NULL, NULL), (5, (NULL, 'x'), (1, 'x'))
SELECT id, a IS DISTINCT FROM b, a IS NOT DISTINCT FROM b, a IS DISTINCT FROM NULL, nullif(a, b), nullif((SELECT a), b), (SELECT a) IS DISTINCT FROM b FROM br_paid
SELECT id, a IN (SELECT b FROM br_paid WHERE id < 3), a NOT IN (SELECT b FROM br_paid WHERE id < 3), a = ALL (SELECT b FROM br_paid o WHERE o.id = p.id), a IN (SELECT b FROM br_paid WHERE false) FROM br_paid p
SELECT (a, id) IN (SELECT b, id FROM br_paid) FROM br_paid
CREATE VIEW br_changed AS SELECT id FROM br_paid WHERE a IS DISTINCT FROM b OR a NOT IN (SELECT b FROM br_paid WHERE id = 1)
SELECT * FROM br_changed
ALTER TABLE br_paid ADD CHECK (id < 6 OR a IS DISTINCT FROM b)
INSERT INTO br_paid VALUES (6, (1, 'x'), (1, 'y'))
-- The functions of an aggregate may need the session.
CREATE TABLE br_rates (k int, rate int); INSERT INTO br_rates VALUES (1, 10), (2, 20), (2, NULL), (3, 30), (3, 30); CREATE TABLE br_calls (n int)
CREATE FUNCTION br_noted(int, int) RETURNS int LANGUAGE sql STRICT AS 'INSERT INTO br_calls VALUES ($2) RETURNING $1 + $2'; CREATE AGGREGATE br_noting(int) (sfunc = br_noted, stype = int)
SELECT k, br_noting(rate), br_noting(DISTINCT rate + 1) FILTER (WHERE k > 1) FROM br_rates GROUP BY ROLLUP (k) ORDER BY k
SELECT count(*), sum(n) FROM br_calls
CREATE FUNCTION br_priced(text, int, int[]) RETURNS text LANGUAGE sql STABLE AS 'SELECT concat($1, min(rate), $3) FROM br_rates WHERE k = $2'; CREATE AGGREGATE br_prices(int, int[]) (sfunc = br_priced, stype = text, initcond = 'x', finalfunc = reverse)
SELECT br_prices(k, array_fill(0, ARRAY[k]) ORDER BY k DESC), br_prices(k, NULL) FILTER (WHERE false) FROM br_rates HAVING br_noting(k) > 0
SELECT (SELECT br_noting(r.k)) FROM br_rates r
SELECT sum(br_noting(k)) FROM br_rates
TRUNCATE br_calls
SELECT DISTINCT br_noting(rate), br_noting(rate) + 1 FROM br_rates GROUP BY k ORDER BY br_noting(rate)
SELECT count(*) FROM br_calls
