-- Overloads
CREATE FUNCTION which(int) RETURNS text RETURN 'int'; CREATE FUNCTION which(bigint) RETURNS text RETURN 'bigint'; CREATE FUNCTION which(numeric) RETURNS text RETURN 'numeric'; CREATE FUNCTION which(text) RETURNS text RETURN 'text'
SELECT which(1), which(10000000000), which(1.5), which('1'), which(NULL), which('a'::varchar)
SELECT which(1::smallint)
SELECT which(true)
SELECT which(1, 2)
CREATE DOMAIN positive AS int CHECK (VALUE > 0)
SELECT which(1::positive)
CREATE FUNCTION which(positive) RETURNS text RETURN 'positive'; CREATE FUNCTION only_positive(positive) RETURNS int RETURN $1
SELECT which(1::positive), which(1), only_positive(2)
SELECT only_positive(0)
-- Beside built-in functions
CREATE FUNCTION lower(int) RETURNS int RETURN $1 - 1; CREATE FUNCTION lower(text) RETURNS text RETURN 'own'; CREATE FUNCTION round(float8, int) RETURNS numeric RETURN round($1::numeric, $2); CREATE FUNCTION sum(text) RETURNS text RETURN 'no sum'
SELECT lower(3), lower('AB'), public.lower('AB'), lower(int4range(4, 6)), round(1.255::float8, 1), round(1.255, 2), sum('a'::text)
SELECT sum(n), lower(max(n)) FROM generate_series(1, 3) n
SET search_path = public, pg_catalog; SELECT lower('AB'), pg_catalog.lower('AB')
SELECT pg_catalog.lower(3)
CREATE SCHEMA earlier; CREATE FUNCTION earlier.which(int) RETURNS text RETURN 'earlier'
SET search_path = earlier, public; SELECT which(1), which(1.0), public.which(1)
SELECT nowhere.which(1)
PREPARE asked AS SELECT which(1::bigint + 1.0::float8::int), lower(2); CREATE TABLE asked_before AS EXECUTE asked; CREATE OR REPLACE FUNCTION lower(int) RETURNS int RETURN 0; EXECUTE asked
-- Names and defaults
CREATE FUNCTION greet(who text, greeting text = 'Hello', times int DEFAULT 1 + 1) RETURNS text RETURN repeat(greeting || ' ', times) || who
SELECT greet('a'), greet('a', 'Hi'), greet('a', times => 1), greet(times := 3, who := 'b', greeting := 'Yo')
SELECT greet()
SELECT greet(greeting => 'Hi')
SELECT greet('a', who => 'b')
SELECT greet(who => 'a', 'b')
SELECT greet(who => 'a', who => 'b')
SELECT greet('a', whom => 'b')
CREATE FUNCTION greet(who text) RETURNS text RETURN 'short'
SELECT greet('a')
SELECT greet('a', 'b')
CREATE SEQUENCE tickets; CREATE FUNCTION ticket(n bigint = nextval('tickets')) RETURNS bigint LANGUAGE plpgsql AS 'BEGIN RETURN n; END'
SELECT ticket(), ticket(0) FROM generate_series(1, 3)
-- VARIADIC
CREATE FUNCTION listed(label text, VARIADIC numbers numeric[]) RETURNS text RETURN label || numbers::text
SELECT listed('a', 1), listed('a', 1, 2.5, NULL), listed('a', VARIADIC ARRAY[3, 4]), listed('a', VARIADIC '{}'), listed(label => 'a', VARIADIC numbers => ARRAY[1])
SELECT listed('a')
SELECT listed('a', ARRAY[1.0])
SELECT listed(label => 'a', numbers => 1)
CREATE FUNCTION listed(text, numeric) RETURNS text RETURN 'exact'; CREATE FUNCTION optional(VARIADIC int[] = '{}') RETURNS int RETURN cardinality($1)
SELECT listed('a', 1), listed('a', 1, 2), optional(), optional(7, 8)
-- Polymorphism
CREATE FUNCTION pair(anyelement, anyelement) RETURNS anyarray LANGUAGE sql AS 'SELECT ARRAY[$1, $2]'; CREATE FUNCTION head(anyarray) RETURNS anyelement LANGUAGE sql AS 'SELECT $1[1]'
CREATE FUNCTION mixed(VARIADIC anycompatiblearray) RETURNS anycompatiblearray LANGUAGE sql AS 'SELECT $1'; CREATE FUNCTION within(anyrange, anyelement) RETURNS bool LANGUAGE sql AS 'SELECT $1 @> $2'
CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE FUNCTION last_of(anyenum) RETURNS anyenum LANGUAGE sql AS 'SELECT enum_last($1)'; CREATE FUNCTION single(anynonarray) RETURNS text LANGUAGE sql AS 'SELECT $1::text'
SELECT pair(1, 2), pg_typeof(pair(1.5, '2')), head(ARRAY['a', 'b']), pg_typeof(head(pair(now(), NULL))), last_of('sad'::mood), within(int4range(1, 5), '3'), single(1)
SELECT mixed(1, 2.5), pg_typeof(mixed(1, 2::bigint)), pg_typeof(mixed('a', 'b')), pg_typeof(pair(1::positive, 2::positive))
SELECT pair(1, 2.5)
SELECT pair('a', 'b')
SELECT head(1)
SELECT last_of(1)
SELECT single(ARRAY[1])
SELECT within(int4range(1, 5), 1.5)
SELECT mixed(1, now())
CREATE FUNCTION doubled(x anyelement, OUT same anyelement, OUT twice anyarray) LANGUAGE sql AS 'SELECT x, ARRAY[x, x]'
SELECT same, twice, pg_typeof(twice) FROM doubled(1.5)
-- Rows
CREATE TABLE people (id int PRIMARY KEY, first text, last text); INSERT INTO people VALUES (1, 'Ann', 'Lee'), (2, 'Bo', 'Kim')
CREATE FUNCTION full_name(p people) RETURNS text LANGUAGE sql AS $$SELECT p.first || ' ' || p.last$$; CREATE FUNCTION person(int) RETURNS people STABLE LANGUAGE sql AS 'SELECT * FROM people WHERE id = $1'
SELECT full_name(p), p.full_name, full_name(p.*), (person(id)).last, full_name(ROW(3, 'a', 'b')) FROM people p
CREATE FUNCTION divided(a int, b int, OUT quotient int, OUT remainder int) LANGUAGE sql AS 'SELECT a / b, a % b'
SELECT divided(7, 2), (divided(7, 2)).*, (divided(9, 5)).remainder, to_json(divided(1, 1))
CREATE FUNCTION upto(n int) RETURNS SETOF int LANGUAGE sql AS 'SELECT generate_series(1, n)'; CREATE FUNCTION named_upto(n int, OUT counted int) RETURNS SETOF int LANGUAGE sql AS 'SELECT upto(n)'
CREATE FUNCTION squares(n int) RETURNS TABLE (root int, square int) LANGUAGE plpgsql AS 'BEGIN RETURN QUERY SELECT i, i * i FROM upto(n) i; END'; CREATE FUNCTION anything() RETURNS SETOF record LANGUAGE sql AS $$VALUES (1, 'a'), (2, 'b')$$
SELECT upto(2), squares(3), id FROM people
SELECT (squares(2)).square
SELECT * FROM person(2), divided(7, 2), which(1)
SELECT * FROM person(9)
SELECT upto, u, counted, v.n FROM upto(1), upto(1) u, named_upto(1) w, upto(1) v (n)
SELECT * FROM squares(2) WITH ORDINALITY AS s (a)
SELECT s FROM squares(2) s
SELECT id, s.* FROM people, squares(id) s
SELECT id, root FROM people LEFT JOIN LATERAL squares(id - 1) ON true
SELECT * FROM ROWS FROM (squares(3), upto(1), generate_series(5, 6), anything() AS (n int, t text)) WITH ORDINALITY
SELECT * FROM anything() AS (n int, t text) WHERE n > 1
SELECT anything()
SELECT * FROM anything()
SELECT * FROM anything() AS (n int)
SELECT * FROM squares(1) AS (a int, b int)
SELECT * FROM person(1) AS (a int)
SELECT * FROM upto(1) AS (a int)
SELECT 1 FROM people WHERE upto(2) = 1
SELECT CASE WHEN true THEN upto(2) END
SELECT * FROM upto(upto(2))
SELECT * FROM people, upto(max(id))
-- What is no function's call
CREATE PROCEDURE halve(n int, OUT half int, INOUT rest int = 0) LANGUAGE sql AS 'SELECT n / 2, n % 2 + rest'; CREATE FUNCTION fired() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'
CALL halve(7, NULL)
CALL halve(rest => 10, half => NULL, n => 7)
CALL halve(7)
CALL halve((SELECT 1), NULL)
CALL which(1)
CALL now()
SELECT halve(1, 2)
SELECT fired()
SELECT which(DISTINCT 1)
SELECT which(1) OVER ()
SELECT which(1) FILTER (WHERE true)
SELECT optional(*)
