-- Cursors and prepared statements keep the objects that their reg* literals name.
CREATE TABLE r1 (a int); CREATE TYPE ty AS (a int); CREATE FUNCTION f1() RETURNS int LANGUAGE sql RETURN 1
DECLARE c CURSOR FOR SELECT 'r1'::regclass, '{r1}'::regclass[], 'r1'::regtype, 'pg_class'::regclass; ALTER TABLE r1 RENAME TO r2; CREATE TABLE r1 (b int); FETCH c
DECLARE c CURSOR FOR SELECT 'ty'::regtype, '{ty,int4}'::regtype[], 'f1'::regproc; ALTER TYPE ty RENAME TO ty2; CREATE TYPE ty AS (b int); ALTER FUNCTION f1 RENAME TO f2; FETCH c
DECLARE c CURSOR FOR SELECT attname FROM pg_attribute WHERE attrelid = 'r1'::regclass AND attnum = 1; FETCH c
PREPARE p AS SELECT 'ty'::regtype, 'f2'::regproc, 'f2()'::regprocedure; ALTER TYPE ty RENAME TO ty3; CREATE TYPE ty AS (c int); ALTER FUNCTION f2 RENAME TO f3; EXECUTE p
-- A prepared statement reads a regclass again when its relation changes, and any name when a schema does.
PREPARE q AS SELECT 'r1'::regclass; ALTER TABLE r1 RENAME TO r3; CREATE TABLE r1 (c int); EXECUTE q
PREPARE s AS SELECT 'ty'::regtype; ALTER TYPE ty RENAME TO ty4; CREATE TYPE ty AS (d int); CREATE SCHEMA other; EXECUTE s
-- So does a cursor that a routine opens.
CREATE FUNCTION opened() RETURNS text LANGUAGE plpgsql AS $$ DECLARE c refcursor; r regclass; BEGIN OPEN c FOR SELECT 'r1'::regclass; ALTER TABLE r1 RENAME TO r4; CREATE TABLE r1 (d int); FETCH c INTO r; RETURN r; END $$
SELECT opened()
