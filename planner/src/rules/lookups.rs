//! Finds what a statement looks up in the catalog while it runs. Evaluation cannot wait, so the router loads that before.

use super::catalog_keys::{is_early, unnumbered_searches};
use super::node_scalars_mut;
use crate::plan::{Column, Lookups, ProjectItem, Rel, RelKind, SetCall, SetFunction};
use crate::scalar::Scalar;
use datum::table_functions::layout;
use datum::{Datum, SqlType, TypeId};

/// Functions that take a relation as an OID or as text, or show the relations that a routine names.
const FUNCTIONS: &[&str] = &[
    "brin_desummarize_range",
    "brin_summarize_new_values",
    "brin_summarize_range",
    "col_description",
    "gin_clean_pending_list",
    "has_any_column_privilege",
    "has_column_privilege",
    "has_sequence_privilege",
    "has_table_privilege",
    "obj_description",
    "pg_column_is_updatable",
    "pg_describe_object",
    "pg_get_constraintdef",
    "pg_get_function_arg_default",
    "pg_get_function_arguments",
    "pg_get_function_identity_arguments",
    "pg_get_function_result",
    "pg_get_function_sqlbody",
    "pg_get_functiondef",
    "pg_get_indexdef",
    "pg_get_replica_identity_index",
    "pg_get_serial_sequence",
    "pg_get_viewdef",
    "pg_get_ruledef",
    "pg_index_column_has_property",
    "pg_index_has_property",
    "pg_relation_is_updatable",
    "pg_table_is_visible",
    "row_security_active",
    "to_regclass",
];

const SIZE_FUNCTIONS: [&str; 6] = [
    "pg_database_size",
    "pg_indexes_size",
    "pg_relation_size",
    "pg_stat_get_live_tuples",
    "pg_table_size",
    "pg_total_relation_size",
];
const OF_PARTITIONS: [&str; 3] =
    ["pg_get_partition_constraintdef", "pg_get_partkeydef", "satisfies_hash_partition"];

const OF_TYPES: [&str; 5] =
    ["format_type", "pg_input_error_info", "pg_input_is_valid", "pg_type_is_visible", "to_regtypemod"];

fn is_type(ty: SqlType) -> bool {
    matches!(ty.id, TypeId::REGTYPE | TypeId::REGTYPE_ARRAY)
}

fn is_relation(ty: SqlType) -> bool {
    matches!(ty.id, TypeId::REGCLASS | TypeId::REGCLASS_ARRAY)
}

/// A `regclass` is printed by its name. No expression need mention one that a scan brings.
pub(super) fn add_result(lookups: &mut Lookups, columns: &[Column], scans: usize) {
    let is_constant = scans == 0 && lookups.views.is_empty() && !lookups.names.is_empty();
    lookups.by_rows |= !is_constant && columns.iter().any(|column| is_relation(column.ty));

    lookups.prints_types |= columns.iter().any(|column| is_type(column.ty));
    lookups.by_rows |= lookups.prints_types && lookups.views.iter().any(|(_, name)| name == "pg_type");
    lookups.by_rows |= columns.iter().any(|column| column.ty.id == TypeId::REGPROCEDURE);
}

/// Looks at this operator only, not at its inputs.
pub(super) fn add(lookups: &mut Lookups, rel: &mut Rel) {
    if let RelKind::VirtualScan(scan) = &rel.kind {
        let searches = scan.filter.iter().flat_map(|filter| unnumbered_searches(scan, filter));
        lookups.searches.push((scan.name.clone(), searches.filter(is_early).collect()));
        lookups.views.insert((scan.schema.to_string(), scan.name.to_string()));
    }
    match &rel.kind {
        RelKind::TableFunction { calls, .. } => calls.iter().for_each(|call| add_set_call(lookups, call)),
        RelKind::ProjectSet { exprs, .. } => {
            for item in exprs {
                if let ProjectItem::Set(call) = item {
                    add_set_call(lookups, call);
                }
            }
        }
        _ => {}
    }
    for scalar in node_scalars_mut(rel) {
        add_scalar(lookups, scalar);
    }
}

/// A function over the replicas or the sequences counts as a view of its name, because the router reads them beforehand.
fn add_set_call(lookups: &mut Lookups, call: &SetCall) {
    let SetFunction::Table(function) = call.function else { return };
    lookups.prints_types |= OF_TYPES.contains(&function.name);
    lookups.by_rows |= function.name.starts_with("pg_partition_");
    lookups.by_rows |= function.name == "pg_get_publication_tables";
    if function.name == datum::table_functions::SEQUENCE_DATA {
        lookups.views.insert(("pg_catalog".to_owned(), function.name.to_owned()));
    }
    if layout::NAMES.contains(&function.name) {
        lookups.views.insert(("meridian_catalog".to_owned(), function.name.to_owned()));
    }
}

/// What names the relation, if a value is a constant `regclass`.
fn constant_relation(scalar: &Scalar) -> Option<String> {
    match (scalar, scalar.children().as_slice()) {
        _ if scalar.ty().id != TypeId::REGCLASS => None,
        (Scalar::Const { value: Datum::Oid(oid), .. }, _) => Some(oid.to_string()),
        (_, [Scalar::Const { value: Datum::Text(name), .. }]) => Some(name.to_string()),
        _ => None,
    }
}

fn add_scalar(lookups: &mut Lookups, scalar: &Scalar) {
    let children = scalar.children();
    lookups.prints_types |= is_type(scalar.ty()) && scalar.as_const().is_none();
    if is_relation(scalar.ty()) {
        match constant_relation(scalar) {
            Some(name) => lookups.names.extend([name]),
            None => lookups.by_rows = true,
        }
    } else if let Scalar::Call { function, args, .. } = scalar {
        lookups.prints_types |= OF_TYPES.contains(&function.name);
        if function.name == "pg_sequence_last_value" {
            lookups.views.insert(("pg_catalog".to_owned(), datum::table_functions::SEQUENCE_DATA.to_owned()));
        }
        if SIZE_FUNCTIONS.contains(&function.name) {
            lookups.sizes = true;
            lookups.sizes_by_rows |= args.first().and_then(constant_relation).is_none();
        }
        if function.name == "pg_database_size" {
            let is_own = |arg: &Scalar| matches!(arg, Scalar::Call { function, .. } if function.name == "current_database");
            lookups.sizes_of_databases |= !args.iter().all(is_own);
        }
        lookups.by_rows |= lookups.sizes || FUNCTIONS.contains(&function.name);
        lookups.by_rows |= OF_PARTITIONS.contains(&function.name);
    }

    for child in children {
        add_scalar(lookups, child);
    }
}
