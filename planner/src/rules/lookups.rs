//! Finds what a statement looks up in the catalog while it runs. Evaluation cannot wait, so the router loads that before.

use super::node_scalars_mut;
use super::split_or::conjuncts;
use crate::pins::{Pin, Pins};
use crate::plan::{Column, Lookups, ProjectItem, Rel, RelKind, SetCall, SetFunction, VirtualScan};
use crate::scalar::Scalar;
use datum::{Datum, SqlType, TypeId};

/// Functions that take a relation as an OID or as text.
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
    "pg_get_indexdef",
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

const OF_TYPES: [&str; 2] = ["format_type", "pg_type_is_visible"];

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
}

/// Looks at this operator only, not at its inputs.
pub(super) fn add(lookups: &mut Lookups, rel: &mut Rel) {
    if let RelKind::VirtualScan(scan) = &mut rel.kind {
        scan.pinned = pinned(scan);
        lookups.pinned.push((scan.name.clone(), scan.pinned.clone()));
        lookups.views.insert((scan.schema.to_string(), scan.name.to_string()));
        lookups.view_columns.extend(scan.fetch.iter().map(|at| (scan.name.to_string(), *at)));
    }
    let walks_partitions = |call: &SetCall| matches!(call.function, SetFunction::Table(f) if f.name.starts_with("pg_partition_"));
    lookups.by_rows |= match &rel.kind {
        RelKind::TableFunction { calls, .. } => calls.iter().any(walks_partitions),
        RelKind::ProjectSet { exprs, .. } => {
            exprs.iter().any(|item| matches!(item, ProjectItem::Set(call) if walks_partitions(call)))
        }
        _ => false,
    };
    for scalar in node_scalars_mut(rel) {
        add_scalar(lookups, scalar);
    }
}

fn pinned(scan: &VirtualScan) -> Pins {
    let by_position =
        |(id, values)| Some((scan.fetch[scan.fetch_ids.iter().position(|own| *own == id)?], values));
    Pins(scan.filter.iter().flat_map(conjuncts).filter_map(equalities).filter_map(by_position).collect())
}

fn pin(value: &Scalar) -> Option<Pin> {
    match value {
        Scalar::Const { value, .. } => Some(Pin::Constant(value.clone())),
        Scalar::Param { index, .. } => Some(Pin::Parameter(*index)),
        Scalar::Relabel { arg, .. } => pin(arg),
        Scalar::Cast { arg, ty, .. } if ty.id == TypeId::OID => match **arg {
            Scalar::Param { index, ty } if matches!(ty.id, TypeId::INT4 | TypeId::INT8) => {
                Some(Pin::IntegerAsOid(index))
            }
            _ => None,
        },
        _ => None,
    }
}

/// The column of a condition that compares it with constants or parameters, and these. Only types count whose equal values have the same bytes.
fn equalities(condition: &Scalar) -> Option<(usize, Vec<Pin>)> {
    let (column, values) = match condition {
        Scalar::Operator { operator, args, .. } if operator.name == "=" => match &args[..] {
            [value, column @ Scalar::Column { .. }] | [column, value] => {
                (column, std::slice::from_ref(value))
            }
            _ => return None,
        },
        Scalar::InList { operator, all: false, arg, list } if operator.name == "=" => (&**arg, &list[..]),
        _ => return None,
    };

    let Scalar::Column { index, ty } = column else { return None };
    let values: Vec<Pin> = values.iter().map(pin).collect::<Option<_>>()?;
    matches!(ty.id, TypeId::NAME | TypeId::OID | TypeId::CHAR).then_some((*index, values))
}

fn add_scalar(lookups: &mut Lookups, scalar: &Scalar) {
    let children = scalar.children();
    lookups.prints_types |= is_type(scalar.ty()) && scalar.as_const().is_none();
    if is_relation(scalar.ty()) {
        match (scalar, children.as_slice()) {
            (Scalar::Const { value: Datum::Oid(oid), .. }, _) => lookups.names.extend([oid.to_string()]),
            (_, [Scalar::Const { value: Datum::Text(name), .. }]) if scalar.ty().id == TypeId::REGCLASS => {
                lookups.names.insert(name.to_string());
            }
            _ => lookups.by_rows = true,
        }
    } else if let Scalar::Call { function, .. } = scalar {
        lookups.prints_types |= OF_TYPES.contains(&function.name);
        lookups.sizes |= SIZE_FUNCTIONS.contains(&function.name);
        lookups.by_rows |= lookups.sizes || FUNCTIONS.contains(&function.name);
        lookups.by_rows |= OF_PARTITIONS.contains(&function.name);
    }

    for child in children {
        add_scalar(lookups, child);
    }
}
