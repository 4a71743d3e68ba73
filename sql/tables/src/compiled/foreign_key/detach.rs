//! Decides whether a partition may leave a parent: no child may have its parent there.

use super::keys::KeyList;
use super::link::{Cause, Link, Scope, Side};
use super::parents::{self, Batch};
use super::task::{self, Task, Work};
use crate::error::SqlResult;
use kv::DomicileId;
use std::collections::HashSet;
use std::sync::Arc;
use txn::Hold;

/// Reads all children. `link` goes through the partition, which the scope's catalog still has in its tree.
///
/// # Errors
/// 23503; as reads of the transaction.
pub async fn verify_detach(scope: &Scope, link: &Arc<Link>) -> SqlResult<()> {
    for domicile in link.child.domiciles() {
        if task::is_needed(scope, link, domicile) {
            let task = Task { link, domicile, work: Work::VerifyDetach, side: Side::Parent };
            task.send(scope, KeyList::new(link.width())).await?;
        } else {
            verify_in(scope, link, domicile).await?;
        }
    }
    Ok(())
}

/// The same in one domicile.
///
/// # Errors
/// As `verify_detach`.
pub async fn verify_in(scope: &Scope, link: &Arc<Link>, domicile: DomicileId) -> SqlResult<()> {
    let whole = scope.links.through(link, link.key.parent_id)?;
    let leaving: HashSet<u32> = scope.links.catalog.subtree(link.parent_id()).iter().map(|t| t.id).collect();

    let mut search = link.child.search_all(domicile)?;
    while let Some(rows) = search.next(&scope.txn).await? {
        let keys = rows.into_iter().map(|found| found.key).collect();
        for mut part in Batch::new(&whole, Side::Child, keys).by_partition(scope)? {
            if !leaving.contains(&part.link.parent_id()) {
                continue;
            }
            if link.key.not_valid {
                forget_orphans(scope, &mut part).await?;
            }
            if let Some(key) = part.keys.first().and_then(|key| link.as_parent(Side::Child, key)) {
                let mut error = link.still_referenced(scope, Cause::Detach, &key);
                error.0.domicile = domicile;
                return Err(error);
            }
        }
    }
    Ok(())
}

/// Under NOT VALID a child may have no parent, and then it loses none.
async fn forget_orphans(scope: &Scope, batch: &mut Batch) -> SqlResult<()> {
    let mut missing = [batch.clone()];
    parents::retain_missing(scope, &mut missing, Hold::Prove).await?;

    let Batch { link, side, keys } = batch;
    let missing: HashSet<Vec<u8>> = missing[0].keys.iter().map(|key| link.identity(*side, key)).collect();
    keys.retain(|key| !missing.contains(&link.identity(*side, key)));
    Ok(())
}
