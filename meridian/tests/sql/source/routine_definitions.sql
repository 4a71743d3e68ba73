-- Signatures
CREATE FUNCTION plain(a int, b text DEFAULT 'x', c numeric(5, 2) = 1.5) RETURNS varchar(3) LANGUAGE sql AS 'SELECT b'
CREATE FUNCTION plain(a int, b text DEFAULT 'x', c numeric = 1.5) RETURNS text LANGUAGE sql AS 'SELECT b'
CREATE FUNCTION outs(IN a int, OUT b text, INOUT c bigint, OUT date) LANGUAGE sql IMMUTABLE STRICT AS $$SELECT 'b', c, date '2020-01-01'$$
CREATE FUNCTION tabled(n int) RETURNS TABLE (i int, "Its Name" text) STABLE PARALLEL SAFE ROWS 7 COST 3 LANGUAGE sql AS $$SELECT n, 'x'$$
CREATE FUNCTION many(first double precision, VARIADIC rest timestamp with time zone[]) RETURNS SETOF int SECURITY DEFINER SET search_path = public, "$user" SET work_mem TO '8MB' LANGUAGE plpgsql AS 'BEGIN RETURN; END'
CREATE PROCEDURE proceed(a int, OUT b int, INOUT c text DEFAULT 'c') LANGUAGE plpgsql AS 'BEGIN b := a; END'
CREATE FUNCTION fired() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'
CREATE TABLE things (id int PRIMARY KEY, name varchar(9), price numeric)
CREATE FUNCTION of_column(things.name%TYPE, t things) RETURNS public.things.price%TYPE LANGUAGE sql AS 'SELECT t.price'
SELECT oid::regprocedure, prokind, provolatile, proparallel, proisstrict, prosecdef, proretset, procost, prorows, pronargs, pronargdefaults, prorettype::regtype, provariadic::regtype FROM pg_proc WHERE pronamespace = 'public'::regnamespace
SELECT proname, proargtypes, proallargtypes IS NULL, proargmodes, proargnames, proconfig, prosrc, (SELECT lanname FROM pg_language l WHERE l.oid = prolang) FROM pg_proc WHERE pronamespace = 'public'::regnamespace AND proname <> 'of_column'
SELECT proname, pg_get_function_arguments(oid), pg_get_function_identity_arguments(oid), pg_get_function_result(oid), pg_get_function_arg_default(oid, 2), pg_function_is_visible(oid) FROM pg_proc WHERE pronamespace = 'public'::regnamespace
SELECT replace(pg_get_functiondef(oid), E'\n', '|') FROM pg_proc WHERE pronamespace = 'public'::regnamespace
SELECT routine_name, routine_type, data_type, type_udt_name, routine_body, external_language, is_deterministic, is_null_call, security_type FROM information_schema.routines WHERE routine_schema = 'public'
SELECT regexp_replace(specific_name, '_\d+$', ''), ordinal_position, parameter_mode, parameter_name, data_type, udt_name, parameter_default FROM information_schema.parameters WHERE specific_schema = 'public'
SELECT 'plain'::regproc, 'public.outs(int4, int8)'::regprocedure, to_regproc('absent'), to_regprocedure('plain(int)'), 'proceed(int, text)'::regprocedure
-- What no definition can be
CREATE FUNCTION wrong() RETURNS int AS 'SELECT 1'
CREATE FUNCTION wrong() RETURNS int LANGUAGE cobol AS 'SELECT 1'
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql
CREATE FUNCTION wrong() LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql AS 'SELECT 1', 'two'
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql STABLE VOLATILE AS 'SELECT 1'
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql ROWS 5 AS 'SELECT 1'
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql COST 0 AS 'SELECT 1'
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql PARALLEL MAYBE AS 'SELECT 1'
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql SET work_mem = 'much' AS 'SELECT 1'
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql SET no_such_setting = 1 AS 'SELECT 1'
CREATE FUNCTION wrong(no_such_type) RETURNS int LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(things.absent%TYPE) RETURNS int LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION nowhere.wrong() RETURNS int LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(a int, a text) RETURNS int LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(a int = 1, b int) RETURNS int LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(OUT a int = 1) LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(a int = 'x') RETURNS int LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(a int = now()) RETURNS int LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(a int = (SELECT 1)) RETURNS int LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(a int = sum(1)) RETURNS int LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(a int, b int = a) RETURNS int LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(VARIADIC a int) RETURNS int LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(VARIADIC a int[], b int) RETURNS int LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(OUT a int) RETURNS text LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(OUT a int, OUT b int) RETURNS int LANGUAGE sql AS 'SELECT 1, 2'
CREATE FUNCTION wrong(OUT a int) RETURNS TABLE (b int) LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(int) RETURNS anyelement LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(anyelement) RETURNS anyrange LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(anyelement) RETURNS anycompatible LANGUAGE sql AS 'SELECT $1'
CREATE FUNCTION wrong() RETURNS trigger LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(record) RETURNS int LANGUAGE sql AS 'SELECT 1'
CREATE FUNCTION wrong(cstring) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END'
CREATE PROCEDURE wrong() LANGUAGE sql STRICT AS 'SELECT 1'
CREATE PROCEDURE wrong(a int = 1, OUT b int) LANGUAGE sql AS 'SELECT 1'
CREATE TABLE wrong (a trigger)
CREATE TABLE wrong (a anycompatiblerange)
-- Bodies are checked unless that is turned off
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql AS 'SELEC 1'
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql AS 'SELECT x FROM later'
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql AS 'SELECT now()'
CREATE FUNCTION wrong() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1 END'
SET check_function_bodies = off; CREATE FUNCTION early() RETURNS int LANGUAGE sql AS 'SELECT x FROM later'
CREATE FUNCTION recursing(n int) RETURNS int LANGUAGE sql AS 'SELECT CASE WHEN n > 0 THEN n + recursing(n - 1) ELSE 0 END'
SELECT count(*) FROM pg_proc WHERE proname = 'wrong'
-- OR REPLACE
CREATE TABLE remembered AS SELECT 'plain'::regproc::oid AS plain
CREATE OR REPLACE FUNCTION plain(a int, b text DEFAULT 'y', c numeric = 2) RETURNS varchar STABLE LANGUAGE sql AS 'SELECT b || c'
SELECT plain = 'plain'::regproc, pg_get_function_arguments(plain) FROM remembered
CREATE OR REPLACE FUNCTION plain(a int, b text = '', c numeric = 2) RETURNS text LANGUAGE sql AS 'SELECT b'
CREATE OR REPLACE FUNCTION plain(z int, b text = '', c numeric = 2) RETURNS varchar LANGUAGE sql AS 'SELECT b'
CREATE OR REPLACE FUNCTION plain(a int, b text, c numeric = 2) RETURNS varchar LANGUAGE sql AS 'SELECT b'
CREATE OR REPLACE PROCEDURE plain(a int, b text = '', c numeric = 2) LANGUAGE sql AS 'SELECT b'
CREATE OR REPLACE FUNCTION tabled(n int) RETURNS TABLE (i int, other text) LANGUAGE sql AS $$SELECT n, 'x'$$
BEGIN; CREATE FUNCTION brief() RETURNS int RETURN 1; SAVEPOINT s; DROP FUNCTION brief; ROLLBACK TO s; SELECT 'brief'::regproc; ROLLBACK
SELECT 'brief'::regproc
-- ALTER and COMMENT
CREATE SCHEMA other
ALTER FUNCTION plain IMMUTABLE STRICT LEAKPROOF PARALLEL RESTRICTED COST 9 SECURITY DEFINER SET timezone = 'UTC' SET datestyle TO 'ISO, MDY' RESTRICT
SELECT provolatile, proisstrict, proleakproof, proparallel, procost, prosecdef, proconfig FROM pg_proc WHERE proname = 'plain'
ALTER ROUTINE plain(int, text, numeric) CALLED ON NULL INPUT NOT LEAKPROOF EXTERNAL SECURITY INVOKER RESET timezone
SELECT provolatile, proisstrict, proleakproof, prosecdef, proconfig FROM pg_proc WHERE proname = 'plain'
SET work_mem = '5MB'; ALTER PROCEDURE proceed(int, OUT int, text) SET work_mem FROM CURRENT; ALTER FUNCTION plain RESET ALL
SELECT proname, proconfig FROM pg_proc WHERE proname IN ('plain', 'proceed')
ALTER PROCEDURE proceed(int, int, text) SECURITY DEFINER
ALTER PROCEDURE proceed STABLE
ALTER PROCEDURE plain(int, text, numeric) RENAME TO p
ALTER FUNCTION proceed(int, text) RENAME TO p
ALTER FUNCTION plain(int) RENAME TO p
ALTER FUNCTION recursing RENAME TO tabled
ALTER FUNCTION recursing RENAME TO plain
ALTER FUNCTION plain RENAME TO p
ALTER FUNCTION plain(n integer) SET SCHEMA other
ALTER FUNCTION tabled RENAME TO plain; ALTER FUNCTION plain(int) SET SCHEMA other
ALTER FUNCTION plain SET SCHEMA nowhere
SELECT oid::regproc, oid::regprocedure, pg_function_is_visible(oid) FROM pg_proc WHERE proname = 'plain'
COMMENT ON FUNCTION outs(int, bigint) IS 'of a function'; COMMENT ON PROCEDURE proceed IS 'of a procedure'; COMMENT ON ROUTINE other.plain IS 'of a routine'
COMMENT ON FUNCTION proceed(int, text) IS 'wrong'
CREATE OR REPLACE FUNCTION outs(IN a int, OUT b text, INOUT c bigint, OUT date) LANGUAGE sql AS $$SELECT 'c', c, NULL::date$$
SELECT oid::regprocedure, obj_description(oid, 'pg_proc') FROM pg_proc WHERE pronamespace IN ('public'::regnamespace, 'other'::regnamespace)
-- DROP
DROP FUNCTION proceed(int, text)
DROP PROCEDURE fired()
DROP FUNCTION absent
DROP FUNCTION fired, absent(int)
DROP FUNCTION IF EXISTS absent, absent(int), nowhere.absent(), absent(no_such_type), early
DROP ROUTINE proceed, fired(), outs(a int, OUT b text, INOUT c bigint), many(float8, VARIADIC timestamptz[])
SELECT oid::regprocedure FROM pg_proc WHERE pronamespace = 'public'::regnamespace
-- Temporary routines are called with their schema only
CREATE FUNCTION pg_temp.passing() RETURNS int RETURN 4; SELECT pg_temp.passing()
CREATE FUNCTION pg_temp.passing() RETURNS int RETURN 4; SELECT passing()
CREATE FUNCTION pg_temp.passing() RETURNS int RETURN 4; DISCARD TEMP; SELECT pg_temp.passing()
CREATE FUNCTION pg_temp.passing() RETURNS int RETURN 4; ALTER FUNCTION pg_temp.passing SET SCHEMA public
-- The standard's forms
CREATE FUNCTION returned(a int, b text) RETURNS text IMMUTABLE RETURN b || a + 1
CREATE FUNCTION atomic(wanted int) RETURNS SETOF things BEGIN ATOMIC SELECT 1; SELECT * FROM things WHERE id = wanted AND coalesce(price > 0, true); END
CREATE PROCEDURE stock(n int, label text) BEGIN ATOMIC INSERT INTO things VALUES (n, label, 1) ON CONFLICT (id) DO UPDATE SET name = excluded.name; UPDATE things t SET price = price * 2 WHERE t.id = stock.n; DELETE FROM things WHERE id < 0; END
CREATE PROCEDURE idle() BEGIN ATOMIC END
SELECT proname, prosrc, replace(pg_get_function_sqlbody(oid), E'\n', '|') FROM pg_proc WHERE proname IN ('returned', 'atomic', 'stock', 'idle')
CALL stock(1, 'one'); CALL stock(1, 'uno'); CALL idle()
SELECT returned(1, 'x'), * FROM atomic(1)
CREATE FUNCTION wrong(anyelement) RETURNS int RETURN 1
CREATE FUNCTION wrong() RETURNS int LANGUAGE plpgsql RETURN 1
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql AS 'SELECT 1' RETURN 1
SET check_function_bodies = off; CREATE FUNCTION wrong() RETURNS int RETURN (SELECT x FROM later)
CREATE PROCEDURE wrong() BEGIN ATOMIC CREATE TABLE later (x int); END
ALTER TABLE things RENAME TO goods; ALTER TABLE goods SET SCHEMA other; CREATE TABLE things (id text)
CALL stock(2, 'two')
SELECT * FROM atomic(2)
SELECT replace(pg_get_functiondef('stock'::regproc), E'\n', '|')
