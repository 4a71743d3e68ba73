-- A database of version 15 has none of the later names, so an application's own functions keep their meaning.
SELECT uuidv7()
SELECT any_value(1)
SELECT random(1, 2)
SELECT max('\x01'::bytea)
SELECT json_array(1)
SELECT * FROM pg_input_error_info('1', 'int')
SELECT system_user
SELECT 'a' COLLATE pg_c_utf8
SELECT '1_000'::int
SELECT '+infinity'::timestamp
SELECT v::int FROM (VALUES ('0x1F')) t (v)
SELECT 1::bytea
SELECT 'null'::jsonb::int
CREATE FUNCTION uuidv7() RETURNS text RETURN 'mine'
CREATE FUNCTION json_value(a text, b text) RETURNS text RETURN a || b
CREATE FUNCTION json_table(a text, b text) RETURNS SETOF text LANGUAGE sql AS 'VALUES (a), (b)'
CREATE FUNCTION merge_action() RETURNS int RETURN 1
CREATE VIEW own AS SELECT uuidv7(), json_value('a', 'b'), merge_action(), t FROM json_table('c', 'd') t
SELECT * FROM own
SELECT regexp_replace(pg_get_viewdef('own'), '\s+', ' ', 'g')
