//! Edits descriptors for one statement, over the catalog as its transaction sees it.
//!
//! ```text
//! run      on the router's cached catalog, noting the locks that each edit needs
//! lock     all of them in one request, and catch up with the catalog beside it
//! again    if the catalog had moved; the locks stay, so the second run needs no request
//! ```

mod ids;
mod edit;
mod names;
mod load;
mod lock;

pub use crate::rows::{counter_value, locked_version};
pub use edit::{Desk, Editor, Run};
pub use ids::IdAllocator;
pub use load::needs_whole_database;
pub use names::undefined_table;

/// Reads the version counter and all descriptors in one transaction.
pub async fn load(
    txn: &txn::Transaction,
    lock: bool,
) -> tables::error::SqlResult<(u64, Vec<catalog::Descriptor>)> {
    if lock {
        locked_version(txn).await?;
    }
    let counter = txn.get(catalog::reserved::catalog_version_key()).await?;
    Ok((counter.map_or(Ok(0), |b| counter_value(&b))?, crate::rows::read_all(txn).await?))
}
