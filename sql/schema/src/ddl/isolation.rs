//! The isolation level with which the sessions of a database begin.

use crate::editor::Editor;
use catalog::{DatabaseDescriptor, DescriptorKind};
use planner::parse::ddl::IsolationLevel;
use tables::error::{SqlError, SqlResult, SqlState};

pub const SETTING: &str = "default_transaction_isolation";

/// # Errors
/// 22023.
pub fn checked_level(name: &str) -> SqlResult<IsolationLevel> {
    IsolationLevel::named(name).ok_or_else(|| {
        let text = format!("invalid value for parameter \"{SETTING}\": \"{name}\"");
        SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text).with_hint(IsolationLevel::HINT)
    })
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
        default_isolation: level.map_or("", IsolationLevel::name).to_owned(),
        ..(**old).clone()
    };
    edit.put(id, DescriptorKind::Database(new)).await
}
