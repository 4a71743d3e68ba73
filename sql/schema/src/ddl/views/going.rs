//! What a statement drops, and what messages call it.

use crate::editor::Editor;
use datum::TypeId;
use tables::snapshot::Object;

/// What a statement drops.
#[derive(Clone, Copy)]
pub enum Going<'a> {
    /// Relations with the sequences of their columns, types and routines.
    Objects(&'a [u32]),
    Column {
        table: u32,
        column: u32,
    },
    PrimaryKey {
        table: u32,
    },
    Extension(&'a str),
    Collation(u32),
    SearchObject(u32),
}

/// The kind and name of an object, with its schema if the search path does not find it.
pub fn described(edit: &Editor<'_>, id: u32) -> String {
    if let Some(routine) = edit.snapshot().routine(id) {
        return edit.catalog.routine_description(&routine);
    }
    let (kind, names) = match edit.snapshot().entry(id).map(|entry| &entry.object) {
        Some(Object::Table(table)) => (table.kind_name(), TypeId::REGCLASS),
        Some(Object::Enum(_)) => ("type", TypeId::REGTYPE),
        _ => ("sequence", TypeId::REGCLASS),
    };
    format!("{kind} {}", edit.catalog.virtuals.reg_out(&edit.catalog, names.0, id).unwrap_or_default())
}
