CREATE TYPE floatrange AS RANGE (subtype = float8, subtype_diff = float8mi)
CREATE TYPE words AS RANGE (subtype = text, collation = "C")
CREATE SCHEMA other
CREATE TYPE other.steps AS RANGE (subtype = int, multirange_type_name = other.stairs)
CREATE TYPE versions AS RANGE (subtype = int[])
CREATE TYPE words AS RANGE (subtype = int)
CREATE TYPE bad AS RANGE (subtype = int, multirange_type_name = words)
CREATE TYPE bad AS RANGE (subtype = int, subtype_diff = float8mi)
CREATE TYPE bad AS RANGE (subtype = json)
CREATE TYPE bad AS RANGE (subtype = record)
CREATE TYPE bad AS RANGE (collation = "C")
CREATE TYPE bad AS RANGE (subtype = int, colour = red)
SELECT '[1.5,2e3)'::floatrange, floatrange(1, 2, '(]'), words('a b', 'c"'), '(,"")'::words, other.steps(1, 2, '()'), versions(ARRAY[1,2], ARRAY[2])
SELECT floatmultirange(), words_multirange(words('a', 'c'), words('b', 'd')), other.stairs(other.steps(1, 2)), words('a', 'b')::words_multirange
SELECT other.stairs(VARIADIC ARRAY[other.steps(1, 2), other.steps(3, 4)]), pg_typeof(lower(floatrange(1, 2))), unnest('{[a,b),[c,d)}'::words_multirange)
SELECT floatrange(2, 1)
SELECT floatrange(1, 2, 3, 4)
SELECT floatrange(true, false)
SELECT floatrange(1, 2) && numrange(1, 2)
SELECT other.steps(1, 2, '[]') -|- other.steps(3, 4), floatrange(1, 2) @> 1.5::float8, words('a', 'c') * '[b,z]'
CREATE TABLE bands (id int PRIMARY KEY, low float8, high float8, letters words UNIQUE, many floatmultirange, more other.steps[] DEFAULT ARRAY[other.steps(1, 2)], CHECK (NOT isempty(floatrange(low, high))), EXCLUDE USING gist (floatrange(low, high) WITH &&))
INSERT INTO bands VALUES (1, 0, 1.5, '[a,f)', '{[1,2)}'), (2, 1.5, NULL, '[f,)', '{[0,1),(5,6]}')
INSERT INTO bands VALUES (3, -1, 0.5)
INSERT INTO bands VALUES (3, -1, -1)
INSERT INTO bands VALUES (3, -2, -1, '[a,f)')
CREATE VIEW spread AS SELECT range_agg(floatrange(low, high)) AS whole, other.steps(0, max(id)) AS ids FROM bands
ALTER TYPE floatrange RENAME TO frequencies
INSERT INTO bands VALUES (3, -1, 0.5)
SELECT * FROM bands ORDER BY letters DESC
SELECT * FROM spread
ALTER TYPE frequencies RENAME TO floatrange
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'bands'::regclass
SELECT rngtypid::regtype, rngsubtype::regtype, rngmultitypid::regtype, rngcollation, rngsubdiff FROM pg_range WHERE rngtypid > 16383
SELECT typname, typtype, typcategory, typinput FROM pg_type WHERE typname LIKE '%words%'
SELECT column_name, data_type, udt_name FROM information_schema.columns WHERE table_name = 'bands'
DROP TYPE words_multirange
DROP TYPE words
DROP TYPE versions
SELECT '{}'::versions_multirange
DROP TYPE words CASCADE
DROP SCHEMA other CASCADE
SELECT * FROM bands ORDER BY id
SELECT count(*) FROM pg_range
