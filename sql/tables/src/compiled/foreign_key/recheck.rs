//! Keeps writes to a child table from failing the commit of a weakly isolated transaction that has removed parents.
//!
//! The commit proves the spans in which the statement has searched for children. Without an index these are the whole table. If
//! anything has changed there, the search runs again at the commit timestamp, and only a real child fails it.

use super::changes::{Removals, Suspects};
use super::link::{DetachedScope, Scope, Side};
use super::verify::{Written, verify};
use crate::error::SqlResult;
use futures::future::BoxFuture;
use std::sync::Arc;
use txn::{Hold, Recheck, Transaction};

/// Keys that parents have given up.
struct Removed {
    keys: Suspects,
    scope: DetachedScope,
}

/// Call it before the children of `removals` are searched for.
///
/// # Errors
/// As writes of the transaction.
pub async fn prepare(scope: &Scope, removals: &Removals) -> SqlResult<()> {
    // The deletions move the transaction above the commits of all children, also of those that lie ahead of the clock.
    scope.txn.flush().await?;

    let keys = Suspects { link: removals.link.clone(), side: Side::Parent, keys: removals.keys.clone() };
    let removed = Removed { keys, scope: DetachedScope::of(scope) };
    scope.txn.add_recheck(Arc::new(removed), removals.keys.end());
    Ok(())
}

impl Recheck for Removed {
    fn holds(&self, txn: Transaction) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let scope = self.scope.attach(txn);
            verify(&scope, std::slice::from_ref(&self.keys), Written::MayHaveGone, Hold::Lock).await.is_ok()
        })
    }
}
