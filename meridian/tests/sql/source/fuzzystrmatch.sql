SELECT soundex('Robert')
CREATE EXTENSION fuzzystrmatch
SELECT w, soundex(w), text_soundex(w) = soundex(w) FROM unnest(ARRAY['Robert', 'Rupert', 'Ashcraft', 'Tymczak', 'Pfister', 'lee', '  o''Hara', 'a1b', 'Émile', '42', '', NULL]) w
SELECT a, b, difference(a, b) FROM (VALUES ('Robert', 'Rupert'), ('Robert', 'Rubin'), ('Lee', 'Smith'), ('', '42'), ('', 'Lee')) t (a, b)
SELECT a, b, levenshtein(a, b), levenshtein(a, b, 2, 3, 4), levenshtein(b, a, 2, 3, 9) FROM (VALUES ('kitten', 'sitting'), ('Köln', 'Koln'), ('', 'abc'), ('abc', ''), ('same', 'same'), ('ab', 'ba'), ('a', NULL)) t (a, b)
SELECT bound, levenshtein_less_equal('intention', 'execution', bound), levenshtein_less_equal('intention', 'executions', 1, 2, 2, bound) FROM generate_series(-1, 10) bound
SELECT levenshtein(repeat('é', 255), 'e'), levenshtein('', repeat('a', 300)), levenshtein_less_equal(repeat('a', 9), '', 2)
SELECT levenshtein(repeat('a', 256), 'a')
SELECT levenshtein_less_equal('a', repeat('a', 256), 1)
SELECT w, metaphone(w, 20), metaphone(w, 2) FROM unnest(ARRAY['Aegis', 'knight', 'wheel', 'wrong', 'Xerox', 'thumb', 'special', 'science', 'cyan', 'school', 'chrome', 'church', 'judge', 'laugh', 'though', 'signed', 'gem', 'ahead', 'back', 'phone', 'quiz', 'nation', 'mansion', 'Schwartz', 'fetch', 'yellow', '1st class', '...']) w
SELECT metaphone('', 0)
SELECT metaphone('a', 0)
SELECT metaphone('a', 256)
SELECT metaphone(repeat('é', 128), 4)
SELECT w, dmetaphone(w), dmetaphone_alt(w) FROM unnest(ARRAY['Smith', 'Schmidt', 'Caesar', 'Bacher', 'Chianti', 'Michael', 'chorus', 'chore', 'orchestra', 'McHugh', 'Czerny', 'focaccia', 'accident', 'bacci', 'McClellan', 'Mac Gregor', 'edge', 'Edgar', 'ghost', 'Ghislane', 'Hugh', 'laugh', 'Agnes', 'Cagney', 'Tagliaro', 'danger', 'Biaggi', 'Rogier', 'Hochmeier', '']) w
SELECT w, dmetaphone(w), dmetaphone_alt(w) FROM unnest(ARRAY['Jose', 'San Jacinto', 'Jankelowicz', 'bajador', 'Raj', 'Cabrillo', 'Gallegos', 'dumb', 'Campbell', 'island', 'sugar', 'Holmsheim', 'Asia', 'Szabo', 'schooner', 'Schenker', 'Artois', 'Thomas', 'Wasserman', 'Arnow', 'Filipowicz', 'Witz', 'Breaux', 'Xavier', 'Zhao', 'pizza', 'psalm', 'Muñoz', 'Петров']) w
SELECT dmetaphone(repeat('a', 100000) || 'b')
CREATE TABLE guests (id int PRIMARY KEY, name varchar(40), sound text GENERATED ALWAYS AS (dmetaphone(name)) STORED)
CREATE INDEX guests_by_soundex ON guests (soundex(name))
INSERT INTO guests VALUES (1, 'Meyer'), (2, 'Maier'), (3, 'Miller'), (4, 'Myers'), (5, NULL)
SELECT name, sound FROM guests WHERE soundex(name) = soundex('Mayr')
SELECT name FROM guests WHERE levenshtein_less_equal(name, 'Meier', 2) <= 2 ORDER BY levenshtein(name, 'Meier'), id
DROP EXTENSION fuzzystrmatch
DROP TABLE guests
DROP EXTENSION fuzzystrmatch
SELECT levenshtein('a', 'b')
