CREATE EXTENSION citext
CREATE COLLATION caseless (provider = icu, locale = '@colStrength=secondary', deterministic = false)
CREATE TABLE names (id int, name varchar(20) COLLATE "de-x-icu") PARTITION BY RANGE (name)
CREATE TABLE names_late PARTITION OF names FOR VALUES FROM ('M') TO ('z')
CREATE TABLE names_early PARTITION OF names FOR VALUES FROM ('a') TO ('M')
CREATE TABLE names_twice PARTITION OF names FOR VALUES FROM ('Ä') TO ('b')
CREATE TABLE names_none PARTITION OF names FOR VALUES FROM ('Zz') TO ('za')
INSERT INTO names VALUES (1, 'Ärger'), (2, 'birke'), (3, 'Otto'), (4, 'übel')
INSERT INTO names VALUES (5, 'Zoo')
INSERT INTO names_early VALUES (5, 'nord')
INSERT INTO names_early VALUES (5, 'Ähre')
CREATE TABLE names_rest PARTITION OF names DEFAULT
INSERT INTO names VALUES (6, 'Zoo'), (7, NULL)
SELECT tableoid::regclass::text, name FROM names ORDER BY name
SELECT id FROM names WHERE name = 'Ärger'
SELECT id FROM names WHERE name IN ('übel', 'Zoo') ORDER BY id
SELECT id FROM names WHERE name < 'c' ORDER BY id
SELECT id FROM names WHERE name < 'c' COLLATE "C" ORDER BY id
SELECT id FROM names WHERE name IS NULL
UPDATE names SET name = 'Öl' WHERE id = 2
SELECT tableoid::regclass::text FROM names WHERE name = 'Öl'
CREATE TABLE lands (code char(3), n int) PARTITION BY LIST (code COLLATE caseless)
CREATE TABLE lands_near PARTITION OF lands FOR VALUES IN ('de', 'AT')
CREATE TABLE lands_again PARTITION OF lands FOR VALUES IN ('DE')
CREATE TABLE lands_rest PARTITION OF lands DEFAULT
INSERT INTO lands VALUES ('DE', 1), ('at', 2), ('fr', 3)
CREATE TABLE lands_french PARTITION OF lands FOR VALUES IN ('FR')
SELECT tableoid::regclass::text, n FROM lands ORDER BY n
SELECT n FROM lands WHERE code = 'DE'
SELECT n FROM lands WHERE code COLLATE caseless = 'At'
SELECT pg_get_partkeydef('lands'::regclass), pg_get_expr(relpartbound, oid) FROM pg_class WHERE relname = 'lands_near'
CREATE TABLE mails (address citext PRIMARY KEY, n int) PARTITION BY HASH (address)
CREATE TABLE mails_0 PARTITION OF mails FOR VALUES WITH (MODULUS 3, REMAINDER 0)
CREATE TABLE mails_1 PARTITION OF mails FOR VALUES WITH (MODULUS 3, REMAINDER 1)
CREATE TABLE mails_2 PARTITION OF mails FOR VALUES WITH (MODULUS 3, REMAINDER 2)
INSERT INTO mails SELECT 'User' || n || '@Example.org', n FROM generate_series(1, 9) n
INSERT INTO mails VALUES ('USER4@example.ORG', 0)
SELECT tableoid::regclass::text, n FROM mails ORDER BY n
SELECT n FROM mails WHERE address = 'user7@example.org'
SELECT n FROM mails WHERE satisfies_hash_partition('mails'::regclass, 3, 1, address) ORDER BY n
CREATE TABLE logins (name citext COLLATE "sv-x-icu") PARTITION BY HASH (name)
CREATE TABLE logins_0 PARTITION OF logins FOR VALUES WITH (MODULUS 2, REMAINDER 0)
CREATE TABLE logins_1 PARTITION OF logins FOR VALUES WITH (MODULUS 2, REMAINDER 1)
INSERT INTO logins SELECT 'Name' || n FROM generate_series(1, 8) n
SELECT tableoid::regclass::text, name, satisfies_hash_partition('logins'::regclass, 2, 1, name) FROM logins ORDER BY name
SELECT name FROM logins WHERE name IN ('NAME1', 'name2', 'NAME3') ORDER BY name
CREATE TABLE words (word text COLLATE "de-x-icu") PARTITION BY RANGE (word text_pattern_ops)
CREATE TABLE words_upper PARTITION OF words FOR VALUES FROM ('A') TO ('a')
INSERT INTO words VALUES ('Zebra')
INSERT INTO words_upper VALUES ('apfel')
DROP COLLATION caseless
DROP COLLATION caseless CASCADE
SELECT count(*) FROM pg_class WHERE relname LIKE 'lands%'
DROP TABLE names, mails, logins, words
DROP EXTENSION citext
