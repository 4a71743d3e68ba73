//! READ ONLY of a transaction: when it may change, and what it refuses. Temporary tables can be written all the same.

use crate::session::Session;
use crate::session::config::parameter;
use crate::session::execution::run::kind;
use crate::session::shared::SessionShared;
use catalog::descriptor::privilege::{DELETE, INSERT, UPDATE};
use planner::parse::ddl::Ddl;
use planner::parse::view::ViewStatement;
use planner::plan::{AccessObject, Plan, PlanKind};
use std::sync::atomic::Ordering;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::Entry;

pub(crate) const SETTING: &str = "transaction_read_only";

/// Whether a value of the setting (`None`: DEFAULT) asks for READ ONLY.
///
/// # Errors
/// 22023.
pub(crate) fn is_asked(values: Option<&[String]>) -> SqlResult<bool> {
    let checked = parameter::find(SETTING).zip(values).map(|(p, values)| p.check(values, "")).transpose()?;
    Ok(checked.is_some_and(|value| value == "on"))
}

fn too_late() -> SqlError {
    SqlError::new(
        SqlState::ACTIVE_SQL_TRANSACTION,
        "transaction read-write mode must be set before any query",
    )
}

impl SessionShared {
    /// `set_config` of the mode, which comes within a query. It holds from the next statement on.
    pub(crate) fn ask_read_only(&self, values: Option<&[String]>) -> SqlResult<()> {
        if !is_asked(values)? {
            return if self.read_only.load(Ordering::Relaxed) { Err(too_late()) } else { Ok(()) };
        }
        self.asks_read_only.store(true, Ordering::Relaxed);
        self.settings.lock().set_checked(SETTING, Some("on".to_owned()), true);
        Ok(())
    }
}

impl Session {
    /// Chooses the mode of the open block.
    ///
    /// # Errors
    /// 25001; 25006, since what reads the past writes nothing.
    pub(crate) fn set_read_only(&mut self, is_read_only: bool) -> SqlResult<()> {
        if !is_read_only && self.txn.as_of.is_some() {
            let text = match self.txn.read_only_before_import {
                Some(_) => "a transaction that has imported a snapshot cannot be set to read-write mode",
                None => "a transaction AS OF SYSTEM TIME cannot be set to read-write mode",
            };
            return Err(SqlError::new(SqlState::READ_ONLY_SQL_TRANSACTION, text));
        }
        if !is_read_only && self.txn.read_only {
            if self.has_savepoints() {
                let text = "cannot set transaction read-write mode inside a read-only transaction";
                return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, text));
            }
            if self.txn.txn.is_some() {
                return Err(too_late());
            }
        }

        self.txn.read_only = is_read_only;
        self.shared.settings.lock().set(SETTING, Some(&[is_read_only.to_string()]), true)
    }

    /// Call it after each statement.
    pub(crate) fn follow_asked_read_only(&mut self) {
        if self.shared.asks_read_only.load(Ordering::Relaxed) {
            self.shared.asks_read_only.store(false, Ordering::Relaxed);
            self.txn.read_only |= self.in_block();
        }
    }

    /// Whether the transaction may not even write temporary tables. One that names its level notes no uses that a write would need.
    pub(crate) fn writes_nothing(&self) -> bool {
        self.txn.read_only
            && (self.temporary_schema.is_none() || self.txn.wants_snapshot || self.txn.as_of.is_some())
    }

    /// Refuses a plan that writes or locks rows, if the transaction is read-only.
    ///
    /// # Errors
    /// 25006.
    pub(crate) fn check_read_only(&self, plan: &Plan) -> SqlResult<()> {
        self.check_volatility(plan)?;
        if !self.txn.read_only || plan.read_only {
            return Ok(());
        }

        let catalog = self.shared.catalog();
        let is_temporary = |id: u32| {
            let schema_id = catalog.snapshot.loaded(id).and_then(Entry::schema_id);
            schema_id.is_some_and(|schema_id| catalog.snapshot.is_temporary(schema_id))
        };
        let written = plan.parts().filter_map(|part| match part {
            PlanKind::CopyFrom(copy) => Some(copy.table.id),
            other => other.written_table().map(|table| table.id),
        });
        let locked = plan.access.iter().filter_map(|access| match access.object {
            AccessObject::Table(id) if access.privileges & (INSERT | UPDATE | DELETE) != 0 => Some(id),
            _ => None,
        });
        if written.chain(locked).all(|id| !self.writes_nothing() && is_temporary(id)) {
            return Ok(());
        }

        Err(SqlError::read_only(match plan.kind {
            PlanKind::Query(_) if plan.parts().count() == 1 => "SELECT FOR UPDATE",
            PlanKind::CopyFrom(_) => "COPY FROM",
            _ => kind(plan),
        }))
    }

    /// Refuses the usual schema changes by name, if the transaction is read-only. `Session::ddl` refuses all others.
    ///
    /// # Errors
    /// 25006.
    pub(crate) fn check_read_only_change(&self, ddl: &Ddl) -> SqlResult<()> {
        if !self.txn.read_only {
            return Ok(());
        }
        Err(SqlError::read_only(match ddl {
            Ddl::CreateTable(_) => "CREATE TABLE",
            Ddl::CreateTableAs(_) => "CREATE TABLE AS",
            Ddl::AlterTable { .. } | Ddl::AlterPartition(_) | Ddl::Reshard(_) => "ALTER TABLE",
            Ddl::DropTable { .. } => "DROP TABLE",
            Ddl::Truncate { .. } => "TRUNCATE TABLE",
            Ddl::CreateIndex(_) => "CREATE INDEX",
            Ddl::DropIndex { .. } => "DROP INDEX",
            Ddl::CreateSequence { .. } => "CREATE SEQUENCE",
            Ddl::AlterSequence { .. } | Ddl::MoveSequence { .. } => "ALTER SEQUENCE",
            Ddl::DropSequence { .. } => "DROP SEQUENCE",
            Ddl::CreateSchema { .. } | Ddl::CreateSchemaWith { .. } => "CREATE SCHEMA",
            Ddl::DropSchema { .. } => "DROP SCHEMA",
            Ddl::View(ViewStatement::Refresh { .. }) => "REFRESH MATERIALIZED VIEW",
            Ddl::Grant { .. } => "GRANT",
            Ddl::Revoke { .. } => "REVOKE",
            Ddl::Comment { .. } => "COMMENT",
            _ => return Ok(()),
        }))
    }
}
