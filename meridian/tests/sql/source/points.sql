SELECT '(1,2)'::point, point ' ( 1.5 , -2e3 ) ', '3,4'::point, point(1, 2.5), point('(0.1,1e300)'), '(NaN,-Infinity)'::point
SELECT '(1,2'::point
SELECT '1,2)'::point
SELECT '(1 2)'::point
SELECT '(1,2,3)'::point
SELECT '(1,2) x'::point
SELECT '(1,1e500)'::point
SELECT point(0, 0) <-> point(3, 4), point(1, 1) <-> '(2.5,7.1)', point(0, 0) <-> '(0,0)', point(0, 0) <-> '(NaN,1)', point(0, 0) <-> '(NaN,Infinity)'
SELECT point(1e308, 0) <-> point(-1e308, 0)
SELECT point(1, 2) ~= '(1,2.0000001)', point(1, 2) ~= '(1,2.1)', point(1, 2) <> '(2,1)', '(NaN,1)'::point ~= '(NaN,1)', point(1, 2) + '(3,4)', point(1, 2) - '(3,5)'
SELECT point(1, 2) = point(1, 2)
SELECT point(1, 2) < point(1, 2)
CREATE TABLE places (id int PRIMARY KEY, at point DEFAULT '(0,0)', route point[], far float8 GENERATED ALWAYS AS (at <-> point(0, 0)) STORED, CHECK (at[0] < 100))
INSERT INTO places VALUES (1, '(3,4)', '{"(1,2)",NULL}'), (2, DEFAULT, ARRAY[point(5, 6)]), (3, NULL, NULL), (4, point(-1, 1), '{}')
INSERT INTO places VALUES (5, '(100,0)')
SELECT id, at, route, far, at[0], at[1], at[2], at[-1], at[0][0], (route[1])[1], at::text, to_jsonb(at) FROM places ORDER BY id
SELECT id FROM places WHERE at <-> '(0,1)' < 2 ORDER BY at <-> '(0,1)', id
SELECT at[0:1] FROM places
UPDATE places SET at[1] = 9 WHERE id IN (1, 3)
UPDATE places SET at[0] = NULL WHERE id = 2
UPDATE places SET at[0] = 7, at[1] = '8' WHERE id = 4
UPDATE places SET at[2] = 1
SELECT id, at, far, point_send(at) FROM places ORDER BY id
SELECT at FROM places ORDER BY at
SELECT DISTINCT at FROM places
SELECT max(at) FROM places
CREATE INDEX ON places (at)
CREATE INDEX by_x ON places ((at[0]))
SELECT pg_get_indexdef('by_x'::regclass), id FROM places WHERE at[0] = 7
CREATE VIEW near AS SELECT id, at[1] AS y, at <-> point(1, 1) AS far FROM places
SELECT * FROM near ORDER BY id
CREATE DOMAIN spot AS point CHECK (VALUE[0] >= 0)
SELECT ('(1,2)'::spot)[1], '(1,2)'::spot <-> '(1,3)'
SELECT '(-1,2)'::spot
CREATE TYPE public.point AS (x int, y int)
SELECT pg_typeof('(1,2)'::point), ('(1,2)'::public.point).y
ANALYZE places
SELECT oid, typname, typlen, typcategory, typarray, typinput, typsend FROM pg_type WHERE oid IN (600, 1017) ORDER BY oid
SELECT oprcode, oprresult::regtype FROM pg_operator WHERE oprname = '<->' AND oprleft = 600 AND oprright = 600
