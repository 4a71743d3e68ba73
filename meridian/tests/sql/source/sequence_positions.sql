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
