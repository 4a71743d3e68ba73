CREATE TABLE logins (id int PRIMARY KEY, gone int, login text, realm int, active bool, EXCLUDE (realm WITH =, lower(login) WITH =) WHERE (active))
INSERT INTO logins VALUES (1, 0, 'Ann', 1, true), (2, 0, 'ann', 1, false), (3, 0, 'ann', 2, true), (4, 0, 'ann', NULL, true), (5, 0, 'ann', NULL, true)
INSERT INTO logins VALUES (6, 0, 'ANN', 1, true)
UPDATE logins SET active = true WHERE id = 2
INSERT INTO logins VALUES (6, 0, 'ANN', 1, true) ON CONFLICT DO NOTHING
INSERT INTO logins VALUES (6, 0, 'ANN', 1, true) ON CONFLICT ON CONSTRAINT logins_realm_lower_excl DO NOTHING
INSERT INTO logins VALUES (6, 0, 'ANN', 1, true) ON CONFLICT ON CONSTRAINT logins_realm_lower_excl DO UPDATE SET gone = 1
INSERT INTO logins VALUES (6, 0, 'ANN', 1, true) ON CONFLICT (realm, lower(login)) WHERE active DO NOTHING
SELECT id FROM logins
ALTER TABLE logins ADD CONSTRAINT one_each EXCLUDE USING btree (realm WITH =)
ALTER TABLE logins ADD CONSTRAINT one_each EXCLUDE USING hash (id WITH =) DEFERRABLE
ALTER TABLE logins ADD EXCLUDE USING gin (id WITH =)
ALTER TABLE logins ADD EXCLUDE (missing WITH =)
SELECT conname, contype, conkey, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'logins'::regclass
SELECT indisunique, indisexclusion, pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = 'logins'::regclass
SELECT constraint_name FROM information_schema.key_column_usage WHERE table_name = 'logins'
DROP INDEX one_each
ALTER TABLE logins DROP CONSTRAINT one_each, DROP COLUMN gone
CREATE TABLE more_logins (first int, second int, LIKE logins INCLUDING ALL)
SELECT indexdef FROM pg_indexes WHERE tablename = 'more_logins'
INSERT INTO more_logins (id, login, realm, active) VALUES (1, 'Bo', 1, true), (2, 'bo', 1, false)
INSERT INTO more_logins (id, login, realm, active) VALUES (3, 'BO', 1, true)
CREATE TABLE seats (id int PRIMARY KEY DEFERRABLE, place int, EXCLUDE (place WITH =))
CREATE TABLE tickets (place int REFERENCES seats (place))
CREATE TABLE more_seats (LIKE seats INCLUDING INDEXES)
CREATE TABLE keyed_twice (other int PRIMARY KEY, LIKE seats INCLUDING INDEXES)
SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'more_seats'::regclass
CREATE EXTENSION pgcrypto; CREATE INDEX ON more_logins (digest(login, 'sha1'))
DROP EXTENSION pgcrypto
DROP TABLE logins, more_logins, seats, more_seats; DROP EXTENSION pgcrypto
