CREATE TABLE items (id int PRIMARY KEY, name text, tags int[])
INSERT INTO items SELECT i, 'n' || i % 7, ARRAY[i] FROM generate_series(1, 300) i
CREATE INDEX by_name ON items (lower(name)) WHERE id > 5
CREATE INDEX by_tags ON items USING gin (tags)
SELECT bt_index_check('items_pkey')
CREATE EXTENSION amcheck
SELECT bt_index_check('items_pkey'), bt_index_check('by_name', true)
SELECT bt_index_parent_check('by_name'), bt_index_parent_check('by_name', true), bt_index_parent_check('by_name', true, true)
SELECT bt_index_check(index => c.oid, heapallindexed => i.indisunique), relname FROM pg_index i JOIN pg_class c ON c.oid = indexrelid JOIN pg_am a ON a.oid = relam WHERE amname = 'btree' AND indrelid = 'items'::regclass
SELECT bt_index_parent_check('by_name', rootdescend => true, heapallindexed => false)
SELECT bt_index_check(NULL)
SELECT bt_index_check('by_tags')
SELECT bt_index_check('items')
SELECT bt_index_check('absent')
DROP ROLE IF EXISTS amcheck_visitor
CREATE ROLE amcheck_visitor
SET ROLE amcheck_visitor; SELECT bt_index_check('by_name')
DROP ROLE amcheck_visitor
