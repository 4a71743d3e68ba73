//! Takes the values of sequences that a batch of rows is about to use.

use crate::SessionCatalog;
use crate::error::SqlResult;
use crate::sequence;
use catalog::descriptor::privilege::{UPDATE, USAGE};
use datum::{Function, functions::session::NEXT_IDENTITY};
use std::collections::BTreeMap;
use txn::Transaction;

/// Sees that the session has a value for each of `rows` and each of `calls`, which name a `nextval` and its sequence. A call that
/// may be refused is left to its function.
///
/// # Errors
/// A counter does not answer.
pub async fn take_for_rows(
    catalog: &SessionCatalog,
    txn: &Transaction,
    calls: &[(&'static Function, u32)],
    rows: usize,
) -> SqlResult<()> {
    let Some(session) = catalog.session().filter(|_| !txn.is_read_only()) else { return Ok(()) };
    let mut wanted: BTreeMap<u32, i64> = BTreeMap::new();
    for &(function, id) in calls {
        if std::ptr::eq(function, &NEXT_IDENTITY) || catalog.allow_sequence(id, USAGE | UPDATE).is_ok() {
            *wanted.entry(id).or_default() += rows as i64;
        }
    }

    let db = txn.db();
    for (id, count) in wanted {
        let Some((_, descriptor)) = catalog.snapshot.sequence(id) else { continue };
        sequence::fetch_at_least(&db, session.sequences(), id, descriptor, count).await?;
    }
    Ok(())
}
