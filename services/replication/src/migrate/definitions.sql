-- The definitions and privileges of a database, as one row for each property of an object. It runs on both servers.
--
-- kind, name: the object, without quotes.  parent: the object that contains it.  property, value: what is compared.
-- form, context: how `reprint.rs` can have the value parsed.
WITH RECURSIVE members AS (
    SELECT classid, objid FROM pg_depend WHERE deptype = 'e'
), schemas AS (
    SELECT oid, nspname::text AS name, nspowner, nspacl FROM pg_namespace
    WHERE nspname !~ '^(pg_.*|information_schema|meridian_catalog|meridian_migrate|meridian_compat|cron)$'
        OR nspname = 'cron' AND NOT EXISTS (SELECT FROM pg_extension WHERE extname = 'pg_cron')
), relations AS (
    SELECT c.oid, c.relkind, c.relowner, c.relacl, c.relrowsecurity, c.relforcerowsecurity, c.relispartition, c.relpartbound, c.reloptions,
        CASE c.relkind WHEN 'v' THEN 'view' WHEN 'm' THEN 'materialized view' WHEN 'S' THEN 'sequence' WHEN 'c' THEN 'type'
            WHEN 'f' THEN 'foreign table' ELSE 'table' END AS kind,
        s.name || '.' || c.relname AS name, 'schema ' || s.name AS parent, c.oid::regclass::text AS quoted
    FROM pg_class c JOIN schemas s ON s.oid = c.relnamespace
    WHERE c.relkind IN ('r', 'p', 'v', 'm', 'S', 'c', 'f') AND c.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_class'::regclass)
        AND c.reltype NOT IN (SELECT objid FROM members WHERE classid = 'pg_type'::regclass)
), columns AS (
    SELECT r.name || '.' || a.attname AS name, r.kind || ' ' || r.name AS parent, r.quoted, r.relowner, r.relispartition,
        a.attrelid, a.attnum, a.attname, a.atttypid, a.atttypmod, a.attnotnull, a.attidentity, a.attgenerated, a.attcollation, a.attacl
    FROM pg_attribute a JOIN relations r ON r.oid = a.attrelid WHERE a.attnum > 0 AND NOT a.attisdropped AND r.relkind <> 'S'
), types AS (
    SELECT t.oid, s.name || '.' || t.typname AS name, 'schema ' || s.name AS parent, t.typtype, t.typowner, t.typacl, t.typbasetype,
        t.typtypmod, t.typnotnull, t.typdefaultbin, t.typcollation
    FROM pg_type t JOIN schemas s ON s.oid = t.typnamespace
    WHERE (t.typtype IN ('d', 'e', 'r') OR t.typrelid IN (SELECT oid FROM relations WHERE relkind = 'c'))
        AND t.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_type'::regclass)
), routines AS (
    SELECT p.oid, s.name || '.' || p.proname || '(' || oidvectortypes(p.proargtypes) || ')' AS name, 'schema ' || s.name AS parent,
        quote_ident(s.name) AS quoted_schema, p.prokind, p.proowner, p.proacl
    FROM pg_proc p JOIN schemas s ON s.oid = p.pronamespace
    WHERE p.oid NOT IN (SELECT objid FROM pg_depend WHERE classid = 'pg_proc'::regclass AND deptype IN ('e', 'i'))
), collations AS (
    SELECT oid, ' COLLATE ' || collname AS clause FROM pg_collation WHERE collname <> 'default'
), foreign_keys (oid, name) AS (
    -- The servers name the copies for partitions differently, so these get the name of the declared key.
    SELECT oid, conname::text FROM pg_constraint WHERE contype = 'f' AND conparentid = 0
    UNION ALL SELECT k.oid, f.name FROM pg_constraint k JOIN foreign_keys f ON f.oid = k.conparentid
), owned (kind, name, parent, owner, acl) AS (
    SELECT 'database', '', '', datdba, coalesce(datacl, acldefault('d', datdba)) FROM pg_database WHERE datname = current_database()
    UNION ALL SELECT 'schema', name, '', nspowner, coalesce(nspacl, acldefault('n', nspowner)) FROM schemas
    UNION ALL SELECT kind, name, parent, relowner, coalesce(relacl, acldefault((CASE relkind WHEN 'S' THEN 's' ELSE 'r' END)::"char", relowner))
        FROM relations WHERE relkind <> 'c'
    UNION ALL SELECT 'type', name, parent, typowner, coalesce(typacl, acldefault('T', typowner)) FROM types
    UNION ALL SELECT 'function', name, parent, proowner, coalesce(proacl, acldefault('f', proowner)) FROM routines
), grants (name, parent, owner, acl) AS (
    SELECT rtrim(kind || ' ' || name), rtrim(kind || ' ' || name), owner, acl FROM owned
    UNION ALL SELECT 'column ' || name, CASE WHEN parent ~ '^(materialized )?view ' THEN parent ELSE 'column ' || name END, relowner, attacl
        FROM columns WHERE attacl IS NOT NULL
    UNION ALL SELECT 'new ' || CASE defaclobjtype WHEN 'r' THEN 'tables' WHEN 'S' THEN 'sequences' WHEN 'f' THEN 'functions' WHEN 'T' THEN 'types'
            WHEN 'n' THEN 'schemas' ELSE 'large objects' END || ' of ' || pg_get_userbyid(defaclrole) || coalesce(' in ' || s.name, ''),
            coalesce('schema ' || s.name, ''), defaclrole, defaclacl
        FROM pg_default_acl LEFT JOIN schemas s ON s.oid = defaclnamespace WHERE defaclnamespace = 0 OR s.oid IS NOT NULL
), supplied (name, parent, owner, acl) AS (
    SELECT 'function ' || pronamespace::regnamespace::text || '.' || proname || '(' || oidvectortypes(proargtypes) || ')', 'extension ' || extname, proowner, proacl
        FROM pg_proc p JOIN pg_depend ON classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e' JOIN pg_extension e ON e.oid = refobjid
        WHERE proacl IS NOT NULL AND extname NOT IN ('meridian', 'pg_stat_statements', 'pg_cron')
            AND p.oid NOT IN (SELECT objoid FROM pg_init_privs WHERE classoid = 'pg_proc'::regclass AND initprivs::text = proacl::text)
    UNION ALL SELECT 'language ' || lanname, '', lanowner, lanacl FROM pg_language WHERE lanacl IS NOT NULL
), properties (kind, name, parent, property, value, form, context) AS (
    -- Meridian names the role for which pg_database_owner stands.
    SELECT kind, name, parent, 'owner', pg_get_userbyid(CASE pg_get_userbyid(owner) WHEN 'pg_database_owner'
        THEN (SELECT datdba FROM pg_database WHERE datname = current_database()) ELSE owner END)::text, '', '' FROM owned

    UNION ALL SELECT 'privileges on', name || ' for ' || CASE a.grantee WHEN 0 THEN 'PUBLIC' WHEN owner THEN 'its owner' ELSE pg_get_userbyid(a.grantee)::text END,
        parent, a.privilege_type, CASE WHEN bool_or(a.is_grantable AND a.grantee <> owner) THEN 'with grant option' ELSE 'granted' END, '', ''
        FROM grants, aclexplode(acl) a GROUP BY 2, 3, 4

    -- The servers have different helpers in an extension. So its functions, like languages, count only once PUBLIC has lost them.
    UNION ALL SELECT 'privileges on', name || ' without PUBLIC', parent, 'grantees',
            coalesce(string_agg(pg_get_userbyid(a.grantee)::text, ', ' ORDER BY pg_get_userbyid(a.grantee)) FILTER (WHERE a.grantee <> owner), 'none'), '', ''
        FROM supplied LEFT JOIN LATERAL aclexplode(acl) a ON true GROUP BY 2, 3 HAVING NOT coalesce(bool_or(a.grantee = 0), false)

    -- These rows name the roles that the database mentions. The name is empty if every role may use a relation.
    UNION ALL SELECT 'user', CASE role WHEN 0 THEN '' ELSE pg_get_userbyid(role)::text END, '', '', '', '', '' FROM (
        SELECT owner FROM grants
        UNION SELECT a.grantee FROM grants, aclexplode(acl) a WHERE a.grantee <> 0 OR name ~ '^(table|view|materialized view|column) '
        UNION SELECT role FROM pg_policy, unnest(polroles) role WHERE role <> 0) mentioned (role)

    UNION ALL SELECT 'extension', extname::text, '', 'schema', extnamespace::regnamespace::text, '', '' FROM pg_extension
        WHERE extname NOT IN ('plpgsql', 'meridian', 'pg_stat_statements', 'pg_cron')

    UNION ALL SELECT kind, name, parent, 'query', pg_get_viewdef(oid), 'query', '' FROM relations WHERE relkind IN ('v', 'm')
    UNION ALL SELECT kind, name, parent, split_part(option, '=', 1), split_part(option, '=', 2), '', '' FROM relations, unnest(reloptions) option
        WHERE relkind = 'v' AND option ~ '^check_option='
    UNION ALL SELECT kind, name, parent, split_part(option, '=', 1), 'on', '', '' FROM relations, unnest(reloptions) option
        WHERE relkind = 'v' AND option ~* '^security_.*=(t|y|on|1)'
    UNION ALL SELECT kind, name, parent, 'partition key', pg_get_partkeydef(oid), 'list', quoted FROM relations WHERE relkind = 'p'
    UNION ALL SELECT kind, name, parent, 'partition bound', pg_get_expr(relpartbound, oid), '', '' FROM relations WHERE relispartition
    UNION ALL SELECT r.kind, r.name, r.parent, 'parent ' || inhseqno, p.name, '', ''
        FROM pg_inherits JOIN relations r ON r.oid = inhrelid JOIN relations p ON p.oid = inhparent
    UNION ALL SELECT r.kind, r.name, r.parent, 'order of columns', string_agg(attname::text, ', ' ORDER BY attnum), '', ''
        FROM columns JOIN relations r ON r.oid = attrelid WHERE NOT r.relispartition GROUP BY 1, 2, 3
    UNION ALL SELECT kind, name, parent, 'options', concat_ws(' ', 'AS', format_type(seqtypid, NULL), 'START', seqstart, 'INCREMENT', seqincrement,
            'MINVALUE', seqmin, 'MAXVALUE', seqmax, 'CACHE', seqcache, CASE WHEN seqcycle THEN 'CYCLE' END), '', ''
        FROM pg_sequence JOIN relations ON oid = seqrelid
    UNION ALL SELECT r.kind, r.name, r.parent, 'owning column', c.name, '', ''
        FROM pg_depend JOIN relations r ON r.oid = objid JOIN columns c ON attrelid = refobjid AND attnum = refobjsubid
        WHERE r.relkind = 'S' AND classid = 'pg_class'::regclass AND refclassid = 'pg_class'::regclass AND deptype IN ('a', 'i')

    UNION ALL SELECT 'column', name, parent, 'type', format_type(atttypid, atttypmod) || coalesce(clause, '')
            || CASE WHEN attnotnull THEN ' NOT NULL' ELSE '' END
            || CASE WHEN relispartition THEN '' WHEN attidentity = 'a' THEN ' GENERATED ALWAYS AS IDENTITY'
                WHEN attidentity = 'd' THEN ' GENERATED BY DEFAULT AS IDENTITY' ELSE '' END, '', ''
        FROM columns LEFT JOIN collations l ON l.oid = attcollation WHERE parent !~ '^(materialized )?view '
    UNION ALL SELECT 'column', name, parent, CASE attgenerated WHEN '' THEN 'default' WHEN 's' THEN 'stored expression' ELSE 'virtual expression' END,
            '(' || pg_get_expr(adbin, adrelid) || ')::' || format_type(atttypid, -1), 'expression', quoted
        FROM pg_attrdef JOIN columns ON attrelid = adrelid AND attnum = adnum

    UNION ALL SELECT 'constraint', conname || ' on ' || name, kind || ' ' || name, 'definition', pg_get_constraintdef(k.oid),
            CASE contype WHEN 'c' THEN 'list' WHEN 'x' THEN 'exclusion' ELSE '' END, quoted
        FROM pg_constraint k JOIN relations r ON r.oid = conrelid WHERE contype IN ('c', 'p', 'u', 'x') OR contype = 'f' AND conparentid = 0
    UNION ALL SELECT 'index', c.relname || ' on ' || name, kind || ' ' || name, 'definition', pg_get_indexdef(indexrelid), 'index', quoted
        FROM pg_index JOIN pg_class c ON c.oid = indexrelid JOIN relations r ON r.oid = indrelid
        WHERE (indisvalid OR c.relkind = 'I') AND indexrelid NOT IN (SELECT conindid FROM pg_constraint WHERE contype IN ('p', 'u', 'x'))
    UNION ALL SELECT 'trigger', tgname || ' on ' || name, kind || ' ' || name, p.property, p.value, p.form, quoted
        FROM pg_trigger t JOIN relations r ON r.oid = tgrelid, LATERAL (VALUES
            ('definition', pg_get_triggerdef(t.oid), 'trigger'),
            ('state', CASE tgenabled WHEN 'O' THEN 'enabled' WHEN 'D' THEN 'disabled' WHEN 'A' THEN 'ALWAYS' ELSE 'REPLICA' END, '')
        ) p (property, value, form)
        WHERE (NOT tgisinternal OR tgparentid <> 0 AND tgconstraint = 0) AND tgname <> 'meridian_migrate'
    UNION ALL SELECT r.kind, r.name, r.parent, 'foreign key ' || f.name, 'disabled', '', ''
        FROM pg_trigger JOIN relations r ON r.oid = tgrelid JOIN foreign_keys f ON f.oid = tgconstraint
        WHERE tgenabled IN ('D', 'R') AND r.relkind = 'r'
    UNION ALL SELECT 'rule', rulename || ' on ' || name, kind || ' ' || name, 'event', ev_type::text, '', ''
        FROM pg_rewrite JOIN relations r ON r.oid = ev_class WHERE rulename <> '_RETURN'

    UNION ALL SELECT 'row-level security of', name, kind || ' ' || name, 'state',
            concat_ws(' and ', CASE WHEN relrowsecurity THEN 'enabled' END, CASE WHEN relforcerowsecurity THEN 'forced' END), '', ''
        FROM relations WHERE relrowsecurity OR relforcerowsecurity
    UNION ALL SELECT 'policy', polname || ' on ' || name, kind || ' ' || name, p.property, p.value, p.form, quoted
        FROM pg_policy JOIN relations r ON r.oid = polrelid, LATERAL (VALUES
            ('command', CASE WHEN polpermissive THEN 'PERMISSIVE ' ELSE 'RESTRICTIVE ' END
                || CASE polcmd WHEN 'r' THEN 'SELECT' WHEN 'a' THEN 'INSERT' WHEN 'w' THEN 'UPDATE' WHEN 'd' THEN 'DELETE' ELSE 'ALL' END, ''),
            ('USING', pg_get_expr(polqual, polrelid), 'expression'),
            ('WITH CHECK', pg_get_expr(polwithcheck, polrelid), 'expression')
        ) p (property, value, form)
    UNION ALL SELECT 'policy', polname || ' on ' || name, kind || ' ' || name,
            'role ' || CASE role WHEN 0 THEN 'PUBLIC' ELSE pg_get_userbyid(role)::text END, 'listed', '', ''
        FROM pg_policy JOIN relations r ON r.oid = polrelid, unnest(polroles) role

    UNION ALL SELECT 'type', name, parent, 'labels', string_agg(quote_literal(enumlabel), ', ' ORDER BY enumsortorder), '', ''
        FROM pg_enum JOIN types t ON t.oid = enumtypid GROUP BY 2, 3
    UNION ALL SELECT 'type', name, parent, 'subtype', format_type(rngsubtype, NULL) || coalesce(clause, ''), '', ''
        FROM pg_range JOIN types t ON t.oid = rngtypid LEFT JOIN collations l ON l.oid = rngcollation
    UNION ALL SELECT 'type', name, parent, 'base type',
            format_type(typbasetype, typtypmod) || coalesce(clause, '') || CASE WHEN typnotnull THEN ' NOT NULL' ELSE '' END, '', ''
        FROM types LEFT JOIN collations l ON l.oid = typcollation WHERE typtype = 'd'
    UNION ALL SELECT 'type', name, parent, 'default', '(' || pg_get_expr(typdefaultbin, 0) || ')::' || format_type(typbasetype, -1), 'expression', ''
        FROM types WHERE typdefaultbin IS NOT NULL
    UNION ALL SELECT 'constraint', conname || ' on ' || name, 'type ' || name, 'definition', pg_get_constraintdef(k.oid),
            'list', '(SELECT NULL::' || format_type(typbasetype, typtypmod) || ' AS value) own'
        FROM pg_constraint k JOIN types t ON t.oid = contypid WHERE contype = 'c'

    UNION ALL SELECT 'function', name, parent, 'definition', pg_get_functiondef(oid), 'function', quoted_schema FROM routines WHERE prokind <> 'a'
    UNION ALL SELECT 'function', name, parent, 'definition', concat_ws(' ', 'SFUNC', aggtransfn::oid::regprocedure, 'STYPE', format_type(aggtranstype, NULL),
            'FINALFUNC ' || nullif(aggfinalfn::oid, 0)::regprocedure::text, 'INITCOND ' || quote_literal(agginitval),
            'SORTOP ' || nullif(aggsortop, 0)::regoperator::text), '', ''
        FROM pg_aggregate JOIN routines r ON r.oid = aggfnoid::oid
    UNION ALL SELECT 'operator', name || '.' || oprname || '(' || format_type(oprleft, NULL) || ', ' || format_type(oprright, NULL) || ')',
            'schema ' || name, 'function', oprcode::oid::regprocedure::text, '', ''
        FROM pg_operator o JOIN schemas s ON s.oid = oprnamespace WHERE o.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_operator'::regclass)
    UNION ALL SELECT 'cast', format_type(castsource, NULL) || ' to ' || format_type(casttarget, NULL), '', 'definition',
            concat_ws(' ', castfunc::regprocedure, castcontext, castmethod), '', ''
        FROM pg_cast k WHERE k.oid >= 16384 AND k.oid NOT IN (SELECT objid FROM pg_depend WHERE classid = 'pg_cast'::regclass AND deptype IN ('e', 'i'))
    UNION ALL SELECT 'collation', name || '.' || collname, 'schema ' || name, 'definition', concat_ws(' ', 'provider', collprovider,
            coalesce(to_jsonb(l) ->> 'colllocale', to_jsonb(l) ->> 'colliculocale', collcollate::text),
            CASE WHEN NOT collisdeterministic THEN 'nondeterministic' END), '', ''
        FROM pg_collation l JOIN schemas s ON s.oid = collnamespace
    UNION ALL SELECT 'text search configuration', name || '.' || cfgname, 'schema ' || name, 'token type ' || maptokentype,
            string_agg(dictname::text, ', ' ORDER BY mapseqno), '', ''
        FROM pg_ts_config g JOIN schemas s ON s.oid = cfgnamespace JOIN pg_ts_config_map ON mapcfg = g.oid JOIN pg_ts_dict d ON d.oid = mapdict
        GROUP BY 2, 3, 4
    UNION ALL SELECT 'text search dictionary', name || '.' || dictname, 'schema ' || name, 'options', coalesce(dictinitoption, ''), '', ''
        FROM pg_ts_dict d JOIN schemas s ON s.oid = dictnamespace WHERE d.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_ts_dict'::regclass)
    UNION ALL SELECT 'event trigger', evtname::text, '', 'definition', concat_ws(' ', evtevent, evtfoid::regprocedure, evtenabled, evttags), '', ''
        FROM pg_event_trigger WHERE oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_event_trigger'::regclass)
)
SELECT kind, name, parent, property, value, form, context FROM properties WHERE value IS NOT NULL
