//! Stores the login rules in the root role's descriptor. The router checks what needs its libraries or the client's connection.

use crate::editor::Editor;
use catalog::DescriptorKind;
use catalog::access::hba::Rules;
use catalog::access::{AccessChange, AccessError, AccessSetting};
use catalog::reserved::ROOT_ROLE_ID;
use tables::error::{SqlError, SqlResult, SqlState};

const WARNINGS_MAX: usize = 10;

pub fn tag(change: &AccessChange) -> &'static str {
    match change {
        AccessChange::Set { .. } => "ALTER SYSTEM",
        AccessChange::CreateProvider { .. } => "CREATE TOKEN PROVIDER",
        AccessChange::DropProvider { .. } => "DROP TOKEN PROVIDER",
    }
}

pub async fn change(edit: &mut Editor<'_>, change: &AccessChange) -> SqlResult<()> {
    let root = edit.snapshot().role_by_id(ROOT_ROLE_ID);
    let mut root = (**root.ok_or_else(|| SqlError::internal("the root role is missing"))?).clone();
    let mut config = root.access.take().map(|stored| *stored).unwrap_or_default();
    if let AccessChange::DropProvider { name, if_exists: true } = change
        && config.provider(name).is_none()
    {
        edit.notice(format!("token provider \"{name}\" does not exist, skipping"));
        return Ok(());
    }

    for (warning, hint) in config.change(change).map_err(refusal)? {
        edit.warn(warning, hint);
    }
    if let AccessChange::Set { setting: AccessSetting::Hba, value: Some(text) } = change {
        warn_of_unknown_names(edit, &Rules::parse(text).unwrap_or_default());
    }
    root.access = config.into_stored();
    edit.put(ROOT_ROLE_ID, DescriptorKind::Role(root)).await
}

/// A misspelt name in a rule that rejects would otherwise pass unnoticed.
fn warn_of_unknown_names(edit: &mut Editor<'_>, rules: &Rules) {
    let snapshot = edit.snapshot();
    let unknown = rules.rules.iter().flat_map(|rule| {
        let databases = rule.database_names().filter(|name| snapshot.database(name).is_none());
        let roles = rule.role_names().filter(|name| snapshot.role(name).is_none());
        let named = databases.map(|name| ("database", name)).chain(roles.map(|name| ("role", name)));
        named.map(|(kind, name)| {
            format!("line {} of meridian.hba names {kind} \"{name}\", which does not exist", rule.line_number)
        })
    });
    for text in Vec::from_iter(unknown.take(WARNINGS_MAX)) {
        edit.warn(text, "Correct the name, unless you will create it later.");
    }
}

fn refusal(error: AccessError) -> SqlError {
    let (code, hint) = match error {
        AccessError::Line(..) => (SqlState::CONFIG_FILE_ERROR, "Nothing has changed."),
        AccessError::NoRules => (
            SqlState::CONFIG_FILE_ERROR,
            "ALTER SYSTEM RESET meridian.hba lets every role log in with its password.",
        ),
        AccessError::TooLong(..) => {
            (SqlState::PROGRAM_LIMIT_EXCEEDED, "Shorten it, for example with +group or a regular expression.")
        }
        AccessError::TooManyProviders => (SqlState::PROGRAM_LIMIT_EXCEEDED, "Drop one that no rule uses."),
        AccessError::DuplicateProvider(_) => {
            (SqlState::DUPLICATE_OBJECT, "Use CREATE OR REPLACE TOKEN PROVIDER.")
        }
        AccessError::UndefinedProvider(_) => {
            (SqlState::UNDEFINED_OBJECT, "meridian_catalog.token_providers lists them.")
        }
        AccessError::InUse { .. } => (SqlState::DEPENDENT_OBJECTS_STILL_EXIST, "Change meridian.hba first."),
    };
    SqlError::new(code, error.to_string()).with_hint(hint)
}
