CREATE TABLE points (x int, label text)
INSERT INTO points VALUES (1, 'a "b", \c'), (2, '')
CREATE VIEW first_point AS SELECT x FROM points WHERE points = '(1,"a ""b"", \\c")'::points
CREATE VIEW blank_point AS SELECT x FROM points p WHERE p = '(2,"")'::points
ALTER TABLE points ADD y int
SELECT * FROM first_point, blank_point
SELECT replace(pg_get_viewdef('blank_point'), E'\n', '|') LIKE '%(2,"",)%'
CREATE TYPE stay AS (room int, guest text, since date)
CREATE VIEW sample_stay AS SELECT ' (7,,2020-01-31) '::stay::text AS shown
ALTER TYPE stay DROP ATTRIBUTE room, ADD ATTRIBUTE nights int
TABLE sample_stay
ALTER TYPE stay DROP ATTRIBUTE guest
TABLE sample_stay
