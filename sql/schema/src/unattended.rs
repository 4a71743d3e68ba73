//! Changes of the catalog that neither a session nor a job makes.

use crate::change::DescriptorChange;
use crate::lease::Waiter;
use crate::publish::{Manner, Publisher};
use crate::rows::{self, locks};
use catalog::Feature;
use tables::error::{Retry, SqlResult};
use txn::{Transaction, TxnOptions};

/// Attempts at a change that meets others.
const ATTEMPTS_MAX: usize = 20;

/// Commits the changes that `find` reads from a transaction, and says whether there were any.
///
/// # Errors
/// Those of `find`, of the locks and of the commit.
pub async fn change<F>(
    publisher: &Publisher,
    options: TxnOptions,
    find: impl Fn(Transaction) -> F,
) -> SqlResult<bool>
where
    F: Future<Output = SqlResult<Vec<DescriptorChange>>>,
{
    let mut attempts = 1;
    loop {
        let txn = publisher.db().begin(options.clone());
        let done = attempt(publisher, &txn, find(txn.clone())).await;
        txn.rollback().await;

        match done {
            Err(error) if error.retry() != Retry::Never && attempts < ATTEMPTS_MAX => attempts += 1,
            done => return done,
        }
    }
}

async fn attempt(
    publisher: &Publisher,
    txn: &Transaction,
    find: impl Future<Output = SqlResult<Vec<DescriptorChange>>>,
) -> SqlResult<bool> {
    let is_independent = rows::stored_cluster_version(txn).await?.allows(Feature::IndependentChanges);
    if !is_independent {
        rows::locked_version(txn).await?;
    }

    let changes = find.await?;
    if changes.is_empty() {
        return Ok(false);
    }
    if is_independent {
        locks::take_for(txn, &changes).await?;
    }
    publisher.publish(txn, &changes, Manner::Switch, &Waiter::default()).await?;
    Ok(true)
}
