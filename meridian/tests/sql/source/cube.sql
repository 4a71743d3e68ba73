SELECT '(1, 2)'::cube
CREATE EXTENSION earthdistance
CREATE EXTENSION earthdistance CASCADE
-- Formats
SELECT t, t::cube, cube_dim(t::cube), cube_is_point(t::cube) FROM unnest(ARRAY['7', ' -.5 , +2.e1 ', '(3,4)', '()', '(),()', '(4,1),(2,3)', '[(1,2),(1,2)]', '(0),(-0)', '-inf,Infinity,nan', '1e-310,1e22']) t
SELECT ''::cube
SELECT '(1,2'::cube
SELECT '[(1,2)]'::cube
SELECT '(1),(2,3)'::cube
SELECT '(1),(2),(3)'::cube
SELECT '1 2'::cube
SELECT '1e'::cube
SELECT '1e400'::cube
SELECT (repeat('1,', 100) || '1')::cube
SELECT cube_dim((repeat('1,', 99) || '1')::cube), cube_send('(1),(2)'), cube_send('(1),(1)'), ARRAY['(1,2)'::cube, '3']
-- Constructors and coordinates
SELECT cube(2), cube(3, 2), cube(ARRAY[1, 2.5]), cube(ARRAY[1, 2], ARRAY[0, 4]), cube(cube(1), 2), cube(cube(1), 2, 3), cube(cube(1, 2), 3), cube('{}'::float8[]), cube('(1,2)'::text)
SELECT cube(ARRAY[1, NULL])
SELECT cube(ARRAY[1], ARRAY[1, 2])
SELECT cube(array_fill(1, ARRAY[101]))
SELECT cube(cube(array_fill(1, ARRAY[100])), 1)
SELECT n, cube_ll_coord(c, n), cube_ur_coord(c, n) FROM (VALUES ('(9,2),(3,8)'::cube)) t (c), generate_series(-1, 3) n
SELECT n, c -> n, c ~> n, c ~> (-n), '(5,6)'::cube -> n FROM (VALUES ('(9,2),(3,8)'::cube)) t (c), generate_series(1, 4) n
SELECT '(1,2)'::cube ~> 5, cube_subset('(1,2,3),(4,2,6)', ARRAY[3, 1, 3]), cube_subset('(1,2,3),(4,2,6)', ARRAY[2])
SELECT '(1,2)'::cube -> 5
SELECT '(1,2)'::cube ~> 0
SELECT cube_subset('(1,2)', ARRAY[3])
-- Geometry
CREATE TABLE shapes (id int PRIMARY KEY, c cube)
INSERT INTO shapes VALUES (1, '(1,1)'), (2, '(4,0),(0,3)'), (3, '(-2),(2)'), (4, '(1,1,-1),(2,5,0)'), (5, '(1,1,0)'), (6, NULL)
SELECT a.id, b.id, a.c && b.c, a.c @> b.c, a.c <@ b.c, a.c <-> b.c, a.c <#> b.c, a.c <=> b.c, cube_union(a.c, b.c), cube_inter(a.c, b.c) FROM shapes a, shapes b
SELECT id, cube_size(c), cube_enlarge(c, 1, 3), cube_enlarge(c, -1.75, 4) FROM shapes
-- Order and equality
SELECT c FROM unnest(ARRAY['(1,2)', '(1)', '(1,0)', '(1,0,-1)', '(1,0,0,1)', '(1,-1)', '(0,9)', '(-inf)', '()']::cube[]) c ORDER BY c
SELECT c FROM unnest(ARRAY['(1,2),(3,4)', '(1,2),(2,9)', '(5,1),(1,3)', '(0,0),(9,9)']::cube[]) c ORDER BY c DESC
SELECT '(1,4),(3,2)'::cube = '(3,4),(1,2)', '0'::cube = '-0', '1'::cube <> '1,0', cube_cmp('1', '2'), cube_ge('1', '1')
SELECT count(DISTINCT c) FROM unnest(ARRAY['(1),(2)', '(2),(1)', '0', '-0', '0,0']::cube[]) c
CREATE UNIQUE INDEX shapes_unique ON shapes (c)
INSERT INTO shapes VALUES (7, '(0,0),(4,3)')
SELECT c FROM shapes WHERE c = '(0,0),(4,3)'
-- Indexes
CREATE TABLE boxes (id int PRIMARY KEY, c cube)
INSERT INTO boxes SELECT n, cube(ARRAY[n % 23 - 11, n % 17 - 8], ARRAY[n % 23 - 11 + n % 5, n % 17 - 8 - n % 3 * 0.5]) FROM generate_series(1, 400) n
INSERT INTO boxes VALUES (401, '1'), (402, '(1,1,7)'), (403, '(-inf,-inf),(inf,inf)'), (404, '()'), (405, NULL)
CREATE INDEX boxes_c ON boxes USING gist (c)
SELECT indexdef FROM pg_indexes WHERE indexname = 'boxes_c'
SELECT count(*), sum(id) FROM boxes WHERE c && '(-1,-1),(1.5,1)'
SELECT count(*), sum(id) FROM boxes WHERE c <@ '(0,0),(4,6)'
-- PostgreSQL's own index misses rows for an operand with more dimensions.
SET enable_indexscan = off; SET enable_bitmapscan = off; SELECT count(*), sum(id) FROM boxes WHERE '(0,0,5),(4,6,9)' @> c
SELECT count(*), sum(id) FROM boxes WHERE c @> '(1,1)'
SELECT count(*), sum(id) FROM boxes WHERE c = '(1,1,7)'
SELECT id FROM boxes WHERE id <= 400 ORDER BY c <-> '(20,20)', id LIMIT 3
CREATE TABLE plots (area cube, EXCLUDE USING gist (area WITH &&))
INSERT INTO plots VALUES ('(0,0),(2,2)'), ('(3,0),(5,2)')
INSERT INTO plots VALUES ('(1,1),(2.5,4)')
-- earthdistance
SELECT earth(), sec_to_gc(-1), round(sec_to_gc(5e6)), round(sec_to_gc(2e7)), gc_to_sec(-1), round(gc_to_sec(5e6)), gc_to_sec(3e7), round(sec_to_gc('NaN'))
CREATE TABLE cities (name text PRIMARY KEY, lat float8, lon float8, place earth)
CREATE INDEX cities_near ON cities USING gist (ll_to_earth(lat, lon))
INSERT INTO cities SELECT *, ll_to_earth(lat, lon) FROM (VALUES ('London', 51.51, -0.13), ('Paris', 48.86, 2.35), ('Quito', -0.18, -78.47), ('Suva', -18.14, 178.44), ('Apia', -13.83, -171.77)) t (name, lat, lon)
SELECT name, pg_typeof(place), latitude(place)::numeric(9, 5), longitude(place)::numeric(9, 5), round(earth_distance(place, ll_to_earth(-18.14, 178.44))), (point(lon, lat) <@> point(178.44, -18.14))::numeric(9, 3) FROM cities
SELECT name FROM cities WHERE earth_box(ll_to_earth(50, 1), 300000) @> ll_to_earth(lat, lon) ORDER BY earth_distance(ll_to_earth(50, 1), place)
SELECT latitude('(0, 0, 6378170)'), geo_distance('(0,0)', '(180,0)')::numeric(9, 3)
SELECT '(1, 2, 3)'::earth
SELECT '(6378168, 0, 0, 0)'::earth
SELECT '(6378168, 0, 0),(6378168, 0, 1)'::earth
UPDATE cities SET place = cube(1)
SELECT ll_to_earth('NaN', 0)
SELECT ll_to_earth(0, 'Infinity')
DROP TABLE cities, plots, boxes
DROP EXTENSION cube
DROP EXTENSION earthdistance
DROP EXTENSION cube
DROP EXTENSION cube CASCADE
SELECT * FROM shapes WHERE id = 1
