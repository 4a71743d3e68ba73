//! Evaluates the expressions of a schema change, which may wait for a sequence, a sleep or an advisory lock (`planner::calls`).

use super::edit::Editor;
use datum::{Datum, DatumError};
use planner::calls::{Answers, Evaluated, Wait, Wanted};
use planner::{Env, Scalar};
use tables::error::{SqlError, SqlResult, cancelled};
use tokio::sync::oneshot;

impl Editor<'_> {
    /// # Errors
    /// The expression fails, or it calls a routine that runs statements (0A000), which would see a half-changed schema.
    pub async fn evaluate(&self, value: &Scalar, row: &[Datum]) -> SqlResult<Datum> {
        let answers = Answers::default();
        let env = Env { params: &[], slots: &[], outer: &[], answers: None, ctx: &self.session.eval };
        loop {
            match datum::budget::for_row(|| answers.evaluate(value, row, &env))? {
                Evaluated::Value(value) => return Ok(value),
                Evaluated::Wants(Wanted::Call(callee, _)) => {
                    return Err(DatumError::Call(callee.descriptor().name.as_str().into()).into());
                }
                // The report would wait for the locks of this schema change.
                Evaluated::Wants(Wanted::Wait(Wait::Report(id))) => {
                    return Err(DatumError::ReportWanted(id).into());
                }
                Evaluated::Wants(Wanted::Wait(Wait::IndexCheck(oid))) => {
                    return Err(DatumError::IndexCheckWanted(oid).into());
                }
                Evaluated::Wants(Wanted::Wait(Wait::SlotCall)) => {
                    return Err(DatumError::SlotCallWanted.into());
                }
                Evaluated::Wants(Wanted::Wait(Wait::Sequence(id))) => {
                    Box::pin(self.allocate_values(id)).await?
                }
                Evaluated::Wants(Wanted::Wait(wait)) => Box::pin(self.wait_in_session(wait)).await?,
            }
            answers.give(Datum::Void);
        }
    }

    /// The session cannot do this, because it does not know a sequence that the statement has just created.
    async fn allocate_values(&self, id: u32) -> SqlResult<()> {
        let (Some(session), Some((_, sequence))) = (self.catalog.session(), self.snapshot().sequence(id))
        else {
            return Err(SqlError::internal(format!("sequence {id} is gone")));
        };
        tables::sequence::fetch(self.db, session.sequences(), id, sequence, self.snapshot().cluster_version)
            .await
    }

    async fn wait_in_session(&self, wait: Wait) -> SqlResult<()> {
        let Some(session) = &self.session.suspensions else {
            return Err(SqlError::unsupported("a function that waits cannot be called here")
                .with_hint("Call the function in a separate statement."));
        };

        let (reply, outcome) = oneshot::channel();
        session.send((wait, reply)).await.map_err(|_| cancelled())?;
        outcome.await.map_err(|_| cancelled())?
    }
}
