//! A cursor or portal reads its transaction's own writes, and below SERIALIZABLE all rows, as they were at DECLARE or Bind.

use crate::session::Session;
use planner::calls::runs_routines;
use planner::plan::{Plan, PlanKind};
use std::sync::Arc;
use txn::Transaction;

/// The moment at which a query was declared or bound.
#[derive(Clone)]
pub struct PortalView {
    /// `None`: the transaction had not begun.
    declared: Option<Transaction>,
    plan: Arc<Plan>,
    /// It has waited for a table lock since, and under READ COMMITTED must see what the holder has written.
    pub(crate) has_waited: bool,
}

impl Session {
    /// The present moment, for a query. Other statements read when they are executed.
    pub(crate) fn portal_view(&self, plan: &Arc<Plan>) -> Option<PortalView> {
        if !self.frames.is_nested() {
            self.fix_snapshot();
        }
        matches!(plan.kind, PlanKind::Query(_)).then(|| PortalView {
            declared: self.txn.txn.as_ref().map(|txn| txn.cursor().at_snapshot(kv::Timestamp::ZERO)),
            plan: plan.clone(),
            has_waited: false,
        })
    }

    /// The handle with which the current statement reads `plan`.
    pub(crate) fn reading_handle(&mut self, txn: Transaction, plan: &Plan) -> Transaction {
        let Some(view) = self.txn.opening.clone() else {
            if !self.frames.is_nested() && !runs_routines(plan) {
                return self.with_snapshot(txn, plan, None);
            }
            // Other statements will run while this one reads.
            let shared = self.frames.shared_reading().cloned();
            let handle = txn.open_cursor(Some(&shared.clone().unwrap_or_else(|| txn.cursor())));
            return self.with_snapshot(handle, plan, shared.as_ref());
        };

        // A schema change of this transaction may have written the rows or entries of this plan after that moment.
        let is_rewritten = self.txn.schema.has_changes()
            && (plan.versions.iter().any(|table| !view.plan.versions.contains(table))
                || plan.versions.iter().any(|table| self.txn.copied_drafts.contains(table)));
        let handle = if is_rewritten {
            txn.open_cursor(Some(&txn.cursor()))
        } else {
            txn.open_cursor(view.declared.as_ref())
        };
        self.with_snapshot(handle, plan, view.declared.as_ref().filter(|_| !view.has_waited))
    }
}
