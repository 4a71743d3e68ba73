//! The trigger functions that need no session. Each works only BEFORE a row.

use super::prepared::TableTriggers;
use crate::compiled::rewrite::draft::is_same;
use crate::error::{SqlError, SqlResult, SqlState};
use catalog::trigger::{BuiltIn, Level, Moment, Operation, Trigger};
use datum::search::Letters;
use datum::{Datum, EvalContext};

/// Why a function cannot serve this trigger and operation.
pub(super) fn misuse(function: BuiltIn, trigger: &Trigger, operation: Operation) -> Option<SqlError> {
    let (is_before, is_for_rows) = (trigger.moment() == Moment::Before, trigger.level() == Level::Row);
    let (code, name, rules) = match function {
        BuiltIn::SuppressRedundantUpdates => (
            SqlState::TRIGGER_PROTOCOL_VIOLATED,
            function.name(),
            [
                (operation == Operation::Update, "called on update"),
                (is_before, "called before update"),
                (is_for_rows, "called for each row"),
            ],
        ),
        BuiltIn::TsvectorUpdate | BuiltIn::TsvectorUpdateByColumn => (
            SqlState::INTERNAL_ERROR,
            BuiltIn::TsvectorUpdate.name(),
            [
                (is_for_rows, "fired for row"),
                (is_before, "fired BEFORE event"),
                (operation != Operation::Delete, "fired for INSERT or UPDATE"),
            ],
        ),
    };
    let (_, broken) = rules.into_iter().find(|(holds, _)| !holds)?;
    Some(SqlError::new(code, format!("{name}: must be {broken}")))
}

/// Whether an update changes how the row is stored.
pub(super) fn changes_anything(old: &[Datum], new: &[Datum]) -> bool {
    old.iter().zip(new).any(|(old, new)| !is_same(old, new))
}

/// Computes the `tsvector` column that the trigger's arguments name.
///
/// # Errors
/// The arguments do not fit the table.
pub(super) fn update_tsvector(
    table: &TableTriggers,
    trigger: &Trigger,
    new: &mut [Datum],
    eval: &EvalContext,
) -> SqlResult<()> {
    let row_type = &table.row_type;
    let columns: Vec<_> =
        row_type.names.iter().zip(&row_type.types).map(|(name, ty)| (&**name, ty.id)).collect();
    let mut fields: Vec<Datum> = table.positions.iter().map(|at| new[*at].clone()).collect();

    let is_ascii =
        table.table.descriptor.collation(datum::collation::DEFAULT).is_some_and(|own| own.is_ascii);
    let letters = if is_ascii { Letters::Ascii } else { Letters::Unicode };
    datum::search::trigger::update(
        eval,
        letters,
        trigger.routine_id,
        &trigger.arguments,
        &columns,
        &mut fields,
    )?;
    table.positions.iter().zip(fields).for_each(|(at, value)| new[*at] = value);
    Ok(())
}
