//! Refuses the settings that would not do what their name says.
//!
//! Any name with a dot may be set, because applications keep their own values so. A misspelt parameter of Meridian would thus pass
//! unnoticed, and the parameter of a security extension would make a safeguard seem to be on.
//!
//! Only a client's new value is checked. One that an earlier release has stored locks nobody out, and RESET removes it.

use super::parameter::{self, Parameter};
use catalog::pg_cron;
use tables::error::{SqlError, SqlResult, SqlState};

/// The prefixes under which only known parameters may be set.
const RESERVED_PREFIXES: [&str; 7] = ["cron", "hnsw", "ivfflat", "meridian", "pg_trgm", "pgaudit", "plpgsql"];
/// PostgreSQL extensions that audit or restrict sessions, and that settings alone configure.
const SAFEGUARD_EXTENSIONS: [&str; 6] =
    ["auth_delay", "credcheck", "passwordcheck", "pgauditlogtofile", "safeupdate", "sepgsql"];

/// The object for which a parameter is set.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    Database,
    /// A session, a role or a routine.
    Other,
}

/// # Errors
/// 55P02: the parameter has another scope. 42602: it is unknown under a reserved prefix. 42704, 0A000: the value asks for something
/// that Meridian does not have.
pub(crate) fn refuse(name: &str, value: &str, scope: Scope) -> SqlResult<()> {
    let name = name.to_ascii_lowercase();
    let misplaced = |hint: &str| {
        let text = format!("parameter \"{name}\" cannot be set here");
        Err(SqlError::new(SqlState::CANT_CHANGE_RUNTIME_PARAM, text).with_hint(hint))
    };
    let known = parameter::find(&name);
    if name == pg_cron::LAUNCH_SETTING || known.is_some_and(Parameter::is_of_database) {
        return if scope == Scope::Database { Ok(()) } else { misplaced("Use ALTER DATABASE ... SET.") };
    }
    if catalog::access::AccessSetting::named(&name).is_some() {
        return misplaced("Use ALTER SYSTEM SET.");
    }
    if known.is_some() {
        return refuse_value(&name, value);
    }

    let prefix = name.split_once('.').map_or("", |(prefix, _)| prefix);
    if RESERVED_PREFIXES.contains(&prefix) {
        let text = format!("invalid configuration parameter name \"{name}\"");
        return Err(SqlError::new(SqlState::INVALID_NAME, text)
            .with_detail(format!("\"{prefix}\" is a reserved prefix."))
            .with_hint("SHOW ALL lists the parameters."));
    }
    if SAFEGUARD_EXTENSIONS.contains(&prefix)
        && !value.is_empty()
        && parameter::parse_bool(value) != Some(false)
    {
        let hint = match prefix {
            "pgauditlogtofile" => "The audit log goes to standard error. Collect it from there.",
            _ => "Remove the setting, and do not rely on this safeguard.",
        };
        let text =
            format!("\"{name}\" is not supported, because Meridian does not have the extension {prefix}");
        return Err(SqlError::unsupported(text).with_hint(hint));
    }
    Ok(())
}

/// The same for the value of a known parameter.
fn refuse_value(name: &str, value: &str) -> SqlResult<()> {
    match name {
        "pgaudit.log_parameter" if parameter::parse_bool(value) == Some(true) => {
            let text = "\"pgaudit.log_parameter\" is not supported, because the audit log never holds values";
            Err(SqlError::unsupported(text).with_hint("Remove the setting."))
        }
        "default_table_access_method" if value != "heap" => {
            let text = format!("access method \"{value}\" does not exist");
            Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text)
                .with_hint("Remove the setting, or give pg_dump and pg_restore --no-table-access-method."))
        }
        "default_tablespace" | "temp_tablespaces" => {
            let names = parameter::split_idents(value);
            let mut named = names.iter().filter(|name| !name.is_empty());
            Ok(named.try_for_each(|name| planner::parse::tablespace::check(name))?)
        }
        _ => Ok(()),
    }
}
