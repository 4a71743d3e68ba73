CREATE SEQUENCE tickets
SELECT setval('tickets', 10, false)
SELECT last_value, is_called FROM tickets
SELECT last_value FROM pg_sequences WHERE sequencename = 'tickets'
SELECT nextval('tickets'), nextval('tickets')
SELECT last_value, is_called FROM tickets
SELECT setval('tickets', 100, false)
ALTER SEQUENCE tickets INCREMENT 5
SELECT nextval('tickets'), nextval('tickets')
CREATE SEQUENCE top START 9223372036854775806
SELECT nextval('top'), nextval('top')
SELECT nextval('top')
SELECT last_value, is_called FROM top
SELECT setval('top', 9223372036854775807, false)
SELECT nextval('top')
CREATE SEQUENCE bottom MINVALUE -9223372036854775808
SELECT last_value, is_called FROM bottom
SELECT nextval('bottom'), nextval('bottom')
ALTER SEQUENCE bottom RESTART
SELECT nextval('bottom')
SELECT setval('bottom', 9223372036854775807)
SELECT nextval('bottom')
CREATE SEQUENCE round INCREMENT -1 MAXVALUE 9223372036854775807 START -9223372036854775807 CYCLE
SELECT nextval('round') FROM generate_series(1, 4)
CREATE SEQUENCE strides INCREMENT 4611686018427387904 MINVALUE -9223372036854775808
SELECT nextval('strides') FROM generate_series(1, 4)
SELECT nextval('strides')
CREATE TABLE numbered (id int GENERATED ALWAYS AS IDENTITY)
CREATE TABLE borrowing (id int DEFAULT nextval('numbered_id_seq'))
ALTER TABLE numbered ALTER id DROP IDENTITY
INSERT INTO borrowing DEFAULT VALUES RETURNING id
ALTER TABLE borrowing ALTER id DROP DEFAULT
ALTER TABLE numbered ALTER id DROP IDENTITY
SELECT nextval('numbered_id_seq')
CREATE SEQUENCE bound
CREATE TABLE bounded (n int CONSTRAINT below CHECK (n < currval('bound')), m int CONSTRAINT positive CHECK (m > 0))
SELECT conname, deptype FROM pg_depend JOIN pg_constraint c ON c.oid = objid WHERE classid = 'pg_constraint'::regclass AND refobjid = 'bound'::regclass
DROP SEQUENCE bound
ALTER SEQUENCE bound RENAME TO fence
CREATE SEQUENCE bound; DROP SEQUENCE bound
DROP SEQUENCE fence
DROP SEQUENCE fence CASCADE
SELECT conname FROM pg_constraint WHERE conrelid = 'bounded'::regclass
INSERT INTO bounded VALUES (1, 1)
CREATE TABLE lender (id serial, n int)
CREATE TABLE debtor (n int CHECK (n < currval('lender_id_seq')))
DROP TABLE lender
ALTER TABLE lender DROP id
DROP TABLE lender CASCADE
INSERT INTO debtor VALUES (1)
CREATE TABLE own_checks (a serial, b serial, c serial, n int)
ALTER TABLE own_checks ADD CHECK (a <= currval('own_checks_a_seq')), ADD CHECK (n <= currval('own_checks_b_seq')), ADD CHECK (n <= currval('own_checks_c_seq'))
ALTER TABLE own_checks DROP a
ALTER TABLE own_checks DROP b
ALTER TABLE own_checks DROP b CASCADE
SELECT count(*) FROM pg_constraint WHERE conrelid = 'own_checks'::regclass
DROP TABLE own_checks
CREATE TABLE parted_checks (id serial, n int, CONSTRAINT low CHECK (n < currval('parted_checks_id_seq'))) PARTITION BY LIST (n)
CREATE TABLE parted_checks_rest PARTITION OF parted_checks DEFAULT
ALTER TABLE parted_checks DROP CONSTRAINT low, DROP COLUMN id
SELECT count(*) FROM pg_constraint WHERE conrelid = 'parted_checks_rest'::regclass
DROP TABLE parted_checks
CREATE SEQUENCE ceiling_of_domain
CREATE DOMAIN capped AS int CHECK (VALUE < currval('ceiling_of_domain'))
ALTER SEQUENCE ceiling_of_domain RENAME TO cap
DROP SEQUENCE cap
DROP SEQUENCE cap CASCADE
SELECT 1::capped
CREATE SEQUENCE shift
CREATE STATISTICS shifted ON (n + currval('shift')), m FROM bounded
DROP SEQUENCE shift
DROP SEQUENCE shift CASCADE
SELECT count(*) FROM pg_statistic_ext WHERE stxname = 'shifted'
-- A new limit must not exclude the position, on either side.
CREATE SEQUENCE rising; CREATE SEQUENCE falling INCREMENT -1
SELECT nextval('rising'), nextval('falling')
ALTER SEQUENCE rising MINVALUE 10 START 10
ALTER SEQUENCE falling MAXVALUE -10 START -10
ALTER SEQUENCE rising MINVALUE 10 START 10 RESTART
SELECT nextval('rising')
-- The last value is NULL before the first one.
CREATE SEQUENCE lasting; SELECT pg_sequence_last_value('lasting')
SELECT nextval('lasting')
SELECT pg_sequence_last_value('lasting')
SELECT pg_sequence_last_value(oid) FROM pg_class WHERE relname = 'lasting'
SELECT pg_sequence_last_value('lasting'), nextval('lasting'), pg_sequence_last_value('lasting') FROM generate_series(1, 3)
SELECT g, nextval('lasting'), pg_sequence_last_value('lasting') FROM (SELECT DISTINCT 1 FROM generate_series(1, 3)) d, generate_series(1, 3) g WHERE g = 2
SELECT setval('lasting', 20), pg_sequence_last_value('lasting'), setval('lasting', 30, false), pg_sequence_last_value('lasting')
CREATE SEQUENCE beside; CREATE FUNCTION last_beside() RETURNS bigint LANGUAGE plpgsql AS 'BEGIN PERFORM nextval(''lasting''); RETURN (SELECT pg_sequence_last_value(''beside'')); END'
SELECT last_beside(), pg_sequence_last_value('lasting')
DROP SEQUENCE lasting
