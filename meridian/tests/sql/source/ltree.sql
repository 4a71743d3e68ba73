CREATE EXTENSION ltree
-- Text and binary formats.
SELECT ''::ltree, 'shop'::ltree, 'shop.Büro_2.x'::ltree, '{a.b,""}'::ltree[]
SELECT 'shop..toys'::ltree
SELECT 'shop.'::ltree
SELECT 'shop toys'::ltree
SELECT repeat('n', 1001)::ltree
SELECT nlevel((repeat('n.', 65534) || 'n')::ltree)
SELECT (repeat('n.', 65535) || 'n')::ltree
SELECT (repeat('n.', 65534) || 'n')::ltree || 'n'::ltree
SELECT 'a{1}.b{2,2}.*{0,}.c{0,}.!d*%|e@@{,3}.*{2,65535}'::lquery
SELECT 'a.!'::lquery
SELECT 'a|*'::lquery
SELECT 'a*b'::lquery
SELECT '*{2,1}'::lquery
SELECT '*{70000}'::lquery
SELECT '!!a & !(b|c*) | (d&e@%)&f | g'::ltxtquery
SELECT 'a &'::ltxtquery
SELECT '(a'::ltxtquery
SELECT 'a b'::ltxtquery
SELECT repeat('n', 256)::ltxtquery
SELECT ltree_send('a.b'), lquery_send('a.*{0,}'), ltxtq_send('a&b')
SELECT 'a'::lquery = 'a'::lquery
-- Functions.
SELECT subltree('a.b.c.d', 1, 3), subltree('a.b', 1, 9), subltree('a.b', 1, 1)
SELECT subltree('a.b', 2, 2)
SELECT at, subpath('a.b.c', at), subpath('a.b.c', at, 1), subpath('a.b.c', at, 0) FROM generate_series(-6, 2) at ORDER BY at
SELECT subpath('a.b.c', 1, -1), subpath('a.b.c', 1, -2)
SELECT subpath('a.b.c', 2, -2)
SELECT subpath('', 0)
SELECT at, index('ab.b.c.b.c', 'b.c', at) FROM generate_series(-6, 6) at ORDER BY at
SELECT index('a.b', ''), index('', 'a'), index('ab.c', 'b.c'), index('a.bc', 'a.b'), nlevel('')
SELECT lca('a.b.c', 'a.b.d'), lca('a.b', 'a.b'), lca('a', 'a.b'), lca('a.b', ''), lca('a.b.c', 'a.b.d', 'a.e.f'), lca('{}'), lca('{a.bc.d,a.b.d}')
SELECT lca('{a.b,NULL}')
SELECT lca('{{a.b},{a.c}}')
SELECT 'a'::ltree || 'b.c'::ltree, 'a'::ltree || ''::text, 'x.y'::text || 'z'::ltree, ltree2text('a.b'), text2ltree('a.b'), 'a.b'::text::ltree
SELECT 'a'::ltree || 'b c'::text
SELECT sign(ltree_cmp('a.z', 'a_')), ltree_cmp('a', 'a')
-- Patterns.
SELECT q, 'Shop.toy_cars.red.red'::ltree ~ q::lquery FROM unnest('{*,shop.*,shop@.*,*.toy.*,*.toy*.*,*.cars%.*,*.ca_to%*.*,"*.red{2}","*.red{3,}","!red{,}.red{,}","*{2}.!red.*","*{,1}.red.*","*.x{0}.red"}'::text[]) q
SELECT q, 'Shop.toy_cars.red'::ltree @ q::ltxtquery FROM unnest('{red,!red,shop,shop@ & red,cars,cars% & !blue,blue | to*,!(blue | red)}'::text[]) q
SELECT 'ÉTÉ'::ltree ~ 'été@', 'a.*'::lquery ~ 'a.b'::ltree, 'b'::ltxtquery @ 'a.b'::ltree, 'a.b'::ltree ? '{x,*.b}', '{x}'::lquery[] ? 'a'::ltree, 'a'::ltree ? '{}'
SELECT 'a'::ltree ? '{a,NULL}'
SELECT p ?@> 'a.b.c.d', p ?<@ 'a', p ?~ '*.c', p ?@ 'y', p ?@ 'z', p @> 'x.y.z'::ltree, 'a'::ltree @> p, 'a'::ltree <@ p, p ^~ 'x.*' FROM (SELECT '{x.y,a.b,a.b.c}'::ltree[] p) s
-- Keys and indexes.
CREATE TABLE nodes (path ltree PRIMARY KEY, links ltree[])
INSERT INTO nodes SELECT p::ltree, ARRAY[p::ltree || 'Link'::ltree, ('ref.r' || n % 5)::ltree] FROM (SELECT n, 'n' || n % 3 || '.m' || n % 11 || '.leaf_' || n p FROM generate_series(1, 200) n) s
INSERT INTO nodes VALUES ('', '{}'), ('n1', NULL), ('n1.m1', '{n1}'), ('n1_', '{""}'), ('n10', '{}'), ((repeat('long.', 70) || 'a')::ltree, NULL), ((repeat('long.', 70) || 'b')::ltree, NULL)
INSERT INTO nodes VALUES ('n1.m1')
SELECT path FROM nodes WHERE path > 'n1.m9.leaf_5' ORDER BY path LIMIT 6
SELECT subpath(path, 0, 1), count(*) FROM nodes WHERE path <> '' GROUP BY 1 ORDER BY 1
CREATE INDEX ON nodes USING gist (path gist_ltree_ops (siglen = 6))
CREATE INDEX ON nodes USING gist (path)
CREATE INDEX ON nodes USING gist (links gist__ltree_ops (siglen = 7))
SET enable_seqscan = off; SELECT path FROM nodes WHERE path <@ 'n1.m1'
SET enable_seqscan = off; SELECT path FROM nodes WHERE path @> 'n1.m1.leaf_1.x'
SET enable_seqscan = off; SELECT count(*) FROM nodes WHERE '' @> path
SET enable_seqscan = off; SELECT subpath(path, -1) FROM nodes WHERE path <@ (repeat('long.', 70) || 'b')::ltree
SET enable_seqscan = off; SELECT nlevel(path) FROM nodes WHERE path @> (repeat('long.', 70) || 'b.c')::ltree
SET enable_seqscan = off; SELECT path FROM nodes WHERE path ~ 'n2.*.LEAF_19@*'
SET enable_seqscan = off; SELECT path FROM nodes WHERE '*.m3|m4.17%*'::lquery ~ path
SET enable_seqscan = off; SELECT count(*) FROM nodes WHERE path ~ '!n1.x{0,1}.*'
SET enable_seqscan = off; SELECT path FROM nodes WHERE path ? '{n10,*.leaf_7}'
SET enable_seqscan = off; SELECT path FROM nodes WHERE path @ 'm1 & !n0 & !n2 | leaf_200'
SET enable_seqscan = off; SELECT count(*) FROM nodes WHERE links <@ 'ref.r2'::ltree
SET enable_seqscan = off; SELECT path FROM nodes WHERE links @> 'n1.x'::ltree
SET enable_seqscan = off; SELECT path FROM nodes WHERE links ~ '*.leaf_9.link@'
SET enable_seqscan = off; SELECT count(*) FROM nodes WHERE links @ 'r1 & m1'
SET enable_seqscan = off; SELECT a.path, count(*) FROM nodes a JOIN nodes d ON d.path <@ a.path WHERE nlevel(a.path) < 3 GROUP BY 1
UPDATE nodes SET path = 'moved' || subpath(path, 1) WHERE path <@ 'n1.m1'
SET enable_seqscan = off; SELECT count(*) FILTER (WHERE nlevel(path) = 3) FROM nodes WHERE path <@ 'moved' OR path <@ 'n1.m1'
