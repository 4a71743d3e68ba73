CREATE TABLE people (id int PRIMARY KEY, team bigint, name varchar(40), born date)
INSERT INTO people SELECT n, n % 5, (ARRAY['Ada Lovelace', 'Alan Turing', 'Édouard Lucas', '100% sure_', NULL, ''])[n % 6 + 1] || n % 7, date '2000-01-01' + n FROM generate_series(1, 90) n
SELECT 'a'::text % 'b'::text
SELECT similarity('a', 'b')
CREATE INDEX ON people USING gin (name gin_trgm_ops)
CREATE INDEX ON people USING gin (team)
CREATE SCHEMA kit
CREATE EXTENSION pg_trgm
CREATE EXTENSION btree_gin SCHEMA kit
SELECT show_trgm('Cat, é!'), similarity('word', 'two words'), word_similarity('word', 'two words'), strict_word_similarity('word', 'two words'), show_limit(), 7 % '4'
SELECT a % b, a <% b, b %> a, a <<% b, b %>> a, a <-> b, a <<-> b, b <->> a, a <<<-> b, b <->>> a FROM (VALUES ('word', 'two words'), ('word', 'sword fish'), ('', 'a')) t (a, b)
SELECT set_limit(0.9), 'word' % 'words', current_setting('pg_trgm.similarity_threshold'), set_limit(0.3)
CREATE INDEX by_name ON people USING gin (team, name gin_trgm_ops, born)
CREATE INDEX by_lower ON people USING gist (lower(name) gist_trgm_ops)
CREATE INDEX ON people USING gin (team gin_trgm_ops)
CREATE INDEX ON people USING gist (name gist_trgm_ops (siglen = 0))
SELECT indexdef FROM pg_indexes WHERE indexname = 'by_name'
SELECT opcname FROM pg_index, unnest(indclass::oid[]) WITH ORDINALITY c (class, n), pg_opclass o WHERE indexrelid = 'by_name'::regclass AND o.oid = class ORDER BY n
SELECT p, count(id), sum(id) FROM unnest(ARRAY['%love%', '%Love%', 'A%', '%a', '%', '%g_', '%n T%', '%0\% s%', '%e\_3', '%douar%', '3', '']) p LEFT JOIN people ON name LIKE p GROUP BY p
SELECT count(*), sum(id) FROM people WHERE name ILIKE '%ÉDOU%' OR name ILIKE '%TURING1'
SELECT count(*), sum(id) FROM people WHERE lower(name) LIKE '%lovelace%' AND name ~ '[12]$'
SELECT count(*), sum(id) FROM people WHERE name % 'Alan Touring' OR 'lukas' <% name OR 'lovelace3' <<% name
SELECT count(*), sum(id) FROM people WHERE team = 3 AND name LIKE '%uri%'
SELECT count(*), sum(id) FROM people WHERE team > 1 AND 3 >= team AND born < '2000-02-01'
SELECT DISTINCT name, name <-> 'Ada Lovelace2' FROM people ORDER BY 2, 1 LIMIT 3
CREATE VIEW alike AS SELECT id FROM people WHERE name % 'Alan Touring'
ALTER EXTENSION pg_trgm SET SCHEMA kit
SELECT count(*), pg_get_viewdef('alike') LIKE '%OPERATOR(kit.%) ''Alan Touring''::text%' FROM alike
SELECT indexdef FROM pg_indexes WHERE indexname = 'by_name'
SELECT 'a'::text % 'b'::text
SELECT 'word' OPERATOR(kit.%) 'words'
DROP EXTENSION pg_trgm
DROP EXTENSION btree_gin
DROP EXTENSION pg_trgm CASCADE
SELECT to_regclass('alike'), to_regclass('by_name'), to_regclass('by_lower')
DROP EXTENSION btree_gin
