-- Comparisons of rows beyond the six usual operators.
CREATE TYPE price AS (item text, amount numeric);
CREATE TYPE tally AS (item text, n int);
CREATE TYPE memo AS (body json);
SELECT ('tea', 1.0)::price = ('tea', 1.00)::price, ('tea', 1.0)::price *= ('tea', 1.00)::price, ('tea', 1.0)::price *<> ('tea', 1.00)::price;
SELECT ('tea', 1)::tally *< ('tea', 2)::tally, ('tea', -1)::tally *< ('tea', 2)::tally, ('te', 9)::tally *<= ('tea', 2)::tally;
SELECT ('tea', NULL)::tally *> ('tea', 2)::tally, ('tea', NULL)::tally *>= ('tea', NULL)::tally, NULL::tally *= ('tea', 1)::tally;
SELECT ROW('{}')::memo *= ROW('{}')::memo, ROW('{}')::memo *= ROW('{ }')::memo;
SELECT ('tea', 1)::price *= ('tea', 1)::tally;
SELECT ROW(1, 2) *= ROW(1, 2);
SELECT ROW('{}')::memo < ('tea', 1)::tally;
SELECT ('a', 'B') ~<~ ('a', 'b'), ('a', 'b') ~<=~ ('a', 'b'), ('b', NULL) ~>~ ('a', 'z'), ('a', NULL) ~>=~ ('a', 'z');
SELECT ('a', 'b') ~ ('a', 'b');
CREATE TABLE slots (day int, hour bigint, PRIMARY KEY (day, hour));
INSERT INTO slots VALUES (1, 9), (1, 14), (2, 8), (3, 10);
SELECT * FROM slots WHERE (day, hour) < ANY (SELECT 2, 8) ORDER BY 1, 2;
SELECT * FROM slots WHERE (day, hour) >= ALL (SELECT day, hour FROM slots) ORDER BY 1, 2;
SELECT day, hour, (day, hour) > ANY (SELECT o.day, nullif(o.hour, 9) FROM slots o WHERE o.day = s.day) FROM slots s ORDER BY 1, 2;
SELECT * FROM slots WHERE NOT (day, hour) <= ANY (SELECT 1, 14) ORDER BY 1, 2;
SELECT ('a', 'b') ~ ANY (SELECT 'a', 'b');

-- Fields of records that come out of subqueries and functions.
SELECT (r).f2, (r).* FROM (SELECT ROW(day, hour * 2) AS r FROM slots) s ORDER BY 1;
SELECT (r).f3 FROM (SELECT ROW(1, 2) AS r) s;
WITH pairs AS MATERIALIZED (SELECT s AS r FROM (SELECT day AS d, 'x'::text AS tag FROM slots) s) SELECT (r).d, (r).tag FROM pairs ORDER BY 1;
SELECT (e).key, (e).value FROM (SELECT jsonb_each('{"a": 1, "b": [2]}') AS e) s ORDER BY 1;
SELECT * FROM unnest(ARRAY[ROW(1, 'one'::text), ROW(2, NULL::text)]) AS u (n int, word text) ORDER BY n;
SELECT * FROM unnest(ARRAY[ROW(1, 2)]) AS u (n int, word text);
SELECT * FROM unnest(ARRAY[ROW(1, 2)]) AS u (n int);
SELECT slots.row_to_json, (slots).to_jsonb FROM slots WHERE day = 3;
SELECT slots.upper FROM slots;

-- Typed tables, and rows of tables that gain a column.
CREATE TABLE tallies OF tally;
CREATE TABLE tally_log (t tally);
INSERT INTO tallies VALUES ('tea', 3);
INSERT INTO tally_log SELECT tallies FROM tallies;
SELECT t, pg_typeof(tallies::tally), tallies::tally = t FROM tally_log, tallies;
SELECT tallies::tally IS NULL FROM slots LEFT JOIN tallies ON n = day ORDER BY day, hour;
CREATE TABLE bookings (s slots);
INSERT INTO bookings VALUES ((1, 9));
ALTER TABLE slots ADD COLUMN note text DEFAULT NULL;
SELECT * FROM bookings;

-- Several parts in one assignment.
CREATE TABLE baskets (id int PRIMARY KEY, counts int[], best tally);
INSERT INTO baskets VALUES (1, '{1,2,3}', ('tea', 1));
UPDATE baskets SET (counts[1], best.n, counts[3]) = (10, 20, 30) RETURNING *;
UPDATE baskets SET (best.item, id) = (SELECT 'jam', 2) RETURNING *;
UPDATE baskets SET (counts[1], counts) = (1, '{}');
UPDATE baskets SET (counts[1], id) = (DEFAULT, 3);

-- Collations of attributes, and comments on them.
CREATE TYPE entry AS (word text COLLATE "en-x-icu", code text COLLATE "C");
CREATE TYPE wrong AS (n int COLLATE "C");
CREATE TABLE entries (e entry);
INSERT INTO entries VALUES (('a', 'a')), (('B', 'B')), (('c', 'c'));
SELECT e FROM entries ORDER BY e;
SELECT (e).word FROM entries ORDER BY 1;
SELECT (e).code FROM entries ORDER BY 1;
SELECT (e).word, (e).word < 'b', e < ('b', 'b')::entry, pg_collation_for((e).word) FROM entries ORDER BY (e).code;
CREATE TABLE glossary OF entry;
SELECT attrelid::regclass, attname, attcollation = (SELECT oid FROM pg_collation WHERE collname = 'C') FROM pg_attribute WHERE attrelid IN ('entry'::regclass, 'glossary'::regclass) AND attnum > 0 AND NOT attisdropped ORDER BY attrelid::regclass::text, attnum;
COMMENT ON COLUMN entry.code IS 'as it is printed';
COMMENT ON COLUMN entry.missing IS 'nothing';
COMMENT ON COLUMN nowhere.entry.code IS 'nothing';
COMMENT ON COLUMN public.missing.code IS 'nothing';
COMMENT ON COLUMN pg_catalog.int4.code IS 'nothing';
SELECT col_description('entry'::regclass, 1), col_description('entry'::regclass, 2);
SELECT objsubid, description FROM pg_description WHERE objoid = 'entry'::regclass AND classoid = 'pg_class'::regclass;

-- What reads an attribute follows its name, and keeps it from being dropped.
CREATE TYPE span AS (low int, high int);
CREATE TYPE other_span AS (low int);
CREATE DOMAIN sound_span AS span CONSTRAINT ordered CHECK ((VALUE).low <= (VALUE).high);
CREATE TABLE spans (low int, s span CHECK ((s).low >= 0), o other_span CHECK ((o).low >= 0), width int GENERATED ALWAYS AS ((s).high - (s).low) STORED);
CREATE INDEX spans_low ON spans (((s).low));
CREATE VIEW lows AS SELECT inner_query.low FROM (SELECT (s).low FROM spans WHERE spans.low = (o).low) inner_query;
ALTER TYPE span RENAME ATTRIBUTE low TO start;
INSERT INTO spans VALUES (1, (2, 7), ROW(1));
INSERT INTO spans VALUES (1, (-2, 7), ROW(1));
SELECT (3, 2)::sound_span;
SELECT *, (SELECT low FROM lows) FROM spans WHERE (s).start = 2;
ALTER TYPE span DROP ATTRIBUTE start;
ALTER TYPE span DROP ATTRIBUTE start CASCADE;
SELECT * FROM spans;
SELECT count(*) FROM pg_class WHERE relname IN ('lows', 'spans_low');
SELECT conname FROM pg_constraint WHERE conrelid = 'spans'::regclass OR contypid = 'sound_span'::regtype;

-- Arrays of a domain over an array.
CREATE DOMAIN digit AS int CHECK (VALUE BETWEEN 0 AND 9);
CREATE DOMAIN pin AS digit[] CONSTRAINT short CHECK (cardinality(VALUE) <= 3);
CREATE TABLE safes (id int PRIMARY KEY, pins pin[] UNIQUE);
INSERT INTO safes VALUES (1, '{"{1,2}","{3}",NULL}'), (2, ARRAY['{4,5,6}'::pin]), (3, ARRAY['{7}', '{}']::pin[]);
INSERT INTO safes VALUES (4, '{"{1,2,3,4}"}');
INSERT INTO safes VALUES (4, '{"{10}"}');
INSERT INTO safes VALUES (4, '{"{4,5,6}"}');
INSERT INTO safes VALUES (4, ARRAY[ARRAY[1]]);
UPDATE safes SET pins[2] = ARRAY[8, 9] WHERE id = 2;
SELECT pins, pins[1], (pins[1])[1], pins[1:1], cardinality(pins), to_json(pins) FROM safes ORDER BY safes.pins;
SELECT pg_typeof(pins), pg_typeof(pins[1]), pg_typeof((pins[1])[1]), pg_typeof(pins || pins) FROM safes WHERE pins = '{"{7}","{}"}';
SELECT unnest(pins) FROM safes WHERE id = 2;
SELECT id, pg_typeof(coalesce(pins, '{}')) FROM safes WHERE '{7}' = ANY (pins);
SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'safes'::regclass AND attname = 'pins';
CREATE TYPE light AS ENUM ('red', 'green');
CREATE DOMAIN cycle AS light[];
CREATE TABLE crossings (cycles cycle[]);
INSERT INTO crossings VALUES ('{"{red,green}","{green}"}');
SELECT cycles, (cycles[1])[2] FROM crossings;

-- Labels keep their sort orders.
ALTER TYPE light ADD VALUE 'amber' BEFORE 'green';
ALTER TYPE light ADD VALUE 'off' BEFORE 'red';
ALTER TYPE light ADD VALUE 'broken';
SELECT enumlabel, enumsortorder FROM pg_enum WHERE enumtypid = 'light'::regtype ORDER BY 2;

-- Comments on the constraints of a domain.
COMMENT ON CONSTRAINT short ON DOMAIN pin IS 'three at most';
COMMENT ON CONSTRAINT long ON DOMAIN pin IS 'nothing';
ALTER DOMAIN pin RENAME CONSTRAINT short TO brief;
SELECT conname, obj_description(oid, 'pg_constraint') FROM pg_constraint WHERE contypid = 'pin'::regtype;
ALTER DOMAIN pin DROP CONSTRAINT brief;
SELECT count(*) FROM pg_description WHERE description = 'three at most';

-- The default of a domain follows its sequence, and keeps it from being dropped.
CREATE DOMAIN lost AS bigint DEFAULT nextval('no_such_sequence');
CREATE SCHEMA counters;
CREATE SEQUENCE counters.tickets CACHE 1;
CREATE DOMAIN ticket AS bigint DEFAULT nextval('counters.tickets');
CREATE TABLE queue (n ticket, who text);
DROP SEQUENCE counters.tickets;
ALTER SEQUENCE counters.tickets RENAME TO numbers;
ALTER SCHEMA counters RENAME TO desk;
INSERT INTO queue (who) VALUES ('ann') RETURNING n;
SELECT pg_get_expr(typdefaultbin, 0) FROM pg_type WHERE typname = 'ticket';
CREATE TABLE desk.owners (id int);
ALTER SEQUENCE desk.numbers OWNED BY desk.owners.id;
DROP TABLE desk.owners;
ALTER TABLE desk.owners DROP COLUMN id;
ALTER DOMAIN ticket DROP DEFAULT;
DROP TABLE desk.owners;

-- The bounds of a range type over a domain meet its constraints.
CREATE TYPE digit_range AS RANGE (subtype = digit);
CREATE TABLE dials (r digit_range, many digit_multirange, list digit_range[]);
INSERT INTO dials VALUES ('[1,5)', '{[1,2),[7,)}', ARRAY[digit_range(2, 3)]) RETURNING *, r @> 3::digit, upper(r);
INSERT INTO dials (r) VALUES ('[1,10)');
INSERT INTO dials (many) VALUES ('{[1,2),[11,)}');
INSERT INTO dials (list) VALUES ('{"[-1,2)"}');
SELECT digit_range(1, 10);
SELECT digit_range(NULL, 4), digit_multirange(digit_range(1, 2));
SELECT rngsubtype::regtype FROM pg_range WHERE rngtypid = 'digit_range'::regtype;
DROP TABLE safes;
ALTER DOMAIN digit ADD CHECK (VALUE <> 7);
DROP DOMAIN digit CASCADE;
SELECT count(*) FROM pg_type WHERE typname IN ('digit_range', 'digit_multirange');

-- The same holds for a column of a table whose rows another one stores.
ALTER TABLE bookings ADD CONSTRAINT by_day CHECK ((s).hour < 20);
CREATE VIEW booked_hours AS SELECT (s).hour FROM bookings;
ALTER TABLE slots RENAME COLUMN hour TO begins;
INSERT INTO bookings VALUES ((1, 22, NULL));
SELECT hour FROM booked_hours;
CREATE VIEW booked_notes AS SELECT (s).note FROM bookings;
ALTER TABLE slots DROP COLUMN note;
ALTER TABLE slots DROP COLUMN note CASCADE;
SELECT * FROM booked_notes;
SELECT * FROM bookings;

-- An item that only ends in an attribute does not get its old name, which ORDER BY would then mean.
CREATE TYPE ranking AS (place int);
CREATE TABLE ranked (place int, r ranking);
INSERT INTO ranked VALUES (1, ROW(10)), (2, ROW(20));
CREATE VIEW best AS SELECT 0 - (r).place FROM ranked ORDER BY place LIMIT 1;
ALTER TYPE ranking RENAME ATTRIBUTE place TO points;
SELECT * FROM best;
-- A json field has no order.
CREATE TABLE noted (id int, j json); INSERT INTO noted VALUES (1, '{"a":1}'), (2, '{"a": 1}');
SELECT count(DISTINCT n) FROM noted n;
SELECT n FROM noted n ORDER BY n;
SELECT a IS DISTINCT FROM b, a < b FROM noted a, noted b WHERE a.id = 1 AND b.id = 2;
SELECT a IS DISTINCT FROM b FROM noted a, noted b WHERE a.id = b.id;
CREATE FUNCTION same_notes(a json[], b json[]) RETURNS bool LANGUAGE sql AS 'SELECT a = b';
SELECT same_notes(ARRAY[j], ARRAY[j]) FROM noted;
