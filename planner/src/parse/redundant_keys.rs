//! Merges the constraints of a new table or column that would build the same index, as PostgreSQL does.
//!
//! `CREATE TABLE t (id int UNIQUE, PRIMARY KEY (id))` gets one index. The primary key or else the first constraint stays, and takes
//! the other's name if it has none. Two named constraints both stay, so that the output of SHOW CREATE TABLE recreates its table.

use super::ddl::{CreateIndex, IndexColumnDef, IndexKey, TableConstraint};
use super::layout::KeyLayout;

pub(super) fn merge(constraints: &mut Vec<TableConstraint>) {
    let is_primary = |constraint: &TableConstraint| matches!(constraint, TableConstraint::PrimaryKey { .. });
    let mut at = 0;
    while let Some(own) = constraints.get(at) {
        let replaces = |other: &usize| {
            let other = &constraints[*other];
            !is_primary(own) && has_same_index(own, other) && name(own).and(name(other)).is_none()
        };
        let Some(kept) = constraints.iter().position(is_primary).into_iter().chain(0..at).find(replaces)
        else {
            at += 1;
            continue;
        };

        if let Some(given) = name(own).cloned() {
            match &mut constraints[kept] {
                TableConstraint::PrimaryKey { name, .. } | TableConstraint::Unique { name, .. } => {
                    *name = Some(given)
                }
                TableConstraint::Exclude { index, .. } => index.name = Some(given),
                _ => {}
            }
        }
        constraints.remove(at);
    }
}

fn name(constraint: &TableConstraint) -> Option<&String> {
    match constraint {
        TableConstraint::PrimaryKey { name, .. } | TableConstraint::Unique { name, .. } => name.as_ref(),
        TableConstraint::Exclude { index, .. } => index.name.as_ref(),
        _ => None,
    }
}

fn has_same_index(a: &TableConstraint, b: &TableConstraint) -> bool {
    match (a, b) {
        (
            TableConstraint::Exclude { index: a, timing },
            TableConstraint::Exclude { index: b, timing: other },
        ) => timing == other && is_same_exclusion(a, b),
        _ => unique_key(a).is_some_and(|key| Some(key) == unique_key(b)),
    }
}

/// Everything that defines the index of a primary key or a unique constraint.
fn unique_key(constraint: &TableConstraint) -> Option<impl PartialEq> {
    let (TableConstraint::PrimaryKey { columns, layout, include, timing, .. }
    | TableConstraint::Unique { columns, layout, include, timing, .. }) = constraint
    else {
        return None;
    };
    let equates_nulls = matches!(constraint, TableConstraint::Unique { nulls_not_distinct: true, .. });
    Some((columns, include, timing, equates_nulls, arrangement(layout)))
}

/// A layout without its storage parameters, which PostgreSQL does not compare.
fn arrangement(layout: &KeyLayout) -> impl PartialEq {
    (&layout.buckets, &layout.descending, &layout.split_at, layout.without_overlaps)
}

/// Expressions are compared by their text, because their syntax trees contain positions.
fn is_same_exclusion(a: &CreateIndex, b: &CreateIndex) -> bool {
    let is_same_key = |(a, b): (&IndexColumnDef, &IndexColumnDef)| match (&a.key, &b.key) {
        (IndexKey::Expression(first), IndexKey::Expression(second)) => {
            first.sql == second.sql && *a == IndexColumnDef { key: a.key.clone(), ..b.clone() }
        }
        _ => a == b,
    };
    (a.method, &a.include, a.columns.len()) == (b.method, &b.include, b.columns.len())
        && arrangement(&a.layout) == arrangement(&b.layout)
        && a.predicate.as_ref().map(|own| &own.sql) == b.predicate.as_ref().map(|own| &own.sql)
        && a.columns.iter().zip(&b.columns).all(is_same_key)
}
