CREATE EXTENSION amcheck
CREATE TABLE items (id int PRIMARY KEY, name text UNIQUE)
INSERT INTO items VALUES (1, 'a'), (2, 'b')
SELECT bt_index_check(index => 'items_name_key', heapallindexed => true, checkunique => true)
SELECT bt_index_parent_check('items_pkey', true, rootdescend => true, checkunique => true)
