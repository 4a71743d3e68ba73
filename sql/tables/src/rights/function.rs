//! What functions and settings require. Each call asks, since its arguments may be computed.

use crate::SessionCatalog;
use crate::error::SqlResult;
use crate::snapshot::{CatalogSnapshot, Entry};
use catalog::descriptor::privilege::{CONNECT, EXECUTE, SELECT, USAGE};
use catalog::rights::{Need, Object};
use datum::{Datum, DatumError};
use planner::callee::Callee;
use std::sync::Arc;

/// PostgreSQL reserves more parameters, which have no effect here.
pub const SUPERUSER_PARAMETERS: [&str; 31] = [
    "auto_explain.log_analyze",
    "auto_explain.log_buffers",
    "auto_explain.log_format",
    "auto_explain.log_level",
    "auto_explain.log_min_duration",
    "auto_explain.log_nested_statements",
    "auto_explain.log_settings",
    "auto_explain.log_timing",
    "auto_explain.log_triggers",
    "auto_explain.log_verbose",
    "auto_explain.log_wal",
    "auto_explain.sample_rate",
    "deadlock_timeout",
    "log_min_duration_statement",
    "log_statement",
    "meridian.snapshot_region",
    "pgaudit.log",
    "pgaudit.log_catalog",
    "pgaudit.log_client",
    "pgaudit.log_level",
    "pgaudit.log_parameter",
    "pgaudit.log_parameter_max_size",
    "pgaudit.log_relation",
    "pgaudit.log_rows",
    "pgaudit.log_statement",
    "pgaudit.log_statement_once",
    "pgaudit.role",
    "plpgsql.variable_conflict",
    "session_preload_libraries",
    "session_replication_role",
    "temp_file_limit",
];

impl CatalogSnapshot {
    /// Calls `decide` with a role as login rules see it. The role need not exist.
    pub fn with_login_role<T>(&self, name: &str, decide: impl FnOnce(catalog::access::Role<'_>) -> T) -> T {
        let groups =
            self.role(name).map(|(id, _)| catalog::rights::memberships(self, id)).unwrap_or_default();
        let is_member_of = |group: &str| self.role(group).is_some_and(|(id, _)| groups.contains(&id));
        decide(catalog::access::Role { name, is_member_of: &is_member_of })
    }

    /// Whether a role may set a parameter: by SET, by `set_config` or when it connects.
    ///
    /// # Errors
    /// `InsufficientPrivilege`.
    pub fn may_set(&self, who: u32, parameter: &str) -> Result<(), DatumError> {
        let Some(name) = SUPERUSER_PARAMETERS.iter().find(|name| name.eq_ignore_ascii_case(parameter)) else {
            return Ok(());
        };
        self.may(who, Need::Superuser).map_err(|_| {
            DatumError::InsufficientPrivilege(format!("permission denied to set parameter \"{name}\""))
        })
    }

    /// Whether a role may store a parameter for a role or a database. Those of an application's own are for superusers.
    ///
    /// # Errors
    /// `InsufficientPrivilege`.
    pub fn may_store(&self, who: u32, parameter: &str) -> Result<(), DatumError> {
        let is_of_application = parameter.split_once('.').is_some_and(|(prefix, _)| prefix != "meridian");
        if is_of_application && self.may(who, Need::Superuser).is_err() {
            let text = format!("permission denied to set parameter \"{parameter}\"");
            return Err(DatumError::InsufficientPrivilege(text));
        }
        self.may_set(who, parameter)
    }
}

impl SessionCatalog {
    /// Whether an OID is that of an object in another database. For this session there is no such object.
    pub fn is_foreign(&self, oid: u32) -> bool {
        let id = self.snapshot.table_of_element(oid).map_or(oid, |table| table.id);
        self.snapshot.entry(id).and_then(Entry::database_id).is_some_and(|id| id != self.database_id)
    }

    /// Asks for what a function over the catalog requires. Those that draw from a sequence take a proof instead.
    ///
    /// # Errors
    /// For the client.
    pub fn may_call(&self, function: &str, args: &[Datum]) -> Result<(), DatumError> {
        match (function, args.first()) {
            ("policy_region" | "policy_verdict" | "policy_shard_key", Some(Datum::Oid(id)))
                if self.is_foreign(*id) =>
            {
                Err(DatumError::UndefinedObject(format!("policy module {id} does not exist")))
            }
            ("pg_sequence_last_value", Some(Datum::Oid(id))) => {
                self.allow_sequence(*id, USAGE | SELECT).map(drop)
            }
            ("pg_database_size", Some(database)) => self.may_measure(database),
            _ => Ok(()),
        }
    }

    /// Allows a call from the action of a foreign key, and returns the routine to run. The action binds checks by the table's
    /// copies of routines, which have neither an owner nor grants.
    ///
    /// # Errors
    /// 42501.
    pub fn allow_call_as(&self, role_id: u32, callee: &Callee) -> SqlResult<Arc<Callee>> {
        self.need_as(role_id, callee.routine.id, EXECUTE)?;
        let routine = self.snapshot.routine(callee.routine.id).unwrap_or_else(|| callee.routine.clone());
        Ok(Arc::new(Callee { routine, ..callee.clone() }))
    }

    fn may_measure(&self, database: &Datum) -> Result<(), DatumError> {
        let found = match database {
            Datum::Oid(id) => self.snapshot.database_by_id(*id),
            name => name.as_str().and_then(|name| self.snapshot.database(name)).map(|(_, found)| found),
        };
        let Some(database) = found else { return Ok(()) };
        Ok(self.may(Need::Monitor).or_else(|_| self.may(Need::All(Object::database(database), CONNECT)))?)
    }
}
