-- A set-returning function runs before the first step that needs its value, and otherwise after the sort.
CREATE TABLE posts (author int, at int, tags text[]); CREATE TABLE numbers (id serial, i int, t text)
INSERT INTO posts VALUES (1, 1, '{a}'), (1, 2, '{a,b,c}'), (2, 1, '{b}'), (3, 1, '{}')
SELECT DISTINCT ON (author) author, unnest(tags) FROM posts ORDER BY author, at DESC
SELECT DISTINCT ON (author) author, unnest(tags) FROM posts ORDER BY author, 2 DESC
SELECT DISTINCT ON (unnest(tags)) unnest(tags), author FROM posts ORDER BY unnest(tags), author DESC
SELECT count(*) FROM (SELECT DISTINCT ON (author) author, unnest(tags) FROM posts) s
SELECT DISTINCT unnest(tags) FROM posts ORDER BY unnest(tags)
SELECT upper(unnest(tags)) || at, generate_series(1, at) FROM posts ORDER BY author DESC, at DESC LIMIT 4
SELECT generate_series(1, generate_series(1, at)), NULL::int FROM posts WHERE author = 1 ORDER BY at DESC
SELECT unnest(tags) FROM posts ORDER BY at DESC FETCH FIRST 1 ROW WITH TIES
SELECT author, unnest(array_agg(at ORDER BY at)), rank() OVER (ORDER BY author) FROM posts GROUP BY author ORDER BY author DESC
SELECT unnest(tags), count(*) FROM posts GROUP BY 1 ORDER BY 1
SELECT upper(unnest(tags)) AS tag, count(*) FROM posts GROUP BY tag HAVING count(*) > 1 ORDER BY tag
SELECT unnest(tags), count(*) FROM posts GROUP BY unnest(tags) ORDER BY unnest(tags) DESC
SELECT count(*), max(author) FROM posts GROUP BY unnest(tags)
SELECT unnest(tags), generate_series(1, count(*)) FROM posts GROUP BY 1
SELECT author, unnest(tags), count(*) FROM posts GROUP BY ROLLUP (1, 2)
SELECT generate_series(1, count(*)) FROM posts GROUP BY 1
SELECT count(unnest(tags)) FROM posts
SELECT unnest(tags), count(*) OVER (PARTITION BY unnest(tags)) FROM posts
SELECT author, count(*) OVER (), unnest(tags) FROM posts
INSERT INTO numbers (i) VALUES (generate_series(1, 3)) RETURNING *
INSERT INTO numbers VALUES (DEFAULT, generate_series(1, 2) + 10, unnest('{x,y,z}'::text[])) RETURNING i, t
INSERT INTO numbers (i) VALUES (generate_series(1, 3)), (4)
-- A conditional expression cannot keep such a function from running.
SELECT CASE WHEN false THEN generate_series(1, 2) END;
SELECT coalesce(1, generate_series(1, 2));
SELECT CASE WHEN true THEN (SELECT generate_series(1, 1)) END, generate_series(coalesce(NULL, 1), 2) ORDER BY 2;
