//! ALTER ROLE and ALTER DATABASE with SET and RESET: the parameters with which new sessions begin.
//!
//! The session has checked the value. The isolation level has a field of its own, which release 0.6 reads too.

use super::{advisory_locks, database, isolation, role};
use crate::editor::Editor;
use catalog::DescriptorKind;
use catalog::descriptor::StoredSetting;
use catalog::erasure;
use catalog::locks::ADVISORY_LOCKS_SETTING;
use catalog::reserved::ROOT_ROLE_ID;
use planner::parse::ddl::SetValue;
use tables::error::{SqlError, SqlResult, SqlState};

/// Of the names and values of one role or database. Every router keeps these descriptors in memory.
const SETTINGS_BYTES_MAX: usize = 64 << 10;

/// One SET or RESET.
pub struct Change<'a> {
    /// `None`: RESET ALL.
    name: Option<&'a str>,
    value: Option<String>,
}

impl<'a> Change<'a> {
    pub fn new(variable: &'a str, value: Option<&SetValue>) -> Change<'a> {
        let name = Some(variable).filter(|name| value.is_some() || *name != "all");
        let value = match value {
            Some(SetValue::Values(values)) => Some(values.join(", ")),
            _ => None,
        };
        Change { name, value }
    }

    fn concerns(&self, name: &str) -> bool {
        self.name.is_none_or(|own| own.eq_ignore_ascii_case(name))
    }

    /// Changes the entries for one database, or for all (0). RESET ALL leaves those that the current role may not set.
    pub fn apply(&self, edit: &Editor<'_>, list: &mut Vec<StoredSetting>, database_id: u32) -> SqlResult<()> {
        let may_set = |name: &str| edit.snapshot().may_store(edit.session.role_id, name).is_ok();
        let is_meant = |old: &StoredSetting| {
            old.database_id == database_id && self.concerns(&old.name) && may_set(&old.name)
        };
        let (Some(name), Some(value)) = (self.name, &self.value) else {
            list.retain(|old| !is_meant(old));
            return Ok(());
        };

        match list.iter().position(is_meant) {
            Some(at) => list[at].value.clone_from(value),
            None => list.push(StoredSetting { database_id, name: name.to_owned(), value: value.clone() }),
        }
        let bytes: usize = list.iter().map(|setting| setting.name.len() + setting.value.len()).sum();
        if bytes > SETTINGS_BYTES_MAX {
            let text = format!("stored settings of {bytes} bytes exceed {SETTINGS_BYTES_MAX}");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text));
        }
        Ok(())
    }

    /// Refuses values that a session accepts, but that would do harm as a default.
    fn check_as_default(&self, edit: &Editor<'_>) -> SqlResult<()> {
        let Some(value) = self.value.as_deref().filter(|value| !value.is_empty()) else { return Ok(()) };

        // No restore would undo an accidental DELETE of any later session.
        if self.concerns(erasure::SETTING) {
            let text = format!("{} cannot be stored for a role or a database", erasure::SETTING);
            return Err(SqlError::unsupported(text)
                .with_hint("Use SET LOCAL in the transaction that erases the rows."));
        }
        if self.concerns("pgaudit.role") && edit.snapshot().role(value).is_none() {
            let text = format!("role \"{value}\" does not exist, so pgaudit.role would select nothing");
            return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text)
                .with_hint("Create the role first, and grant it the privileges whose use is to be logged."));
        }
        Ok(())
    }

    fn is_only_of_isolation(&self) -> bool {
        self.name.is_some() && self.concerns(isolation::SETTING)
    }
}

pub async fn set_of_database(edit: &mut Editor<'_>, name: &str, change: &Change<'_>) -> SqlResult<()> {
    if change.concerns(isolation::SETTING) {
        let level = change.value.as_deref().map(isolation::checked_level).transpose()?;
        isolation::set_of_database(edit, name, level).await?;
    }
    if change.is_only_of_isolation() {
        return Ok(());
    }

    let (id, old) = edit.snapshot().database(name).ok_or_else(|| database::undefined(name))?;
    let mut new = (**old).clone();
    change.check_as_default(edit)?;
    change.apply(edit, &mut new.settings, 0)?;
    if change.concerns(ADVISORY_LOCKS_SETTING) {
        Box::pin(advisory_locks::place(edit, id, &mut new, change.value.as_deref())).await?;
    }
    edit.put(id, DescriptorKind::Database(new)).await
}

/// ALTER SYSTEM, and ALTER ROLE ALL without a database. Only the audit log has settings for the whole cluster.
async fn set_of_cluster(edit: &mut Editor<'_>, change: &Change<'_>) -> SqlResult<()> {
    if !change.name.is_some_and(|name| name.starts_with("pgaudit.")) {
        return Err(SqlError::unsupported("ALTER ROLE ALL ... SET without IN DATABASE is not supported"));
    }
    let root = edit
        .snapshot()
        .role_by_id(ROOT_ROLE_ID)
        .ok_or_else(|| SqlError::internal("the root role is missing"))?;
    let mut new = (**root).clone();
    change.check_as_default(edit)?;
    change.apply(edit, &mut new.settings, StoredSetting::WHOLE_CLUSTER)?;
    edit.put(ROOT_ROLE_ID, DescriptorKind::Role(new)).await
}

/// Without a role, the setting is that of the database.
pub async fn set_of_role(
    edit: &mut Editor<'_>,
    name: Option<&str>,
    in_database: Option<&str>,
    change: &Change<'_>,
) -> SqlResult<()> {
    let name = match (name, in_database) {
        (Some(name), _) => name,
        (None, Some(database)) => return set_of_database(edit, database, change).await,
        (None, None) => return set_of_cluster(edit, change).await,
    };
    let (id, old) = edit.role(name)?;
    role::must_not_be_predefined(id, name)?;
    let database_id = match in_database {
        Some(name) => edit.snapshot().database(name).ok_or_else(|| database::undefined(name))?.0,
        None => 0,
    };

    // DROP DATABASE leaves the entries for it behind.
    let mut new = (*old).clone();
    new.settings.retain(|setting| {
        [0, StoredSetting::WHOLE_CLUSTER].contains(&setting.database_id)
            || edit.snapshot().database_by_id(setting.database_id).is_some()
    });

    if database_id == 0 && change.concerns(isolation::SETTING) {
        let level = change.value.as_deref().map(isolation::checked_level).transpose()?;
        new.default_isolation = level.map_or(String::new(), |level| level.name().to_owned());
    }
    if database_id != 0 || !change.is_only_of_isolation() {
        change.check_as_default(edit)?;
        change.apply(edit, &mut new.settings, database_id)?;
    }
    edit.put(id, DescriptorKind::Role(new)).await
}
