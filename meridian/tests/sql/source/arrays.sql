SELECT '{{1,2},{3,4}}'::int[], ' { { "a b" , NULL } , {"NULL", c\ } } '::text[]
SELECT '{{},{}}'::int[]
SELECT '[0:1][-1:0]={{1,2},{3,4}}'::int[], '[2][1]={{1},{2}}'::int[], '{{{{{{1}}}}}}'::int[]
SELECT '{{1,2},{3}}'::int[]
SELECT '{{1},2}'::int[]
SELECT '{1,{2}}'::int[]
SELECT '{{1},{x}}'::int[]
SELECT '{{1} {2}}'::int[]
SELECT '[1:2]={{1},{2}}'::int[]
SELECT '[1:2][2:1]={{1},{2}}'::int[]
SELECT '{{{{{{{1}}}}}}}'::int[]
SELECT '[2147483647:2147483647]={1}'::int[]
SELECT ARRAY[[1,2],[3,4.5]], ARRAY[ARRAY['a'], '{b}'], ARRAY[['1'],['2']]::int[], ARRAY[[],[]]::int[]
SELECT ARRAY['[0:1]={1,2}'::int[], '[0:1]={3,4}'], ARRAY[NULL::int[], '{}'], ARRAY[['abc']]::varchar(2)[]
SELECT ARRAY[[1,2],[3]]
SELECT ARRAY[ARRAY[1], NULL]
SELECT ARRAY[ARRAY[1], 2]
SELECT ARRAY['1 2'::int2vector], pg_typeof(ARRAY['1 2'::oidvector]), ('1 2 3'::int2vector)[1:2]
SELECT ARRAY(SELECT ARRAY[n, -n] FROM generate_series(1, 3) n ORDER BY n DESC), ARRAY(SELECT ARRAY[1] WHERE false)
SELECT m, ARRAY(SELECT ARRAY[m, n] FROM generate_series(1, m) n) FROM generate_series(0, 2) m
SELECT ARRAY(SELECT NULL::int[])
CREATE TABLE grids (id int PRIMARY KEY, g int[][], t varchar(3)[] DEFAULT ARRAY[['a'],['b']], j jsonb)
INSERT INTO grids (id, g) VALUES (1, '{{1,2,3},{4,5,6}}'), (2, '[0:1][2:4]={{1,2,3},{4,5,6}}'), (3, '{1,2,3,4,5,6}'), (4, '{}'), (5, NULL), (6, '{{{1,2},{3,NULL}},{{5,6},{7,8}}}'), (7, '{{1,2},{3,4},{5,6}}')
SELECT id, g[1], g[1][2], g[2][1][2], g[NULL][1], g[9][9], t[2][1] FROM grids
SELECT id, g[2:2], g[1:2][2:3], g[:1][3:], g[:][2], g[2:1], g[1:NULL], g[:][:][2:] FROM grids
SELECT id, (g[2:])[1][1], g[2:][1][1] FROM grids
SELECT g[1][1][1][1][1][1][1] FROM grids
SELECT (g[1])[1] FROM grids
SELECT id FROM grids WHERE g[1][2] = 2 AND g[2:2][1:1] = '{{4}}'
SELECT g[1][2], count(*) FROM grids GROUP BY g[1][2]
SELECT id, array_dims(g), array_ndims(g), array_length(g, 2), array_lower(g, 2), array_upper(g, 2), array_length(g, 0), cardinality(g) FROM grids
SELECT id, array_to_string(g, ',', '*'), array_replace(g, 2, 0), g::text[], g::numeric(3,1)[] FROM grids
SELECT id, trim_array(g, 1) FROM grids WHERE id NOT IN (4, 5)
SELECT id, generate_subscripts(g, 2) FROM grids
SELECT unnest(g) FROM grids WHERE id = 6
SELECT id, 5 = ANY (g), 0 < ALL (g), g @> '{{1},{6}}', g && '{{8}}', g <@ '{1,2,3,4,5,6}' FROM grids
SELECT id FROM grids WHERE id = ANY ('{{1,2},{3,9}}')
SELECT id, to_json(g), to_jsonb(g) FROM grids
SELECT id FROM grids ORDER BY g, id
SELECT min(g), max(g), count(DISTINCT g) FROM grids
SELECT a.id, b.id FROM grids a JOIN grids b ON a.g = b.g
CREATE UNIQUE INDEX grids_g ON grids (g DESC)
CREATE INDEX grids_terms ON grids USING gin (g)
CREATE INDEX grids_corner ON grids ((g[1][1]), (g[1:1][2:]))
SELECT indexdef FROM pg_indexes WHERE indexname = 'grids_corner'
SELECT g FROM grids WHERE g > '{1,2,3,4,5,6}' ORDER BY g DESC
SELECT id FROM grids WHERE g = '{{1,2},{3,4},{5,6}}'
SELECT id FROM grids WHERE g @> '{{7},{8}}'
INSERT INTO grids (id, g) VALUES (8, '{{1,2,3},{4,5,6}}')
UPDATE grids SET g[2][3] = 60, g[1:1][:2] = '{10,20,30}', t[1][1] = 'x' WHERE id = 1 RETURNING g, t
UPDATE grids SET g[2:2] = '{0,0,0,0}' WHERE id = 6 RETURNING g
UPDATE grids SET g[:2] = '{7,8}', g[8:9] = '{1,1}', g[-1] = 3 WHERE id = 3 RETURNING g
UPDATE grids SET g[2][3] = 1 WHERE id = 4 RETURNING g
UPDATE grids SET g[1:2] = NULL WHERE id = 5 RETURNING g
UPDATE grids SET g[1:] = '{1}' WHERE id = 5
UPDATE grids SET g[3][1] = 0 WHERE id = 1
UPDATE grids SET g[1] = 0 WHERE id = 1
UPDATE grids SET g[1:2][1:2] = '{1,2,3}' WHERE id = 1
UPDATE grids SET g[2:1][1:2] = '{1,2,3}' WHERE id = 1
UPDATE grids SET g[1][NULL] = 0 WHERE id = 1
UPDATE grids SET g[1][1] = DEFAULT WHERE id = 1
UPDATE grids SET g[2147483647] = 0 WHERE id = 3
UPDATE grids SET t[1][1] = 'long' WHERE id = 1
INSERT INTO grids (id, g[0:1][1:2], t[2], t[3], j['a']) VALUES (10, '{9,8,7,6}', 'b', 'c', '1') RETURNING *
INSERT INTO grids (id, g[2], g[4:5]) SELECT 11, '5', '{6,7}' RETURNING g
INSERT INTO grids (id, g, g[1]) VALUES (12, '{}', 1)
INSERT INTO grids (id, g[1]) VALUES (12, true)
INSERT INTO grids (id, g[1]) VALUES (12, DEFAULT)
MERGE INTO grids USING (VALUES (13)) v (n) ON id = n WHEN NOT MATCHED THEN INSERT (id, g[1][1]) VALUES (n, n)
SELECT id, g FROM grids ORDER BY id
SELECT '{{1,2}}'::int[] || '{3,4}'::int[], '{3,4}'::int[] || '[5:5][1:2]={{1,2}}'::int[], '[0:0][1:1]={{1}}'::int[] || '{{2},{3}}', '{{1}}'::int[] || '{}'::int[]
SELECT '{{1,2}}'::int[] || '{3}'::int[]
SELECT '{{1,2}}'::int[] || '{{3}}'::int[]
SELECT '{{{1}}}'::int[] || '{3}'::int[]
SELECT array_append('{{1}}'::int[], 2)
SELECT array_position('{{1}}'::int[], 1)
SELECT array_remove('{{1}}'::int[], 1)
SELECT width_bucket(1, '{{1}}'::int[])
SELECT array_fill(7, '{2,3}'), array_fill('x'::text, '{1,2}', '{0,5}'), array_fill(1, '{2,0}')
SELECT array_fill(7, '{2,3}', '{1}')
SELECT array_fill(7, '{{2},{3}}')
SELECT array_fill(7, '{1,NULL}')
SELECT array_fill(7, '{100000,100000}')
SELECT array_agg(ARRAY[n, n * n] ORDER BY n DESC), array_agg('[0:0][1:1]={{1}}'::int[]) FROM generate_series(1, 3) n
SELECT array_agg(ARRAY[n]) OVER (ORDER BY n) FROM generate_series(1, 3) n
SELECT array_agg(g) FROM grids WHERE false
SELECT array_agg(g) FROM grids WHERE id IN (1, 7)
SELECT array_agg(g) FROM grids WHERE id = 5
SELECT array_agg(NULL::int[])
SELECT percentile_disc('{{0,0.5},{1,NULL}}'::float8[]) WITHIN GROUP (ORDER BY n) FROM generate_series(1, 3) n
SELECT json_object('{{a,1},{b,2}}'), jsonb_object('{{a,1},{b,NULL}}')
SELECT json_object('{{a,1,2}}')
SELECT jsonb_object('{{a},{b}}', '{1,2}')
SELECT * FROM jsonb_to_record('{"a": [[1,2],[3,null]], "b": [[],[]]}') AS r (a int[], b text[])
SELECT * FROM json_to_record('{"a": [[1,2],[3]]}') AS r (a int[])
SELECT * FROM json_to_record('{"a": [[1],2]}') AS r (a int[])
CREATE VIEW corners AS SELECT g[1][1] AS a, (g[2:])[1] AS b, g[1:1][2:] AS c, ARRAY[[1, id], [2, 3]] AS d FROM grids
SELECT replace(pg_get_viewdef('corners'), E'\n', '')
SELECT * FROM corners
CREATE DOMAIN pair AS int[] CHECK (cardinality(VALUE) = 2)
CREATE TYPE spot AS (x int, ys int[])
CREATE TABLE nested (p pair, ss spot[] UNIQUE)
INSERT INTO nested VALUES ('{{3},{4}}', ARRAY[[(1, '{{1}}')::spot], [(2, NULL)::spot]])
SELECT p[2][1], p[2:], ss, (ss[1][1]).ys[1][1], to_jsonb(ss) FROM nested
UPDATE nested SET p[1][1] = 5, ss[2][1].ys[1][1] = 7 RETURNING *
SELECT '{{1}}'::int[]::anyarray
