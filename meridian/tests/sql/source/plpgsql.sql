-- The language PL/pgSQL. `outcome` shows all fields of an error, without the lines of context that it adds itself.
CREATE FUNCTION outcome(command text) RETURNS text LANGUAGE plpgsql AS $$ DECLARE d text; h text; c text; BEGIN EXECUTE command; RETURN 'ok'; EXCEPTION WHEN OTHERS OR assert_failure THEN GET STACKED DIAGNOSTICS d = PG_EXCEPTION_DETAIL, h = PG_EXCEPTION_HINT, c = PG_EXCEPTION_CONTEXT; RETURN concat_ws(' | ', SQLSTATE, SQLERRM, nullif(d, ''), nullif(h, ''), array_to_string(trim_array(string_to_array(c, E'\n'), 2), ' < ')); END $$;
CREATE TABLE items (id int PRIMARY KEY, name varchar(5) NOT NULL, price numeric(6,2)); INSERT INTO items VALUES (1, 'a', 1.5), (2, 'b', 2.5), (3, 'c', NULL); CREATE TYPE pair AS (x int, y text[]); CREATE DOMAIN positive AS int CHECK (VALUE > 0); CREATE TYPE mood AS ENUM ('sad', 'glad');

-- Declarations and assignments
CREATE FUNCTION declared(int, OUT t text) LANGUAGE plpgsql AS $$ <<top>> DECLARE n ALIAS FOR $1; p items.price%TYPE := n / 3.0; q p%TYPE = p * 2; r items%ROWTYPE; k CONSTANT text NOT NULL DEFAULT 'k'; m mood := 'glad'; BEGIN DECLARE p int := p + 1; BEGIN r.name := k; t := concat_ws(' ', p, top.p, q, r, r.id IS NULL, m, declared.t); END; END top $$;
SELECT declared(5);
CREATE FUNCTION parts() RETURNS text LANGUAGE plpgsql AS $$ DECLARE p pair; a pair[]; g int[] := '{{1,2},{3,4}}'; j jsonb; r record; BEGIN p.x := '7'; p.y[2] := 'two'; p.y[3:4] := ARRAY['c', 'd']; a[1].x := 1; a[2] := p; a[2].y[2] := 'zwei'; g[2][1] := 9.6; j['k'][1] := '"v"'; r := p; r.x := r.x + 1; RETURN concat_ws(' ', p, a, g, j, r, (a[2]).x); END $$;
SELECT parts();
CREATE FUNCTION casts() RETURNS text LANGUAGE plpgsql AS $$ DECLARE i int := '12'::text; b bool := 1; d date := '2020-01-02 03:04'::timestamp; p pair; c regclass := 'items'::text; BEGIN p := '(1,{a})'; i := i + p.x; p := ROW(2.4); RETURN concat_ws(' ', i, b, d, p, c); END $$;
SELECT casts();
SELECT outcome('DO $$ DECLARE v varchar(2); BEGIN v := repeat(''x'', 3 + (random() * 0)::int); END $$');
SELECT outcome('DO $$ DECLARE v positive := 1; BEGIN v := v - 1; END $$');
SELECT outcome('DO $$ DECLARE v int NOT NULL := 1; BEGIN v := NULL; END $$');
SELECT outcome('DO $$ DECLARE v int := 1 / 0; BEGIN END $$');
SELECT outcome('DO $$ DECLARE r record; BEGIN r.a := 1; END $$');
SELECT outcome('DO $$ DECLARE r record; BEGIN SELECT 1 AS a INTO r; RAISE NOTICE ''%'', r.b; END $$');
SELECT outcome('DO $$ DECLARE a int[] := ''{1}''; BEGIN a[NULL] := 1; END $$');
SELECT outcome('DO $$ DECLARE v int; BEGIN v := id FROM items; END $$');
SELECT outcome('DO $$ DECLARE v int; BEGIN v := 1, 2; END $$');
SELECT outcome('DO $$ DECLARE m mood; t text := ''mad''; BEGIN m := t; END $$');
CREATE FUNCTION is_item(n int) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RETURN n IS NULL OR EXISTS (SELECT FROM items WHERE id = n); END $$; CREATE DOMAIN item_id AS int CHECK (is_item(VALUE)); CREATE FUNCTION following(n numeric) RETURNS item_id LANGUAGE plpgsql AS $$ DECLARE a item_id; b item_id; BEGIN SELECT n, n + 1 INTO a, b; RETURN a + b; END $$;
SELECT following(1.2);
SELECT outcome('SELECT following(2)'), outcome('SELECT following(3)');
CREATE FUNCTION doubled(v anyelement) RETURNS anyarray LANGUAGE plpgsql AS $$ DECLARE result ALIAS FOR $0; w v%TYPE := v; BEGIN result := ARRAY[v, w]; RETURN result; END $$;
SELECT doubled(1), doubled('x'::text), doubled('sad'::mood);
CREATE FUNCTION ordered() RETURNS text LANGUAGE plpgsql AS $$ DECLARE a text COLLATE "en-x-icu" := 'a'; b text := 'a'; BEGIN RETURN (a < 'B')::text || (b < 'B'); END $$;
SELECT ordered();

-- Names
CREATE FUNCTION clash(id int) RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT name FROM items WHERE id = 2); END $$;
SELECT clash(1);
CREATE FUNCTION by_variable(id int) RETURNS bigint LANGUAGE plpgsql AS $$ #variable_conflict use_variable BEGIN RETURN (SELECT count(*) FROM items WHERE id = 2); END $$;
CREATE FUNCTION by_column(id int) RETURNS bigint LANGUAGE plpgsql AS $$ #variable_conflict use_column BEGIN RETURN (SELECT count(*) FROM items WHERE id = 2 AND by_column.id = 7); END $$;
SELECT by_variable(2), by_variable(1), by_column(7);
CREATE VIEW cheap AS SELECT name FROM items WHERE price < 2; CREATE FUNCTION through_view(price int) RETURNS text LANGUAGE plpgsql AS $$ #variable_conflict use_variable BEGIN RETURN (SELECT string_agg(name, ',') FROM cheap); END $$;
SELECT through_view(100);
CREATE FUNCTION shapes() RETURNS SETOF text LANGUAGE plpgsql AS $$ DECLARE r record; q text; BEGIN FOREACH q IN ARRAY ARRAY['SELECT 1 AS a', 'SELECT 2 AS b, 3 AS a', 'SELECT * FROM (SELECT id AS a, name FROM items WHERE id = 3) i'] LOOP EXECUTE q INTO r; RETURN NEXT (r.a + 1) || ' ' || to_jsonb(r); END LOOP; END $$;
SELECT * FROM shapes();
DO $$ DECLARE r record; i items; BEGIN SELECT 4 AS a, 'd' AS b, 4 AS c INTO r; i := r; INSERT INTO items VALUES (i.*); i.id := 5; INSERT INTO items SELECT i.*; CREATE TABLE copied AS SELECT * FROM items WHERE id >= r.a; DELETE FROM items WHERE id IN (r.a, i.id); END $$;
SELECT * FROM copied;

-- Control
CREATE FUNCTION loops() RETURNS text LANGUAGE plpgsql AS $$ DECLARE t text := ''; n int := 0; s int[]; x int; y text[]; BEGIN FOR i IN REVERSE 9..1 BY 4 LOOP t := t || i; END LOOP; <<o>> WHILE true LOOP n := n + 1; LOOP CONTINUE o WHEN n < 3; EXIT o; END LOOP; END LOOP; FOR i IN 2..1 LOOP END LOOP; t := t || ' ' || n || found; FOREACH s SLICE 1 IN ARRAY ARRAY[[1,2],[3,4]] LOOP t := t || s::text; END LOOP; FOREACH x, y IN ARRAY ARRAY[(1, '{a}'), (2, NULL)]::pair[] LOOP t := concat(t, x, y); END LOOP; <<b>> BEGIN EXIT b; t := 'never'; END; RETURN t; END $$;
SELECT loops();
CREATE FUNCTION sized(n int) RETURNS text LANGUAGE plpgsql AS $$ BEGIN CASE n % 10 WHEN 1, 2 THEN RETURN 'few'; WHEN 3 THEN CASE WHEN n > 10 THEN RETURN 'teen'; ELSE NULL; END CASE; END CASE; IF n IS NULL THEN RETURN 'none'; ELSIF n = 3 THEN RETURN 'three'; END IF; END $$;
SELECT sized(2), sized(13), sized(3);
SELECT outcome('SELECT sized(4)');
SELECT outcome('SELECT sized(-7 + (random() * 0)::int)');
SELECT outcome('DO $$ BEGIN FOR i IN 1..2 BY 0 LOOP END LOOP; END $$');
SELECT outcome('DO $$ DECLARE i int; BEGIN FOREACH i SLICE 1 IN ARRAY ARRAY[1] LOOP END LOOP; END $$');
CREATE FUNCTION fibonacci(n int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN IF n < 2 THEN RETURN n; END IF; RETURN fibonacci(n - 1) + fibonacci(n - 2); END $$;
SELECT fibonacci(10);

-- Statements
CREATE FUNCTION counted() RETURNS text LANGUAGE plpgsql AS $$ DECLARE t text; n bigint; a int; b text; r items; BEGIN SELECT id, name INTO a, b FROM items ORDER BY id DESC; t := concat(a, b, found); WITH w AS (SELECT * FROM items WHERE id = 9) SELECT * FROM w INTO r; t := concat(t, r, found); UPDATE items SET price = price WHERE id < 3; GET DIAGNOSTICS n = ROW_COUNT; PERFORM FROM items WHERE false; t := concat(t, n, found); INSERT INTO items VALUES (9, 'z') RETURNING id, name INTO STRICT r.id, b; EXECUTE 'DELETE FROM items WHERE id = $1 RETURNING $2 || name' INTO b USING r.id, 'was '; RETURN t || b; END $$;
SELECT counted();
SELECT outcome('DO $$ DECLARE n int; BEGIN SELECT id INTO STRICT n FROM items; END $$');
SELECT outcome('DO $$ #print_strict_params on DECLARE n int; t text := ''it''''s''; BEGIN SELECT id INTO STRICT n FROM items WHERE name = t; END $$');
SELECT outcome('DO $$ DECLARE n int; BEGIN UPDATE items SET price = 0 RETURNING id INTO n; END $$');
SELECT outcome('DO $$ DECLARE n int; BEGIN UPDATE items SET price = 0 INTO n; END $$');
SELECT outcome('DO $$ BEGIN SELECT 1; END $$');
SELECT outcome('DO $$ BEGIN EXECUTE NULL; END $$');
SELECT outcome('DO $$ BEGIN EXECUTE ''SELECT 1 INTO t''; END $$');
SELECT outcome('DO $$ BEGIN EXECUTE ''SELECT $2'' USING 1; END $$');
SELECT outcome('DO $$ BEGIN SAVEPOINT s; END $$');
SELECT outcome('DO $$ BEGIN INSERT INTO items VALUES (1, ''x''); END $$');
DO $$ DECLARE n int; BEGIN CREATE TABLE late (a int); INSERT INTO late VALUES (1); EXECUTE format('ALTER TABLE %I ADD b int DEFAULT 2; INSERT INTO %1$I VALUES (3)', 'late'); SELECT sum(a + b) INTO n FROM late; ASSERT n = 8; END $$;

-- Results
CREATE FUNCTION listed(lowest int) RETURNS TABLE (n int, label text) LANGUAGE plpgsql AS $$ BEGIN n := 0; label := 'first'; RETURN NEXT; RETURN QUERY SELECT id, name::text FROM items WHERE id >= $1; RETURN QUERY EXECUTE 'SELECT $1, $2' USING -1, found::text; RETURN; END $$;
SELECT * FROM listed(2);
CREATE FUNCTION rows_of() RETURNS SETOF items LANGUAGE plpgsql AS $$ DECLARE r record; BEGIN FOR r IN SELECT * FROM items ORDER BY id LIMIT 2 LOOP r.price := r.price * 2; RETURN NEXT r; END LOOP; RETURN NEXT NULL; END $$;
SELECT * FROM rows_of();
CREATE FUNCTION anything(n int) RETURNS record LANGUAGE plpgsql AS $$ BEGIN RETURN (n, 'x'::text); END $$;
SELECT anything(1), a.* FROM anything(2) AS a (n int, t text);
SELECT * FROM anything(2) AS a (n int, t int);
CREATE FUNCTION misfit(n int) RETURNS pair LANGUAGE plpgsql AS $$ BEGIN IF n = 1 THEN RETURN (1, 2); ELSIF n = 2 THEN RETURN n; END IF; END $$;
SELECT outcome('SELECT misfit(1)'), split_part(outcome('SELECT misfit(2)'), ' | PL', 1), outcome('SELECT misfit(3)');
CREATE FUNCTION misfits() RETURNS SETOF int LANGUAGE plpgsql AS $$ BEGIN RETURN QUERY SELECT 1::bigint; END $$;
SELECT * FROM misfits();
CREATE PROCEDURE split(whole int, OUT half int, INOUT rest int) LANGUAGE plpgsql AS $$ BEGIN half := whole / 2; rest := rest + whole % 2; END $$; CREATE FUNCTION halves() RETURNS text LANGUAGE plpgsql AS $$ DECLARE a text; h int; p pair := (10, NULL); BEGIN CALL split(7, h, p.x); a := h || ' ' || p.x; CALL split(rest => h, half => p.x, whole => 9); RETURN concat_ws(' ', a, h, p.x); END $$;
SELECT halves();
SELECT outcome('DO $$ DECLARE h int; BEGIN CALL split(7, h, 1); END $$');

-- Cursors
CREATE FUNCTION scrolled() RETURNS text LANGUAGE plpgsql AS $$ DECLARE c SCROLL CURSOR (low int, high int) FOR SELECT id FROM items WHERE id BETWEEN low AND high ORDER BY id; u refcursor; n int; t text; BEGIN OPEN c (high := 9, low := 1); FETCH LAST FROM c INTO n; t := n; FETCH PRIOR FROM c INTO n; t := t || n; MOVE BACKWARD ALL IN c; FETCH RELATIVE n - 1 FROM c INTO n; t := t || n; MOVE FORWARD 9 FROM c; GET DIAGNOSTICS n = ROW_COUNT; t := t || n; FETCH c INTO n; t := concat(t, n, found); CLOSE c; FOR r IN c (2, 3) LOOP t := t || r.id; END LOOP; OPEN u FOR EXECUTE 'SELECT $1' USING 8; FETCH u INTO n; CLOSE u; RETURN t || n; END $$;
SELECT scrolled();
DO $$ DECLARE c CURSOR FOR SELECT * FROM items FOR UPDATE; BEGIN FOR r IN c LOOP UPDATE items SET price = r.id * 10 WHERE CURRENT OF c; END LOOP; END $$;
SELECT * FROM items;
CREATE FUNCTION opened(c refcursor) RETURNS refcursor LANGUAGE plpgsql AS $$ BEGIN OPEN c FOR SELECT name FROM items ORDER BY id; RETURN c; END $$; CREATE FUNCTION second_of(c refcursor) RETURNS text LANGUAGE plpgsql AS $$ DECLARE t text; BEGIN MOVE c; FETCH c INTO t; RETURN t; END $$;
SELECT second_of(opened('mine')), second_of(opened(NULL));
SELECT outcome('SELECT opened(''twice''), opened(''twice'')');
SELECT outcome('SELECT second_of(NULL)'), outcome('SELECT second_of(''none'')');
CREATE FUNCTION returned() RETURNS text LANGUAGE plpgsql AS $$ DECLARE a int; b text; t text; BEGIN FOR a, b IN UPDATE items SET price = 1 WHERE id = 2 RETURNING id, name LOOP t := a || b; END LOOP; FOR b IN SHOW bytea_output LOOP t := t || b; END LOOP; FOR a IN SELECT generate_series(1, 130) LOOP END LOOP; RETURN t || a; END $$;
SELECT returned();

-- Errors
CREATE FUNCTION undone() RETURNS text LANGUAGE plpgsql AS $$ DECLARE n int := 0; c text; t text; BEGIN INSERT INTO items VALUES (10, 'kept'); BEGIN n := 1; INSERT INTO items VALUES (11, 'gone'); BEGIN INSERT INTO items VALUES (10, 'twice'); EXCEPTION WHEN division_by_zero THEN n := 2; END; EXCEPTION WHEN integrity_constraint_violation THEN GET STACKED DIAGNOSTICS c = CONSTRAINT_NAME, t = TABLE_NAME; END; RETURN concat_ws(' ', n, c, t, (SELECT string_agg(name, ',') FROM items WHERE id >= 10)); END $$;
SELECT undone();
SELECT outcome('DO $$ BEGIN RAISE ''% and %%, %'', NULL, ARRAY[1] USING ERRCODE = ''AB123'', DETAIL = 1 + 1, HINT = ''h''; END $$');
SELECT outcome('DO $$ BEGIN RAISE unique_violation; END $$'), outcome('DO $$ BEGIN RAISE SQLSTATE ''22012'' USING MESSAGE = ''m''; END $$'), outcome('DO $$ BEGIN RAISE USING HINT = ''h''; END $$');
SELECT outcome('DO $$ BEGIN RAISE ''a'' USING MESSAGE = ''b''; END $$'), outcome('DO $$ BEGIN RAISE; END $$'), outcome('DO $$ BEGIN ASSERT NULL, ''no''; END $$');
SELECT outcome('DO $$ BEGIN PERFORM sized(4); EXCEPTION WHEN case_not_found THEN BEGIN RAISE ''other''; EXCEPTION WHEN OTHERS THEN END; RAISE; END $$');
DO $$ BEGIN SET LOCAL plpgsql.check_asserts = false; ASSERT false; END $$;
DO $$ DECLARE n int; BEGIN SET LOCAL plpgsql.extra_errors = 'too_many_rows'; SELECT id INTO n FROM items; END $$;
CREATE FUNCTION whereabouts() RETURNS text LANGUAGE plpgsql AS $$ DECLARE c text; BEGIN GET DIAGNOSTICS c = PG_CONTEXT; RETURN replace(c, E'\n', ' < '); END $$; CREATE FUNCTION asks() RETURNS text LANGUAGE plpgsql AS $$ DECLARE t text; BEGIN SELECT whereabouts() INTO t; RETURN t || ' / ' || whereabouts(); END $$;
SELECT asks();

-- CREATE checks the syntax, and nothing but the declared types of the catalog.
CREATE FUNCTION unchecked() RETURNS void LANGUAGE plpgsql AS $$ BEGIN DELETE FROM nowhere; END $$;
SELECT unchecked();
CREATE FUNCTION wrong() RETURNS void LANGUAGE plpgsql AS $$ BEGIN DELETE nowhere; END $$;
CREATE FUNCTION wrong() RETURNS void LANGUAGE plpgsql AS $$ DECLARE r nowhere%ROWTYPE; BEGIN END $$;
CREATE FUNCTION wrong() RETURNS void LANGUAGE plpgsql AS $$ BEGIN RETURN 1; END $$;
CREATE FUNCTION wrong() RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE '%'; END $$;
CREATE FUNCTION wrong() RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXCEPTION WHEN nothing THEN END $$;

-- Transactions
DO $$ DECLARE r record; BEGIN FOR r IN SELECT id FROM items WHERE id < 4 ORDER BY id LOOP INSERT INTO late VALUES (100 + r.id); IF r.id = 2 THEN ROLLBACK; ELSE COMMIT; END IF; END LOOP; END $$;
SELECT a FROM late WHERE a > 100;
DO $$ BEGIN COMMIT; EXCEPTION WHEN division_by_zero THEN END $$;

-- Bodies in SQL
CREATE FUNCTION added(id int, name text) RETURNS items LANGUAGE sql AS $$ INSERT INTO items VALUES (id, $2); UPDATE items SET price = added.id WHERE id = $1; SELECT id, name, price::int FROM items WHERE id = $1 $$;
SELECT * FROM added(20, 'new');
SELECT outcome('SELECT added(20, ''again'')');
CREATE FUNCTION name_of(i items) RETURNS text LANGUAGE sql AS $$ SELECT i.name || $1.id $$; CREATE FUNCTION no_row() RETURNS int LANGUAGE sql AS $$ DELETE FROM items WHERE false RETURNING id $$;
SELECT name_of(items), no_row() FROM items WHERE id = 1;
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql AS $$ SELECT 1, 2 $$;
CREATE FUNCTION wrong() RETURNS pair LANGUAGE sql AS $$ SELECT now(), NULL::text[] $$;
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql AS $$ SELECT nothing FROM items $$;
