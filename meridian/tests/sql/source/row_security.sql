DROP ROLE IF EXISTS rs_own, rs_ann, rs_bob, rs_team, rs_free
CREATE ROLE rs_own; CREATE ROLE rs_team; CREATE ROLE rs_ann IN ROLE rs_team; CREATE ROLE rs_bob; CREATE ROLE rs_free BYPASSRLS; CREATE SCHEMA rs AUTHORIZATION rs_own; GRANT ALL ON SCHEMA rs TO PUBLIC
SET LOCAL ROLE rs_own; CREATE TABLE rs.notes (id int PRIMARY KEY, who text, org int, body text); INSERT INTO rs.notes VALUES (1, 'rs_ann', 1, '1'), (2, 'rs_bob', 2, 'secret'), (3, 'rs_ann', 2, '3'), (4, NULL, 3, 'nobody'); GRANT ALL ON rs.notes TO PUBLIC
SET LOCAL ROLE rs_own; CREATE TABLE rs.members (org int, who text); INSERT INTO rs.members VALUES (1, 'rs_ann'), (2, 'rs_bob'); GRANT SELECT ON rs.members TO rs_ann
SET LOCAL ROLE rs_ann; ALTER TABLE rs.notes ENABLE ROW LEVEL SECURITY
SET LOCAL ROLE rs_own; ALTER TABLE rs.notes ENABLE ROW LEVEL SECURITY
SET LOCAL ROLE rs_ann; SELECT count(*) FROM rs.notes
SET LOCAL ROLE rs_ann; INSERT INTO rs.notes VALUES (9, 'rs_ann')
SET LOCAL ROLE rs_ann; CREATE POLICY own ON rs.notes USING (true)
SET LOCAL ROLE rs_own; CREATE POLICY own ON rs.notes USING (who = current_user)
SET LOCAL ROLE rs_own; CREATE POLICY own ON rs.notes USING (true)
SET LOCAL ROLE rs_own; CREATE POLICY bad ON rs.notes USING (id)
SET LOCAL ROLE rs_own; CREATE POLICY bad ON rs.notes USING (max(id) > 0)
SET LOCAL ROLE rs_own; CREATE POLICY bad ON rs.notes USING (nothing)
SET LOCAL ROLE rs_own; CREATE POLICY bad ON rs.notes FOR INSERT USING (true)
SET LOCAL ROLE rs_own; CREATE POLICY bad ON rs.notes FOR SELECT WITH CHECK (true)
SET LOCAL ROLE rs_own; CREATE POLICY bad ON rs.notes AS ugly USING (true)
SET LOCAL ROLE rs_own; CREATE POLICY bad ON rs.notes TO rs_nobody USING (true)
SET LOCAL ROLE rs_own; CREATE POLICY module ON rs.notes; ALTER POLICY module ON rs.notes RENAME TO other; DROP POLICY other ON rs.notes; DROP POLICY IF EXISTS other ON rs.notes
SET LOCAL ROLE rs_own; DROP POLICY other ON rs.notes
SET LOCAL ROLE rs_ann; SELECT id FROM rs.notes
SET LOCAL ROLE rs_bob; SELECT id FROM rs.notes
SET LOCAL ROLE rs_own; SELECT count(*), row_security_active('rs.notes') FROM rs.notes
SET LOCAL ROLE rs_free; SELECT count(*), row_security_active('rs.notes') FROM rs.notes
SET LOCAL ROLE rs_ann; SELECT row_security_active('rs.notes'), row_security_active('rs.members'::regclass)
SET LOCAL ROLE rs_ann; SELECT id FROM rs.notes WHERE body::int > 0
SET LOCAL ROLE rs_ann; SELECT id FROM rs.notes WHERE id = 2 AND body::int > 0
SET LOCAL ROLE rs_ann; SELECT id FROM rs.notes WHERE id = 4 AND body::int > 0
SET LOCAL ROLE rs_ann; SELECT id FROM rs.notes WHERE id = length(current_user) - 5
SET LOCAL ROLE rs_ann; SELECT sum(body::int) FROM rs.notes
SET LOCAL ROLE rs_ann; SELECT id FROM (SELECT id, body::int AS n FROM rs.notes) s WHERE n = 3
SET LOCAL ROLE rs_ann; SELECT n.id FROM rs.notes n JOIN rs.members m ON n.body::int = m.org
SET LOCAL ROLE rs_ann; SELECT n.id, m.who FROM rs.members m LEFT JOIN rs.notes n ON n.id = m.org AND n.body::int > 0
SET LOCAL ROLE rs_ann; SELECT a.id, b.id FROM rs.notes a JOIN rs.notes b ON a.id = b.org
SET LOCAL ROLE rs_ann; SELECT org FROM rs.members m WHERE EXISTS (SELECT FROM rs.notes n WHERE n.id = m.org AND n.body::int > 0)
SET LOCAL ROLE rs_ann; SELECT (SELECT max(body::int) FROM rs.notes n WHERE n.org = m.org) FROM rs.members m
SET LOCAL ROLE rs_ann; SELECT min(id), max(id) FROM rs.notes
SET LOCAL ROLE rs_ann; SELECT id FROM rs.notes ORDER BY id DESC LIMIT 1
SET LOCAL ROLE rs_ann; COPY rs.notes FROM STDIN
SET LOCAL ROLE rs_own; CREATE TABLE rs.inbox (id int, body text); ALTER TABLE rs.inbox ENABLE ROW LEVEL SECURITY; GRANT INSERT (id) ON rs.inbox TO rs_ann
SET LOCAL ROLE rs_ann; COPY rs.inbox FROM STDIN
SET LOCAL ROLE rs_ann; COPY rs.inbox (id) FROM STDIN
SET LOCAL ROLE rs_ann; COPY rs.inbox (missing) FROM STDIN
DROP TABLE rs.inbox
SET LOCAL ROLE rs_ann; SET LOCAL row_security = off; SELECT id FROM rs.notes
SET LOCAL ROLE rs_own; SET LOCAL row_security = off; SELECT count(*) FROM rs.notes
SET LOCAL ROLE rs_ann; INSERT INTO rs.notes VALUES (5, 'rs_ann', 1, '5') RETURNING id
SET LOCAL ROLE rs_ann; INSERT INTO rs.notes VALUES (6, 'rs_bob', 1, '6')
SET LOCAL ROLE rs_ann; INSERT INTO rs.notes VALUES (6, NULL, 1, '6')
SET LOCAL ROLE rs_ann; INSERT INTO rs.notes VALUES (2, 'rs_ann', 1, '6')
SET LOCAL ROLE rs_ann; UPDATE rs.notes SET org = org WHERE body::int > 1 RETURNING id
SET LOCAL ROLE rs_ann; UPDATE rs.notes SET who = 'rs_bob'
SET LOCAL ROLE rs_ann; DELETE FROM rs.notes WHERE id IN (2, 5) RETURNING id
SET LOCAL ROLE rs_ann; INSERT INTO rs.notes VALUES (2, 'rs_ann') ON CONFLICT DO NOTHING
SET LOCAL ROLE rs_ann; INSERT INTO rs.notes VALUES (2, 'rs_ann') ON CONFLICT (id) DO UPDATE SET org = notes.body::int
SET LOCAL ROLE rs_ann; INSERT INTO rs.notes VALUES (1, 'rs_ann') ON CONFLICT (id) DO UPDATE SET who = 'rs_bob'
SET LOCAL ROLE rs_ann; INSERT INTO rs.notes VALUES (1, 'rs_ann') ON CONFLICT (id) DO UPDATE SET org = 1 RETURNING body
SET LOCAL ROLE rs_ann; WITH gone AS (DELETE FROM rs.notes WHERE id = 2 RETURNING id) SELECT count(*) FROM gone
SET LOCAL ROLE rs_own; CREATE POLICY everybody ON rs.notes FOR SELECT TO rs_team USING (org < 3)
SET LOCAL ROLE rs_ann; SELECT id FROM rs.notes
SET LOCAL ROLE rs_bob; SELECT id FROM rs.notes
SET LOCAL ROLE rs_ann; SELECT id FROM rs.notes FOR UPDATE
SET LOCAL ROLE rs_ann; MERGE INTO rs.notes n USING (VALUES (2)) v (id) ON n.id = v.id WHEN MATCHED THEN UPDATE SET org = 1
SET LOCAL ROLE rs_ann; MERGE INTO rs.notes n USING (VALUES (2)) v (id) ON n.id = v.id WHEN MATCHED THEN DELETE
SET LOCAL ROLE rs_ann; MERGE INTO rs.notes n USING (VALUES (1)) v (id) ON n.id = v.id WHEN MATCHED THEN UPDATE SET who = 'x'
SET LOCAL ROLE rs_ann; MERGE INTO rs.notes n USING (VALUES (7)) v (id) ON n.id = v.id WHEN NOT MATCHED THEN INSERT VALUES (v.id, 'x')
SET LOCAL ROLE rs_ann; MERGE INTO rs.notes n USING (VALUES (4)) v (id) ON n.id = v.id WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (v.id + 3, 'rs_ann', 1, '7'); SELECT id FROM rs.notes
SET LOCAL ROLE rs_own; CREATE POLICY small ON rs.notes AS RESTRICTIVE TO rs_ann USING (id < current_setting('rs.top')::int)
SET LOCAL ROLE rs_ann; SET LOCAL rs.top = 3; SELECT id FROM rs.notes
SET LOCAL ROLE rs_ann; SET LOCAL rs.top = 3; INSERT INTO rs.notes VALUES (8, 'rs_ann')
SELECT policyname, permissive, roles, cmd, qual, with_check FROM pg_policies WHERE schemaname = 'rs'
SELECT polname, polcmd, polpermissive, pg_get_expr(polqual, polrelid) FROM pg_policy WHERE polrelid = 'rs.notes'::regclass
SELECT relrowsecurity, relforcerowsecurity FROM pg_class WHERE oid = 'rs.notes'::regclass
SELECT rolbypassrls FROM pg_roles WHERE rolname IN ('rs_free', 'rs_ann')
SET LOCAL ROLE rs_own; DROP POLICY small ON rs.notes; ALTER POLICY everybody ON rs.notes TO rs_bob USING (false)
SET LOCAL ROLE rs_ann; SELECT id FROM rs.notes
SET LOCAL ROLE rs_own; ALTER POLICY own ON rs.notes USING (org IN (SELECT org FROM rs.members WHERE who = current_user))
SET LOCAL ROLE rs_ann; SELECT id FROM rs.notes WHERE body::int > 0
SET LOCAL ROLE rs_bob; SELECT id FROM rs.notes
SET LOCAL ROLE rs_ann; UPDATE rs.notes SET who = who WHERE body::int > 0 RETURNING id
SET LOCAL ROLE rs_ann; UPDATE rs.notes SET org = 2
SET LOCAL ROLE rs_own; ALTER POLICY own ON rs.notes USING (EXISTS (SELECT FROM rs.members m WHERE m.org = notes.org AND m.who = current_user))
SET LOCAL ROLE rs_ann; SELECT id FROM rs.notes WHERE body::int > 0
SET LOCAL ROLE rs_ann; INSERT INTO rs.notes SELECT n, 'x', 1, '0' FROM generate_series(10, 12) n RETURNING id
SET LOCAL ROLE rs_ann; INSERT INTO rs.notes VALUES (13, 'x', 1, '0'), (14, 'x', 2, '0')
SET LOCAL ROLE rs_ann; UPDATE rs.notes SET org = 2 WHERE id = 10
SET LOCAL ROLE rs_ann; INSERT INTO rs.notes VALUES (2, 'x', 1) ON CONFLICT (id) DO UPDATE SET org = 1
SET LOCAL ROLE rs_ann; WITH made AS (INSERT INTO rs.notes VALUES (13, 'x', 2) RETURNING id) SELECT * FROM made
SET LOCAL ROLE rs_ann; DELETE FROM rs.notes WHERE id > 3 RETURNING id
SET LOCAL ROLE rs_own; ALTER TABLE rs.members RENAME org TO unit; ALTER TABLE rs.members RENAME TO people; ALTER TABLE rs.notes RENAME org TO place
SET LOCAL ROLE rs_ann; SELECT id FROM rs.notes
SELECT replace(qual, chr(10), '') FROM pg_policies WHERE schemaname = 'rs' AND policyname = 'own'
SET LOCAL ROLE rs_own; DROP TABLE rs.people
SET LOCAL ROLE rs_own; ALTER TABLE rs.people DROP unit
SET LOCAL ROLE rs_own; ALTER TABLE rs.notes DROP place
SET LOCAL ROLE rs_own; ALTER TABLE rs.notes ALTER place TYPE bigint
SET LOCAL ROLE rs_own; ALTER TABLE rs.notes ALTER id TYPE bigint
SET LOCAL ROLE rs_ann; SELECT id FROM rs.notes
SET LOCAL ROLE rs_own; ALTER TABLE rs.people ENABLE ROW LEVEL SECURITY; CREATE POLICY round ON rs.people USING (unit IN (SELECT place FROM rs.notes))
SET LOCAL ROLE rs_ann; SELECT id FROM rs.notes
SET LOCAL ROLE rs_own; DROP TABLE rs.people CASCADE; CREATE POLICY own ON rs.notes USING (who = current_user)
SET LOCAL ROLE rs_own; CREATE VIEW rs.by_owner AS SELECT * FROM rs.notes; CREATE VIEW rs.by_reader WITH (security_invoker) AS SELECT * FROM rs.notes; GRANT ALL ON rs.by_owner, rs.by_reader TO PUBLIC
SET LOCAL ROLE rs_own; CREATE POLICY bad ON rs.by_owner USING (true)
SET LOCAL ROLE rs_ann; SELECT id FROM rs.by_owner
SET LOCAL ROLE rs_ann; SELECT id FROM rs.by_reader
SET LOCAL ROLE rs_ann; UPDATE rs.by_reader SET place = 5 RETURNING id
SET LOCAL ROLE rs_ann; INSERT INTO rs.by_reader VALUES (20, 'x')
SET LOCAL ROLE rs_own; ALTER TABLE rs.notes FORCE ROW LEVEL SECURITY; CREATE POLICY four ON rs.notes FOR SELECT TO rs_own USING (id = 4)
SET LOCAL ROLE rs_own; SELECT id FROM rs.notes
SET LOCAL ROLE rs_bob; SELECT id FROM rs.by_owner
SET LOCAL ROLE rs_bob; SELECT id FROM rs.by_owner FOR SHARE
SET LOCAL ROLE rs_ann; CREATE TABLE rs.replies (note bigint REFERENCES rs.notes ON DELETE CASCADE); INSERT INTO rs.replies VALUES (2); ALTER TABLE rs.replies ENABLE ROW LEVEL SECURITY
SET LOCAL ROLE rs_bob; DELETE FROM rs.notes
SELECT count(*) FROM rs.replies
ANALYZE rs.notes
SET LOCAL ROLE rs_ann; SELECT count(*) FROM pg_stats WHERE schemaname = 'rs' AND tablename = 'notes'
SET LOCAL ROLE rs_free; SELECT count(*) FROM pg_stats WHERE schemaname = 'rs' AND tablename = 'notes'
SET LOCAL ROLE rs_own; CREATE POLICY blind ON rs.notes FOR UPDATE TO rs_bob USING (true); CREATE POLICY post ON rs.notes FOR INSERT TO rs_bob, rs_ann WITH CHECK (true)
SET LOCAL ROLE rs_bob; UPDATE rs.notes SET place = 8
SET LOCAL ROLE rs_bob; UPDATE rs.notes SET place = 9 WHERE id > 0
SET LOCAL ROLE rs_bob; INSERT INTO rs.notes VALUES (30, 'x', 8)
SET LOCAL ROLE rs_bob; INSERT INTO rs.notes VALUES (31, 'x', 8) RETURNING id
SELECT id, place FROM rs.notes
DROP ROLE rs_bob
DROP OWNED BY rs_bob; DROP ROLE rs_bob
SELECT policyname, roles FROM pg_policies WHERE schemaname = 'rs'
SET LOCAL ROLE rs_own; ALTER TABLE rs.notes NO FORCE ROW LEVEL SECURITY, DISABLE ROW LEVEL SECURITY
SET LOCAL ROLE rs_ann; SELECT count(*) FROM rs.notes
SET LOCAL ROLE rs_own; CREATE TABLE rs.split (id int PRIMARY KEY, who text, body text) PARTITION BY RANGE (id); CREATE TABLE rs.low PARTITION OF rs.split FOR VALUES FROM (0) TO (10); CREATE TABLE rs.high PARTITION OF rs.split DEFAULT; CREATE INDEX by_who ON rs.split (who); INSERT INTO rs.split VALUES (1, 'rs_ann', '1'), (2, 'x', 'secret'), (11, 'x', 'secret')
SET LOCAL ROLE rs_own; ALTER TABLE rs.split ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON rs.split USING (who = current_user); GRANT SELECT (id, body), INSERT, UPDATE, DELETE ON rs.split TO rs_ann
SET LOCAL ROLE rs_ann; SELECT id FROM rs.split WHERE body::int > 0
SET LOCAL ROLE rs_ann; SELECT who FROM rs.split
SET LOCAL ROLE rs_ann; INSERT INTO rs.split VALUES (12, 'x')
SET LOCAL ROLE rs_ann; INSERT INTO rs.split VALUES (11, 'rs_ann') ON CONFLICT (id) DO UPDATE SET body = '0'
SET LOCAL ROLE rs_ann; UPDATE rs.split SET id = 20, who = 'x'
SET LOCAL ROLE rs_ann; UPDATE rs.split SET id = id + 20 WHERE body::int > 0 RETURNING id
REINDEX INDEX rs.by_who
REINDEX TABLE rs.split
SET LOCAL ROLE rs_ann; DELETE FROM rs.split RETURNING id
SELECT id FROM rs.split WHERE who = 'x'
ALTER ROLE rs_ann CREATEROLE
SET LOCAL ROLE rs_ann; ALTER ROLE rs_team BYPASSRLS
SET LOCAL ROLE rs_ann; CREATE ROLE rs_more BYPASSRLS
DROP OWNED BY rs_own, rs_ann CASCADE; DROP ROLE rs_own, rs_ann, rs_team, rs_free
