//! A join of which one side leads: it is read first, and the scans of computed tables in the other side search for its keys
//! (`planner::rules::search_catalogs`). The join itself then runs by its strategy, and gives the same rows in the same order.

use crate::ExecError;
use crate::rows::{Node, Row, RowExec, RowStream, execute, later, only, row_size, types};
use crate::scope::Scope;
use futures::{StreamExt, stream};
use planner::plan::{Join, Pin, Rel, RelKind, Search};
use planner::rules::catalog_keys::pin;
use planner::rules::search_catalogs::{LEADING_ROWS_MAX, named_by};
use planner::rules::{for_each_rel_mut, number_scalar};
use std::sync::{Arc, Mutex, PoisonError};

/// Joins two lowered sides, the left one first.
pub(super) type JoinSides = fn(&Rel, &Join, [Node; 2], &Scope) -> Node;

/// The position of the side that leads, if one does.
pub(super) fn leader(join: &Join, scope: &Scope) -> Option<usize> {
    if scope.run.plan.lookups.views.is_empty() {
        return None;
    }
    let sides = [&join.left, &join.right];
    (0..2).find(|at| awaits(sides[1 - at], sides[*at]))
}

fn awaits(rel: &Rel, leader: &Rel) -> bool {
    match &rel.kind {
        RelKind::VirtualScan(scan) => scan.awaited.iter().any(|search| is_given_by(search, leader)),
        _ => rel.inputs().into_iter().any(|input| awaits(input, leader)),
    }
}

fn is_given_by(search: &Search, leader: &Rel) -> bool {
    named_by(search).iter().all(|id| leader.columns.iter().any(|column| column.id == *id))
}

pub(super) fn lower(
    rel: &Rel,
    join: &Join,
    leader: usize,
    join_sides: JoinSides,
    scope: &Scope,
) -> Result<Node, ExecError> {
    let led = Arc::new(Led { rel: rel.clone(), leader, join_sides, scope: scope.clone() });
    scope.node("LedJoin", rel, &[[&join.left, &join.right][leader]], move |inputs| {
        later(led.clone().rows(only(inputs)))
    })
}

struct Led {
    rel: Rel,
    leader: usize,
    join_sides: JoinSides,
    scope: Scope,
}

impl Led {
    async fn rows(self: Arc<Self>, input: RowStream) -> Result<RowStream, ExecError> {
        let Led { rel, scope, .. } = &*self;
        let RelKind::Join(join) = &rel.kind else {
            return Err(ExecError::Internal("only a join has a leader".into()));
        };
        let sides = [&join.left, &join.right];
        let (leader, mut other) = (sides[self.leader], sides[1 - self.leader].clone());

        let (all, input) = read_ahead(input, scope.batch_bytes()).await;
        if let Some(rows) = all {
            for_each_rel_mut(&mut other, &mut |below| {
                let RelKind::VirtualScan(scan) = &mut below.kind else { return };
                let given = scan.awaited.iter().filter(|search| is_given_by(search, leader));
                scan.pinned.pins.extend(given.filter_map(|search| self.pin_of(search, leader, &rows)));
            });
        }

        let limit_bytes = scope.run.ctx.memory_limit_bytes;
        let mut inputs = [replayed(input, leader, limit_bytes), scope.lower(&other)?];
        inputs.rotate_left(self.leader);
        execute(&(self.join_sides)(rel, join, inputs, scope), &types(rel), &scope.run.task, limit_bytes)
    }

    /// What all rows of the leader ask for together. `None`: one of them rules nothing out.
    fn pin_of(&self, search: &Search, leader: &Rel, rows: &[Row]) -> Option<Pin> {
        let (mut search, ids) =
            (search.clone(), leader.columns.iter().map(|column| column.id).collect::<Vec<_>>());
        search.0.iter_mut().try_for_each(|probe| number_scalar(&mut probe.value, &ids)).ok()?;

        let mut all = Pin { values: Default::default(), is_early: false };
        for row in rows {
            all.values.extend(pin(&search, |value| self.scope.eval(value, row).ok())?.values);
        }
        Some(all)
    }
}

/// The rows of a stream if they are few, and the stream from its start. An error stays in the stream, where the join may never get to it.
async fn read_ahead(mut input: RowStream, bytes_max: usize) -> (Option<Vec<Row>>, RowStream) {
    let (mut rows, mut bytes, mut failure) = (Vec::new(), 0, None);
    while rows.len() <= LEADING_ROWS_MAX && bytes <= bytes_max && failure.is_none() {
        match input.next().await {
            Some(Ok(batch)) => {
                bytes += batch.iter().map(|row| row_size(row)).sum::<usize>();
                rows.extend(batch);
            }
            Some(Err(error)) => failure = Some(Err(error)),
            None => return (Some(rows.clone()), crate::rows::chunks(rows)),
        }
    }

    let rest = failure.map_or(input, |failure| stream::iter([failure]).boxed());
    (None, crate::rows::chunks(rows).chain(rest).boxed())
}

/// An operator that can run once.
fn replayed(rows: RowStream, rel: &Rel, limit_bytes: usize) -> Node {
    let rows = Mutex::new(Some(rows));
    let take = move |_: Vec<RowStream>| {
        let twice =
            || stream::iter([Err(ExecError::Internal("the leader of a join is read twice".into()))]).boxed();
        rows.lock().unwrap_or_else(PoisonError::into_inner).take().unwrap_or_else(twice)
    };
    RowExec::plan("Leader", types(rel), Vec::new(), limit_bytes, Arc::new(take))
}
