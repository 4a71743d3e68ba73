-- Everyday transactions, whose work counts.txt records. `==` begins a section, and each line is a prepared statement.
--
--   10 times: A; B       runs A and B ten times, and waits for each answer
--   10 pipelined: A      sends A ten times before one Sync
--   10 rows: INSERT ...  repeats the row after VALUES within one statement
--
-- These are sent as parameters: `:run` numbers the runs of a case from 1 to 12, `:i` numbers the repeats of a line from 1, `:new` is a
-- key that no other run or repeat has, and `:7` is 7. Every statement must find a row.

== schema
BEGIN
CREATE TABLE users (id int PRIMARY KEY, email text UNIQUE, name text, orders int NOT NULL DEFAULT 0)
CREATE TABLE products (id int PRIMARY KEY, name text, price int)
CREATE TABLE orders (id bigserial PRIMARY KEY, user_id int NOT NULL REFERENCES users, product_id int NOT NULL REFERENCES products, note text)
CREATE INDEX ON orders (user_id)
CREATE TABLE events (id bigserial PRIMARY KEY, note text)
CREATE TABLE jobs (id int PRIMARY KEY, is_done bool NOT NULL)
CREATE INDEX ON jobs (is_done, id)
CREATE TABLE pairs (k int PRIMARY KEY, v int)
CREATE TABLE warehouse (w int PRIMARY KEY, tax int, ytd int)
CREATE TABLE district (w int, d int, next_o int, tax int, ytd int, PRIMARY KEY (w, d))
CREATE TABLE customer (w int, d int, c int, last text, first text, balance int, PRIMARY KEY (w, d, c))
CREATE INDEX ON customer (w, d, last, first)
CREATE TABLE item (i int PRIMARY KEY, price int)
CREATE TABLE stock (w int, i int, quantity int, PRIMARY KEY (w, i))
CREATE TABLE head (w int, d int, o int, c int, PRIMARY KEY (w, d, o))
CREATE INDEX ON head (w, d, c, o)
CREATE TABLE new_order (w int, d int, o int, PRIMARY KEY (w, d, o))
CREATE TABLE line (w int, d int, o int, n int, i int, amount int, delivered bool, PRIMARY KEY (w, d, o, n))
CREATE TABLE history (w int, d int, c int, amount int)
CREATE TABLE sbtest (id int PRIMARY KEY, k int, c text)
CREATE INDEX ON sbtest (k)
COMMIT
300 rows: INSERT INTO users VALUES (:i, :i, 'name')
INSERT INTO products SELECT id, name, id FROM users
3 times: INSERT INTO orders (user_id, product_id) SELECT id, id FROM users
INSERT INTO pairs VALUES (1, 0)
INSERT INTO warehouse VALUES (1, 1, 0)
10 rows: INSERT INTO district VALUES (1, :i, 1, 1, 0)
INSERT INTO customer SELECT 1, 1, id, id / 3, email, 0 FROM users
INSERT INTO item SELECT id, id FROM users
INSERT INTO stock SELECT 1, id, 50 FROM users
20 rows: INSERT INTO new_order VALUES (1, 1, :i)
10 times: INSERT INTO line SELECT w, d, o, :i + 0, 1, 1 FROM new_order
INSERT INTO sbtest SELECT id, id, md5(email) FROM users
INSERT INTO jobs SELECT id, false FROM users
INSERT INTO users (id) SELECT id + 1000 FROM products WHERE id <= 12
ANALYZE

== read by key
SELECT * FROM users WHERE id = :run

== read by a unique index
SELECT * FROM users WHERE email = :run

== count of few rows
SELECT count(*) FROM orders WHERE user_id = :run

== sort of few rows
SELECT * FROM orders WHERE user_id = :run ORDER BY note, product_id

== join by key
SELECT o.id, u.name FROM orders o JOIN users u ON u.id = o.user_id WHERE o.id = :run

== update by key
UPDATE users SET orders = orders + 1 WHERE id = :run

== insert with a serial
INSERT INTO events (note) VALUES ('x')

== upsert
INSERT INTO pairs VALUES (:1, 1) ON CONFLICT (k) DO UPDATE SET v = pairs.v + 1

== ORM request
BEGIN
SELECT * FROM users WHERE id = :run
INSERT INTO orders (user_id, product_id, note) VALUES (:run, :run, 'x') RETURNING id
UPDATE users SET orders = orders + 1 WHERE id = :run
COMMIT

== ORM request in a savepoint
BEGIN
SAVEPOINT s
SELECT * FROM users WHERE id = :run
INSERT INTO orders (user_id, product_id, note) VALUES (:run, :run, 'x') RETURNING id
UPDATE users SET orders = orders + 1 WHERE id = :run
RELEASE SAVEPOINT s
COMMIT

== insert, then list
BEGIN
INSERT INTO orders (user_id, product_id, note) VALUES (:run, :run, 'x') RETURNING id
SELECT id, user_id FROM orders WHERE user_id = :run
COMMIT

== write, then read by index
BEGIN
UPDATE warehouse SET ytd = ytd + 1 WHERE w = 1
SELECT * FROM users WHERE email = :run
COMMIT

== join by an index
SELECT u.name, o.note FROM users u JOIN orders o ON o.user_id = u.id WHERE u.email = :run

== filtered update by index
UPDATE users SET orders = orders + 1 WHERE email = :run AND orders >= 0

== row as a mutex
BEGIN
SELECT id FROM users WHERE id = :run FOR UPDATE
INSERT INTO pairs VALUES (:new, 1)
COMMIT

== update by index in a block
BEGIN
UPDATE orders SET note = 'y' WHERE user_id = :run
COMMIT

== job from a queue
BEGIN
SELECT id FROM jobs WHERE is_done = false ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED
UPDATE jobs SET is_done = true WHERE id = :run
COMMIT

== delete of a parent
BEGIN
DELETE FROM users WHERE id = :run + 1000
COMMIT

== insert of 20 rows
BEGIN
20 rows: INSERT INTO pairs VALUES (:new, 1)
COMMIT

== 10 inserts in a pipeline
BEGIN
10 pipelined: INSERT INTO pairs VALUES (:new, 1)
COMMIT

== TPC-B
BEGIN
UPDATE sbtest SET c = 'x' WHERE id = :run
SELECT c FROM sbtest WHERE id = :run
UPDATE district SET ytd = ytd + 1 WHERE w = 1 AND d = :1
UPDATE warehouse SET ytd = ytd + 1 WHERE w = 1
INSERT INTO history VALUES (1, 1, 1, 1)
COMMIT

== New-Order of 10 lines
BEGIN
SELECT tax FROM warehouse WHERE w = 1
UPDATE district SET next_o = next_o + 1 WHERE w = 1 AND d = :1 RETURNING next_o - 1, tax
SELECT last FROM customer WHERE w = 1 AND d = :1 AND c = :run
INSERT INTO head VALUES (1, :1, :new, :run)
INSERT INTO new_order VALUES (1, :1, :new)
10 times: SELECT price FROM item WHERE i = :i; UPDATE stock SET quantity = quantity - 1 WHERE w = 1 AND i = :i RETURNING quantity; INSERT INTO line VALUES (1, :1, :new, :i, :i, 1)
COMMIT

== Payment
BEGIN
UPDATE warehouse SET ytd = ytd + 1 WHERE w = 1 RETURNING tax
UPDATE district SET ytd = ytd + 1 WHERE w = 1 AND d = :1 RETURNING tax
SELECT c FROM customer WHERE w = 1 AND d = :1 AND last = :1 ORDER BY first
UPDATE customer SET balance = balance - 1 WHERE w = 1 AND d = :1 AND c = :4 RETURNING balance
INSERT INTO history VALUES (1, :1, 1, 1)
COMMIT

== Delivery of a district
BEGIN
SELECT o FROM new_order WHERE w = 1 AND d = :1 ORDER BY o LIMIT 1 FOR UPDATE
DELETE FROM new_order WHERE w = 1 AND d = :1 AND o = :run
UPDATE line SET delivered = true WHERE w = 1 AND d = :1 AND o = :run RETURNING amount
UPDATE customer SET balance = balance + 1 WHERE w = 1 AND d = :1 AND c = :run
COMMIT

== sysbench read-write
BEGIN
10 times: SELECT c FROM sbtest WHERE id = :i
SELECT c FROM sbtest WHERE id BETWEEN :100 AND :199
SELECT sum(k) FROM sbtest WHERE id BETWEEN :100 AND :199
SELECT c FROM sbtest WHERE id BETWEEN :100 AND :199 ORDER BY c
SELECT DISTINCT c FROM sbtest WHERE id BETWEEN :100 AND :199 ORDER BY c
UPDATE sbtest SET k = k + 1 WHERE id = :21
UPDATE sbtest SET c = 'y' WHERE id = :22
DELETE FROM sbtest WHERE id = :23
INSERT INTO sbtest VALUES (:23, :new, 'z')
COMMIT
