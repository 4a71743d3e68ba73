CREATE EXTENSION ltree
SELECT 'a-b.-'::ltree, 'a-b*.c'::lquery, 'a-b & -'::ltxtquery, nlevel(repeat('n', 1000)::ltree)
SELECT p FROM unnest('{a-b,a.b,a,a_b,a-}'::ltree[]) p ORDER BY p
SELECT 'a-b'::ltree ~ 'b%', 'a-b'::ltree ~ 'a-*'
SELECT p, hash_ltree(p), hash_ltree_extended(p, 0), hash_ltree_extended(p, -7) FROM unnest('{"",a,shop.toy_cars.red}'::ltree[]) p ORDER BY p
CREATE TABLE nodes AS SELECT ('n-' || n)::ltree AS path FROM generate_series(1, 20) n
CREATE INDEX ON nodes USING hash (path)
SET enable_seqscan = off; SELECT path FROM nodes WHERE path = 'n-7'
CREATE EXTENSION hstore
SELECT 'a=b'::hstore
SELECT 'a=>"b'::hstore
SELECT '=>b'::hstore
SELECT 'a=>b c'::hstore
CREATE TABLE hashed (key ltree) PARTITION BY HASH (key)
CREATE TABLE even PARTITION OF hashed FOR VALUES WITH (MODULUS 2, REMAINDER 0)
CREATE TABLE odd PARTITION OF hashed FOR VALUES WITH (MODULUS 2, REMAINDER 1)
INSERT INTO hashed SELECT ('a.b' || i)::ltree FROM generate_series(1, 12) i UNION ALL VALUES (''::ltree)
SELECT key FROM odd
