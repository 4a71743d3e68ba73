DROP ROLE IF EXISTS cr_own, cr_ann, cr_bob
CREATE ROLE cr_own; CREATE ROLE cr_ann; CREATE ROLE cr_bob; CREATE SCHEMA cr AUTHORIZATION cr_own; GRANT ALL ON SCHEMA cr TO PUBLIC
SET LOCAL ROLE cr_own; CREATE TABLE cr.staff (id int PRIMARY KEY, name text, pay int CHECK (pay > 0), badge int UNIQUE); INSERT INTO cr.staff VALUES (1, 'a', 10, 7), (2, 'b', 20, 8)
SET LOCAL ROLE cr_own; CREATE TABLE cr.bands (pay int, id int); INSERT INTO cr.bands VALUES (10, 1); GRANT SELECT ON cr.bands TO PUBLIC
SET LOCAL ROLE cr_ann; SELECT count(*) FROM cr.staff
SET LOCAL ROLE cr_own; GRANT SELECT (id, name), INSERT (id, name), UPDATE (name) ON cr.staff TO cr_ann
SET LOCAL ROLE cr_own; GRANT DELETE (id) ON cr.staff TO cr_ann
SET LOCAL ROLE cr_own; GRANT SELECT (nothing) ON cr.staff TO cr_ann
ALTER DEFAULT PRIVILEGES GRANT SELECT (id) ON TABLES TO cr_ann
SELECT attname, attacl::text FROM pg_attribute WHERE attrelid = 'cr.staff'::regclass AND attnum > 0
SELECT relacl IS NULL FROM pg_class WHERE oid = 'cr.staff'::regclass
SET LOCAL ROLE cr_ann; SELECT count(*) FROM cr.staff
SET LOCAL ROLE cr_ann; SELECT id, name FROM cr.staff
SET LOCAL ROLE cr_ann; SELECT pay FROM cr.staff
SET LOCAL ROLE cr_ann; SELECT * FROM cr.staff
SET LOCAL ROLE cr_ann; SELECT s.* FROM cr.staff s
SET LOCAL ROLE cr_ann; SELECT s FROM cr.staff s
SET LOCAL ROLE cr_ann; SELECT row_to_json(s.*) FROM cr.staff s
SET LOCAL ROLE cr_ann; SELECT 1 FROM cr.staff s WHERE s IS NULL
SET LOCAL ROLE cr_ann; SELECT id FROM cr.staff WHERE pay > 0
SET LOCAL ROLE cr_ann; SELECT id FROM cr.staff ORDER BY pay
SET LOCAL ROLE cr_ann; SELECT count(*) FROM cr.staff GROUP BY pay
SET LOCAL ROLE cr_ann; SELECT id FROM (SELECT id, pay FROM cr.staff) s
SET LOCAL ROLE cr_ann; SELECT (SELECT s.pay) FROM cr.staff s
SET LOCAL ROLE cr_ann; SELECT x FROM cr.staff s (x, y, z)
SET LOCAL ROLE cr_ann; SELECT z FROM cr.staff s (x, y, z)
SET LOCAL ROLE cr_ann; SELECT name FROM cr.staff JOIN cr.bands USING (id)
SET LOCAL ROLE cr_ann; SELECT name FROM cr.staff JOIN cr.bands USING (pay)
SET LOCAL ROLE cr_ann; SELECT name FROM cr.staff NATURAL JOIN cr.bands
SET LOCAL ROLE cr_ann; SELECT j FROM (cr.staff JOIN cr.bands USING (id)) j
SET LOCAL ROLE cr_ann; SELECT id FROM cr.staff WHERE id = 1 FOR UPDATE
SET LOCAL ROLE cr_ann; COPY cr.staff TO STDOUT
SET LOCAL ROLE cr_ann; COPY cr.staff (id, pay) FROM STDIN
SET LOCAL ROLE cr_ann; LOCK cr.staff IN ACCESS SHARE MODE
SET LOCAL ROLE cr_ann; INSERT INTO cr.staff VALUES (3, 'c') RETURNING id
SET LOCAL ROLE cr_ann; INSERT INTO cr.staff SELECT 4, 'd'
SET LOCAL ROLE cr_ann; INSERT INTO cr.staff VALUES (5, 'e', 1)
SET LOCAL ROLE cr_ann; INSERT INTO cr.staff (id, pay) VALUES (5, DEFAULT)
SET LOCAL ROLE cr_ann; INSERT INTO cr.staff (id) VALUES (5) RETURNING pay
SET LOCAL ROLE cr_ann; INSERT INTO cr.staff VALUES (3, 'x') ON CONFLICT (id) DO UPDATE SET name = excluded.name RETURNING name
SET LOCAL ROLE cr_ann; INSERT INTO cr.staff VALUES (3, 'x') ON CONFLICT (id) DO UPDATE SET pay = 1
SET LOCAL ROLE cr_ann; INSERT INTO cr.staff VALUES (3, 'x') ON CONFLICT (id) DO UPDATE SET name = staff.pay
SET LOCAL ROLE cr_ann; INSERT INTO cr.staff VALUES (3, 'x') ON CONFLICT (id) DO UPDATE SET name = excluded.pay
SET LOCAL ROLE cr_ann; INSERT INTO cr.staff VALUES (3, 'x') ON CONFLICT (badge) DO NOTHING
SET LOCAL ROLE cr_ann; INSERT INTO cr.staff VALUES (3, 'x') ON CONFLICT ON CONSTRAINT staff_badge_key DO NOTHING
SET LOCAL ROLE cr_ann; UPDATE cr.staff SET name = name || '!' WHERE id = 3 RETURNING name
SET LOCAL ROLE cr_ann; UPDATE cr.staff SET pay = 1
SET LOCAL ROLE cr_ann; UPDATE cr.staff SET name = pay
SET LOCAL ROLE cr_ann; UPDATE cr.staff SET name = 'x' RETURNING *
SET LOCAL ROLE cr_ann; DELETE FROM cr.staff
SET LOCAL ROLE cr_ann; MERGE INTO cr.staff s USING cr.bands b ON s.id = b.id WHEN MATCHED THEN UPDATE SET name = 'm' WHEN NOT MATCHED THEN INSERT (id) VALUES (b.id)
SET LOCAL ROLE cr_ann; MERGE INTO cr.staff s USING cr.bands b ON s.pay = b.pay WHEN MATCHED THEN UPDATE SET name = 'm'
SET LOCAL ROLE cr_ann; MERGE INTO cr.staff s USING cr.bands b ON s.id = b.id WHEN MATCHED THEN UPDATE SET pay = 1
SET LOCAL ROLE cr_ann; MERGE INTO cr.staff s USING cr.bands b ON s.id = b.id WHEN NOT MATCHED THEN INSERT (id, pay) VALUES (b.id, 1)
SET LOCAL ROLE cr_ann; CREATE TABLE cr.child (id int REFERENCES cr.staff)
SET LOCAL ROLE cr_own; GRANT REFERENCES (badge) ON cr.staff TO cr_ann
SET LOCAL ROLE cr_ann; CREATE TABLE cr.child (id int REFERENCES cr.staff)
SET LOCAL ROLE cr_ann; CREATE TABLE cr.child (id int REFERENCES cr.staff (badge))
SET LOCAL ROLE cr_ann; CREATE VIEW cr.names AS SELECT id, name, upper(name) AS loud FROM cr.staff; CREATE VIEW cr.pays AS SELECT id, name, pay FROM cr.staff; GRANT SELECT (loud), UPDATE (id, name) ON cr.names TO cr_bob
SET LOCAL ROLE cr_ann; SELECT id FROM cr.pays
SET LOCAL ROLE cr_ann; UPDATE cr.pays SET name = 'v'
SET LOCAL ROLE cr_ann; UPDATE cr.pays SET name = 'v' WHERE id = 1
SET LOCAL ROLE cr_bob; SELECT loud FROM cr.names
SET LOCAL ROLE cr_bob; SELECT name FROM cr.names
SET LOCAL ROLE cr_bob; UPDATE cr.names SET name = 'w' WHERE loud = 'V' RETURNING loud
SET LOCAL ROLE cr_bob; UPDATE cr.names SET name = 'w' WHERE name = 'v'
SET LOCAL ROLE cr_bob; UPDATE cr.names SET id = 9
SELECT has_column_privilege('cr_ann', 'cr.staff', 'name', 'UPDATE'), has_column_privilege('cr_ann', 'cr.staff', 'pay', 'SELECT, UPDATE'), has_column_privilege('cr_ann', 'cr.staff', 1::int2, 'SELECT'), has_any_column_privilege('cr_ann', 'cr.staff', 'INSERT'), has_table_privilege('cr_ann', 'cr.staff', 'SELECT'), has_any_column_privilege('cr_bob', 'cr.staff', 'SELECT')
SELECT has_column_privilege('cr.staff', 'id', 'DELETE')
SET LOCAL ROLE cr_ann; SELECT column_name FROM information_schema.columns WHERE table_schema = 'cr' AND table_name = 'staff'
SET LOCAL ROLE cr_ann; SELECT column_name, privilege_type FROM information_schema.column_privileges WHERE table_name = 'staff' AND grantee = 'cr_ann'
ANALYZE cr.staff
SET LOCAL ROLE cr_ann; SELECT attname FROM pg_stats WHERE schemaname = 'cr' AND tablename = 'staff'
SET LOCAL ROLE cr_own; GRANT SELECT (pay) ON cr.staff TO cr_ann WITH GRANT OPTION
SET LOCAL ROLE cr_ann; GRANT SELECT (pay, name) ON cr.staff TO cr_bob
SET LOCAL ROLE cr_bob; SELECT sum(pay) FROM cr.staff
SET LOCAL ROLE cr_bob; SELECT name FROM cr.staff
SET LOCAL ROLE cr_own; REVOKE SELECT (pay) ON cr.staff FROM cr_ann
SET LOCAL ROLE cr_own; REVOKE GRANT OPTION FOR SELECT (pay) ON cr.staff FROM cr_ann CASCADE
SET LOCAL ROLE cr_bob; SELECT sum(pay) FROM cr.staff
SET LOCAL ROLE cr_own; GRANT SELECT ON cr.staff TO cr_bob; REVOKE SELECT (pay) ON cr.staff FROM cr_bob
SET LOCAL ROLE cr_bob; SELECT sum(pay) FROM cr.staff
SET LOCAL ROLE cr_own; REVOKE SELECT ON cr.staff FROM cr_ann, cr_bob; GRANT ALL (pay) ON cr.staff TO cr_bob
SELECT attname, attacl::text FROM pg_attribute WHERE attrelid = 'cr.staff'::regclass AND attnum > 0
DROP OWNED BY cr_ann CASCADE; DROP ROLE cr_ann
DROP ROLE cr_bob
ALTER TABLE cr.staff DROP pay; DROP ROLE cr_bob
DROP OWNED BY cr_own CASCADE; DROP ROLE cr_own
