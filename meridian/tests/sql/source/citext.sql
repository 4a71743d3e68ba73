SELECT 'a'::citext
CREATE EXTENSION citext
SELECT typname, typcategory, typtype, typnamespace::regnamespace, format_type(oid, NULL) FROM pg_type WHERE typname IN ('citext', '_citext')
SELECT pg_typeof('a'::citext), pg_typeof(ARRAY['a'::citext]), 'citext'::regtype, pg_typeof('a'::citext || 'b'), pg_typeof(citext('a'::text))
SELECT 'a'::citext = 'A', 'a'::citext = 'A'::text, 'a'::citext = 'A'::varchar, 'a'::citext <> 'A'::citext, 'a'::citext < 'B', 'B' >= 'b'::citext
SELECT 'a'::citext ~<~ 'B', 'a'::citext IN ('A', 'B'), 'a'::citext = ANY ('{A}'), 'a'::citext = ANY ('{A}'::text[]), 'a'::citext IS DISTINCT FROM 'A'
SELECT 'Abc'::citext LIKE 'a%', 'Abc'::citext NOT LIKE 'a%'::text, 'Abc'::citext ~ '^a', 'Abc'::citext !~ 'C', 'Abc'::citext SIMILAR TO 'a%', 'Abc'::text LIKE 'a%'::citext
SELECT true::citext, 12::citext, '12'::citext::int, 'ab '::char(3)::citext || '|', 'abc'::citext::varchar(2), '10.0.0.1'::inet::citext, '{A,b}'::text[]::citext[] = '{a,B}'
SELECT strpos('xAb'::citext, 'aB'), replace('aAbA'::citext, 'a', '-'), split_part('1X2x3'::citext, 'x', 2), translate('aAb'::citext, 'a', 'z'), length('Ab'::citext)
SELECT strpos('xAb'::citext, 'aB'::text), replace('aA'::citext, 'a'::text, '-'), split_part('1X2'::citext, 'x', 3)
SELECT regexp_match('FOO'::citext, 'o+'), regexp_match('FOO'::citext, 'o+', 'c'), regexp_replace('aA'::citext, 'a', '-', 'g'), regexp_split_to_array('1X2'::citext, 'x')
SELECT regexp_matches('aA'::citext, 'a', 'g')
SELECT regexp_split_to_table('1X2x3'::citext, 'x')
CREATE TABLE accounts (mail citext PRIMARY KEY, nick citext UNIQUE, tags citext[], note citext DEFAULT 'None'::citext CHECK (note <> 'bad'))
INSERT INTO accounts (mail, nick, tags) VALUES ('Ann@x.org', 'ann', '{Red,blue}'), ('bob@x.org', 'Bob', '{RED}'), ('Cy@x.org', NULL, '{}')
INSERT INTO accounts (mail) VALUES ('ANN@X.ORG')
INSERT INTO accounts (mail, nick) VALUES ('d', 'BOB')
INSERT INTO accounts (mail, note) VALUES ('d', 'BAD')
INSERT INTO accounts (mail, nick) VALUES ('cy@X.org', 'Cy') ON CONFLICT (mail) DO UPDATE SET nick = excluded.nick RETURNING *
SELECT mail FROM accounts ORDER BY mail
SELECT mail FROM accounts WHERE mail > 'B' ORDER BY mail DESC LIMIT 1
SELECT nick FROM accounts WHERE mail = 'BOB@x.org'
SELECT nick FROM accounts WHERE mail::text = 'BOB@x.org'
SELECT nick FROM accounts WHERE mail LIKE 'a%'
SELECT nick FROM accounts WHERE tags @> '{red}'
SELECT nick FROM accounts WHERE 'BLUE' = ANY (tags)
SELECT min(mail), max(nick), pg_typeof(max(nick)), max(nick::text), greatest(min(mail), 'b') FROM accounts
SELECT lower(tag), count(*) FROM accounts, unnest(tags) tag GROUP BY tag
SELECT count(DISTINCT tag), cardinality(array_agg(DISTINCT tag)) FROM accounts, unnest(tags) tag
SELECT count(*) FROM (SELECT nick FROM accounts UNION SELECT 'ANN') s
SELECT to_json(mail), to_jsonb(tags) FROM accounts WHERE nick = 'ANN'
CREATE TABLE orders (id int PRIMARY KEY, mail citext REFERENCES accounts ON DELETE CASCADE)
CREATE TABLE wrong (mail text REFERENCES accounts)
INSERT INTO orders VALUES (1, 'ANN@x.org'), (2, 'ann@X.org'), (3, 'Bob@x.org')
INSERT INTO orders VALUES (4, 'nobody')
SELECT o.id, a.nick FROM orders o JOIN accounts a USING (mail)
DELETE FROM accounts WHERE mail = 'ann@x.org'
SELECT id FROM orders
CREATE TABLE older (id int PRIMARY KEY, mail text UNIQUE)
INSERT INTO older VALUES (1, 'A'), (2, 'a')
ALTER TABLE older ALTER mail TYPE citext
DELETE FROM older WHERE id = 2
ALTER TABLE older ALTER mail TYPE citext
INSERT INTO older VALUES (2, 'a')
SELECT id FROM older WHERE mail = 'a'
SELECT column_name, data_type, udt_schema, udt_name FROM information_schema.columns WHERE table_name = 'accounts'
SELECT indexdef FROM pg_indexes WHERE tablename = 'accounts'
CREATE VIEW bobs AS SELECT mail FROM accounts WHERE nick = 'BOB'::citext
CREATE SCHEMA extras
ALTER EXTENSION citext SET SCHEMA extras
SELECT 'a'::citext
SELECT 'extras.citext'::regtype, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'accounts'::regclass AND attname = 'tags'
SELECT * FROM bobs
INSERT INTO accounts (mail) VALUES ('e') RETURNING note
DROP EXTENSION citext
DROP TABLE orders, accounts CASCADE
DROP EXTENSION citext CASCADE
SELECT * FROM older
