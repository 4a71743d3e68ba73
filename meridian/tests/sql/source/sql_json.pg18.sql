CREATE TABLE docs (id int PRIMARY KEY, doc jsonb, raw text)
INSERT INTO docs VALUES (1, '{"n": 1, "s": "x", "d": "2024-02-29", "a": [1, 2], "o": {"p": 1, "q": "z"}}', '{"a": 1, "a": 2}'), (2, '{"n": "two", "s": null, "a": []}', '[1]'), (3, '7', 'nope'), (4, NULL, NULL)
CREATE DOMAIN positive AS int CHECK (VALUE > 0)
CREATE DOMAIN required AS int NOT NULL
CREATE TYPE pair AS (p int, q text)
CREATE TYPE letter AS ENUM ('x', 'y')
-- Predicates and constructors.
SELECT id, raw IS JSON, raw IS NOT JSON ARRAY, raw IS JSON OBJECT, raw IS JSON WITH UNIQUE KEYS, doc IS JSON SCALAR, raw::bytea IS JSON FROM docs
SELECT 1 IS JSON
SELECT JSON('{"a":  1}'), JSON_SCALAR(1.5), JSON_SCALAR('a'), JSON_SCALAR(NULL::int), JSON_SERIALIZE('{"a" : 1}'), JSON_SERIALIZE('1' RETURNING bytea)
SELECT JSON(raw WITH UNIQUE KEYS) FROM docs WHERE id = 1
SELECT id, JSON_OBJECT('id': id, 's' VALUE doc -> 's' ABSENT ON NULL), JSON_OBJECT(id: raw RETURNING text), JSON_ARRAY(id, raw, '[1]' FORMAT JSON), JSON_ARRAY(raw NULL ON NULL RETURNING jsonb) FROM docs
SELECT JSON_OBJECT(), JSON_ARRAY(RETURNING jsonb), json_object('{a,1}'), JSON_ARRAY(SELECT id FROM docs WHERE id < 3 ORDER BY id)
SELECT JSON_OBJECT('a': 1, 'a': 2 WITH UNIQUE KEYS)
SELECT JSON_OBJECT(NULL: 1)
SELECT JSON_ARRAY(SELECT 1, 2)
SELECT JSON_ARRAYAGG(raw ORDER BY id DESC), JSON_ARRAYAGG(raw ORDER BY id NULL ON NULL RETURNING jsonb) FILTER (WHERE id > 2), JSON_OBJECTAGG(id: doc -> 's' ABSENT ON NULL), JSON_OBJECTAGG(id: raw ABSENT ON NULL RETURNING jsonb) FROM docs
SELECT id, JSON_ARRAYAGG(id) OVER (ORDER BY id) FROM docs
SELECT JSON_OBJECTAGG(id % 2: id WITH UNIQUE KEYS) FROM docs
-- Query functions.
SELECT id, JSON_EXISTS(doc, '$.s'), JSON_EXISTS(doc, 'strict $.d' UNKNOWN ON ERROR), JSON_EXISTS(doc, '$.a[*] ? (@ > $x)' PASSING id AS x) FROM docs
SELECT id, JSON_VALUE(doc, '$.s'), JSON_VALUE(doc, '$.n' RETURNING int DEFAULT -1 ON EMPTY DEFAULT -2 ON ERROR), JSON_VALUE(doc, '$.d' RETURNING date) + 1, JSON_VALUE(doc, '$.s' RETURNING letter) FROM docs
SELECT id, JSON_QUERY(doc, '$.a[*]' WITH CONDITIONAL WRAPPER), JSON_QUERY(doc, '$.s' RETURNING text OMIT QUOTES), JSON_QUERY(doc, '$.a' RETURNING int[] EMPTY ARRAY ON EMPTY), JSON_QUERY(doc, '$.o' RETURNING pair) FROM docs WHERE id < 4
SELECT JSON_VALUE('0', '$' RETURNING positive), JSON_VALUE('0', '$' RETURNING positive DEFAULT 5 ON ERROR), JSON_VALUE('1', '$' DEFAULT 1 / (random() * 0)::int ON ERROR)
SELECT JSON_VALUE('0', '$' RETURNING positive ERROR ON ERROR)
SELECT JSON_VALUE(doc, '$.a' ERROR ON ERROR) FROM docs WHERE id = 1
SELECT JSON_QUERY(doc, '$.a[*]' ERROR ON ERROR) FROM docs WHERE id = 1
SELECT JSON_VALUE(doc, '$.none' ERROR ON EMPTY) FROM docs
SELECT JSON_VALUE(doc, '$' EMPTY ARRAY ON ERROR) FROM docs
SELECT JSON_VALUE(doc, '$' DEFAULT id ON ERROR) FROM docs
SELECT JSON_EXISTS('1', '$x')
SELECT id FROM docs WHERE JSON_EXISTS(doc, '$.d ? (@.date() < $day)' PASSING date '2025-01-01' AS day)
-- Methods of paths.
SELECT jsonb_path_query_array('["1", 2.5, "0x"]', '$[0 to 1].integer()'), jsonb_path_query('"1.26"', '$.decimal(3, 1)'), jsonb_path_query_array('[1, "no", true]', '$[*].boolean().string()'), '$.a[0x1F].time(2) ? (@ > 1_000)'::jsonpath
SELECT jsonb_path_query('"2024-02-29 10:11:12.567"', '$.timestamp(1)'), jsonb_path_query('"2024-02-29 10:11:12"', '$.date()'), jsonb_path_query('"10:11:12+02"', '$.time_tz()')
SELECT jsonb_path_query('"x"', '$.bigint()')
SELECT jsonb_path_query('"2024-02-29"', '$.timestamp_tz()')
-- In definitions.
CREATE TABLE kept (doc jsonb CHECK (doc IS JSON OBJECT), n int GENERATED ALWAYS AS (JSON_VALUE(doc, '$.n' RETURNING int)) STORED, made jsonb DEFAULT JSON_OBJECT('a': 1 RETURNING jsonb))
CREATE UNIQUE INDEX kept_s ON kept (JSON_VALUE(doc, '$.s'))
INSERT INTO kept SELECT doc FROM docs WHERE id < 3 RETURNING n, made
INSERT INTO kept VALUES ('{"s": "x"}')
INSERT INTO kept VALUES ('1')
SELECT n FROM kept WHERE JSON_VALUE(doc, '$.s') = 'x'
CREATE INDEX ON kept (JSON_QUERY(doc, '$.d.timestamp_tz() ? (@ < "2024-01-01".datetime())'))
SELECT pg_get_indexdef('kept_s'::regclass), (SELECT string_agg(pg_get_expr(adbin, adrelid), '; ' ORDER BY adnum) FROM pg_attrdef WHERE adrelid = 'kept'::regclass)
CREATE DOMAIN amount AS int CHECK (VALUE < 10)
CREATE TABLE typed (doc jsonb CHECK (JSON_VALUE(doc, '$' RETURNING amount) IS NOT NULL), n int DEFAULT JSON_VALUE('1', '$' RETURNING amount))
CREATE VIEW amounts AS SELECT JSON_VALUE(doc, '$' RETURNING amount) AS a, b FROM typed, JSON_TABLE(doc, '$' COLUMNS (b amount PATH '$'))
ALTER DOMAIN amount RENAME TO quantity
INSERT INTO typed VALUES ('2') RETURNING n
INSERT INTO typed VALUES ('20')
SELECT *, (SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'typed_doc_check') FROM amounts
CREATE VIEW shown AS SELECT raw IS NOT JSON ARRAY AS a, JSON_ARRAY(id, raw NULL ON NULL) AS b, JSON_QUERY(doc, '$.a' PASSING id AS x WITH WRAPPER EMPTY OBJECT ON ERROR) AS c FROM docs
SELECT regexp_replace(pg_get_viewdef('shown'), '\s+', ' ', 'g')
-- JSON_TABLE.
CREATE TABLE orders (id int PRIMARY KEY, doc jsonb)
INSERT INTO orders VALUES (1, '{"who": "ann", "lines": [{"sku": "a", "qty": 2, "tags": ["x", "y"]}, {"sku": "b", "qty": "many"}], "notes": ["rush"]}'), (2, '{"who": "bob"}'), (3, NULL)
SELECT id, t.* FROM orders, JSON_TABLE(doc, '$.lines[*]' COLUMNS (n FOR ORDINALITY, sku text, qty int DEFAULT 0 ON ERROR, tags text[], tagged boolean EXISTS PATH '$.tags', flag int EXISTS PATH '$.tags', quoted text FORMAT JSON PATH '$.sku')) t
SELECT id, t.* FROM orders LEFT JOIN JSON_TABLE(doc, '$' COLUMNS (NESTED PATH '$.lines[*]' COLUMNS (n FOR ORDINALITY, NESTED '$.tags[*]' COLUMNS (tag letter PATH '$'), qty required DEFAULT 1 ON EMPTY DEFAULT 1 ON ERROR), who text, NESTED '$.notes[*]' COLUMNS (note text PATH '$'))) t ON true
SELECT * FROM generate_series(1, 2) least, JSON_TABLE('[1, 2, 3]', '$[*] ? (@ > $x)' PASSING least AS x COLUMNS (a int PATH '$', b int PATH '$ + $x')) AS t (c)
SELECT * FROM JSON_TABLE('[{"p": 0, "q": "z"}]', '$[*]' COLUMNS (whole pair PATH '$', p positive, nested text PATH '$.q' OMIT QUOTES, wrapped jsonb PATH '$.*' WITH WRAPPER))
SELECT sum((SELECT count(*) FROM JSON_TABLE(doc, '$.lines[*]' COLUMNS (a int)))) FROM orders
SELECT count(*) FROM JSON_TABLE('1', 'strict $.a' COLUMNS (a int))
SELECT * FROM JSON_TABLE('1', 'strict $.a' COLUMNS (a int) ERROR ON ERROR)
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int ERROR ON EMPTY))
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int EMPTY ARRAY ON EMPTY))
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a int) NULL ON ERROR)
SELECT * FROM JSON_TABLE('1', '$' AS a COLUMNS (a int))
SELECT * FROM JSON_TABLE('1', '$' COLUMNS (a FOR ORDINALITY, b FOR ORDINALITY))
SELECT * FROM JSON_TABLE('1', '$' || '' COLUMNS (a int))
SELECT JSON_TABLE('1', '$' COLUMNS (a int))
CREATE VIEW lines AS SELECT id, t.* FROM orders, JSON_TABLE(doc, '$' PASSING id AS x COLUMNS (who text, NESTED '$.lines[*]' AS line COLUMNS (n FOR ORDINALITY, qty int DEFAULT 9 ON ERROR, p positive PATH '$.qty', tags jsonb, has text EXISTS PATH '$.tags')) ERROR ON ERROR) t
ALTER TABLE orders RENAME doc TO body
SELECT * FROM lines
SELECT replace(pg_get_viewdef('lines'), E'\n', '|')
DROP DOMAIN positive
-- A behaviour that violates the returned domain.
SELECT * FROM JSON_TABLE('{"a": 1}', '$' COLUMNS (a required))
SELECT * FROM JSON_TABLE('{}', '$' COLUMNS (a required))
SELECT * FROM JSON_TABLE('{"a": "x"}', '$' COLUMNS (a required))
SELECT * FROM JSON_TABLE('{}', '$' COLUMNS (a required ERROR ON ERROR))
SELECT JSON_VALUE('{}', '$.a' RETURNING required DEFAULT NULL ON EMPTY)
