"""Queries that describe a database, so that two servers or a restored copy can be compared."""

from cluster import Client

from .script import OWN_PREFIX

IN_PUBLIC = "join pg_namespace n on n.oid = relnamespace where nspname = 'public'"
COLUMNS = f"""select relname, attname from pg_attribute join pg_class c on c.oid = attrelid {IN_PUBLIC}
    and relkind in ('r', 'm') and attnum > 0 and not attisdropped and not starts_with(attname, '{OWN_PREFIX}') order by 1, 2"""
# What the schema changes of a script can change. Names that a server makes up are left out.
CATALOG = [
    f"select relname, relkind, relrowsecurity from pg_class {IN_PUBLIC} and relname ~ '^[a-z]\\d+(_p\\d+)*$'",
    f"""select relname, attname, format_type(atttypid, atttypmod), attnotnull from pg_attribute
    join pg_class c on c.oid = attrelid {IN_PUBLIC}
    and relkind in ('r', 'p') and attnum > 0 and not attisdropped and attname <> 'meridian_region'""",
    "select distinct conname, convalidated from pg_constraint where conname ~ '^[a-z]\\d+(_pkey)?$'",
    "select polname from pg_policy",
    "select pubname, tablename from pg_publication_tables",
    "select proname from pg_proc p join pg_namespace n on n.oid = pronamespace where nspname = 'public' and proname ~ '^f\\d+$'",
    "select distinct tgname, tgenabled from pg_trigger where tgname ~ '^r\\d+$'",
    """select nspname, name from pg_namespace n left join (
        select relnamespace, relname from pg_class where relkind <> 'i' union all select pronamespace, proname from pg_proc
        union all select typnamespace, typname from pg_type where typtype in ('d', 'e')
    ) objects (namespace, name) on namespace = n.oid where nspname ~ '^n\\d+$'""",
]
DISTRIBUTED = "select table_name, citus_table_type from citus_tables order by 1"
COLUMNAR = "from meridian_catalog.columnar_replicas where database_name = current_database()"
# What a restored copy must share with its original, beyond CATALOG. PostgreSQL spells it otherwise, or does not have it.
DEFINITIONS = [
    DISTRIBUTED,
    f"select table_name, replicas {COLUMNAR}",
    "select indexdef from pg_indexes where schemaname = 'public'",
    "select viewname, definition from pg_views where schemaname = 'public'",
    f"select conname, pg_get_constraintdef(k.oid) from pg_constraint k join pg_class c on c.oid = conrelid {IN_PUBLIC}",
    f"select relname, relacl from pg_class {IN_PUBLIC}",
    """select table_name, locality, residency, shard_by, buckets from meridian_catalog.tables
    where database = current_database() and schema_name = 'public' """,
]


def stored_tables(postgres: Client) -> dict[str, list[str]]:
    """The relations that hold rows, with the columns that can be compared."""
    tables: dict[str, list[str]] = {}
    for table, column in postgres.execute(COLUMNS):
        tables.setdefault(table, []).append(column)
    return tables
