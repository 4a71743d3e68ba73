//! Warns about settings that are accepted but do not do what their name suggests.
//!
//! Any name with a dot may be set, because applications keep their own values so. A misspelt parameter of Meridian would thus pass
//! unnoticed, and the parameter of a security extension would make a safeguard seem to be on.

use super::parameter;
use tables::{SqlError, SqlState};

/// PostgreSQL extensions that audit or restrict sessions, and that settings alone configure.
const SAFEGUARD_EXTENSIONS: [&str; 6] =
    ["auth_delay", "credcheck", "passwordcheck", "pgauditlogtofile", "safeupdate", "sepgsql"];

/// Returns the warning for setting `name` to `value`, if it deserves one.
pub(crate) fn warning(name: &str, value: &str) -> Option<SqlError> {
    if parameter::find(name).is_some_and(parameter::Parameter::is_of_database) {
        let text = format!("\"{name}\" has no effect on a session, role or function");
        return Some(SqlError::warning(SqlState::WARNING, text).with_hint("Use ALTER DATABASE ... SET."));
    }

    if catalog::access::AccessSetting::named(name).is_some() {
        let text = format!("\"{name}\" has no effect on a session, role, database or function");
        return Some(SqlError::warning(SqlState::WARNING, text).with_hint("Use ALTER SYSTEM SET."));
    }

    let prefix = name.split_once('.').map_or("", |(prefix, _)| prefix);
    let is_own = prefix.eq_ignore_ascii_case("meridian") || prefix.eq_ignore_ascii_case("pgaudit");
    if is_own && parameter::find(name).is_none() {
        let text = format!("\"{name}\" is no parameter of Meridian, and has no effect on it");
        return Some(
            SqlError::warning(SqlState::UNDEFINED_OBJECT, text).with_hint("SHOW ALL lists the parameters."),
        );
    }

    if name.eq_ignore_ascii_case("pgaudit.log_parameter") && parameter::parse_bool(value) == Some(true) {
        let text = "\"pgaudit.log_parameter\" has no effect, because the audit log never holds values";
        return Some(SqlError::warning(SqlState::WARNING, text).with_hint("Remove the setting."));
    }

    if name.eq_ignore_ascii_case("temp_file_limit") && !matches!(value, "" | "-1") {
        let text =
            "\"temp_file_limit\" has no effect, because the temporary files of a query have a fixed limit";
        return Some(
            SqlError::warning(SqlState::WARNING, text)
                .with_hint("Use statement_timeout to stop large queries."),
        );
    }

    let is_named = |extension: &&str| prefix.eq_ignore_ascii_case(extension);
    let extension = SAFEGUARD_EXTENSIONS.into_iter().find(is_named).filter(|_| !value.is_empty())?;
    let hint = match extension.starts_with("pgaudit") {
        true => "The audit log goes to standard error. Collect it from there.",
        false => "Remove the setting, and do not rely on this safeguard.",
    };
    let text = format!("\"{name}\" has no effect, because Meridian does not have the extension {extension}");
    Some(SqlError::warning(SqlState::WARNING, text).with_hint(hint))
}

/// The warning for an ordinary role that changes a setting of pgaudit in a session that is not audited.
pub(crate) fn of_reserved_audit_setting(name: &str) -> SqlError {
    let text = format!("\"{name}\" has no effect, because only a superuser can set it");
    SqlError::warning(SqlState::WARNING, text)
        .with_hint("Let a superuser store it with ALTER ROLE or ALTER DATABASE.")
}
