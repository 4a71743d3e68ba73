CREATE TABLE places (city text, zip int, size int, notes json)
CREATE STATISTICS whole ON zip, city FROM places
CREATE STATISTICS some_kinds (mcv, ndistinct) ON (zip + size), lower(city), size FROM places
CREATE STATISTICS alone ON (zip / 100) FROM places
CREATE STATISTICS whole ON zip, size FROM places
CREATE STATISTICS IF NOT EXISTS whole ON zip, size FROM places
CREATE STATISTICS bad ON zip FROM places
CREATE STATISTICS bad ON zip, zip FROM places
CREATE STATISTICS bad ON zip, missing FROM places
CREATE STATISTICS bad ON zip, notes FROM places
CREATE STATISTICS bad (other) ON zip, size FROM places
CREATE STATISTICS bad (mcv) ON (zip + 1) FROM places
CREATE STATISTICS bad ON zip, size FROM places, places
CREATE STATISTICS bad ON zip, size FROM nowhere
CREATE VIEW seen AS SELECT zip, 1 AS one FROM places
CREATE STATISTICS bad ON zip, one FROM seen
ALTER STATISTICS whole SET STATISTICS 200
ALTER STATISTICS whole SET STATISTICS -2
ALTER STATISTICS IF EXISTS missing SET STATISTICS 1
ALTER STATISTICS whole RENAME TO alone
ALTER STATISTICS whole RENAME TO entire
ALTER STATISTICS entire OWNER TO CURRENT_USER
ALTER TABLE places RENAME city TO town
ALTER TABLE places ALTER size TYPE bigint
CREATE TABLE more_places (LIKE places INCLUDING STATISTICS)
SELECT stxname, stxrelid::regclass, stxstattarget, stxkeys, stxkind, stxexprs IS NULL, pg_statistics_obj_is_visible(oid) FROM pg_statistic_ext
SELECT pg_get_statisticsobjdef(oid), pg_get_statisticsobjdef_columns(oid) FROM pg_statistic_ext
ALTER TABLE places DROP size
DROP STATISTICS some_kinds
DROP STATISTICS IF EXISTS some_kinds, alone CASCADE
DROP STATISTICS public.more_places_expr_stat
DROP TABLE more_places
SELECT stxname FROM pg_statistic_ext
