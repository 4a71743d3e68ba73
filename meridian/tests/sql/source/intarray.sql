CREATE EXTENSION intarray
SELECT icount('{{1,2},{3,NULL}}'), # '{}'::int[], intset(-1), idx('{5,6,5}', 5), '{5,6}'::int[] # 7
SELECT sort('{{4,3},{2,1}}'), sort('[0:2]={1,3,2}', 'DESC'), sort_asc('{2,1}'), sort_desc('{}'), uniq('{1,1,2,1}'), uniq('{{1,1},{2,3}}')
SELECT sort('{1,2}', 'up')
SELECT sort('{1,NULL}')
SELECT s, subarray('{1,2,3}', s), subarray('{1,2,3}', s, 2), subarray('{1,2,3}', s, -1) FROM generate_series(-4, 4) s ORDER BY s
SELECT a + 1, a + a, a - 3, a - '{1}'::int[], a | 0, a | '{9,1}'::int[], a & '{3,2,8}', a & '{}' FROM (SELECT '[2:5]={3,1,3,2}'::int[] a) s
SELECT a @> '{3,3}', a @> '{}', a <@ '{1,2}', a && '{2}', a && '{}', _int_same(a, '{1,2,3,3}'), _int_different(a, '{1,2,3}') FROM (SELECT '{3,1,3,2}'::int[] a) s
SELECT '{1,NULL}'::int[] && '{1}'::int[]
SELECT q::query_int, '{1,-2}'::int[] @@ q::query_int, q::query_int ~~ '{}'::int[] FROM unnest('{1,!1,!!1,1&-2,3|1&!-2,(3|1)&-2,3|4|1,3|(4|1),!(1&3),010}'::text[]) q
SELECT ''::query_int
SELECT '1 2'::query_int
SELECT '(1'::query_int
SELECT '1&'::query_int
SELECT '2147483648'::query_int
-- Indexes.
CREATE TABLE sets AS SELECT n, a, a AS b, a AS c FROM (SELECT n, ARRAY[n % 5, 10 + n % 7, -n] a FROM generate_series(1, 200) n) s
INSERT INTO sets VALUES (0, '{}', '{}', '{}'), (-1, NULL, NULL, NULL)
CREATE INDEX ON sets USING gist (a gist__int_ops (numranges = 253))
CREATE INDEX ON sets USING gist (a)
CREATE INDEX ON sets USING gist (b gist__intbig_ops (siglen = 64))
CREATE INDEX ON sets USING gin (c gin__int_ops)
SET enable_seqscan = off; SELECT n FROM sets WHERE a @> '{1,12}'
SET enable_seqscan = off; SELECT n FROM sets WHERE b && '{-3,-4,99}'
SET enable_seqscan = off; SELECT n FROM sets WHERE c <@ '{1,11,-1,2}'
SET enable_seqscan = off; SELECT n FROM sets WHERE c = '{}'
SET enable_seqscan = off; SELECT n FROM sets WHERE a = '{2,12,-2}'
SET enable_seqscan = off; SELECT count(*) FROM sets WHERE b @> '{}'
SET enable_seqscan = off; SELECT n FROM sets WHERE a @@ '1&12&!-16|-7'
SET enable_seqscan = off; SELECT count(*) FROM sets WHERE c @@ '-1|!2'
SET enable_seqscan = off; SELECT count(*) FROM sets WHERE '(1|2)&(10|11)'::query_int ~~ b
CREATE TABLE teams (members int[], EXCLUDE USING gist (members WITH &&))
INSERT INTO teams VALUES ('{1,2}'), ('{3}'), ('{}'), ('{}')
INSERT INTO teams VALUES ('{4,2}')
SELECT members FROM teams WHERE members @@ '2 | 3'
SET search_path = ''; SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'public.teams'::regclass
