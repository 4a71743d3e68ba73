//! The part of a session that administrative commands may use. They cannot plan or run statements, nor end the transaction.

use crate::server::Services;
use crate::session::shared::SessionShared;
use crate::session::transactions::transaction::TxnContext;
use datum::EvalContext;
use kv::Timestamp;
use std::sync::Arc;
use tables::{SqlError, SqlResult};

pub(crate) struct AdminContext<'a> {
    pub services: &'a Arc<Services>,
    pub shared: &'a SessionShared,
    pub txn: &'a mut TxnContext,
    pub eval: EvalContext,
    /// The session sends these to the client when the command has ended.
    pub notices: Vec<SqlError>,
}

impl AdminContext<'_> {
    pub fn now(&self) -> Timestamp {
        self.services.db.clock().now().to_timestamp()
    }

    /// Whether the transaction has written rows or changed the schema.
    pub fn has_changes(&self) -> bool {
        self.txn.schema.has_changes() || self.txn.txn.as_ref().is_some_and(|txn| txn.has_writes())
    }

    /// Range boundaries and tenants are stored in the domicile of their table, so a trigger may make them only where it may write rows.
    ///
    /// # Errors
    /// 42501.
    pub fn check_trigger_write(&self, table: &str, domiciles: &[kv::DomicileId]) -> SqlResult<()> {
        let Some(origin) = self.shared.within().confined() else { return Ok(()) };
        domiciles.iter().try_for_each(|domicile| origin.check_write(table, *domicile))
    }

    /// # Errors
    /// 25006 in a transaction that is read-only or reads the past.
    pub fn require_read_write(&self, command: &str) -> SqlResult<()> {
        if self.txn.read_only || self.txn.as_of.is_some() {
            return Err(SqlError::read_only(command));
        }
        Ok(())
    }
}
