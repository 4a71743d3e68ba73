//! The gateway's half of a fragment (`planner::distribute`): it sends the subtree and reads its result, or else runs it here.

use crate::lower::{Node, lower_here, types};
use crate::rows::{BATCH_ROWS, RowStream, execute, later};
use crate::scope::Scope;
use crate::{BoxError, ExecError};
use futures::future::BoxFuture;
use futures::{StreamExt, stream};
use planner::Rel;
use planner::distribute::{Gateway, Site};
use planner::wire::fragment as wire;
use std::sync::Arc;

/// Has cells of other regions run the fragments of one query.
pub trait FragmentSender: Send + Sync {
    /// `None` once the query has given up on fragments.
    fn gateway(&self) -> Option<Gateway<'_>>;
    /// The result of a fragment in the wire format. `None`: no cell has completed it, and it has left no trace.
    fn send(&self, site: &Site, code: Vec<u8>) -> BoxFuture<'static, Result<Option<Vec<u8>>, BoxError>>;
    /// The parts of a fragment would mostly fail as the whole has, so the gateway runs the rest of the query.
    fn give_up(&self);
}

/// Lowers `rel` if it is the top of a fragment.
pub(crate) fn try_lower(rel: &Rel, scope: &Scope) -> Option<Result<Node, ExecError>> {
    let runs_once = scope.outer.is_empty() && scope.working.is_empty();
    let sender = scope.run.ctx.source.fragments().filter(|_| runs_once)?;
    let site = Site::of(&scope.run.plan, rel, sender.gateway()?)?;

    let name = format!("Fragment: {}", site.region);
    let remote = Arc::new(Remote { rel: rel.clone(), site, sender, scope: scope.clone() });
    Some(scope.node(name, rel, &[], move |_| later(remote.clone().rows())))
}

struct Remote {
    rel: Rel,
    site: Site,
    sender: Arc<dyn FragmentSender>,
    scope: Scope,
}

impl Remote {
    async fn rows(self: Arc<Self>) -> Result<RowStream, ExecError> {
        let Remote { rel, site, sender, scope } = &*self;
        let code = sender
            .gateway()
            .and_then(|_| wire::encode(&scope.with_env(|env| site.fragment(&scope.run.plan, rel, env))));
        let result = match code {
            Some(code) => sender.send(site, code).await.map_err(|error| ExecError::Source(error.into()))?,
            None => None,
        };

        let Some(result) = result else {
            sender.give_up();
            return execute(
                &lower_here(rel, scope)?,
                &types(rel),
                &scope.run.task,
                scope.run.ctx.memory_limit_bytes,
            );
        };
        Ok(batches(result, rel.columns.len()))
    }
}

fn batches(result: Vec<u8>, columns: usize) -> RowStream {
    let batches = stream::try_unfold((result, 0), move |(result, at)| async move {
        let (mut rest, mut rows) = (&result[at..], Vec::new());
        while !rest.is_empty() && rows.len() < BATCH_ROWS {
            let row = wire::take_row(&mut rest, columns);
            rows.push(
                row.ok_or_else(|| ExecError::Internal("the result of a fragment is malformed".into()))?,
            );
        }

        let at = result.len() - rest.len();
        Ok((!rows.is_empty()).then_some((rows, (result, at))))
    });
    batches.boxed()
}
