SELECT '[1,5]'::int4range, '(1,5)'::int8range, '(1,2)'::int4range, ' EMPTY '::numrange, '(1.0,2.50]'::numrange, '[,)'::daterange
SELECT '[2020-01-01,2020-01-31]'::daterange, '(-infinity,infinity]'::daterange, '["2020-01-01 10:00", 2020-01-02)'::tsrange
SELECT lower('[2020-01-01 10:00+02,)'::tstzrange) = '2020-01-01 08:00+00', '{[1,3), [2,5], empty, [9,)}'::int4multirange, '{ }'::nummultirange
SELECT '[2,1]'::int4range
SELECT '[1,2'::int4range
SELECT '[1,2,3]'::int4range
SELECT '[1,2] x'::int4range
SELECT '[a,2]'::int4range
SELECT '{[1,2),}'::int4multirange
SELECT '[1,2)'::int4multirange
SELECT '[1,2147483647]'::int4range
SELECT int4range(1, 5, '(]'), numrange(NULL, 2.2), int8range(3, 3), daterange('2020-01-01', NULL, '()'), numrange(1, 1, '[]')
SELECT int4range(1, 5, 'x')
SELECT int4range(1, 5, NULL)
SELECT int4multirange(), int4multirange(int4range(1, 2)), int4multirange(int4range(5, 7), int4range(1, 5)), int4multirange(NULL::int4range)
SELECT int4multirange(VARIADIC ARRAY[int4range(1, 2), int4range(4, 5)]), multirange(numrange(1, 2)), int4range(1, 2)::int4multirange
SELECT int4multirange(int4range(1, 2), NULL)
SELECT int4range(1, 2) && numrange(1, 2)
SELECT int4range(1, 2) @> 1.5
SELECT int4range(1, 2) + int4range(3, 4)
SELECT int4range(1, 9) - int4range(3, 4)
SELECT int4range(1, 9) @> '[2,3)', lower('ABC'), pg_typeof(lower(numrange(1, 2))), pg_typeof(range_merge('{}'::datemultirange))
SELECT range_send(int4range(1, NULL)), range_send('empty'::numrange), multirange_send('{[1,2),(5,7]}'::int8multirange)
SELECT ARRAY[int4range(1, 2), NULL, 'empty'], '{"{[1,2)}","{}"}'::int4multirange[], to_jsonb(numrange(1, 2)), ROW(int4range(1, 2)), int4range(1, 2)::text
CREATE TABLE spans (id int PRIMARY KEY, r numrange, m nummultirange)
INSERT INTO spans VALUES (1, 'empty', '{}'), (2, '(,)', '{(,)}'), (3, '[1,3)', '{[1,2),[4,5]}'), (4, '[3,5]', '{(5,6),[8,)}'), (5, '(1,3.0]', '{(,1),[2,4)}'), (6, '(,1)', '{[1,2)}'), (7, NULL, NULL), (8, '[1.0,3.00)', '{[1.0,2.0)}')
SELECT id, lower(r), upper(r), isempty(r), lower_inc(r), upper_inc(r), lower_inf(r), upper_inf(r) FROM spans
SELECT id, lower(m), upper(m), isempty(m), lower_inc(m), upper_inc(m), lower_inf(m), upper_inf(m), range_merge(m) FROM spans
SELECT id, r @> 3.0, 1.0 <@ r, m @> 5.0, 2.0 <@ m FROM spans
SELECT a.id, b.id, a.r && b.r, a.r @> b.r, a.r <@ b.r, a.r << b.r, a.r >> b.r, a.r &< b.r, a.r &> b.r, a.r -|- b.r, a.r = b.r, a.r < b.r, a.r * b.r FROM spans a, spans b WHERE a.id < 7 AND b.id < 7
SELECT a.id, b.id, a.r && b.m, a.r @> b.m, a.r <@ b.m, a.r << b.m, a.r >> b.m, a.r &< b.m, a.r &> b.m, a.r -|- b.m FROM spans a, spans b WHERE a.id < 7 AND b.id < 7
SELECT a.id, b.id, a.m && b.r, a.m @> b.r, a.m <@ b.r, a.m << b.r, a.m >> b.r, a.m &< b.r, a.m &> b.r, a.m -|- b.r FROM spans a, spans b WHERE a.id < 7 AND b.id < 7
SELECT a.id, b.id, a.m && b.m, a.m @> b.m, a.m <@ b.m, a.m << b.m, a.m >> b.m, a.m &< b.m, a.m &> b.m, a.m -|- b.m, a.m = b.m, a.m < b.m, a.m * b.m FROM spans a, spans b WHERE a.id < 7 AND b.id < 7
SELECT a.id, b.id, a.m + b.m, a.m - b.m, range_merge(a.r, b.r) FROM spans a, spans b WHERE a.id < 7 AND b.id < 7
SELECT a.id, b.id, a.r + b.r, a.r - b.r FROM spans a, spans b WHERE a.id IN (1, 3, 4) AND b.id IN (1, 2, 3, 4, 5)
SELECT range_overlaps(r, r), range_minus(r, r), multirange_contains_range(m, r), range_cmp(r, '[1,3)') FROM spans
SELECT id, unnest(m) FROM spans
SELECT range_agg(r), range_agg(m), range_intersect_agg(r), range_intersect_agg(m) FROM spans WHERE id IN (3, 5, 7)
SELECT range_agg(r), range_intersect_agg(m) FROM spans WHERE false
SELECT range_agg(int4range(n * 7 % 500, n * 7 % 500 + 1)) FROM generate_series(1, 499) n
SELECT id, r FROM spans ORDER BY r, id
SELECT id, m FROM spans ORDER BY m DESC, id
SELECT count(*), min(id) FROM spans GROUP BY r
SELECT count(DISTINCT m) FROM spans
SELECT a.id, b.id FROM spans a JOIN spans b USING (r)
CREATE INDEX ON spans (r DESC)
CREATE INDEX ON spans USING hash (m)
SELECT id, r FROM spans WHERE r >= '[1,3)' ORDER BY r DESC, id
SELECT id, m FROM spans WHERE m = '{[1,2)}'
CREATE UNIQUE INDEX ON spans (r)
CREATE TABLE periods (p daterange PRIMARY KEY, others tsrange[] DEFAULT '{}', CHECK (NOT isempty(p)))
INSERT INTO periods VALUES ('[2020-01-01,2020-01-31]'), ('(,2020-01-01)')
INSERT INTO periods VALUES ('[2020-01-01,2020-02-01)')
INSERT INTO periods VALUES ('empty')
CREATE INDEX ON periods (lower(p)) WHERE p && '[2020-01-01,2021-01-01)'
CREATE TABLE uses (p daterange REFERENCES periods)
INSERT INTO uses VALUES ('(2019-12-31,2020-02-01)')
INSERT INTO uses VALUES ('[2020-01-01,2020-01-31)')
SELECT * FROM periods ORDER BY p
SELECT column_name, data_type, udt_name FROM information_schema.columns WHERE table_name = 'periods'
SELECT rngtypid::regtype, rngsubtype::regtype, rngmultitypid::regtype, rngcollation, rngsubopc, rngcanonical, rngsubdiff FROM pg_range
SELECT oid, typname, typtype, typcategory, typarray, typalign, typinput, typreceive FROM pg_type WHERE typtype IN ('r', 'm')
