SELECT nspname, relname, c.oid, relkind, (SELECT array_to_string(array(SELECT attname || ' ' || CASE WHEN t.typname IN ('anyarray', '_pg_statistic') THEN '_text' ELSE coalesce(base.typname, t.typname) END FROM pg_attribute JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_type base ON base.oid = t.typbasetype WHERE attrelid = c.oid AND attnum > 0 ORDER BY attnum), ',')) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname IN ('pg_catalog', 'information_schema') AND relkind IN ('r', 'v') AND relname NOT IN ('pg_stat_statements', 'pg_stat_statements_info', 'citus_stat_tenants', 'citus_tables') ORDER BY 1, 2
SELECT count(*) FROM pg_type, unnest(array[typinput, typoutput, typreceive, typsend, typmodin, typmodout, typanalyze, typsubscript]::oid[]) f WHERE f <> 0 AND f NOT IN (SELECT oid FROM pg_proc)
SELECT count(*) FROM pg_operator, unnest(array[oprcode::oid, oprrest::oid, oprjoin::oid]) f WHERE f <> 0 AND f NOT IN (SELECT oid FROM pg_proc)
SELECT count(*) FROM pg_operator, unnest(array[oprcom, oprnegate]) o WHERE o <> 0 AND o NOT IN (SELECT oid FROM pg_operator)
SELECT count(*) FROM pg_cast WHERE castfunc <> 0 AND castfunc NOT IN (SELECT oid FROM pg_proc)
SELECT count(*) FROM pg_am WHERE amhandler::oid NOT IN (SELECT oid FROM pg_proc)
SELECT count(*) FROM pg_aggregate WHERE aggfnoid::oid NOT IN (SELECT oid FROM pg_proc WHERE prokind = 'a')
SELECT count(*) - count(DISTINCT oid) FROM pg_proc
SELECT oid, castsource::regtype, casttarget::regtype, castfunc::regprocedure, castcontext, castmethod FROM pg_cast WHERE (castsource, casttarget) IN ((23, 20), (1043, 25), (23, 26), (114, 3802), (1700, 23)) ORDER BY 1
SELECT oid::regprocedure, prokind, provolatile, proisstrict, proargnames, proargmodes, proallargtypes, pg_get_function_arguments(oid), pg_get_function_identity_arguments(oid), pg_get_function_result(oid) FROM pg_proc WHERE proname IN ('jsonb_set', 'pg_get_keywords', 'concat_ws', 'row_number', 'int4pl', 'pg_typeof', 'parse_ident', 'array_in', 'mode') ORDER BY oid
SELECT replace(pg_get_functiondef('lower(text)'::regprocedure), E'\n', '|'), pg_get_function_arg_default('parse_ident'::regproc, 2), pg_get_function_arg_default('parse_ident'::regproc, 1)
SELECT ordinal_position, parameter_mode, parameter_name, data_type FROM information_schema.parameters WHERE specific_name = 'pg_get_keywords_1686' ORDER BY 1
SELECT oidvectortypes(proargtypes) FROM pg_proc WHERE proname IN ('parse_ident', 'enum_in', 'version')
SELECT int4pl(1, 2), booleq(true, false), texteq('a', 'a'), textcat('a', 'b'), int8um(4), float8div(1, 4), date_mi('2000-01-05', '2000-01-01'), int4lt(1, NULL)
SELECT int4div(1, 0)
SELECT int4pl('a'::text, 1)
SELECT 'trigger'::regtype::oid, 'internal'::regtype::oid, 'pg_catalog.event_trigger'::regtype::oid
CREATE TABLE of_a_pseudo_type (a trigger)
SELECT '12'::xid, '12'::xid = '12'::xid, '12'::xid = 12, '12'::xid <> '13', '7'::cid, '4294967295'::varchar::xid::varchar::bigint
SELECT pg_typeof(relfrozenxid), pg_typeof(relacl), pg_typeof(relpartbound), pg_typeof(xmin) FROM pg_class WHERE oid = 1259
SELECT count(*) FROM pg_namespace n LEFT JOIN pg_description d ON false WHERE nspname = 'public' AND d.xmin IS NULL AND n.xmin IS NOT NULL
SELECT * FROM pg_am WHERE amname = 'heap' AND age(xmin) >= 0
SELECT a FROM pg_am a WHERE amname = 'heap'
SELECT count(*) FROM pg_am a NATURAL JOIN pg_am b WHERE amname = 'heap'
SELECT xmin FROM pg_class, pg_type
SELECT xmin FROM pg_tables
SELECT 'x'::pg_node_tree
CREATE ROLE catalogs_reader
CREATE ROLE "catalogs ""odd"" one"
CREATE ROLE catalogs_owner
CREATE TABLE listed (id serial PRIMARY KEY, tags text[], amount numeric(7,2) CHECK (amount > 0), label varchar(9))
ALTER TABLE listed OWNER TO catalogs_owner
GRANT SELECT, UPDATE ON listed TO catalogs_reader WITH GRANT OPTION
GRANT INSERT ON listed TO PUBLIC, "catalogs ""odd"" one"
GRANT USAGE ON SEQUENCE listed_id_seq TO catalogs_reader
SELECT item, item::text FROM pg_class, unnest(relacl) item WHERE relname = 'listed'
SELECT grantor::regrole, grantee::regrole, privilege_type, is_grantable FROM pg_class, aclexplode(relacl) WHERE relname = 'listed'
SELECT (d).privilege_type, (d).grantee FROM (SELECT aclexplode(acldefault('d', 'catalogs_owner'::regrole)) d) x WHERE (d).grantee = 0
SELECT count(*) FROM aclexplode(NULL)
SELECT relacl @> 'catalogs_reader=r/catalogs_owner'::aclitem, relacl @> 'catalogs_reader=d/catalogs_owner'::aclitem, relacl @> '=a*/catalogs_owner'::aclitem, '=a/catalogs_owner'::aclitem = ANY (relacl) FROM pg_class WHERE relname = 'listed'
SELECT ' catalogs_reader=wr*a/"catalogs_owner" '::aclitem, '{=r/catalogs_owner}'::aclitem[], makeaclitem(0, 'catalogs_owner'::regrole, 'usage', true)
SELECT 'catalogs_reader'::aclitem
SELECT 'catalogs_reader=q/catalogs_owner'::aclitem
SELECT 'catalogs_reader=r/'::aclitem
SELECT makeaclitem(0, 0, 'fly', false)
CREATE TABLE kept AS SELECT relname, relacl, '9'::xid AS id FROM pg_class WHERE relname = 'listed'
SELECT relname, cardinality(relacl), id FROM kept WHERE id = '9'
CREATE VIEW changed AS SELECT c.relname, c.xmin IS NOT NULL AS has_xmin, int4pl(1, 2) FROM pg_class c WHERE relname = 'listed'
SELECT * FROM changed
SELECT objid::regclass, refobjid::regrole, deptype FROM pg_shdepend WHERE objid IN ('listed'::regclass, 'listed_id_seq'::regclass) AND dbid = (SELECT oid FROM pg_database WHERE datname = current_database())
SELECT refobjid::regnamespace, deptype FROM pg_depend WHERE objid = 'listed'::regclass AND classid = 'pg_class'::regclass
SELECT column_name, udt_schema, udt_name FROM information_schema.column_udt_usage WHERE table_name = 'listed'
SELECT c.column_name, e.data_type, e.udt_name FROM information_schema.columns c JOIN information_schema.element_types e ON (c.table_name, 'TABLE', c.dtd_identifier) = (e.object_name, e.object_type, e.collection_type_identifier) WHERE c.table_name = 'listed'
SELECT grantor, grantee, object_type, is_grantable FROM information_schema.usage_privileges WHERE object_name = 'listed_id_seq'
SELECT attname, information_schema._pg_char_max_length(atttypid, atttypmod), information_schema._pg_numeric_precision(atttypid, atttypmod), information_schema._pg_numeric_scale(atttypid, atttypmod), information_schema._pg_numeric_precision_radix(atttypid, atttypmod), information_schema._pg_datetime_precision(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'listed'::regclass AND attnum > 0
SELECT amname, p, pg_indexam_has_property(oid, p) FROM pg_am, unnest(array['can_order', 'can_unique', 'can_multi_col', 'can_exclude', 'can_include', 'other']) p WHERE amname IN ('btree', 'hash', 'gin', 'brin', 'heap')
SELECT p, pg_index_has_property('listed_pkey', p) FROM unnest(array['clusterable', 'index_scan', 'bitmap_scan', 'backward_scan', 'other']) p
INSERT INTO listed (label) SELECT g FROM generate_series(1, 500) g
CREATE INDEX listed_label ON listed (label)
ANALYZE listed
SELECT pg_relation_size('listed') > 2000, pg_relation_size('listed_label') > 1000, pg_total_relation_size('listed') = pg_table_size('listed') + pg_indexes_size('listed'), pg_relation_size('listed', 'init'), pg_relation_size('changed'), pg_relation_size(1)
SELECT pg_database_size(current_database()) > 3000
SELECT pg_database_size('no such database')
SELECT pg_relation_size('listed', 'other')
SELECT txid_current() = txid_current(), txid_current() > 0
SELECT txid_current_if_assigned()
SELECT name, setting, unit, vartype, context, min_val, max_val, boot_val, source FROM pg_settings WHERE name IN ('statement_timeout', 'enable_sort') ORDER BY 1
SELECT setting, unit FROM pg_show_all_settings() WHERE name = 'gin_pending_list_limit'
SELECT vartype, 'hex' = ANY (enumvals) FROM pg_settings WHERE name = 'bytea_output'
SELECT vartype, context FROM pg_settings WHERE name = 'integer_datetimes'
SELECT name, utc_offset FROM pg_timezone_names() WHERE name = 'Asia/Tokyo'
SELECT pg_is_wal_replay_paused()
SELECT pg_last_wal_replay_lsn(), pg_last_xact_replay_timestamp(), pg_is_other_temp_schema(11)
DROP VIEW changed
DROP TABLE listed, kept
DROP ROLE catalogs_reader, catalogs_owner, "catalogs ""odd"" one"
