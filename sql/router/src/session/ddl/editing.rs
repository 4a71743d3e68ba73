//! Runs the editor of a schema change, while the session serves the waits of its expressions.

use crate::session::Session;
use planner::parse::ddl::Ddl;
use schema::{DdlOutcome, DdlSession, SchemaTransaction};
use tables::error::SqlResult;
use tokio::sync::mpsc;
use txn::Transaction;

/// Lends the session's schema changes to the editor. Dropping it returns them, so a cancelled statement still knows its jobs.
pub(super) struct Editing<'s> {
    session: &'s mut Session,
    schema: SchemaTransaction,
}

impl<'s> Editing<'s> {
    pub fn begin(session: &'s mut Session) -> Editing<'s> {
        Editing { schema: session.txn.schema.clone(), session }
    }

    pub async fn execute(
        mut self,
        txn: &Transaction,
        context: &DdlSession,
        ddl: &Ddl,
    ) -> SqlResult<DdlOutcome> {
        let (sender, mut suspensions) = mpsc::channel(1);
        let context = DdlSession { suspensions: Some(sender), ..context.clone() };
        let services = self.session.services.clone();
        let mut editor = services.catalog.execute_ddl(txn, &mut self.schema, &context, ddl);

        // A suspended editor has no request in flight, so it need not be polled during a wait.
        loop {
            let (wait, reply) = tokio::select! {
                biased;
                outcome = &mut editor => return outcome,
                Some(suspension) = suspensions.recv() => suspension,
            };
            let _ = reply.send(Box::pin(self.session.wait_for(wait, 0)).await);
        }
    }
}

impl Drop for Editing<'_> {
    fn drop(&mut self) {
        std::mem::swap(&mut self.session.txn.schema, &mut self.schema);
    }
}
