//! Keeps writes to a child table from failing the commit of a weakly isolated transaction that has removed parents.
//!
//! The commit proves the spans in which the statement has searched for children. Without an index these are the whole table. If
//! anything has changed there, the search runs again at the commit timestamp, and only a real child fails it.

use super::changes::{Removals, Suspects};
use super::link::{Links, Scope, Side};
use super::verify::{Written, verify};
use crate::error::SqlResult;
use datum::EvalContext;
use futures::future::BoxFuture;
use std::sync::Arc;
use txn::{Hold, Recheck, Transaction};

/// Keys that parents have given up, with a `Scope` that lacks its transaction.
struct Removed {
    keys: Suspects,
    links: Arc<Links>,
    eval: EvalContext,
    role_id: u32,
}

/// Call it before the children of `removals` are searched for.
///
/// # Errors
/// As writes of the transaction.
pub async fn prepare(scope: &Scope, removals: &Removals) -> SqlResult<()> {
    // The deletions move the transaction above the commits of all children, also of those that lie ahead of the clock.
    scope.txn.flush().await?;

    let keys = Suspects { link: removals.link.clone(), side: Side::Parent, keys: removals.keys.clone() };
    let removed =
        Removed { keys, links: scope.links.clone(), eval: scope.eval.clone(), role_id: scope.role_id };
    scope.txn.add_recheck(Arc::new(removed), removals.keys.end());
    Ok(())
}

impl Recheck for Removed {
    fn holds(&self, txn: Transaction) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let scope =
                Scope { links: self.links.clone(), txn, eval: self.eval.clone(), role_id: self.role_id };
            verify(&scope, std::slice::from_ref(&self.keys), Written::MayHaveGone, Hold::Lock).await.is_ok()
        })
    }
}
