//! The columns by which computed tables are searched, and how a value of each leads to the objects whose rows may have it.
//!
//! Each row of these tables is made from one descriptor, its *holder*: an index's rows from its table, a foreign key's from the table
//! that refers. A key must lead to the holders of all rows with its value, and may lead to more.

use planner::plan::Reach;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lead {
    /// The holder's own OID.
    Holder,
    /// The OID of the holder, of its row type, or of a part of it: an index, a constraint, a default, a rule, a policy.
    Part,
    /// The OID of a relation, or of a part of one, that the holder names.
    Named,
    /// The same, or the OID of an object whose users are not listed anywhere, such as a type.
    NamedOrOther,
    /// The OID of a type.
    Type,
    /// The name of the holder, or of one of its indexes or constraints.
    Name,
    /// The same, or a name that is made up for a NOT NULL.
    ConstraintName,
    /// The name of the holder, or of a relation that it names.
    NamedName,
    TypeName,
    /// `typtype`.
    TypeKind,
    /// The OID or the name of the holder's schema.
    Schema,
    /// The rows have no holder, and test the key themselves.
    Own,
}

impl Lead {
    pub fn reach(self) -> Reach {
        if matches!(self, Lead::Schema | Lead::TypeKind) { Reach::Group } else { Reach::Object }
    }
}

/// In these keys 0 means "none", which the rows of any holder may say.
pub const WITH_ZERO: [&str; 6] = ["confrelid", "conindid", "reltype", "typarray", "typelem", "typrelid"];

pub fn of(schema: &str, table: &str) -> &'static [(&'static str, Lead)] {
    match schema {
        "pg_catalog" => of_pg_catalog(table),
        "information_schema" => of_standard(table),
        _ => &[],
    }
}

fn of_pg_catalog(table: &str) -> &'static [(&'static str, Lead)] {
    use Lead::*;
    match table {
        "pg_attrdef" => &[("oid", Part), ("adrelid", Holder)],
        "pg_attribute" => &[("attrelid", Part)],
        "pg_class" => &[("oid", Part), ("reltype", Type), ("relname", Name), ("relnamespace", Schema)],
        "pg_collation" => &[("oid", Own), ("collname", Own)],
        "pg_constraint" => &[
            ("oid", Part),
            ("conrelid", Holder),
            ("conindid", Named),
            ("confrelid", Named),
            ("conname", Name),
            ("connamespace", Schema),
        ],
        "pg_depend" => &[("objid", Part), ("refobjid", NamedOrOther)],
        "pg_description" => &[("objoid", Part)],
        "pg_index" => &[("indexrelid", Part), ("indrelid", Holder)],
        "pg_inherits" => &[("inhrelid", Part), ("inhparent", Named)],
        "pg_partitioned_table" => &[("partrelid", Holder)],
        "pg_policy" => &[("oid", Part), ("polrelid", Holder)],
        "pg_proc" => &[("oid", Own), ("proname", Own)],
        "pg_rewrite" => &[("oid", Part), ("ev_class", Holder)],
        "pg_sequence" => &[("seqrelid", Holder)],
        "pg_shdepend" => &[("objid", Part)],
        "pg_statistic_ext" => &[("oid", Part), ("stxrelid", Holder), ("stxnamespace", Schema)],
        "pg_trigger" => &[("oid", Part), ("tgrelid", Holder)],
        "pg_type" => &[
            ("oid", Type),
            ("typarray", Type),
            ("typelem", Type),
            ("typrelid", Holder),
            ("typname", TypeName),
            ("typnamespace", Schema),
            ("typtype", TypeKind),
        ],

        "pg_indexes" => &[("tablename", Name), ("indexname", Name), ("schemaname", Schema)],
        "pg_matviews" => &[("matviewname", Name), ("schemaname", Schema)],
        "pg_policies" | "pg_stats" | "pg_tables" => &[("tablename", Name), ("schemaname", Schema)],
        "pg_sequences" => &[("sequencename", Name), ("schemaname", Schema)],
        "pg_views" => &[("viewname", Name), ("schemaname", Schema)],
        "pg_stat_all_tables"
        | "pg_stat_user_tables"
        | "pg_statio_all_tables"
        | "pg_statio_user_tables"
        | "pg_statio_all_sequences"
        | "pg_statio_user_sequences" => &[("relid", Holder), ("relname", Name), ("schemaname", Schema)],
        "pg_stat_all_indexes"
        | "pg_stat_user_indexes"
        | "pg_statio_all_indexes"
        | "pg_statio_user_indexes" => &[
            ("relid", Holder),
            ("indexrelid", Part),
            ("relname", Name),
            ("indexrelname", Name),
            ("schemaname", Schema),
        ],
        _ => &[],
    }
}

fn of_standard(view: &str) -> &'static [(&'static str, Lead)] {
    use Lead::*;
    match view {
        "tables"
        | "columns"
        | "views"
        | "column_column_usage"
        | "column_domain_usage"
        | "column_udt_usage"
        | "table_privileges"
        | "role_table_grants"
        | "column_privileges"
        | "role_column_grants" => &[("table_name", Name), ("table_schema", Schema)],
        "table_constraints" | "key_column_usage" => &[
            ("table_name", Name),
            ("constraint_name", ConstraintName),
            ("table_schema", Schema),
            ("constraint_schema", Schema),
        ],
        "check_constraints" | "referential_constraints" => {
            &[("constraint_name", ConstraintName), ("constraint_schema", Schema)]
        }
        "constraint_column_usage" | "constraint_table_usage" => {
            &[("table_name", NamedName), ("constraint_name", Name), ("constraint_schema", Schema)]
        }
        "view_column_usage" | "view_table_usage" => {
            &[("table_name", NamedName), ("view_name", Name), ("view_schema", Schema)]
        }
        "triggers" | "triggered_update_columns" => {
            &[("event_object_table", Name), ("event_object_schema", Schema), ("trigger_schema", Schema)]
        }
        "sequences" => &[("sequence_name", Name), ("sequence_schema", Schema)],
        "element_types" | "usage_privileges" | "role_usage_grants" => {
            &[("object_name", Name), ("object_schema", Schema)]
        }
        _ => &[],
    }
}
