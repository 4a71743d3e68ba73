//! A set-returning function as the source of a pipeline: `INSERT ... SELECT ... FROM generate_series(...)`.

use super::{BATCH_BYTES, Cursor, Env, Flow, Pipeline, State, eval};
use crate::{error::SqlResult, query::RowBatch};
use datum::{Datum, table_functions::TableFunction};
use planner::Scalar;

/// Rows of one batch.
const BATCH_ROWS: usize = 256;

impl Cursor {
    /// Takes the function's next rows through the stages.
    pub(super) async fn function_rows(
        &mut self,
        pipeline: &Pipeline,
        function: &TableFunction,
        args: &[Scalar],
        out: &mut RowBatch,
    ) -> SqlResult<()> {
        let (params, slots, ctx) = (self.params.clone(), self.slots.clone(), self.ctx.clone());
        let env = Env { ctx: &ctx, params: &params, slots: &slots };
        if matches!(self.state, State::Calling(_)) {
            // A filter may drop rows for ever, and the statement must be able to end.
            tokio::task::yield_now().await;
        }

        let mut rows = match std::mem::replace(&mut self.state, State::Done) {
            State::Calling(rows) => rows,
            _ => {
                let args = args.iter().map(|arg| eval(arg, &[], env)).collect::<Result<Vec<_>, _>>()?;
                if function.strict && args.iter().any(Datum::is_null) {
                    return Ok(());
                }
                datum::value::reserve_call(&args, &|| datum::TypeId::RECORD)?;
                (function.open)(&ctx, &args)?.into()
            }
        };

        for _ in 0..BATCH_ROWS {
            if self.batch_bytes >= BATCH_BYTES {
                break;
            }
            let Some(row) = rows.get_mut().next()? else { return Ok(()) };
            if let Flow::Stop = self.apply(pipeline, row, env, out)? {
                return Ok(());
            }
        }
        self.state = State::Calling(rows);
        Ok(())
    }
}
