CREATE SCHEMA market
CREATE EXTENSION "uuid-ossp" SCHEMA market
CREATE TYPE market.state AS ENUM ('open', 'paid')
CREATE TABLE market.buyers (id serial PRIMARY KEY, name varchar(20) NOT NULL UNIQUE, tags text[])
CREATE TABLE market.orders (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, buyer int REFERENCES market.buyers ON DELETE CASCADE, state market.state, total numeric(9,2) DEFAULT 0 CHECK (total >= 1.5))
CREATE INDEX by_buyer ON market.orders (buyer DESC, abs(total)) INCLUDE (state)
CREATE VIEW market.names AS SELECT name FROM market.buyers
COMMENT ON TABLE market.buyers IS 'who buys'
COMMENT ON COLUMN market.buyers.name IS 'as printed'
GRANT SELECT ON market.buyers TO PUBLIC
SELECT set_config('bytea_output', 'hex', false) FROM pg_show_all_settings() WHERE name = 'bytea_output'
SELECT datallowconn, pg_encoding_to_char(encoding), has_database_privilege(d.oid, 'CREATE'), datistemplate, spcname, shobj_description(d.oid, 'pg_database') FROM pg_catalog.pg_database d LEFT JOIN pg_catalog.pg_tablespace t ON t.oid = dattablespace WHERE datname = current_database()
SELECT gss_authenticated, encrypted FROM pg_catalog.pg_stat_gssapi WHERE pid = pg_backend_pid() AND gss_authenticated
SELECT CASE WHEN usesuper THEN pg_catalog.pg_is_in_recovery() ELSE false END, CASE WHEN usesuper AND pg_catalog.pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END FROM pg_catalog.pg_user WHERE usename = current_user
SELECT rolsuper, 'pg_signal_backend' = ANY (array(WITH RECURSIVE held AS (SELECT oid, rolname FROM pg_roles WHERE rolname = current_user UNION ALL SELECT m.roleid, r.rolname FROM held JOIN pg_auth_members m ON m.member = held.oid JOIN pg_roles r ON r.oid = m.roleid) SELECT rolname FROM held)) FROM pg_roles WHERE rolname = current_user
SELECT nspname, has_schema_privilege(n.oid, 'CREATE'), has_schema_privilege(n.oid, 'USAGE') FROM pg_namespace n WHERE nspname NOT LIKE E'pg\\_%' AND nspname IN ('market', 'information_schema', 'pg_catalog') AND NOT (nspname = 'information_schema' AND EXISTS (SELECT FROM pg_class WHERE relname = 'tables' AND relnamespace = n.oid LIMIT 1)) ORDER BY 1
SELECT relname, (SELECT count(*) FROM pg_trigger WHERE tgrelid = c.oid AND NOT tgisinternal), (SELECT count(1) FROM pg_inherits WHERE inhparent = c.oid LIMIT 1), description, relkind = 'p' FROM pg_class c LEFT JOIN pg_description d ON d.objoid = c.oid AND objsubid = 0 AND classoid = 'pg_class'::regclass WHERE relkind IN ('r', 's', 't', 'p') AND relnamespace = 'market'::regnamespace AND NOT relispartition ORDER BY 1
SELECT coalesce(g.rolname, 'PUBLIC'), array_agg(privilege_type), array_agg(is_grantable) FROM (SELECT (d).grantee, (d).is_grantable, (d).privilege_type FROM (SELECT aclexplode(relacl) AS d FROM pg_class WHERE oid = 'market.buyers'::regclass) a) b LEFT JOIN pg_roles g ON g.oid = b.grantee WHERE b.grantee = 0 GROUP BY g.rolname
SELECT c.xmin IS NOT NULL, relname, array_to_string(relacl::text[], ', '), substring(array_to_string(reloptions, ',') FROM 'check_option=([a-z]*)') FROM pg_class c WHERE oid = 'market.names'::regclass
SELECT a.name, a.default_version = x.extversion FROM pg_extension x JOIN pg_available_extensions() a (name, default_version, comment) ON x.extname = a.name WHERE a.name = 'uuid-ossp'
SELECT 'sessions', row_to_json(t) FROM (SELECT (SELECT count(*) > 0 FROM pg_stat_activity WHERE state = 'active' AND datname = current_database()) AS "Active") t UNION ALL SELECT 'commits', row_to_json(t) FROM (SELECT (SELECT sum(xact_commit) + sum(xact_rollback) >= 0 FROM pg_stat_database) AS "Total") t
SELECT state, pg_blocking_pids(pid), backend_type, to_char(backend_start, 'YYYY') > '2000', wait_event_type || ': ' || wait_event FROM pg_stat_activity WHERE pid = pg_backend_pid()
SELECT relname, pg_size_pretty(pg_relation_size(s.relid) + CASE WHEN reltoastrelid = 0 THEN 0 ELSE pg_relation_size(reltoastrelid) END + coalesce((SELECT sum(pg_relation_size(indexrelid)) FROM pg_index WHERE indrelid = s.relid)::int8, 0)) IS NOT NULL FROM pg_stat_all_tables s JOIN pg_class USING (relname) WHERE schemaname = 'market' AND oid = relid
SELECT n.oid = 'market'::regnamespace, n.nspname, n.nspacl, d.description FROM pg_catalog.pg_namespace n LEFT OUTER JOIN pg_catalog.pg_description d ON d.objoid = n.oid AND d.objsubid = 0 AND d.classoid = 'pg_namespace'::regclass WHERE nspname = 'market'
SELECT e.typname, n.nspname = ANY (current_schemas(true)) FROM pg_type t JOIN pg_type e ON t.typelem = e.oid JOIN pg_namespace n ON n.oid = t.typnamespace WHERE t.oid = 1034
SELECT t.typname, format_type(nullif(t.typbasetype, 0), t.typtypmod), t.typcategory FROM pg_type t LEFT JOIN pg_type e ON e.oid = t.typelem LEFT JOIN pg_class c ON c.oid = t.typrelid WHERE t.typnamespace = 'market'::regnamespace AND (c.relkind IS NULL OR c.relkind = 'c') AND (e.typcategory IS NULL OR e.typcategory <> 'C')
SELECT relname, relkind, pg_get_expr(relpartbound, oid), pg_get_partkeydef(oid) FROM pg_class WHERE relnamespace = 'market'::regnamespace AND relkind NOT IN ('i', 'I', 'c')
SELECT relname, attname, format_type(atttypid, atttypmod), attnotnull, attidentity, pg_get_expr(adbin, adrelid, true), description, dep.objid::regclass FROM pg_attribute a JOIN pg_class c ON c.oid = attrelid LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum) LEFT JOIN pg_description d ON d.objoid = c.oid AND d.objsubid = attnum LEFT JOIN pg_depend dep ON dep.refobjid = attrelid AND dep.deptype = 'i' AND dep.refobjsubid = attnum AND dep.classid = dep.refclassid WHERE NOT attisdropped AND attnum > 0 AND relkind IN ('r', 'v') AND relnamespace = 'market'::regnamespace
SELECT conname, contype, conkey, confrelid::regclass, confkey, nullif(confdeltype, ' '), CASE WHEN contype = 'c' THEN "substring"(pg_get_constraintdef(c.oid), 7) END, c.xmin::varchar::bigint >= 0, conexclop::int[], array(SELECT unnest::regoper::varchar FROM unnest(conexclop)) FROM pg_constraint c WHERE connamespace = 'market'::regnamespace
SELECT relname, indkey, indisunique, pg_get_expr(indexprs, indrelid, true), pg_relation_size(indexrelid) >= 0, pg_stat_get_numscans(indexrelid) >= 0 FROM pg_index JOIN pg_class c ON c.oid = indexrelid WHERE relnamespace = 'market'::regnamespace
SELECT round(extract(epoch FROM pg_postmaster_start_time() AT TIME ZONE 'UTC')) > 0, CASE WHEN pg_is_in_recovery() THEN NULL ELSE (txid_current() % 4294967296)::varchar::bigint END >= 0
SELECT count(*) >= 0 FROM (SELECT transactionid::varchar::bigint FROM pg_locks WHERE transactionid IS NOT NULL ORDER BY age(transactionid) DESC LIMIT 1) oldest
SELECT count(*) FROM (SELECT oid, spcacl FROM pg_tablespace UNION ALL SELECT oid, datacl FROM pg_database WHERE false ORDER BY 1) lists
SELECT name, is_dst FROM (SELECT name, is_dst FROM pg_timezone_names UNION DISTINCT SELECT abbrev, is_dst FROM pg_timezone_abbrevs) zones WHERE name = 'UTC'
SELECT amname, quote_ident(nspname) || '.' || quote_ident(proname), amtype FROM pg_am a JOIN pg_proc p ON amhandler::oid = p.oid JOIN pg_namespace n ON n.oid = pronamespace WHERE amname IN ('heap', 'btree') AND a.xmin IS NOT NULL
SELECT extname, array(SELECT unnest FROM unnest(versions) WHERE unnest > extversion) FROM pg_extension LEFT JOIN (SELECT name, array_agg(version) versions FROM pg_available_extension_versions() GROUP BY name) v ON extname = name WHERE extname = 'uuid-ossp'
SELECT translate(relkind, 'rmvpfS', 'rmvrfS'), relname, (SELECT array_agg(inhparent::bigint)::varchar FROM pg_inherits WHERE inhrelid = c.oid) FROM pg_class c WHERE relnamespace IN ('market'::regnamespace) AND relkind IN ('r', 'v', 'S') AND age(xmin) <= coalesce(nullif(greatest(age('0'::varchar::xid), -1), -1), 2147483647)
SELECT relname, format_type(seqtypid, NULL), seqstart, seqincrement, seqmin, seqmax, seqcycle FROM pg_sequence JOIN pg_class c ON seqrelid = c.oid WHERE relnamespace = 'market'::regnamespace
SELECT k, k <= indnkeyatts, indkey[k - 1], indoption[k - 1], opcname, pg_get_indexdef(indexrelid, k::int, true), can_order FROM pg_index JOIN pg_class c ON c.oid = indexrelid CROSS JOIN unnest(indkey) WITH ORDINALITY u (u, k) CROSS JOIN pg_indexam_has_property(relam, 'can_order') can_order LEFT JOIN pg_opclass o ON o.oid = indclass[k - 1] WHERE relname = 'by_buyer' ORDER BY k
WITH languages AS (SELECT oid AS language_id, lanname FROM pg_language), routines AS (SELECT proname, prolang AS language_id, xmin AS state, proargmodes, proargtypes::int[] AS inputs, proallargtypes::int[] AS everything, pg_get_expr(proargdefaults, 0) AS defaults FROM pg_proc WHERE proname IN ('parse_ident', 'pg_options_to_table')) SELECT proname, lanname, proargmodes, inputs, everything, defaults FROM routines NATURAL JOIN languages
SELECT format_type(id, NULL) FROM (SELECT prorettype AS id FROM pg_proc WHERE proname = 'parse_ident' UNION SELECT DISTINCT unnest(proargtypes) FROM pg_proc WHERE proname = 'parse_ident') used
SELECT oprcode::varchar, oprrest::varchar, oprcom::regoper::varchar, oprcanhash FROM pg_operator WHERE oid = 96
SELECT relkind::char, array_agg(objsubid ORDER BY objsubid) FROM pg_description d JOIN pg_class c ON c.oid = objoid WHERE relnamespace = 'market'::regnamespace AND classoid = 'pg_catalog.pg_class'::regclass GROUP BY 1 UNION ALL SELECT translate(contype, 'pufc', 'kkxz')::char, array[objsubid] FROM pg_description JOIN pg_constraint c ON c.oid = objoid WHERE connamespace = 'market'::regnamespace
SELECT objid::regclass, refobjid::regclass, refobjsubid FROM pg_depend JOIN pg_class s ON s.oid = objid AND classid = 'pg_class'::regclass::oid WHERE relkind = 'S' AND refobjsubid <> 0 AND deptype IN ('a', 'i') AND relnamespace = 'market'::regnamespace
SELECT current_setting('server_version_num')::int / 10000, (SELECT extversion FROM pg_extension WHERE extname = 'timescaledb')
SELECT CASE WHEN quote_ident(table_schema) IN (SELECT CASE WHEN trim(s[i]) = '"$user"' THEN user ELSE trim(s[i]) END FROM generate_series(array_lower(string_to_array(current_setting('search_path'), ','), 1), array_upper(string_to_array(current_setting('search_path'), ','), 1)) i, string_to_array(current_setting('search_path'), ',') s) THEN quote_ident(table_name) ELSE quote_ident(table_schema) || '.' || quote_ident(table_name) END FROM information_schema.tables WHERE table_schema = 'market'
SELECT quote_ident(column_name), data_type FROM information_schema.columns WHERE CASE WHEN array_length(parse_ident('market.orders'), 1) = 2 THEN quote_ident(table_schema) = (parse_ident('market.orders'))[1] AND quote_ident(table_name) = (parse_ident('market.orders'))[2] ELSE false END
SELECT name, has_any_column_privilege(current_user, '"' || schemaname || '"."' || name || '"', 'update') AS update, has_table_privilege(current_user, format('%I.%I', schemaname, name), 'delete') AS delete FROM (SELECT schemaname, tablename AS name FROM pg_tables UNION SELECT schemaname, viewname FROM pg_views UNION SELECT schemaname, matviewname FROM pg_matviews) t WHERE schemaname = 'market' AND has_schema_privilege(current_user, schemaname, 'usage')
SELECT c.relname, CASE relkind WHEN 'r' THEN 'TABLE' WHEN 'v' THEN 'VIEW' END, description, nullif(n_live_tup, 0) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace LEFT JOIN pg_description ON objoid = c.oid AND objsubid = 0 AND classoid = 'pg_class'::regclass LEFT JOIN pg_stat_user_tables s ON s.schemaname = nspname AND s.relname = c.relname WHERE nspname !~ '^pg_' AND nspname IN ('market') AND relkind IN ('r', 'p', 'v', 'f', 'm')
SELECT c.table_name, c.column_name, format('%s.%s', udt_schema, udt_name), k.column_name IS NOT NULL, col_description(format('%I.%I', c.table_schema::text, c.table_name::text)::regclass::oid, c.ordinal_position), column_default LIKE '%nextval(%' OR is_identity <> 'NO' FROM information_schema.columns c LEFT JOIN (SELECT t.table_name, u.column_name FROM information_schema.table_constraints t JOIN information_schema.key_column_usage u USING (constraint_name, table_schema) WHERE constraint_type = 'PRIMARY KEY') k ON (k.table_name, k.column_name) = (c.table_name, c.column_name) WHERE c.table_schema = 'market'
SELECT conrelid::regclass, own.attname, confrelid::regclass, other.attname FROM pg_constraint JOIN pg_attribute own ON own.attrelid = conrelid JOIN pg_attribute other ON other.attrelid = confrelid WHERE contype = 'f'::char AND own.attnum = ANY (conkey) AND other.attnum = ANY (confkey) AND connamespace = 'market'::regnamespace
-- What the real programs met
CREATE ROLE market_clerk
CREATE COLLATION market.german (provider = icu, locale = 'de')
CREATE TYPE market.span AS RANGE (subtype = float8)
CREATE DOMAIN market.amount AS int
CREATE TABLE market.notes (body text COLLATE market.german, day date, size int CHECK (size > 0), code varchar(4))
CREATE INDEX by_day ON market.notes USING hash (day)
CREATE INDEX by_code ON market.notes USING hash (code varchar_pattern_ops)
CREATE INDEX by_size ON market.notes USING brin (size, day)
CREATE INDEX by_body ON market.notes (body)
CREATE TABLE market.events (day date PRIMARY KEY) PARTITION BY RANGE (day)
CREATE TABLE market.all_events PARTITION OF market.events DEFAULT
CREATE POLICY small ON market.notes TO market_clerk USING (size < 9)
GRANT UPDATE (body) ON market.notes TO market_clerk
COMMENT ON INDEX market.buyers_pkey IS 'the index'
COMMENT ON CONSTRAINT buyers_pkey ON market.buyers IS 'the key'
SELECT indexrelid::regclass, amname, opcname, opfname FROM pg_index JOIN pg_opclass o ON o.oid = ANY (indclass) JOIN pg_am a ON a.oid = opcmethod JOIN pg_opfamily f ON f.oid = opcfamily AND opfmethod = a.oid WHERE indrelid = 'market.notes'::regclass
SELECT pg_encoding_to_char(contoencoding), count(*), bool_and(pg_conversion_is_visible(oid)) FROM pg_conversion WHERE conforencoding = 6 AND contoencoding IN (8, 24, 35) GROUP BY 1
SELECT conname FROM pg_conversion WHERE conforencoding = 24 AND contoencoding = 6
SELECT relname FROM pg_class c WHERE relname IN ('pg_tables', 'pg_am', 'schemata', 'names') AND relhasrules AND EXISTS (SELECT FROM pg_rewrite WHERE ev_class = c.oid AND ev_type = '1')
SELECT description FROM pg_index LEFT JOIN pg_description ON objoid = indexrelid WHERE indexrelid = 'market.buyers_pkey'::regclass
SELECT description, obj_description(k.oid, 'pg_constraint'), obj_description(k.oid), obj_description(conindid, 'pg_class'), pg_get_constraintdef(k.oid, true), pg_describe_object('pg_constraint'::regclass, k.oid, 0) FROM pg_constraint k JOIN pg_description ON objoid = k.oid WHERE conname = 'buyers_pkey'
SELECT c.relname, k.conname, deptype FROM pg_depend LEFT JOIN pg_class c ON c.oid = objid LEFT JOIN pg_constraint k ON k.oid = objid WHERE refobjid = 'market.buyers'::regclass AND refobjsubid = 2
SELECT objid::regclass, deptype FROM pg_depend JOIN pg_constraint k ON k.oid = refobjid WHERE conname = 'buyers_name_key'
SELECT own.conname, above.conname FROM pg_constraint own JOIN pg_constraint above ON above.oid = own.conparentid WHERE own.conrelid = 'market.all_events'::regclass
SELECT pg_get_expr(conbin, conrelid), pg_get_expr(conbin, conrelid, true), refobjsubid, deptype FROM pg_constraint k JOIN pg_depend ON objid = k.oid WHERE conname = 'notes_size_check'
SELECT objid::regtype, deptype FROM pg_depend WHERE classid = 'pg_type'::regclass AND refobjid IN ('market'::regnamespace::oid, 'market.span'::regtype::oid)
SELECT objid::regclass, objsubid FROM pg_depend JOIN pg_collation c ON c.oid = refobjid WHERE collname = 'german'
SELECT classid::regclass, objsubid, deptype FROM pg_shdepend WHERE refobjid = 'market_clerk'::regrole
SELECT relnatts FROM pg_class WHERE oid = 'market.notes'::regclass
SELECT relname FROM pg_stat_all_indexes WHERE relname LIKE '%events' UNION ALL SELECT relname FROM pg_statio_all_tables WHERE relname LIKE '%events'
SELECT format_type(typarray, NULL), typarray::regtype FROM pg_type WHERE typname IN ('xid', 'cstring', 'regproc')
SELECT typname, typtype, typcategory, typelem::regtype FROM pg_type WHERE typname IN ('_xid', '_cstring')
DROP EXTENSION "uuid-ossp"
DROP SCHEMA market CASCADE
DROP ROLE market_clerk
-- Monitoring tools ask for privileges that every role has.
GRANT SELECT ON pg_stat_database, pg_catalog.pg_stat_activity TO PUBLIC;
GRANT USAGE ON SCHEMA information_schema, pg_catalog TO PUBLIC;
