//! The isolation level with which the sessions of a database or a role begin.

use crate::editor::Editor;
use catalog::{DatabaseDescriptor, DescriptorKind, RoleDescriptor};
use planner::parse::ddl::{IsolationLevel, SetValue};
use tables::error::{SqlError, SqlResult, SqlState};

const SETTING: &str = "default_transaction_isolation";

/// # Errors
/// 22023.
pub fn checked_level(name: &str) -> SqlResult<IsolationLevel> {
    IsolationLevel::named(name).ok_or_else(|| {
        let text = format!("invalid value for parameter \"{SETTING}\": \"{name}\"");
        SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text).with_hint(IsolationLevel::HINT)
    })
}

/// The level that `command` ... SET or RESET asks for; `None`: no level.
///
/// # Errors
/// 0A000 for any other parameter; 22023.
pub fn level_of(
    command: &str,
    variable: &str,
    value: Option<&SetValue>,
) -> SqlResult<Option<IsolationLevel>> {
    let resets_all = value.is_none() && variable == "all";
    if !resets_all && !variable.eq_ignore_ascii_case(SETTING) {
        let error = SqlError::unsupported(format!("{command} ... SET is not supported for \"{variable}\""));
        return Err(error.with_hint(format!("Only {SETTING} can be set there. Set others in the session.")));
    }

    match value {
        None | Some(SetValue::Default) => Ok(None),
        Some(SetValue::Values(values)) => match &values[..] {
            [name] => checked_level(name).map(Some),
            _ => Err(SqlError::new(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("SET {SETTING} takes only one argument"),
            )),
        },
        Some(SetValue::Current) => {
            Err(SqlError::unsupported(format!("{command} ... SET ... FROM CURRENT is not supported")))
        }
    }
}

fn stored(level: Option<IsolationLevel>) -> String {
    level.map_or("", IsolationLevel::name).to_owned()
}

/// Any level also gives a database from before release 0.6 all of them, for good.
pub async fn set_of_database(
    edit: &mut Editor<'_>,
    name: &str,
    level: Option<IsolationLevel>,
) -> SqlResult<()> {
    let (id, old) = edit.snapshot().database(name).ok_or_else(|| super::database::undefined(name))?;
    let new = DatabaseDescriptor {
        has_isolation_levels: old.has_isolation_levels || level.is_some(),
        default_isolation: stored(level),
        ..(**old).clone()
    };
    edit.put(id, DescriptorKind::Database(new)).await
}

pub async fn set_of_role(edit: &mut Editor<'_>, name: &str, level: Option<IsolationLevel>) -> SqlResult<()> {
    let (id, old) = edit.role(name)?;
    super::role::must_not_be_predefined(id, name)?;

    let new = RoleDescriptor { default_isolation: stored(level), ..(*old).clone() };
    edit.put(id, DescriptorKind::Role(new)).await
}
