//! Hands the calls of functions on replication slots to the service that implements them.

use crate::session::Session;
use crate::session::shared::SessionShared;
use crate::session::transactions::transaction::Block;
use crate::slot_calls::SlotCall;
use async_trait::async_trait;
use datum::{Datum, EvalContext};
use kv::Timestamp;
use std::sync::Arc;
use tables::error::{Retry, SqlError, SqlResult};
use txn::Transaction;

/// The state of the session that calls a function on slots.
pub struct SlotCallContext {
    pub session: Arc<SessionShared>,
    pub eval: EvalContext,
    /// Set in a read-only transaction block with one snapshot, which is at least this new.
    pub snapshot: Option<Timestamp>,
    pub has_writes: bool,
    pub has_schema_changes: bool,
    /// The statement fills a materialized view or a new table.
    pub is_filling: bool,
    /// The call comes from a trigger on rows that must stay in their region.
    pub is_confined: bool,
}

#[async_trait]
pub trait SlotFunctions: Send + Sync {
    /// Returns the function's value, or its rows as an array of records. The router may drop the future.
    ///
    /// # Errors
    /// For the client.
    async fn call(&self, call: &SlotCall, context: SlotCallContext) -> SqlResult<Datum>;
}

/// Runs the call for which an expression is suspended.
pub(crate) async fn run_wanted_call(session: &mut Session) -> SqlResult<()> {
    let wanted = session.shared.others.lock().slot_calls.next_wanted();
    let Some(call) = wanted else { return Ok(()) };
    if let SlotCall::Changes(changes) = &call {
        session.audit_slot(&changes.name);
    }
    let functions = session.services.options.slots.clone();
    let functions = functions.ok_or_else(|| SqlError::unsupported("this router has no replication slots"))?;

    let is_long_read = session.txn.block == Block::Explicit && session.is_long_read();
    let long_read_start = is_long_read.then(|| session.transaction().start_ts());
    let context = SlotCallContext {
        session: session.shared.clone(),
        eval: session.eval_context(),
        snapshot: session.txn.as_of.or(long_read_start),
        has_writes: session.txn.txn.as_ref().is_some_and(Transaction::has_writes),
        has_schema_changes: session.txn.schema.has_changes(),
        is_filling: session.reads.is_filling(),
        is_confined: session.shared.within().confined().is_some(),
    };

    let result = functions.call(&call, context).await.map_err(|error| error.with_retry(Retry::Never))?;
    session.shared.others.lock().slot_calls.answer(call, result);
    Ok(())
}
