//! Which types lie within another: as its base type, as an attribute, or as their elements.

use super::shown;
use crate::editor::Editor;
use catalog::ColumnDescriptor;
use datum::TypeId;
use planner::bind::domains::TYPE_DEPTH_MAX;
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult, SqlState};

/// The attributes of a composite type, or the one column of a domain.
pub fn columns_of(edit: &Editor<'_>, ty: TypeId) -> Vec<ColumnDescriptor> {
    let copy = ty.catalog_type().and_then(|ty| edit.copy_of_type(ty, edit.session.database_id));
    copy.and_then(|copy| copy.definition).map(|definition| definition.columns).unwrap_or_default()
}

fn declared(column: &ColumnDescriptor) -> TypeId {
    let ty = column.sql_type().declared().id;
    ty.element().unwrap_or(ty)
}

/// A type and all that lie within it, built-in ones too. Of an array only the element's type is listed.
pub fn within(edit: &Editor<'_>, ty: TypeId) -> BTreeSet<TypeId> {
    let (mut found, mut pending) = (BTreeSet::new(), vec![ty.element().unwrap_or(ty)]);
    while let Some(next) = pending.pop() {
        if found.insert(next) {
            pending.extend(columns_of(edit, next).iter().map(declared));
        }
    }
    found
}

/// Whether the values of a column hold values of a type.
pub fn holds(edit: &Editor<'_>, column: &ColumnDescriptor, ty: TypeId) -> bool {
    !column.is_leaving() && within(edit, declared(column)).contains(&ty)
}

/// Checks a type whose columns are new. Stored values nest no deeper than their types, and their readers have a bound.
///
/// # Errors
/// 42P16: it contains itself; 54000: it is too deep.
pub fn check_depth(edit: &Editor<'_>, ty: TypeId) -> SqlResult<()> {
    let mut level = BTreeSet::from([ty]);
    for _ in 0..=TYPE_DEPTH_MAX {
        let columns = level.iter().flat_map(|outer| columns_of(edit, *outer));
        level = columns.filter_map(|column| column.declared_type()).collect();
        if level.is_empty() {
            return Ok(());
        }
        if level.contains(&ty) {
            let text = format!("composite type {} cannot be made a member of itself", shown(edit, ty));
            return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text));
        }
    }
    let text =
        format!("type {} has more than {TYPE_DEPTH_MAX} levels of other types within it", shown(edit, ty));
    Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text)
        .with_hint("Give it the innermost attributes itself."))
}
