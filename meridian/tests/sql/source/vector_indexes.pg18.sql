CREATE EXTENSION vector
CREATE FUNCTION wave(n int, dimensions int) RETURNS vector IMMUTABLE LANGUAGE sql RETURN ARRAY(SELECT round(1000 * sin(n * i * 0.37 + i * i)) FROM generate_series(1, dimensions) i)::vector
CREATE FUNCTION uses(index text, query text) RETURNS boolean LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = on AS $$ DECLARE line text; BEGIN FOR line IN EXECUTE 'EXPLAIN ' || query LOOP IF line LIKE '%Index Scan using ' || index || ' %' THEN RETURN true; END IF; END LOOP; RETURN false; END $$
CREATE TABLE items (id int PRIMARY KEY, tenant int, v vector(80), p vector(2), free vector, wide vector(2001))
INSERT INTO items SELECT n, n % 50, wave(n, 80), ARRAY[n, n * n % 31], wave(n, 3) FROM generate_series(1, 600) n
-- Definitions
CREATE INDEX by_cosine ON items USING hnsw (v vector_cosine_ops) WITH (m = 8, ef_construction = 32)
CREATE INDEX by_l2 ON items USING ivfflat (v) WITH (lists = 1)
CREATE INDEX by_half ON items USING hnsw ((v::halfvec(80)) halfvec_ip_ops) WHERE tenant < 25
CREATE INDEX by_bits ON items USING hnsw ((binary_quantize(v)::bit(80)) bit_hamming_ops)
CREATE INDEX by_place ON items USING hnsw (p vector_l1_ops)
CREATE INDEX ON items USING hnsw (v)
CREATE INDEX ON items USING hnsw (id)
CREATE INDEX ON items USING hnsw (v halfvec_l2_ops)
CREATE INDEX ON items USING ivfflat (v vector_l1_ops)
CREATE INDEX ON items USING hnsw (id int4_ops)
CREATE INDEX ON items (v vector_l2_ops)
CREATE INDEX ON items USING hnsw (free vector_l2_ops)
CREATE INDEX ON items USING hnsw ((v::halfvec) halfvec_l2_ops)
CREATE INDEX ON items USING hnsw (wide vector_l2_ops)
CREATE INDEX ON items USING hnsw (v vector_l2_ops DESC)
CREATE INDEX ON items USING hnsw (v vector_l2_ops) INCLUDE (id)
CREATE UNIQUE INDEX ON items USING hnsw (v vector_l2_ops)
CREATE INDEX ON items USING hnsw (v vector_l2_ops) WITH (m = 1)
CREATE INDEX ON items USING hnsw (v vector_l2_ops) WITH (m = 40)
CREATE INDEX ON items USING ivfflat (v) WITH (lists = 0)
CLUSTER items USING by_l2
SELECT indexdef FROM pg_indexes WHERE tablename = 'items'
SELECT amname, opcname, opcintype::regtype, opcdefault FROM pg_opclass c JOIN pg_am a ON a.oid = opcmethod WHERE amname IN ('hnsw', 'ivfflat') AND opcname NOT LIKE 'sparsevec%'
SELECT relname, amname, opcname FROM pg_index JOIN pg_class r ON r.oid = indexrelid JOIN pg_am a ON a.oid = relam JOIN pg_opclass c ON c.oid = indclass[0] WHERE indrelid = 'items'::regclass
-- Plans
SELECT uses('by_cosine', 'SELECT id FROM items ORDER BY v <=> (SELECT v FROM items WHERE id = 1) LIMIT 3')
SELECT uses('by_l2', format('SELECT id FROM items ORDER BY %L <-> v LIMIT 3 OFFSET 2', wave(1, 80)))
SELECT uses('by_l2', format('SELECT id FROM items ORDER BY v <-> %L DESC LIMIT 3', wave(1, 80)))
SELECT uses('by_cosine', format('SELECT id FROM items ORDER BY v <#> %L LIMIT 3', wave(1, 80)))
SELECT uses('by_half', format('SELECT id FROM items WHERE tenant < 25 ORDER BY v::halfvec(80) <#> %L LIMIT 3', wave(1, 80)))
SELECT uses('by_half', format('SELECT id FROM items ORDER BY v::halfvec(80) <#> %L LIMIT 3', wave(1, 80)))
SELECT uses('by_bits', format('SELECT id FROM items ORDER BY binary_quantize(v)::bit(80) <~> %L LIMIT 3', binary_quantize(wave(1, 80))))
CREATE FUNCTION stored(n int) RETURNS vector STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT v FROM items WHERE id = n); END $$
SELECT uses('by_l2', 'SELECT id FROM items ORDER BY v <-> stored(7) LIMIT 3')
SELECT uses('by_l2', format('SELECT stored(id + 1) FROM items ORDER BY v <-> %L LIMIT 3', wave(1, 80)))
SELECT uses('by_l2', format('SELECT id FROM (SELECT * FROM items ORDER BY v <-> %L) t LIMIT 3', wave(1, 80)))
-- Answers. The expected ones are those of pgvector's exact search.
CREATE FUNCTION exact_in_pgvector() RETURNS void LANGUAGE plpgsql AS $$ BEGIN IF version() NOT LIKE '%Meridian%' THEN EXECUTE format('ALTER DATABASE %I SET enable_indexscan = off', current_database()); END IF; END $$
SELECT exact_in_pgvector()
SELECT id FROM items ORDER BY v <=> (SELECT wave(1000, 80)) LIMIT 5
SELECT id FROM items ORDER BY v <-> (SELECT wave(1001, 80)) LIMIT 3 OFFSET 4
SELECT id FROM items WHERE tenant < 25 ORDER BY v::halfvec(80) <#> (SELECT wave(1002, 80)::halfvec) LIMIT 5
SELECT binary_quantize(v)::bit(80) <~> (SELECT binary_quantize(wave(1003, 80))) FROM items ORDER BY 1 LIMIT 5
SELECT id, p <+> '[300,3]' FROM items ORDER BY 2, id LIMIT 5
SELECT id FROM items WHERE id > 500 ORDER BY v <=> (SELECT wave(1000, 80)) LIMIT 3
SELECT id FROM items WHERE tenant % 2 = 0 ORDER BY v <=> (SELECT wave(1000, 80)) LIMIT 5
SELECT id FROM items WHERE tenant = 7 ORDER BY v <=> (SELECT wave(1000, 80)) LIMIT 20
SELECT id FROM items WHERE p <+> '[300,3]' > 290 ORDER BY p <+> '[300,3]', id LIMIT 4
SELECT id FROM items WHERE p <+> '[300,3]' < 9 ORDER BY p <+> '[300,3]', id LIMIT 40
SELECT a.id, n.id FROM items a, LATERAL (SELECT id FROM items b WHERE b.id <> a.id ORDER BY b.v <=> a.v LIMIT 2) n WHERE a.id < 4
SELECT a.id, b.tenant FROM items a JOIN items b ON b.id = a.id + 1 WHERE b.tenant > 10 ORDER BY a.v <=> (SELECT wave(1000, 80)) LIMIT 3
SELECT count(*) FROM (SELECT FROM items ORDER BY v <=> (SELECT NULL::vector) LIMIT 7) t
SELECT count(*) FROM (SELECT FROM items ORDER BY p <+> '[1,1]' LIMIT NULL) t
SELECT id FROM items ORDER BY p <+> '[1,1]' LIMIT 0
SELECT id FROM items ORDER BY p <+> '[1,1]' LIMIT -1
SELECT id FROM items ORDER BY v <=> '[1,2]' LIMIT 1
SELECT id, vector_dims(stored(id + 1)) FROM items ORDER BY v <-> stored(7) LIMIT 3
CREATE FUNCTION even_rows(most bigint) RETURNS bigint LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS $$ BEGIN RETURN (SELECT count(*) FROM (SELECT FROM items WHERE tenant % 2 = 0 ORDER BY p <+> '[1,1]' LIMIT most) t); END $$
SELECT even_rows(3), even_rows(0), even_rows(NULL), even_rows(9223372036854775807)
CREATE FUNCTION nested(depth int) RETURNS int LANGUAGE plpgsql AS $$ DECLARE query text = 'SELECT 5 AS id'; found int; BEGIN FOR i IN 1..depth LOOP query = format('SELECT a.id FROM items a JOIN (%s) b USING (id) ORDER BY a.p <+> ''[1,1]'' LIMIT 1', query); END LOOP; EXECUTE query INTO found; RETURN found; END $$
SELECT nested(16)
-- Writes
UPDATE items SET v = wave(2000, 80) WHERE id = 9
UPDATE items SET id = 901 WHERE id = 10
INSERT INTO items (id, v) VALUES (11, wave(2001, 80)) ON CONFLICT (id) DO UPDATE SET v = excluded.v
SELECT (SELECT id FROM items ORDER BY v <-> q LIMIT 1) FROM unnest(ARRAY[wave(2000, 80), wave(10, 80), wave(2001, 80)]) q
CREATE FUNCTION own_write() RETURNS int LANGUAGE plpgsql AS $$ DECLARE q vector = wave(2002, 80); BEGIN INSERT INTO items (id, v) VALUES (902, q); RETURN (SELECT id FROM items ORDER BY v <=> q LIMIT 1); END $$
SELECT own_write()
INSERT INTO items (id, tenant, v) VALUES (903, 1, NULL), (904, 1, array_fill(0, ARRAY[80]))
SELECT id FROM items ORDER BY v <=> (SELECT wave(1, 80)) LIMIT 9 OFFSET 601
-- Row-level security
CREATE ROLE vector_reader
GRANT SELECT ON items TO vector_reader
ALTER TABLE items ENABLE ROW LEVEL SECURITY
CREATE POLICY own ON items USING (tenant = 3)
CREATE VIEW visible AS SELECT id, v FROM items
ALTER VIEW visible OWNER TO vector_reader
SELECT id FROM visible ORDER BY v <=> (SELECT wave(1000, 80)) LIMIT 10
DROP OWNED BY vector_reader
DROP ROLE vector_reader
-- Partitions, and a rewrite
CREATE TABLE parts (k text, n numeric, v vector(80), PRIMARY KEY (k, n)) PARTITION BY LIST (k)
CREATE TABLE part_a PARTITION OF parts FOR VALUES IN ('a')
CREATE INDEX ON parts USING hnsw (v vector_ip_ops)
CREATE TABLE part_b PARTITION OF parts DEFAULT
INSERT INTO parts SELECT chr(97 + n % 3), n * 0.50, wave(n, 80) FROM generate_series(1, 300) n
SELECT uses('part_b_v_idx', format('SELECT n FROM parts ORDER BY v <#> %L LIMIT 3', wave(1, 80)))
SELECT k, n FROM parts ORDER BY v <#> (SELECT wave(1000, 80)) LIMIT 5
ALTER TABLE parts ALTER v TYPE halfvec(80)
ALTER TABLE parts ALTER v TYPE vector(70) USING subvector(v, 1, 70)
SELECT k, n FROM parts ORDER BY v <#> (SELECT wave(1000, 70)) LIMIT 5
-- The matches of the near partition come after many rows that the filter rejects, and the far one has enough by itself.
CREATE TABLE shelves (id int PRIMARY KEY, is_lent boolean, p vector(2)) PARTITION BY RANGE (id)
CREATE TABLE near_shelf PARTITION OF shelves FOR VALUES FROM (1) TO (1001)
CREATE TABLE far_shelf PARTITION OF shelves DEFAULT
CREATE INDEX ON shelves USING hnsw (p vector_l2_ops)
INSERT INTO shelves SELECT n, n > 997, ARRAY[n, 0] FROM generate_series(1, 1100) n
SELECT id FROM shelves WHERE is_lent ORDER BY p <-> '[0,0]' LIMIT 5
-- More rows have the same distance than the search has candidates.
CREATE TABLE twins (id int PRIMARY KEY, p vector(2)); INSERT INTO twins SELECT n, ARRAY[greatest(n, 100), 0] FROM generate_series(1, 1000) n; CREATE INDEX ON twins USING hnsw (p vector_l2_ops)
SELECT id FROM twins ORDER BY p <-> '[0,0]', id DESC LIMIT 3 OFFSET 2
SELECT id FROM twins ORDER BY p <-> '[500,0]', id DESC LIMIT 2
-- Settings
SELECT '[1]'::vector, set_config('hnsw.ef_search', '0', true)
SELECT '[1]'::vector, set_config('ivfflat.iterative_scan', 'strict_order', true)
