CREATE EXTENSION hstore
-- Text and binary formats.
SELECT ''::hstore, ' size => L , "a b"=>"c,d",'::hstore, 'a=>1,a=>2'::hstore, 'a=>nUll,b=>"null",""=>""'::hstore, 'q\"\\=>é=>'::hstore
SELECT ARRAY['a=>1'::hstore, ''], ROW('a=>"x y"'::hstore)
SELECT hstore_send('bb=>null,a=>é'), hstore_hash('a=>1,bb=>null'), hstore_hash_extended('a=>1', 5)
-- Operators and functions.
SELECT h -> 'a', h -> 'n', h -> 'x', h -> '[2:4]={bb,x,NULL}'::text[], h['bb'], h[NULL] FROM (SELECT 'a=>1,bb=>2,n=>null'::hstore h) s
SELECT h ? 'n', defined(h, 'n'), h ? 'x', h ?| '{x,a}', h ?| '{}', h ?& '{a,NULL}', h ?& '{a,x}' FROM (SELECT 'a=>1,bb=>2,n=>null'::hstore h) s
SELECT h - 'a'::text, h - '{a,NULL,bb}'::text[], h - 'a=>2,bb=>2,n=>null'::hstore, h || 'a=>null,c=>3', slice(h, '{n,a,a,x}') FROM (SELECT 'a=>1,bb=>2,n=>null'::hstore h) s
SELECT h @> '', h @> 'n=>null,bb=>2', h @> 'a=>null', h @> 'x=>null', h <@ h, h = 'n=>null,bb=>2,a=>1', h <> h FROM (SELECT 'a=>1,bb=>2,n=>null'::hstore h) s
SELECT akeys(h), avals(h), %% h, %# h FROM unnest(ARRAY['a=>1,bb=>2,n=>null', '']::hstore[]) h
SELECT * FROM each('a=>1,n=>null')
SELECT skeys('a=>1,n=>null'), svals('a=>1,n=>null'), (each('c=>3')).value
SELECT hstore('a', NULL), hstore(NULL, 'a'), hstore('{a,1,b,NULL}'::text[]), '{{a,1},{a,2}}'::text[]::hstore, hstore('{a,b}'::text[], '{1,NULL}'), hstore('{a}'::text[], NULL)
SELECT hstore('{a}'::text[])
SELECT hstore('{{a,b,c}}'::text[])
SELECT hstore('{NULL,1}'::text[])
SELECT hstore('{a}'::text[], '[0:0]={1}')
SELECT h::json, h::jsonb, hstore_to_json_loose(h), hstore_to_jsonb_loose(h), to_jsonb(ARRAY[h]) FROM (SELECT 'a=>t,b=>-1.5e2,c=>01,d=>1.,e=>null,"f\""=>T'::hstore h) s
SELECT h FROM unnest(ARRAY['b=>1', 'a=>1,b=>2', 'aa=>1', 'a=>11', 'a=>null', 'a=>""', '""=>a', '', 'a=>1']::hstore[]) h ORDER BY h
SELECT 'a=>1'::hstore #<# 'b=>1', 'a=>1'::hstore #>=# 'a=>1', hstore_cmp('b=>1', '')
-- Rows.
CREATE DOMAIN stock AS int NOT NULL CHECK (VALUE >= 0)
CREATE TABLE items (id int PRIMARY KEY, code varchar(3), sold bool, left_over stock, tags hstore)
INSERT INTO items VALUES (1, 'abc', true, 5, 'colour=>red'), (2, NULL, false, 0, NULL)
SELECT hstore(i), hstore(ROW(id, 'x'::text)), hstore(NULL::items) FROM items i
SELECT i #= 'code=>x,sold=>null,other=>1', populate_record(i, NULL) FROM items i
SELECT * FROM populate_record(NULL::items, 'id=>7,left_over=>1')
SELECT i #= 'left_over=>-1' FROM items i
SELECT i #= 'code=>long' FROM items i
SELECT populate_record(NULL::items, 'id=>7')
SELECT populate_record(1, 'a=>1')
CREATE TABLE audit (changed hstore)
CREATE FUNCTION log_change() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN NEW := NEW #= hstore('code', 'new'); INSERT INTO audit VALUES (hstore(NEW.*) - hstore(OLD)); RETURN NEW; END$$
CREATE TRIGGER log_change BEFORE UPDATE ON items FOR EACH ROW EXECUTE FUNCTION log_change()
UPDATE items SET tags['size'] = 'L', tags['colour'] = NULL RETURNING code, tags
UPDATE items SET tags[NULL] = 'x'
SELECT tags['a']['b'] FROM items
SELECT * FROM audit
-- Indexes.
CREATE TABLE tagged AS SELECT n, hstore('n', n::text) || hstore('k' || n % 7, nullif(n % 3, 0)::text) AS a, hstore('r', (n % 50)::text) AS b FROM generate_series(1, 200) n
INSERT INTO tagged VALUES (0, '', NULL)
CREATE INDEX ON tagged USING gin (a)
CREATE INDEX ON tagged USING gist (b gist_hstore_ops (siglen = 32))
CREATE UNIQUE INDEX ON tagged (a)
INSERT INTO tagged VALUES (999, 'k1=>1, n=>1', NULL)
SET enable_seqscan = off; SELECT a FROM tagged WHERE a = 'n=>3,k3=>null'
SET enable_seqscan = off; SELECT n FROM tagged WHERE a @> 'k2=>null'
SET enable_seqscan = off; SELECT n FROM tagged WHERE 'r=>7' <@ b
SET enable_seqscan = off; SELECT count(*) FROM tagged WHERE a @> ''
SET enable_seqscan = off; SELECT count(*) FROM tagged WHERE a ? 'k1'
SET enable_seqscan = off; SELECT count(*) FROM tagged WHERE a ?| '{k1,k2,NULL}'
SET enable_seqscan = off; SELECT count(*) FROM tagged WHERE a ?& '{k1,n}'
SET enable_seqscan = off; SELECT count(*) FROM tagged WHERE a ?& '{}'
SELECT count(DISTINCT b) FROM tagged
CREATE TABLE hashed (key hstore) PARTITION BY HASH (key)
CREATE TABLE even PARTITION OF hashed FOR VALUES WITH (MODULUS 2, REMAINDER 0)
CREATE TABLE odd PARTITION OF hashed FOR VALUES WITH (MODULUS 2, REMAINDER 1)
INSERT INTO hashed SELECT hstore('k' || i, nullif(i % 3, 0)::text) FROM generate_series(1, 12) i UNION ALL VALUES (''::hstore)
SELECT key FROM odd
