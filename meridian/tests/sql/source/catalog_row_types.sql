-- System catalogs have row types.
CREATE FUNCTION own_role() RETURNS SETOF pg_roles LANGUAGE sql AS 'SELECT * FROM pg_roles WHERE rolname = current_user'
SELECT rolname = current_user, rolcanlogin FROM own_role()
CREATE TABLE listed (id int)
CREATE FUNCTION relations(wanted name) RETURNS SETOF pg_class LANGUAGE plpgsql AS 'BEGIN RETURN QUERY SELECT * FROM pg_class WHERE relname = wanted; END'
SELECT relname, relkind, relnatts FROM relations('listed')
SELECT (relations('listed')).relname
CREATE FUNCTION label(relation pg_class) RETURNS text LANGUAGE sql AS 'SELECT relation.relname::text || relation.relnatts'
SELECT label(c), label(c.*) FROM pg_class c WHERE relname = 'listed'
CREATE FUNCTION first_row() RETURNS pg_catalog.pg_class LANGUAGE plpgsql AS $$DECLARE r pg_class%ROWTYPE; s pg_class; BEGIN SELECT * INTO r FROM pg_class WHERE relname = 'listed'; ASSERT r.relpartbound IS NULL; s := r; RETURN s; END$$
SELECT label(first_row()), pg_typeof(first_row())
CREATE VIEW names AS SELECT relname FROM relations('listed')
SELECT * FROM names
DROP FUNCTION relations(name)
SELECT pg_get_function_result('own_role'::regproc), 'label(pg_class)'::regprocedure, 'information_schema.tables[]'::regtype
SELECT t.typname, t.typtype, t.typrelid::regclass, t.typarray::regtype FROM pg_class c JOIN pg_type t ON t.oid = c.reltype WHERE c.relname = 'pg_roles'
SELECT typelem::regtype FROM pg_type WHERE typname = '_pg_roles'
SELECT (json_populate_record(NULL::pg_namespace, '{"nspname": "x"}')).nspname
DROP TYPE pg_roles
ALTER TABLE listed DROP COLUMN id
DROP TABLE listed
DROP FUNCTION own_role, relations, label, first_row CASCADE
