//! USAGE on types. A role needs it to give a type to a column, an attribute, a domain or a routine, whichever statement does so.

use catalog::descriptor::privilege::USAGE;
use catalog::rights::{self, Need};
use catalog::{ColumnDescriptor, DescriptorKind, EnumDescriptor, RoutineDescriptor, TableDescriptor};
use tables::SessionCatalog;
use tables::error::SqlResult;
use tables::snapshot::Object;

/// Asks for each type that the `new` descriptor of an object uses more often than its present one.
///
/// # Errors
/// 42501.
pub fn require(catalog: &SessionCatalog, id: u32, new: &DescriptorKind) -> SqlResult<()> {
    let after = match new {
        DescriptorKind::Table(table) => of_table(table),
        DescriptorKind::Enum(ty) => of_type(ty),
        DescriptorKind::Routine(routine) => of_routine(routine),
        _ => return Ok(()),
    };
    let mut before = match catalog.snapshot.loaded(id).map(|entry| &entry.object) {
        Some(Object::Table(table)) => of_table(table),
        Some(Object::Enum(ty)) => of_type(ty),
        Some(Object::Routine(routine)) => of_routine(routine),
        _ => Vec::new(),
    };

    for used in after {
        if let Some(at) = before.iter().position(|old| *old == used) {
            before.swap_remove(at);
        } else if let Some(ty) = catalog.snapshot.enum_by_id(used) {
            catalog.may(Need::All(rights::Object::user_type(ty), USAGE))?;
        }
    }
    Ok(())
}

fn of_table(table: &TableDescriptor) -> Vec<u32> {
    let typed = (table.of_type != 0).then_some(table.of_type);
    // The hidden column of regions is the system's choice.
    let chosen = table
        .columns
        .iter()
        .filter(|column| !column.is_leaving())
        .filter(|column| !column.hidden || column.name != planner::REGION_COLUMN);
    chosen.filter_map(type_of).chain(typed).collect()
}

fn of_type(ty: &EnumDescriptor) -> Vec<u32> {
    ty.definition.iter().flat_map(|definition| &definition.columns).filter_map(type_of).collect()
}

fn of_routine(routine: &RoutineDescriptor) -> Vec<u32> {
    let declared = routine.parameters.iter().map(|parameter| parameter.ty).chain([routine.result]);
    declared.filter_map(|ty| ty.declared().catalog_type()).map(datum::TypeId::descriptor_id).collect()
}

fn type_of(column: &ColumnDescriptor) -> Option<u32> {
    column.declared_type().map(datum::TypeId::descriptor_id)
}
