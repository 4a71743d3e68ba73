//! Lets a statement wait for the admission controller before its first attempt.

use super::run::{self, Bound};
use crate::session::Session;
use crate::session::shared::SessionShared;
use planner::parse::ast::StatementKind;
use planner::parse::ddl::Session as Command;
use runtime::admission::{Class, Refusal, Tenant, Ticket};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};

const HINT: &str = "Send fewer statements at a time, or add routers and cells.";

/// Shows the wait in `pg_stat_activity` until it is dropped.
struct Shown(Arc<SessionShared>);

impl Shown {
    fn new(shared: Arc<SessionShared>, class: Class) -> Shown {
        shared.activity.lock().queued_as = Some(class);
        Shown(shared)
    }
}

impl Drop for Shown {
    fn drop(&mut self) {
        self.0.activity.lock().queued_as = None;
    }
}

impl Session {
    /// For a statement that the controller has not let pass.
    ///
    /// # Errors
    /// 57014: its turn would come too late for its timeout. 53000: too many wait.
    pub(crate) fn await_admission(&self, bound: &Bound) -> impl Future<Output = SqlResult<()>> + use<> {
        let (class, deadline) = (self.class_of(bound), *self.shared.deadline.lock());
        let ticket = Ticket { class, tenant: Tenant::Database(self.database_id), deadline, txn: None };
        let (shared, controller) = (self.shared.clone(), self.services.controller.clone());
        async move {
            let _shown = Shown::new(shared, class);
            controller.admit(ticket).await.map_err(refused)
        }
    }

    /// It plans nothing, so a query counts as short until it has a plan.
    fn class_of(&self, bound: &Bound) -> Class {
        let is_long = match &bound.prepared.statement.kind {
            StatementKind::Session(command) => match **command {
                Command::Execute { .. } | Command::Fetch { .. } => false,
                Command::Call(..) | Command::Do { .. } => true,
                // These cost little, or end a transaction, or are what an administrator needs against an overload.
                _ => return Class::Liveness,
            },
            StatementKind::Empty => return Class::Liveness,
            StatementKind::Copy(_) | StatementKind::Ddl(_) | StatementKind::Refill(..) => true,
            _ => self.catalog.as_ref().is_some_and(|(_, catalog)| {
                let choice =
                    bound.prepared.at_hand(catalog, Some(&bound.params), &self.choosing(&bound.prepared));
                choice.is_some_and(|choice| {
                    let compiled = &choice.planned.compiled;
                    run::road(compiled, self.small_run(compiled, &bound.prepared, catalog)) == "datafusion"
                })
            }),
        };

        if self.txn.statements > 0 {
            Class::Awaited
        } else if is_long {
            Class::Long
        } else {
            Class::Short
        }
    }
}

fn refused(refusal: Refusal) -> SqlError {
    let error = match refusal {
        Refusal::Late { .. } => run::timed_out(),
        Refusal::Full { .. } => {
            SqlError::new(SqlState::INSUFFICIENT_RESOURCES, "too many statements wait for this router")
        }
    };
    error
        .with_detail(format!("The router is overloaded, and has not begun the statement: {refusal}."))
        .with_hint(HINT)
}
