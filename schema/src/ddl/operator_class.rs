//! The operator class of an index's column: whether it suits the column's type, and what the descriptor keeps of it.

use catalog::version::ClusterVersion;
use catalog::{ColumnDescriptor, Feature, TableDescriptor};
use datum::TypeId;
use datum::operator_class::OperatorClass;
use tables::error::{SqlError, SqlResult, SqlState};

/// The value of `IndexColumn::operator_class` for a column of type `ty` that names `class`.
///
/// # Errors
/// 42804: the class is for another type.
pub fn stored(class: Option<&OperatorClass>, ty: TypeId, version: ClusterVersion) -> SqlResult<u32> {
    let Some(class) = class else { return Ok(0) };
    must_accept(class, ty)?;

    // Release 0.1 accepts and forgets all but the pattern classes, and so does a cluster in which it may still run.
    let is_forgotten = !version.allows(Feature::OperatorClasses) && !class.name.ends_with("_pattern_ops");
    Ok(if is_forgotten || OperatorClass::default_for(ty) == Some(class) { 0 } else { class.oid })
}

/// Checks the classes that indexes name for a column against its new type.
///
/// # Errors
/// As `stored`.
pub fn check_new_type(table: &TableDescriptor, new: &ColumnDescriptor) -> SqlResult<()> {
    // An index without a name has been dropped.
    let keys = table.all_indexes().filter(|index| index.is_named()).flat_map(|index| &index.columns);
    keys.filter(|key| key.column_id == new.id)
        .filter_map(|key| OperatorClass::by_oid(key.operator_class))
        .try_for_each(|class| must_accept(class, new.sql_type().id))
}

fn must_accept(class: &OperatorClass, ty: TypeId) -> SqlResult<()> {
    if !class.accepts(ty) {
        let text = format!("operator class \"{}\" does not accept data type {ty}", class.name);
        return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, text));
    }
    Ok(())
}
