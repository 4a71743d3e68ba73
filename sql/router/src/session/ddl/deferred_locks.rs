//! Decides which schema changes leave their locks to the commit (`schema::DeferredLocks`).
//!
//! These are a lone statement, and a simple query of nothing but such changes: the session can run both again unnoticed.

use crate::session::Session;
use crate::session::plans::prepared::Prepared;
use planner::parse::ast::StatementKind;
use planner::parse::ddl::{Ddl, OnCommit};
use schema::DeferredLocks;
use std::sync::Arc;
use tables::error::SqlError;

/// Transactions that lock at once after a refusal. Where many sessions change schemas, deferring would mostly be in vain.
const CAUTIOUS_TXNS: u8 = 8;

impl Session {
    /// Call it before the first attempt at a transaction that consists of these statements.
    pub(crate) fn consider_deferring(&mut self, statements: &[Arc<Prepared>]) {
        if statements.iter().all(|prepared| may_defer(&prepared.statement.kind)) {
            self.txn.may_defer_locks = self.cautious_txns == 0;
            self.cautious_txns = self.cautious_txns.saturating_sub(1);
        }
    }

    pub(crate) fn stop_deferring(&mut self) {
        self.cautious_txns = CAUTIOUS_TXNS;
    }

    /// An error may come from earlier statements that have run on an old catalog, so only a run under locks can confirm it.
    pub(crate) fn doubt_if_deferred(&self, error: SqlError) -> SqlError {
        let is_interruption = matches!(&error.code().as_str()[..2], "57" | "08");
        if self.txn.schema.deferred_locks().is_none() || is_interruption {
            error
        } else {
            DeferredLocks::refusal()
        }
    }
}

/// Whether a statement changes the catalog, and leaves nothing to do that a rollback would not undo.
fn may_defer(statement: &StatementKind) -> bool {
    let StatementKind::Ddl(ddl) = statement else { return false };
    match &**ddl {
        Ddl::CreateTable(table) => table.on_commit == OnCommit::PreserveRows,
        Ddl::AlterTable { .. }
        | Ddl::DropTable { .. }
        | Ddl::CreateIndex(_)
        | Ddl::AlterIndex { .. }
        | Ddl::RenameIndex { .. }
        | Ddl::DropIndex { .. }
        | Ddl::CreateSchema { .. }
        | Ddl::CreateSequence { .. }
        | Ddl::DropSequence { .. }
        | Ddl::CreateEnum { .. }
        | Ddl::Comment { .. } => true,
        _ => false,
    }
}
