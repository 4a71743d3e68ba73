//! A window over sorted input. It holds one partition, and yields it when the next begins.
//!
//! If the calls look only a little ahead (`WindowRel::lookahead`), the partition is also computed whenever it has doubled. The rows
//! whose values can no longer change then come out at once. That at most triples the work, and lets a LIMIT above end the scan.

use crate::ExecError;
use crate::rows::{Row, RowStream, chunks};
use crate::runs::{first_where, key_of};
use crate::scope::{Charge, Scope};
use futures::{StreamExt, TryStreamExt, stream};
use planner::Scalar;
use planner::plan::{Lookahead, WindowRel};
use std::sync::Arc;

/// Gives sorted rows their values, as if each of their partitions were complete.
type Compute = fn(&WindowRel, &Scope, &[Row]) -> Result<Vec<Row>, ExecError>;

pub(super) fn rows(window: Arc<WindowRel>, scope: Scope, input: RowStream, compute: Compute) -> RowStream {
    let (lookahead, charge) = (window.lookahead(), scope.charge("window"));
    let open = Open { window, scope, compute, lookahead, rows: Vec::new(), charge, given: 0, computed: 0 };
    let outputs = stream::try_unfold(Some((open, input)), |state| async move {
        let Some((mut open, mut input)) = state else { return Ok::<_, ExecError>(None) };
        Ok(Some(match input.try_next().await? {
            Some(batch) => (chunks(open.add(batch)?), Some((open, input))),
            None => (chunks(open.close(open.rows.len())?), None),
        }))
    });
    outputs.try_flatten().boxed()
}

/// The partition that has not ended yet.
struct Open {
    window: Arc<WindowRel>,
    scope: Scope,
    compute: Compute,
    lookahead: Option<Lookahead>,
    rows: Vec<Row>,
    charge: Charge,
    /// So many of `rows` have come out.
    given: usize,
    /// There were so many when they were last computed.
    computed: usize,
}

impl Open {
    /// Takes further rows, and returns those that are settled now.
    fn add(&mut self, batch: Vec<Row>) -> Result<Vec<Row>, ExecError> {
        self.charge.rows(&batch)?;
        self.rows.extend(batch);
        let mut out = self.close(self.last_run(&self.window.partition)?)?;

        let Some(lookahead) = self.lookahead.filter(|_| self.rows.len() >= 2 * self.computed) else {
            return Ok(out);
        };
        let mut settled = self.rows.len().saturating_sub(lookahead.rows);
        if lookahead.peers {
            let order: Vec<Scalar> = self.window.order.iter().map(|key| key.expr.clone()).collect();
            settled = settled.min(self.last_run(&order)?);
        }
        if settled > self.given {
            let all = (self.compute)(&self.window, &self.scope, &self.rows)?;
            out.extend(all.into_iter().take(settled).skip(self.given));
            (self.given, self.computed) = (settled, self.rows.len());
        }
        Ok(out)
    }

    /// Lets go of the first rows, which are complete partitions, and returns those that have not come out yet.
    fn close(&mut self, count: usize) -> Result<Vec<Row>, ExecError> {
        if count == 0 {
            return Ok(Vec::new());
        }
        let out = (self.compute)(&self.window, &self.scope, &self.rows[..count])?.split_off(self.given);
        self.rows.drain(..count);
        (self.given, self.computed, self.charge) = (0, 0, self.scope.charge("window"));
        self.charge.rows(&self.rows)?;
        Ok(out)
    }

    /// Where the rows begin that are equal to the last in these keys.
    fn last_run(&self, keys: &[Scalar]) -> Result<usize, ExecError> {
        let Some(last) = self.rows.last() else { return Ok(0) };
        let last = key_of(keys, last, &self.scope)?;
        first_where(self.rows.len(), |at| Ok(key_of(keys, &self.rows[at], &self.scope)? == last))
    }
}
