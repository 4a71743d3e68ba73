-- The types
SELECT 'a fat:2B,4C cat:3 ''a b'':1 fat:2A'::tsvector, 'fat & (rat:AB | !cat:*) <2> x'::tsquery, ''::tsvector, ''::tsquery
SELECT 'a:0'::tsvector
SELECT 'a b'::tsquery
SELECT 'a <16385> b'::tsquery
SELECT repeat('x', 2047)::tsvector
SELECT tsvectorsend('b a:1A,2'), tsquerysend('a:*B <-> !b')
SELECT v FROM (VALUES ('b'::tsvector), ('a:1'), ('a'), ('a:2'), ('a b'), (''), (NULL), ('a')) t (v) GROUP BY v ORDER BY v
SELECT q FROM (VALUES ('b'::tsquery), ('a & b'), ('a | b'), ('!a'), ('a'), ('abc')) t (q) ORDER BY q
SELECT 'a:A'::tsquery = 'a', 'a:*'::tsquery < 'a:A', 'a:* & b'::tsquery IN ('a & b:C', 'c'), ARRAY['a:B'::tsquery] = '{a}', 'a:A & b'::tsquery @> 'a'
SELECT count(DISTINCT q) FROM (VALUES ('a'::tsquery), ('a:*'), ('a:AB'), ('b')) t (q)
CREATE TABLE searches (q tsquery CHECK (q <> 'spam')); INSERT INTO searches VALUES ('spam:*')
SELECT '{"a:1 b",c}'::tsvector[], ARRAY['a & b'::tsquery], ROW('a:1'::tsvector), to_json('a:1'::tsvector), 'b a'::text::tsvector::varchar
SELECT 'english'::regconfig, 'pg_catalog.simple'::regconfig::oid, 3765::regdictionary, '{german,simple}'::regconfig[], 'english'::text::regconfig
SELECT 'klingon'::regconfig
SELECT to_tsvector('english'::text, 'cats')
-- Functions of vectors and queries
SELECT length(v), strip(v), setweight(v, 'A'), setweight(v, 'b', '{cat,NULL}'), ts_delete(v, 'cat'), ts_delete(v, '{cat,fat}'::text[]), ts_filter(v, '{a,c}'), tsvector_to_array(v), v || v FROM (VALUES ('fat:2,4C cat:3 rat:5A dog'::tsvector)) t (v)
SELECT * FROM unnest('cat:3 fat:2,4A rat'::tsvector)
SELECT array_to_tsvector('{b,a,b}')
SELECT array_to_tsvector('{a,NULL}')
SELECT array_to_tsvector('{a,""}')
SELECT a && b, a || b, a <-> b, !!a, tsquery_phrase(a, b, 3), a @> b, b <@ a, numnode(a), querytree(a), querytree(!!b), ts_rewrite(a, b, 'x | y') FROM (VALUES ('fat & !rat & cat'::tsquery, 'cat'::tsquery)) t (a, b)
SELECT ts_rewrite('a & b'::tsquery, 'SELECT t::tsquery, s::tsquery FROM (VALUES (''a'', ''c | d''), (''c'', ''e'')) v (t, s)')
SELECT ts_rewrite('a & b'::tsquery, 'SELECT 1')
-- Texts
SELECT to_tsvector('english', 'The Fat Rats ate 1.5 foo-bars at <b>www.example.com/a</b>'), to_tsvector('simple', 'The Fat Rats'), to_tsvector('The Fat Rats')
SELECT to_tsvector('german', 'Die Häuser der Städte'), to_tsvector('russian', 'Большие города and cities'), to_tsvector('french', 'Les chevaux mangeaient')
SELECT to_tsquery('english', 'The & Fat:* & ''supernovae stars'':A'), plainto_tsquery('english', 'The Fat & Rats:C'), phraseto_tsquery('english', 'The Cat and Rats'), websearch_to_tsquery('english', '"sad cat" or "fat rat" -dogs')
SELECT 'fat cats' @@ 'cat', 'fat cats'::text @@ 'fat & !cat'::tsquery, 'a b'::tsvector @@@ 'a', 'a'::tsquery @@ 'a b'::tsvector
SELECT set_config('default_text_search_config', 'simple', true), get_current_ts_config(), to_tsvector('The Rats'), to_tsquery('Rats')
SELECT to_tsvector('english', '{"a": "The Fat Rats", "b": [1, "cats", true]}'::jsonb), to_tsvector('english', '{"z": "rats", "a": "cats"}'::json)
SELECT jsonb_to_tsvector('english', '{"keys": "Rats", "b": [1.50, true]}', '["key", "numeric", "boolean"]'), json_to_tsvector('english', '{"b": "cats", "a": 1}', '"all"')
SELECT jsonb_to_tsvector('{}', '["keys"]')
SELECT ts_rank(v, q), ts_rank(v, q, 1 | 32), ts_rank('{0.1, 0.3, 0.5, 0.9}', v, q), ts_rank_cd(v, q), ts_rank_cd('{1, 1, 1, 1}', v, q, 4) FROM (VALUES ('cat:1A,7 fat:2,9B rat:3'::tsvector, 'cat & fat'::tsquery)) t (v, q)
SELECT ts_rank('{1, 1, 1}', 'a'::tsvector, 'a')
SELECT ts_rank('{1, 1, 1, 2}', 'a'::tsvector, 'a')
SELECT ts_headline('english', 'The fat cats sat on a mat, and ate the rats', to_tsquery('english', 'cat & rat')), ts_headline('one cat two three four five six seven cats eight', 'cat'::tsquery, 'MaxFragments=2, MaxWords=3, MinWords=1, StartSel=<<, StopSel=>>')
SELECT ts_headline('english', '{"cat": "fat cats", "n": [1, "a cat"]}'::jsonb, 'cat'), ts_headline('english', '{"cat": "fat cats", "n": [1, "a cat"]}'::json, 'cat')
SELECT ts_headline('a', 'a'::tsquery, 'Colour=red')
SELECT ts_lexize('english_stem', 'stars'), ts_lexize('english_stem', 'a'), ts_lexize('simple', 'YeS')
SELECT * FROM ts_token_type('default') ORDER BY tokid
SELECT tokid, quote_literal(token) FROM ts_parse('default', 'a-b 1.2.3')
SELECT * FROM ts_parse('other', 'a')
SELECT alias, description, quote_literal(token), dictionaries, dictionary, lexemes FROM ts_debug('english', 'The 2 stars')
-- Tables and indexes
CREATE TABLE documents (id int PRIMARY KEY, title text, body text, words tsvector GENERATED ALWAYS AS (setweight(to_tsvector('english', coalesce(title, '')), 'A') || to_tsvector('english', body)) STORED)
INSERT INTO documents SELECT n, (ARRAY['Cats', 'Dogs', NULL])[n % 3 + 1], 'word' || n || (ARRAY[' fat rats', ' rats are fat', ' catalogs', ''])[n % 4 + 1] FROM generate_series(1, 60) n
CREATE INDEX by_words ON documents USING gin (words)
CREATE INDEX by_body ON documents USING gist (to_tsvector('simple', body) tsvector_ops (siglen = 100))
SELECT indexdef FROM pg_indexes WHERE indexname = 'by_words'
CREATE INDEX ON documents USING gin (to_tsvector(body))
CREATE INDEX ON documents USING hash (words)
SELECT q::text, count(id), sum(id) FROM unnest('{cat,cat:*,cat:*D,fat <-> rat,cat & !rat,!cat,dog | word1:*,dog | !rat,w:* & fat,""}'::tsquery[]) q LEFT JOIN documents ON words @@ q GROUP BY 1
SELECT count(*), sum(id) FROM documents WHERE to_tsvector('simple', body) @@ websearch_to_tsquery('simple', '"rats are" or word7')
SELECT id, ts_rank(words, q) FROM documents, to_tsquery('english', 'cats | catalog') q WHERE q @@ words ORDER BY 2 DESC, id LIMIT 4
UPDATE documents SET body = 'wolves' WHERE words @@ 'word2:*'
DELETE FROM documents WHERE words @@ 'dog & catalog'
SELECT * FROM ts_stat('SELECT words FROM documents') ORDER BY nentry DESC, word LIMIT 7
SELECT * FROM ts_stat('SELECT words FROM documents;', 'ab')
ALTER TABLE documents ADD COLUMN language regconfig DEFAULT 'german', ADD COLUMN own tsvector GENERATED ALWAYS AS (to_tsvector(language, title)) STORED
SELECT language, own, count(*) FROM documents GROUP BY 1, 2
CREATE TABLE notes (id int PRIMARY KEY, note text)
INSERT INTO notes VALUES (1, 'The cats')
ALTER TABLE notes ALTER COLUMN note TYPE tsvector USING to_tsvector(note)
SELECT * FROM notes
-- Own configurations and dictionaries
CREATE EXTENSION unaccent
SELECT unaccent('Hôtel Œuvre ß'), unaccent('unaccent', 'Crème'), ts_lexize('unaccent', 'Hôtel'), ts_lexize('unaccent', 'plain')
CREATE SCHEMA words
CREATE TEXT SEARCH DICTIONARY words.stops (TEMPLATE = pg_catalog.simple, STOPWORDS = english, ACCEPT = false)
CREATE TEXT SEARCH DICTIONARY stems (TEMPLATE = snowball, Language = french)
CREATE TEXT SEARCH DICTIONARY wrong (TEMPLATE = snowball)
CREATE TEXT SEARCH DICTIONARY wrong (TEMPLATE = simple, colour = red)
CREATE TEXT SEARCH DICTIONARY wrong (language = french)
CREATE TEXT SEARCH CONFIGURATION fr (COPY = french)
CREATE TEXT SEARCH CONFIGURATION fr (COPY = french)
CREATE TEXT SEARCH CONFIGURATION wrong (COPY = french, PARSER = default)
CREATE TEXT SEARCH CONFIGURATION words.bare (PARSER = pg_catalog."default")
ALTER TEXT SEARCH CONFIGURATION fr ALTER MAPPING FOR hword, hword_part, word, asciiword WITH unaccent, words.stops, french_stem
ALTER TEXT SEARCH CONFIGURATION fr ALTER MAPPING REPLACE french_stem WITH stems
ALTER TEXT SEARCH CONFIGURATION fr DROP MAPPING FOR uint
ALTER TEXT SEARCH CONFIGURATION fr DROP MAPPING FOR uint
ALTER TEXT SEARCH CONFIGURATION fr DROP MAPPING IF EXISTS FOR uint
ALTER TEXT SEARCH CONFIGURATION fr ADD MAPPING FOR word WITH simple
ALTER TEXT SEARCH CONFIGURATION fr ADD MAPPING FOR colour WITH simple
ALTER TEXT SEARCH CONFIGURATION words.bare ADD MAPPING FOR asciiword WITH words.stops, simple
SELECT to_tsvector('fr', 'The 3 Hôtels de la Mer'), to_tsvector('words.bare', 'The 3 Hôtels de la Mer'), 'words.bare'::regconfig
SELECT maptokentype, mapseqno, mapdict::regdictionary FROM pg_ts_config_map WHERE mapcfg = 'fr'::regconfig AND maptokentype < 4 ORDER BY 1, 2
CREATE TABLE hotels (id int PRIMARY KEY, name text)
INSERT INTO hotels VALUES (1, 'Hôtels de la Mer'), (2, 'The Château')
ALTER TABLE hotels ADD COLUMN words tsvector GENERATED ALWAYS AS (to_tsvector('fr', name)) STORED
ALTER TEXT SEARCH DICTIONARY stems (StopWords = french)
ALTER TEXT SEARCH DICTIONARY words.stops (accept)
ALTER TEXT SEARCH DICTIONARY words.stops (accept = 'false')
INSERT INTO hotels VALUES (3, 'Hôtels de la Gare')
CREATE INDEX by_name ON hotels USING gin (to_tsvector('fr', name))
CREATE VIEW found AS SELECT id FROM hotels WHERE to_tsvector('fr', name) @@ to_tsquery('fr', 'hôtel')
ALTER TEXT SEARCH CONFIGURATION fr RENAME TO francais
ALTER TEXT SEARCH CONFIGURATION francais SET SCHEMA words
ALTER TEXT SEARCH CONFIGURATION words.francais RENAME TO bare
COMMENT ON TEXT SEARCH CONFIGURATION words.francais IS 'without accents'
SELECT * FROM hotels WHERE id IN (TABLE found) ORDER BY id
SELECT indexdef FROM pg_indexes WHERE indexname = 'by_name'
SELECT pg_get_viewdef('found') LIKE '%to_tsquery(''words.francais''::regconfig, ''hôtel''::text)%'
SELECT cfgname, pg_ts_config_is_visible(oid), obj_description(oid, 'pg_ts_config') FROM pg_ts_config ORDER BY 1
SELECT dictname, tmplname, dictinitoption FROM pg_ts_dict JOIN pg_ts_template t ON t.oid = dicttemplate ORDER BY 1
DROP TEXT SEARCH CONFIGURATION english
DROP TEXT SEARCH CONFIGURATION words.francais
DROP TEXT SEARCH DICTIONARY stems
DROP TEXT SEARCH DICTIONARY IF EXISTS nothing, nowhere.nothing
DROP EXTENSION unaccent
DROP SCHEMA words
DROP TEXT SEARCH DICTIONARY stems CASCADE
SELECT *, to_regclass('found'), to_regclass('by_name') FROM hotels ORDER BY id
DROP SCHEMA words CASCADE
DROP EXTENSION unaccent
SELECT (SELECT count(*) FROM pg_ts_config), (SELECT count(*) FROM pg_ts_dict), (SELECT count(*) FROM pg_ts_config_map)
