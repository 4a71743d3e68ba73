-- Questions about one table, in the forms in which tools ask them. Each catalog has its schema and an alias.
-- psql
select c.oid, n.nspname from pg_catalog.pg_class c left join pg_catalog.pg_namespace n on n.oid = c.relnamespace
where c.relname operator(pg_catalog.~) '^(orders)$' collate "default" and pg_table_is_visible(c.oid);

select c.relkind, toast.reloptions, am.amname from pg_catalog.pg_class c
left join pg_catalog.pg_class toast on c.reltoastrelid = toast.oid left join pg_catalog.pg_am am on c.relam = am.oid where c.oid = @oid;

select a.attname,
  (select pg_get_expr(d.adbin, d.adrelid) from pg_catalog.pg_attrdef d where d.adrelid = a.attrelid and d.adnum = a.attnum and a.atthasdef),
  (select c.collname from pg_catalog.pg_collation c, pg_catalog.pg_type t
    where c.oid = a.attcollation and t.oid = a.atttypid and a.attcollation <> t.typcollation)
from pg_catalog.pg_attribute a where a.attrelid = @oid and a.attnum > 0;

select own.relname, k.contype from pg_catalog.pg_class c, pg_catalog.pg_class own, pg_catalog.pg_index i
left join pg_catalog.pg_constraint k on k.conrelid = i.indrelid and k.conindid = i.indexrelid and k.contype in ('p', 'u', 'x')
where c.oid = @oid and c.oid = i.indrelid and i.indexrelid = own.oid;

select k.conname from pg_catalog.pg_constraint k
where k.confrelid in (select pg_partition_ancestors('events_low') union all values ('customers'::regclass)) and k.contype = 'f';

select p.polname, s.stxname from pg_catalog.pg_policy p, pg_catalog.pg_statistic_ext s where p.polrelid = @oid and s.stxrelid = @oid;

select c.relname from pg_catalog.pg_class c, pg_catalog.pg_inherits i where c.oid = i.inhrelid and i.inhparent = 'events'::regclass;

select c.relname, a.attname from pg_catalog.pg_class c join pg_catalog.pg_depend d on c.oid = d.refobjid
join pg_catalog.pg_namespace n on n.oid = c.relnamespace
join pg_catalog.pg_attribute a on a.attrelid = c.oid and a.attnum = d.refobjsubid
where d.classid = 'pg_class'::regclass and d.objid = 'orders_id_seq'::regclass;

-- Columns with their types, defaults and comments
select a.attname, t.typname, d.adbin, c.collname from pg_catalog.pg_attribute a
left join pg_catalog.pg_attrdef d on a.attrelid = d.adrelid and a.attnum = d.adnum
left join pg_catalog.pg_type t on a.atttypid = t.oid
left join pg_catalog.pg_collation c on a.attcollation = c.oid and a.attcollation <> t.typcollation
where a.attrelid = '"orders"'::regclass and a.attnum > 0;

select * from (
  select n.nspname, a.attname, t.typtype, e.description, row_number() over (partition by a.attrelid order by a.attnum)
  from pg_catalog.pg_namespace n join pg_catalog.pg_class c on c.relnamespace = n.oid
  join pg_catalog.pg_attribute a on a.attrelid = c.oid join pg_catalog.pg_type t on a.atttypid = t.oid
  left join pg_catalog.pg_attrdef d on a.attrelid = d.adrelid and a.attnum = d.adnum
  left join pg_catalog.pg_description e on c.oid = e.objoid and a.attnum = e.objsubid
  left join pg_catalog.pg_class listing on listing.oid = e.classoid and listing.relname = 'pg_class'
  where c.relkind in ('r', 'p', 'v') and n.nspname like 'public' and c.relname like 'or_ers'
) described;

select a.attname, t.typname, tn.nspname, element.typname, base.typname from pg_catalog.pg_type t
join pg_catalog.pg_namespace tn on tn.oid = t.typnamespace join pg_catalog.pg_attribute a on a.atttypid = t.oid
join pg_catalog.pg_class c on c.oid = a.attrelid left join pg_catalog.pg_type element on element.oid = t.typelem
left join pg_catalog.pg_type base on base.oid = t.typbasetype
where c.relname = 'orders'::varchar and pg_table_is_visible(c.oid);

select a.attname from pg_catalog.pg_attribute a
where a.attrelid = (select c.oid from pg_catalog.pg_class c where c.relname = 'orders' and c.relnamespace = 'public'::regnamespace);

-- Keys, indexes and sequences
select k.conname, array(
    select a.attname from unnest(k.conkey) with ordinality u (number, place)
    join pg_catalog.pg_attribute a on a.attnum = u.number where a.attrelid = k.conrelid order by u.place),
  (select p.relname || '.' || a.attname from pg_catalog.pg_attribute a join pg_catalog.pg_class p on a.attrelid = p.oid
    where a.attrelid = k.confrelid and a.attnum = k.confkey[1])
from pg_catalog.pg_constraint k join pg_catalog.pg_class c on k.conrelid = c.oid where c.relname = 'orders';

select parent.relname, own.attname, theirs.attname from pg_catalog.pg_constraint k
join pg_catalog.pg_class child on k.conrelid = child.oid join pg_catalog.pg_class parent on k.confrelid = parent.oid
join pg_catalog.pg_attribute own on own.attnum = k.conkey[1] and own.attrelid = child.oid
join pg_catalog.pg_attribute theirs on theirs.attnum = k.confkey[1] and theirs.attrelid = parent.oid
join pg_catalog.pg_namespace n on k.connamespace = n.oid
where k.contype = 'f' and child.relname = 'orders' and n.nspname = any (current_schemas(false));

select ix.relname, ix.reltuples, a.attname from (select *, unnest(i.indkey) as number from pg_catalog.pg_index i) i
left join pg_catalog.pg_class c on i.indrelid = c.oid left join pg_catalog.pg_class ix on i.indexrelid = ix.oid
left join pg_catalog.pg_attribute a on a.attrelid = c.oid and a.attnum = i.number where c.relname = 'orders';

select c.relname, keys.names from pg_catalog.pg_class c left join (
  select i.indrelid, array_agg(a.attname order by a.attname) as names from pg_catalog.pg_index i
  join pg_catalog.pg_attribute a on a.attrelid = i.indrelid and a.attnum = any (i.indkey) group by i.indrelid
) keys on keys.indrelid = c.oid where c.relname in ('orders', 'notes');

select a.attname, s.relname from pg_catalog.pg_class s, pg_catalog.pg_attribute a, pg_catalog.pg_depend d, pg_catalog.pg_constraint k
where s.oid = d.objid and s.relkind = 'S' and a.attrelid = d.refobjid and a.attnum = d.refobjsubid
and a.attrelid = k.conrelid and a.attnum = k.conkey[1] and k.contype = 'p' and d.refobjid = 'orders'::regclass;

select k.conname from pg_catalog.pg_class c join pg_catalog.pg_constraint k on k.conrelid = c.oid or k.confrelid = c.oid
where c.relname = 'customers';

select c.relname from pg_catalog.pg_class c where c.relname = 'orders'
and exists (select from pg_catalog.pg_index i where i.indrelid = c.oid)
and not exists (select from pg_catalog.pg_depend d where d.objid = c.oid and d.deptype = 'e');

with recursive tree (id) as (
  select 'events'::regclass::oid union all select i.inhrelid from pg_catalog.pg_inherits i join tree on i.inhparent = tree.id
) select c.relname from tree join pg_catalog.pg_class c on c.oid = tree.id;

select x.indexname from pg_catalog.pg_indexes x where x.tablename = 'orders';

select c.relname from pg_catalog.pg_class c join pg_catalog.pg_namespace n on n.oid = c.relnamespace where n.nspname = 'other';

-- Types, as drivers ask
select t.typname, p.proname, e.enumlabel from pg_catalog.pg_type t join pg_catalog.pg_proc p on p.oid = t.typreceive
left join pg_catalog.pg_enum e on e.enumtypid = t.oid where t.oid = any (array['mood'::regtype, 'orders'::regtype]::oid[]);

-- The standard's views
select c.column_name, c.data_type from information_schema.columns c where c.table_schema = current_schema() and c.table_name = 'orders';

select t.table_type from information_schema.tables t where t.table_name = any ('{orders,names}'::text[]);

select k.constraint_name, own.column_name, theirs.table_name, r.delete_rule from information_schema.table_constraints k
join information_schema.key_column_usage own on own.constraint_name = k.constraint_name and own.table_schema = k.table_schema
join information_schema.constraint_column_usage theirs on theirs.constraint_name = k.constraint_name
left join information_schema.referential_constraints r on r.constraint_name = k.constraint_name
left join information_schema.check_constraints c on c.constraint_name = k.constraint_name
where k.table_name = 'orders';

select c.column_name, keys.constraint_type, a.attnum from information_schema.columns c left join (
  select k.table_schema, k.table_name, u.column_name, k.constraint_type from information_schema.table_constraints k
  join information_schema.key_column_usage u on k.table_name = u.table_name and k.constraint_name = u.constraint_name
) keys on keys.table_schema = c.table_schema and keys.table_name = c.table_name and keys.column_name = c.column_name
left join pg_catalog.pg_attribute a on a.attrelid = (c.table_schema || '.' || c.table_name)::regclass and a.attname = c.column_name
where c.table_name = 'orders';
