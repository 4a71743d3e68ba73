//! Compares unique keys between regions after PLACEMENT DEFAULT.
//!
//! A restricted database checks a client's UUID only in its own region, so two regions may hold the same one. The comparison follows
//! the commit: until then the keys must not leave their regions, and writers can still add duplicates.

use super::check::repeated_keys;
use crate::change::DescriptorChange;
use catalog::row::IndexCodec;
use catalog::{Descriptor, IndexDescriptor, TableDescriptor};
use tables::{SqlError, SqlResult, SqlState};
use txn::{Db, TxnOptions};

/// Returns a warning that names the unique indexes which now span regions, and have duplicates or could not be read.
pub async fn check_widened_keys(db: &Db, committed: &[DescriptorChange]) -> Option<SqlError> {
    let mut problems = Vec::new();
    for change in committed {
        let (before, after) = (change.before.as_ref(), change.after.as_ref());
        let Some((old, new)) = before.and_then(Descriptor::table).zip(after.and_then(Descriptor::table))
        else {
            continue;
        };

        for index in widened(old, new) {
            let problem = match Box::pin(count_duplicates(db, change.id, new, index)).await {
                Ok(Some(0)) => continue,
                Ok(Some(count)) => format!("has duplicate keys in different regions ({count})"),
                Ok(None) | Err(_) => "could not be compared between regions".to_owned(),
            };
            problems.push(format!("unique index \"{}\" of table \"{}\" {problem}", index.name, new.name));
        }
    }

    let hint = "CHECK TABLE counts the duplicates. Compare the keys of the regions, and delete or change the rows that share one.";
    (!problems.is_empty()).then(|| SqlError::warning(SqlState::WARNING, problems.join("; ")).with_hint(hint))
}

fn widened<'t>(old: &TableDescriptor, new: &'t TableDescriptor) -> Vec<&'t IndexDescriptor> {
    let was_regional = |index: &IndexDescriptor| old.index(index.id).is_some_and(|old| old.unique_by_region);
    new.all_indexes().filter(|index| index.is_unique_over_regions() && was_regional(index)).collect()
}

async fn count_duplicates(
    db: &Db,
    id: u32,
    table: &TableDescriptor,
    index: &IndexDescriptor,
) -> SqlResult<Option<u64>> {
    let at = db.clock().now().to_timestamp();
    let reader = db.begin(TxnOptions { name: "check".to_owned(), start: Some(at), ..Default::default() });
    let codec = IndexCodec::new(id, table, index)?;
    txn::history::keep(db, at, Box::pin(repeated_keys(&reader, &codec))).await
}
