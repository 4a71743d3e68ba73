SELECT '[1]'::vector
CREATE EXTENSION vector
-- vector
SELECT t, t::vector FROM unnest(ARRAY['[7]', ' [ -.5 , +2.e1,3 ] ', '[0.1,1e-5,65504]', '[1e-50,-1e-50]']) t
SELECT '7'::vector
SELECT '[]'::vector
SELECT '[1,2'::vector
SELECT '[1 2]'::vector
SELECT '[1,]'::vector
SELECT '[1]]'::vector
SELECT '[nan]'::vector
SELECT '[-inf]'::vector
SELECT '[1e39]'::vector
SELECT ('[' || repeat('1,', 16000) || '1]')::vector
SELECT vector_dims(('[' || repeat('1,', 15999) || '1]')::vector), vector_send('[1,-2.5]'), to_json('[1,2]'::vector), ARRAY['[1,2]'::vector(2), NULL]
SELECT '[1,2]'::vector(3)
SELECT ARRAY['[1,2]']::vector(3)[]
SELECT '[1]'::vector(0)
SELECT '[1]'::vector(16001)
SELECT '[1]'::vector(1, 1)
SELECT '[1]'::vector('1')
SELECT '[1]'::vector('one')
SELECT ARRAY[1, 2]::vector, ARRAY[0.1, 2]::vector(2), ARRAY[0.1::real]::vector, ARRAY[1e-60::float8]::vector, '[0.1,2]'::vector::real[], array_to_vector(ARRAY[1], 1, true)
SELECT ARRAY[1, NULL]::vector
SELECT ARRAY[[1]]::vector
SELECT '{}'::int[]::vector
SELECT ARRAY[1e39::float8]::vector
SELECT array_to_vector(ARRAY[1], 2, true)
SELECT a + b, a - b, a * b, a || b, l2_normalize(a), binary_quantize(a), subvector(a, 2, 9), subvector(a, -1, 3) FROM (VALUES ('[3,-4,0]'::vector, '[0.5,2,7]'::vector), ('[0,0,0]', '[1,1,1]')) t (a, b)
SELECT '[1]'::vector + '[1,2]'
SELECT subvector('[1,2]'::vector, 3, 1)
SELECT array_fill(1, ARRAY[16000])::vector || '[1]'
SELECT n, a <-> b, a <#> b, round((a <=> b)::numeric, 6), a <+> b, inner_product(a, b), vector_l2_squared_distance(a, b) FROM unnest(ARRAY[1, 15, 16, 17, 100]) n, LATERAL (SELECT array_agg(i % 7 - 3)::vector, array_agg(i % 5 + 0.5)::vector FROM generate_series(1, n) i) t (a, b)
SELECT '[0,0]'::vector <=> '[1,1]', vector_spherical_distance('[1,0]', '[0,1]'), l2_distance('[1]'::vector, NULL)
SELECT '[1]'::vector <=> '[1,2]'
SELECT v FROM unnest(ARRAY['[1,2]', '[1]', '[-1,5]', '[1,-2]', '[0.5]', '[-3]', '[1,0]']::vector[]) v ORDER BY v
SELECT '[0]'::vector = '[-0]', '[1]'::vector < '[1,0]', vector_cmp('[2]', '[1,9]'), (SELECT count(DISTINCT v) FROM unnest(ARRAY['[0]', '[-0]', '[0,0]']::vector[]) v)
SELECT avg(v), sum(v), avg(v) FILTER (WHERE false), sum(v) FILTER (WHERE false) FROM unnest(ARRAY['[1,2]', NULL, '[2,-7]']::vector[]) v
SELECT avg(v) FROM unnest(ARRAY['[1,2]', '[1]']::vector[]) v
SELECT sum(v) FROM unnest(ARRAY['[1,2]', '[1]']::vector[]) v
SELECT vector_avg(vector_combine(vector_accum('{0}', '[1,2]'), '{3,7,0}')), vector_avg('{0}')
SELECT '[3e38]'::vector + '[3e38]'
SELECT '[1e-30]'::vector * '[1e-30]'
SELECT vector_norm('[5,12]'), vector_norm('[3e38,3e38]')::numeric > 4e38, '[3e38]'::vector <-> '[0]', '[1234567,1e-4]'::vector
-- halfvec
SELECT t, t::halfvec FROM unnest(ARRAY['[7]', ' [ -.5 , +2.e1,3 ] ', '[0.1,1e-5,65504]', '[1e-50,-1e-50]']) t
SELECT '[-inf]'::halfvec
SELECT vector_dims(('[' || repeat('1,', 15999) || '1]')::halfvec), halfvec_send('[1,-2.5]'), to_json('[1,2]'::halfvec), ARRAY['[1,2]'::halfvec(2), NULL]
SELECT '[1,2]'::halfvec(3)
SELECT ARRAY['[1,2]']::halfvec(3)[]
SELECT ARRAY[1, 2]::halfvec, ARRAY[0.1, 2]::halfvec(2), ARRAY[0.1::real]::halfvec, ARRAY[1e-60::float8]::halfvec, '[0.1,2]'::halfvec::real[], array_to_halfvec(ARRAY[1], 1, true)
SELECT a + b, a - b, a * b, a || b, l2_normalize(a), binary_quantize(a), subvector(a, 2, 9), subvector(a, -1, 3) FROM (VALUES ('[3,-4,0]'::halfvec, '[0.5,2,7]'::halfvec), ('[0,0,0]', '[1,1,1]')) t (a, b)
SELECT n, a <-> b, a <#> b, round((a <=> b)::numeric, 6), a <+> b, inner_product(a, b), halfvec_l2_squared_distance(a, b) FROM unnest(ARRAY[1, 15, 16, 17, 100]) n, LATERAL (SELECT array_agg(i % 7 - 3)::halfvec, array_agg(i % 5 + 0.5)::halfvec FROM generate_series(1, n) i) t (a, b)
SELECT '[0,0]'::halfvec <=> '[1,1]', halfvec_spherical_distance('[1,0]', '[0,1]'), l2_distance('[1]'::halfvec, NULL)
SELECT v FROM unnest(ARRAY['[1,2]', '[1]', '[-1,5]', '[1,-2]', '[0.5]', '[-3]', '[1,0]']::halfvec[]) v ORDER BY v
SELECT '[0]'::halfvec = '[-0]', '[1]'::halfvec < '[1,0]', halfvec_cmp('[2]', '[1,9]'), (SELECT count(DISTINCT v) FROM unnest(ARRAY['[0]', '[-0]', '[0,0]']::halfvec[]) v)
SELECT avg(v), sum(v), avg(v) FILTER (WHERE false), sum(v) FILTER (WHERE false) FROM unnest(ARRAY['[1,2]', NULL, '[2,-7]']::halfvec[]) v
SELECT halfvec_avg(halfvec_combine(halfvec_accum('{0}', '[1,2]'), '{3,7,0}')), halfvec_avg('{0}')
SELECT '[65520]'::halfvec
SELECT '[65520]'::vector::halfvec
SELECT '[60000]'::halfvec + '[60000]'
SELECT '[0.0001]'::halfvec * '[0.0001]'
SELECT l2_norm('[5,12]'::halfvec), '[2049,2051,6e-8]'::halfvec, '[0.1]'::halfvec::vector, pg_typeof('[1]'::vector + '[1]'::halfvec)
-- Bit strings
SELECT a <~> b, a <%> b, hamming_distance(a, b), jaccard_distance(a, b) FROM (VALUES (B'1100'::varbit, B'0110'::varbit), (B'00', B'00'), (repeat('110', 50)::varbit, repeat('10', 75)::varbit)) t (a, b)
SELECT B'1' <~> B'10'
-- Tables
CREATE TABLE items (id int PRIMARY KEY, shelf int, v vector(3), h halfvec(3) GENERATED ALWAYS AS (v::halfvec(3)) STORED)
INSERT INTO items SELECT n, n % 3, ARRAY[n % 7, n % 11 - 5, n / 8.0] FROM generate_series(1, 200) n
INSERT INTO items VALUES (201, 0, '[-0,0,0]'), (202, 0, NULL)
INSERT INTO items VALUES (203, 0, '[1,2]')
UPDATE items SET v = v || v WHERE id = 1
SELECT attname, format_type(atttypid, atttypmod), atttypmod FROM pg_attribute WHERE attrelid = 'items'::regclass AND attnum > 2
SELECT id, v, v <-> '[3,1,9]' FROM items ORDER BY v <-> '[3,1,9]', id LIMIT 4
SELECT id FROM items WHERE shelf = 1 ORDER BY h <=> (SELECT h FROM items WHERE id = 70), id LIMIT 4
SELECT id FROM items ORDER BY binary_quantize(v)::bit(3) <~> binary_quantize('[-1,1,1]'::vector), id LIMIT 3
SELECT shelf, avg(v), sum(v), avg(h) FROM items GROUP BY shelf
SELECT id, avg(v) OVER (ORDER BY id ROWS 1 PRECEDING) FROM items WHERE id <= 3 ORDER BY id
CREATE UNIQUE INDEX items_v ON items (v vector_ops)
INSERT INTO items VALUES (203, 0, '[0,0,0]')
SELECT v FROM items WHERE v = '[0,0,0]'
SELECT v FROM items WHERE v > '[6,4]' ORDER BY v
SELECT count(*) FROM items a JOIN items b ON a.v = b.h::vector
CREATE FUNCTION nearest(query vector(3)) RETURNS int LANGUAGE sql RETURN (SELECT id FROM items ORDER BY v <#> query, id LIMIT 1)
SELECT nearest('[1,1,0]')
DROP EXTENSION vector
DROP EXTENSION vector CASCADE
SELECT * FROM items WHERE id = 1
