CREATE TABLE undone_child (id int PRIMARY KEY, a int); CREATE TABLE undone (id int PRIMARY KEY, a int, b int)
INSERT INTO undone SELECT n, n, n FROM generate_series(1, 4) n; INSERT INTO undone_child VALUES (1, 1)
BEGIN; SAVEPOINT s; ALTER TABLE undone_child ADD FOREIGN KEY (a) REFERENCES undone ON DELETE CASCADE; ALTER TABLE undone ALTER a TYPE bigint; ROLLBACK TO s; CREATE INDEX undone_b ON undone (b); COMMIT
SELECT id, pg_typeof(a)::text FROM undone WHERE b = 2
BEGIN; SAVEPOINT s; ALTER TABLE undone_child ADD FOREIGN KEY (a) REFERENCES undone ON DELETE CASCADE; ALTER TABLE undone ALTER a TYPE bigint; ROLLBACK TO s; REINDEX TABLE undone; COMMIT
BEGIN; CREATE INDEX undone_a ON undone (a); SAVEPOINT s; UPDATE undone SET b = 8 WHERE id = 1; CREATE INDEX undone_j ON undone (b); ALTER TABLE undone ALTER a TYPE bigint; ROLLBACK TO s; ALTER TABLE undone ALTER a TYPE bigint; COMMIT
SELECT *, pg_typeof(a)::text FROM undone
SELECT indexname FROM pg_indexes WHERE tablename = 'undone'
DROP TABLE undone_child, undone
