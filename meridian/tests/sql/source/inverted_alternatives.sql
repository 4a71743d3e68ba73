CREATE TABLE posts (id int PRIMARY KEY, tags int[], doc jsonb)
CREATE INDEX ON posts USING gin (tags, doc)
INSERT INTO posts SELECT n, ARRAY[n % 5, 10 + n % 7], jsonb_build_object('kind', n % 4, 'k' || n % 6, true) FROM generate_series(1, 60) n
INSERT INTO posts VALUES (61, NULL, '{"kind": 1}'), (62, '{}', NULL)
SELECT count(*), sum(id) FROM posts WHERE doc @> '{"kind": 1}' OR doc @> '{"kind": 2, "k0": true}' OR doc ? 'k5'
SELECT count(*), sum(id) FROM posts WHERE tags @> '{1,11}' OR doc @> '{"kind": 1}'
SELECT count(*), sum(id) FROM posts WHERE tags @> '{1,11}' OR '{0,10}' @> tags
SELECT count(*), sum(id) FROM posts WHERE (tags && '{2}' AND id > 30) OR (id < 9 AND doc ? 'k1')
SELECT count(*), sum(id) FROM posts WHERE (tags @> '{2}' OR tags @> '{3}') AND (doc ? 'k1' OR doc ? 'k2')
SELECT count(*), sum(id) FROM posts WHERE tags @> '{2}' OR tags @> '{}'
SELECT count(*), sum(id) FROM posts WHERE tags @> '{2}' OR tags && '{}' OR doc @> (SELECT NULL::jsonb)
SELECT count(*), sum(id) FROM posts WHERE tags @> '{2}' OR id = 3
DELETE FROM posts WHERE tags @> '{4}' OR tags @> '{12}'
SELECT count(*), sum(id) FROM posts
DROP TABLE posts
