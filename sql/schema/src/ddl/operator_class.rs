//! The operator class of an index's column: whether it suits the column's type, and what the descriptor keeps of it.

use catalog::Feature;
use catalog::version::ClusterVersion;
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

/// Checks the class that a key has stored against the key's type.
///
/// # Errors
/// As `stored`.
pub fn check_stored(oid: u32, ty: TypeId) -> SqlResult<()> {
    OperatorClass::by_oid(oid).map_or(Ok(()), |class| must_accept(class, ty))
}

fn must_accept(class: &OperatorClass, ty: TypeId) -> SqlResult<()> {
    if !class.accepts(ty) {
        let text = format!("operator class \"{}\" does not accept data type {ty}", class.name);
        return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, text));
    }
    Ok(())
}
