//! pgaudit's settings, and the classes into which they sort statements.

use catalog::access::AccessChange;
use catalog::descriptor::StoredSetting;
use planner::parse::ast::StatementKind;
use planner::parse::ddl::backup::{BackupStatement, Scope};
use planner::parse::ddl::{Ddl, Session as Command, SetValue};
use sha2::{Digest, Sha256};
use tables::error::Severity;
use tables::snapshot::CatalogSnapshot;

pub const LOG: &str = "pgaudit.log";
pub const ROLE: &str = "pgaudit.role";

pub const CLASSES_HINT: &str = "List any of read, write, function, role, ddl, misc, misc_set, all and none. A minus before a class removes it.";

/// Whether a parameter is one of pgaudit.
pub fn is_parameter(name: &str) -> bool {
    name.split_once('.').is_some_and(|(prefix, _)| prefix.eq_ignore_ascii_case("pgaudit"))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    Read,
    Write,
    Function,
    Role,
    Ddl,
    Misc,
    MiscSet,
}

impl Class {
    pub fn name(self) -> &'static str {
        match self {
            Class::Read => "READ",
            Class::Write => "WRITE",
            Class::Function => "FUNCTION",
            Class::Role => "ROLE",
            Class::Ddl => "DDL",
            Class::Misc | Class::MiscSet => "MISC",
        }
    }

    /// The class by the statement's syntax. Its plans may add `Read` and `Write`.
    pub fn of(kind: &StatementKind) -> Class {
        match kind {
            StatementKind::Query(_) | StatementKind::ExplainResidency(_) => Class::Read,
            StatementKind::Copy(copy) if !copy.from => Class::Read,
            StatementKind::Insert(_)
            | StatementKind::Update(_)
            | StatementKind::Delete(_)
            | StatementKind::Merge(_)
            | StatementKind::Refill(..)
            | StatementKind::Copy(_) => Class::Write,
            StatementKind::Explain { analyze: true, statement, .. } => Class::of(&statement.kind),
            StatementKind::Explain { .. } | StatementKind::Empty => Class::Misc,
            StatementKind::Ddl(ddl) => Class::of_change(ddl),
            StatementKind::Session(command) => match **command {
                Command::DeclareCursor { .. } => Class::Read,
                Command::Do { .. } | Command::Call(..) => Class::Function,
                Command::Set { .. }
                | Command::Reset { .. }
                | Command::SetTransaction(_)
                | Command::SetSessionCharacteristics(_) => Class::MiscSet,
                Command::Backup { .. }
                | Command::Subscription(_)
                | Command::Split(_)
                | Command::Citus(_)
                | Command::DropAbsent(_) => Class::Ddl,
                _ => Class::Misc,
            },
        }
    }

    fn of_change(ddl: &Ddl) -> Class {
        match ddl {
            Ddl::Truncate { .. } => Class::Write,
            Ddl::Analyze(_) => Class::Misc,
            Ddl::CreateRole { .. }
            | Ddl::AlterRole { .. }
            | Ddl::AlterRoleSet { name: Some(_), .. }
            | Ddl::RecordDeclaration { .. }
            | Ddl::Access(_)
            | Ddl::RenameRole { .. }
            | Ddl::DropRole { .. }
            | Ddl::Grant { .. }
            | Ddl::Revoke { .. }
            | Ddl::GrantRole { .. }
            | Ddl::RevokeRole { .. }
            | Ddl::AlterDefaultPrivileges(_) => Class::Role,
            _ => Class::Ddl,
        }
    }
}

/// A set of classes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Classes(u8);

impl Classes {
    /// Reads a value of `pgaudit.log`, from left to right. Returns `None` if it names an unknown class.
    pub fn parse(list: &str) -> Option<Classes> {
        let bit = |class: Class| 1u8 << class as u8;
        let mut set = 0;
        if list.trim().is_empty() {
            return Some(Classes(set));
        }

        for item in list.split(',').map(|item| item.trim().to_ascii_lowercase()) {
            let bits = match item.strip_prefix('-').unwrap_or(&item) {
                "none" => 0,
                "all" => (bit(Class::MiscSet) << 1) - 1,
                "read" => bit(Class::Read),
                "write" => bit(Class::Write),
                "function" => bit(Class::Function),
                "role" => bit(Class::Role),
                "ddl" => bit(Class::Ddl),
                "misc" => bit(Class::Misc) | bit(Class::MiscSet),
                "misc_set" => bit(Class::MiscSet),
                _ => return None,
            };
            set = if item.starts_with('-') { set & !bits } else { set | bits };
        }
        Some(Classes(set))
    }

    pub fn has(self, class: Class) -> bool {
        self.0 & (1 << class as u8) != 0
    }
}

/// The settings of a session that is audited.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Options {
    pub classes: Classes,
    /// The value of `pgaudit.log`.
    pub class_list: String,
    /// The role whose grants select objects; empty: none.
    pub role: String,
    pub skips_catalog: bool,
    pub logs_each_relation: bool,
    pub omits_statement: bool,
    pub logs_statement_once: bool,
    /// The severity with which the client gets each line too.
    pub told_as: Option<Severity>,
}

impl Options {
    /// Returns `None` if nothing is audited. `get` gives the value of a setting.
    pub fn new(get: impl Fn(&str) -> String, told_as: impl FnOnce() -> Option<Severity>) -> Option<Options> {
        let (class_list, role) = (get(LOG), get(ROLE));
        let classes = Classes::parse(&class_list).unwrap_or_default();
        if classes == Classes::default() && role.is_empty() {
            return None;
        }

        let is_on = |name: &str| get(name) == "on";
        Some(Options {
            classes,
            class_list,
            role,
            skips_catalog: !is_on("pgaudit.log_catalog"),
            logs_each_relation: is_on("pgaudit.log_relation"),
            omits_statement: !is_on("pgaudit.log_statement"),
            logs_statement_once: is_on("pgaudit.log_statement_once"),
            told_as: if is_on("pgaudit.log_client") { told_as() } else { None },
        })
    }

    /// The settings that decide which statements are logged, and how much of them.
    pub fn scope(options: Option<&Options>) -> Vec<String> {
        let Some(options) = options else { return vec![format!("{LOG}=none"), format!("{ROLE}=")] };
        let mut settings = vec![format!("{LOG}={}", options.class_list), format!("{ROLE}={}", options.role)];
        settings.extend(options.skips_catalog.then(|| "pgaudit.log_catalog=off".to_owned()));
        settings.extend(options.omits_statement.then(|| "pgaudit.log_statement=off".to_owned()));
        settings
    }
}

/// A change of the login rules, as `name=value`. Their texts name people, so a digest stands for the value.
fn access_change(change: &AccessChange) -> String {
    let digest = |bytes: &[u8]| {
        Sha256::digest(bytes).iter().fold("sha256:".to_owned(), |hex, byte| format!("{hex}{byte:02x}"))
    };
    match change {
        AccessChange::Set { setting, value: Some(text) } => {
            format!("{}={}", setting.name(), digest(text.as_bytes()))
        }
        AccessChange::Set { setting, value: None } => format!("{}=DEFAULT", setting.name()),
        AccessChange::CreateProvider { provider, .. } => format!("token_provider={}", provider.name),
        AccessChange::DropProvider { name, .. } => format!("token_provider={name}"),
    }
}

/// The change that a statement makes to the login rules or to pgaudit's stored settings, as `name=value`. RESET ALL may remove any of those.
pub fn stored_change(kind: &StatementKind) -> Option<String> {
    let StatementKind::Ddl(ddl) = kind else { return None };
    if let Ddl::Access(change) = &**ddl {
        return Some(access_change(change));
    }
    let (Ddl::AlterRoleSet { variable, value, .. } | Ddl::AlterDatabaseSet { variable, value, .. }) = &**ddl
    else {
        return None;
    };
    match value {
        None if variable == "all" => Some("all=DEFAULT".to_owned()),
        _ if !is_parameter(variable) => None,
        Some(SetValue::Values(values)) => Some(format!("{variable}={}", values.join(", "))),
        Some(SetValue::Current) => Some(format!("{variable}=CURRENT")),
        Some(SetValue::Default) | None => Some(format!("{variable}=DEFAULT")),
    }
}

/// Whether a statement can install the login rules and the audit settings of a backup.
pub fn restores_cluster(kind: &StatementKind) -> bool {
    let StatementKind::Session(command) = kind else { return false };
    let Command::Backup { statement, .. } = &**command else { return false };
    matches!(**statement, BackupStatement::Restore { scope: Scope::Cluster, .. })
}

/// Whether a statement can take grants away from `pgaudit.role`, and so end the auditing of an object.
pub fn may_revoke(kind: &StatementKind) -> bool {
    let StatementKind::Ddl(ddl) = kind else { return false };
    matches!(
        **ddl,
        Ddl::Revoke { .. }
            | Ddl::RevokeRole { .. }
            | Ddl::DropOwned { .. }
            | Ddl::DropRole { .. }
            | Ddl::RenameRole { .. }
            | Ddl::AlterRole { .. }
    )
}

/// The databases whose rows a backup, a backup schedule, a restore or a clone copies.
pub fn copied_databases(kind: &StatementKind) -> Option<Scope> {
    match kind {
        StatementKind::Session(command) => match &**command {
            Command::Backup { statement, .. } => match &**statement {
                BackupStatement::Clone(clone) => Some(Scope::Database(clone.source.clone())),
                BackupStatement::Backup { scope, .. }
                | BackupStatement::CreateSchedule { scope, .. }
                | BackupStatement::Restore { scope, .. } => Some(scope.clone()),
                _ => None,
            },
            _ => None,
        },
        _ => None,
    }
}

/// Whether one of the databases stores a setting of pgaudit. A session in another database can copy it, and is logged then.
pub fn has_audited_database(scope: &Scope, snapshot: &CatalogSnapshot) -> bool {
    let is_on = |settings: &[StoredSetting]| settings.iter().any(|setting| is_parameter(&setting.name));
    match scope {
        Scope::Database(name) => {
            snapshot.database(name).is_some_and(|(_, database)| is_on(&database.settings))
        }
        Scope::Cluster => snapshot.databases().any(|(_, database)| is_on(&database.settings)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_are_added_and_removed_from_left_to_right() {
        assert_eq!(Classes::parse("all, -misc"), Classes::parse("READ,write , function,role,ddl"));
        assert_eq!(Classes::parse("-read, read"), Classes::parse("read"));
        assert_eq!(Classes::parse("none"), Classes::parse(""));
        assert!(Classes::parse("misc").unwrap().has(Class::MiscSet));
        assert!(!Classes::parse("misc, -misc_set").unwrap().has(Class::MiscSet));
        assert_eq!(Classes::parse("reads"), None);
        assert_eq!(Classes::parse("read,,write"), None);
    }
}
