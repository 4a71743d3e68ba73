//! Reads the pages of complete fragments as rows, and finishes the operator that they have computed in slices.

use crate::merge::merged;
use crate::order::{limited, row_count};
use crate::rows::{BATCH_ROWS, RowStream, execute, types};
use crate::scope::Scope;
use crate::sender::Sent;
use crate::{BoxError, ExecError, ScanSource, aggregate};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use planner::distribute::{Claim, Finish};
use planner::plan::{Rel, RelKind};
use planner::wire::fragment::{self as wire};
use std::sync::{Arc, Mutex};

/// The rows that a shuffle has left for one fragment.
pub(crate) fn claimed(source: &Arc<dyn ScanSource>, claims: &[Claim], width: usize) -> RowStream {
    let pages: Vec<_> = claims.iter().map(|claim| source.pages(*claim)).collect();
    rows(stream::iter(pages).flatten().boxed(), width)
}

pub(crate) fn rows_of(sent: Sent, source: &Arc<dyn ScanSource>, width: usize) -> RowStream {
    let (further, Sent { answer, kept, .. }) = (source.pages(sent.claim(0)), sent);
    let further = further.inspect(move |_| {
        let _until_the_last_page = &kept;
    });
    rows(stream::iter([Ok(answer.first_page)]).chain(further).boxed(), width)
}

/// The rows of `rel`, which is the top of the fragments.
pub(crate) fn finish(
    rel: &Rel,
    finish: Finish,
    sent: Vec<Sent>,
    scope: &Scope,
) -> Result<RowStream, ExecError> {
    let width = match &rel.kind {
        RelKind::Aggregate(a) if finish == Finish::Aggregate => aggregate::states_width(a),
        _ => rel.columns.len(),
    };
    let slices: Vec<RowStream> =
        sent.into_iter().map(|sent| rows_of(sent, &scope.run.ctx.source, width)).collect();
    if let (Finish::Merge, RelKind::Sort { keys, .. }) = (finish, &rel.kind) {
        return Ok(merged(slices, keys, scope));
    }

    let all = stream::iter(slices).flatten().boxed();
    match (finish, &rel.kind) {
        (Finish::Distinct, _) => Ok(aggregate::distinct(scope.clone(), all, &types(rel))),
        (Finish::Limit, RelKind::Limit { limit, offset, .. }) => {
            let left = row_count(scope, limit.as_ref(), ExecError::NegativeLimit)?;
            let skip = row_count(scope, offset.as_ref(), ExecError::NegativeOffset)?.unwrap_or(0);
            Ok(limited(scope.clone(), all, skip, left, Vec::new()))
        }
        (Finish::Aggregate, RelKind::Aggregate(a)) => {
            let states = Mutex::new(Some(all));
            let open = move || states.lock().ok().and_then(|mut states| states.take()).expect("it runs once");
            let merged = aggregate::lower_final(rel, a, scope, open)?;
            execute(&merged, &types(rel), &scope.run.task, scope.run.ctx.memory_limit_bytes)
        }
        _ => Ok(all),
    }
}

fn rows(pages: BoxStream<'static, Result<Vec<u8>, BoxError>>, width: usize) -> RowStream {
    let pages = pages.map_err(|error| ExecError::Source(error.into()));
    pages.map_ok(move |page| batches(page, width)).try_flatten().boxed()
}

fn batches(page: Vec<u8>, width: usize) -> RowStream {
    let batches = stream::try_unfold((page, 0), move |(page, at)| async move {
        let (mut rest, mut rows) = (&page[at..], Vec::new());
        while !rest.is_empty() && rows.len() < BATCH_ROWS {
            let row = wire::take_row(&mut rest, width);
            rows.push(
                row.ok_or_else(|| ExecError::Internal("the result of a fragment is malformed".into()))?,
            );
        }

        let at = page.len() - rest.len();
        Ok((!rows.is_empty()).then_some((rows, (page, at))))
    });
    batches.boxed()
}
