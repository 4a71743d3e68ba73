-- A database as lines that are equal in Meridian and PostgreSQL. Each spells expressions in its own way, so those are left out.
set search_path = '';
\pset null '(null)'
\set schemas '(select oid from pg_namespace where nspname !~ ''^(pg_|information_schema$|meridian_catalog$)'')'

-- A schema `public` that was made anew has no list of privileges, and its restored copy has the default one spelled out.
select 'schema', nspname, nspowner::regrole, coalesce(nspacl, acldefault('n', nspowner)) from pg_namespace where oid in :schemas;

select 'relation', oid::regclass, relkind, relowner::regrole, relacl, obj_description(oid, 'pg_class')
from pg_class where relnamespace in :schemas;

select 'column', attrelid::regclass, row_number() over (partition by attrelid order by attnum), attname,
  format_type(atttypid, atttypmod), attnotnull, attidentity, attgenerated, col_description(attrelid, attnum)
from pg_attribute join pg_class c on c.oid = attrelid
where relkind = 'r' and relnamespace in :schemas and attnum > 0 and not attisdropped;

select 'default', adrelid::regclass, attname from pg_attrdef join pg_attribute on attrelid = adrelid and attnum = adnum
where pg_get_expr(adbin, adrelid) !~* '^null($|::)';

select 'constraint', conrelid::regclass, conname, convalidated, case when contype <> 'c' then pg_get_constraintdef(oid) end
from pg_constraint where connamespace in :schemas;

select 'index', pg_get_indexdef(oid) from pg_class where relkind = 'i' and relnamespace in :schemas;

select 'sequence', seqrelid::regclass, seqtypid::regtype, seqstart, seqincrement, seqmin, seqmax, seqcache, seqcycle from pg_sequence;

select 'owned', objid::regclass, refobjid::regclass, deptype from pg_depend join pg_sequence on seqrelid = objid
where classid = 'pg_class'::regclass and refclassid = classid;

select 'label', t.oid::regtype, typowner::regrole, row_number() over (partition by t.oid order by enumsortorder), enumlabel
from pg_enum join pg_type t on t.oid = enumtypid;

select format('copy (select %L, %s from %I.%I) to stdout', nspname || '.' || relname,
  case relkind when 'S' then 'last_value, is_called' else '*' end, nspname, relname)
from pg_class join pg_namespace n on n.oid = relnamespace where relkind in ('r', 'S') and n.oid in :schemas \gexec
