//! The clauses that CREATE and ALTER of a routine share. The session has checked the values of SET.

use super::invalid;
use crate::ddl::settings::Change;
use crate::editor::Editor;
use catalog::RoutineDescriptor;
use catalog::rights::Need;
use catalog::routine::RoutineKind;
use planner::parse::routine::RoutineOptions;
use tables::error::{SqlError, SqlResult, SqlState};

pub fn apply(edit: &Editor<'_>, options: &RoutineOptions, routine: &mut RoutineDescriptor) -> SqlResult<()> {
    if let (Some(at), RoutineKind::Procedure) = (options.of_function_at, routine.kind()) {
        return Err(invalid("invalid attribute in procedure definition").with_position(at));
    }
    if options.is_leakproof == Some(true) && edit.catalog.may(Need::Superuser).is_err() {
        return Err(SqlError::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            "only superuser can define a leakproof function",
        ));
    }
    if options.rows.is_some() && !routine.returns_set {
        let text = "ROWS is not applicable when function does not return a set";
        return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text));
    }

    routine.declared_volatility = options.volatility.map_or(routine.declared_volatility, i32::from);
    routine.parallel = options.parallel.map_or(routine.parallel, i32::from);
    routine.is_strict = options.is_strict.unwrap_or(routine.is_strict);
    routine.is_security_definer = options.is_security_definer.unwrap_or(routine.is_security_definer);
    routine.is_leakproof = options.is_leakproof.unwrap_or(routine.is_leakproof);
    routine.cost = options.cost.unwrap_or(routine.cost);
    routine.rows = options.rows.unwrap_or(routine.rows);

    for (name, value) in &options.settings {
        Change::new(name, value.as_ref()).apply(edit, &mut routine.settings, 0)?;
    }
    Ok(())
}
