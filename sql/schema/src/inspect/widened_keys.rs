//! Compares unique keys between regions when PLACEMENT DEFAULT or a change of super regions removes the last border.
//!
//! A database with a border checks a client's UUID only in its own region, so two regions may hold the same one. The statement
//! compares the keys in its client's name, and fails on a duplicate. Writers go on meanwhile, so the commit compares the keys
//! again behind its fence. Keys that a policy or an outage hides from the client are compared after the commit, which can only warn.

use super::check::repeated_keys;
use crate::change::DescriptorChange;
use crate::publish::Prepared;
use crate::transaction::SchemaTransaction;
use catalog::row::IndexCodec;
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, IndexDescriptor, TableDescriptor};
use futures::future::BoxFuture;
use planner::TableRef;
use std::sync::Arc;
use tables::compiled::exclusion::count_conflicts;
use tables::compiled::table::IndexEntry;
use tables::{SqlError, SqlResult, SqlState};
use txn::{Db, Transaction, TxnOptions};

const REMEDY: &str =
    "Find duplicates with GROUP BY and HAVING count(*) > 1, and delete or change the rows that share a key.";

/// The change that makes keys unique across regions.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Widening {
    Placement,
    SuperRegions,
}

impl Widening {
    pub fn of(old: &DatabaseDescriptor, new: &DatabaseDescriptor) -> Widening {
        let is_lifted = old.is_placement_restricted && !new.is_placement_restricted;
        if is_lifted { Widening::Placement } else { Widening::SuperRegions }
    }

    fn among(changes: &[DescriptorChange], database_id: u32) -> Widening {
        let change = changes.iter().find(|change| change.id == database_id);
        let kinds =
            change.and_then(|own| own.before.as_ref()?.kind.as_ref().zip(own.after.as_ref()?.kind.as_ref()));
        match kinds {
            Some((DescriptorKind::Database(old), DescriptorKind::Database(new))) => Widening::of(old, new),
            _ => Widening::SuperRegions,
        }
    }

    fn detail(self) -> &'static str {
        match self {
            Widening::Placement => "PLACEMENT DEFAULT makes the keys unique across regions.",
            Widening::SuperRegions => {
                "Without a border between the regions, the keys are unique across them."
            }
        }
    }

    fn restart_reason(self) -> &'static str {
        match self {
            Widening::Placement => {
                "another transaction has written what this one read before PLACEMENT DEFAULT"
            }
            Widening::SuperRegions => {
                "another transaction has written what this one read before it removed a border"
            }
        }
    }
}

/// Checks the unique indexes that span regions in `new` but not in `old`. `outside` reads the present beside `txn`.
/// Returns the ids of the indexes that it could compare.
///
/// # Errors
/// 23505, or a read of `txn` has failed.
pub async fn refuse_widened_duplicates(
    db: &Db,
    (txn, outside): (&Transaction, &Transaction),
    cause: Widening,
    id: u32,
    old: &TableDescriptor,
    new: &TableDescriptor,
) -> SqlResult<Vec<u32>> {
    let mut compared = Vec::new();
    for index in widened(old, new) {
        // A read by the transaction itself conflicts with every writer of the table, but only that one sees its own writes.
        let count = if has_written(txn, id, new, index)? {
            count_duplicates(db, txn, id, new, index).await?
        } else {
            // An outage must not prevent the change. The comparison after the commit reports it.
            count_duplicates(db, outside, id, new, index).await.unwrap_or(None)
        };
        refuse_duplicates(count, cause, new, index)?;
        compared.extend(count.map(|_| index.id));
    }
    Ok(compared)
}

/// Compares the keys again once the writers of the old descriptors have ended, and before any others begin.
///
/// # Errors
/// 23505, or a read has failed. Roll the transaction back then.
pub fn recheck_widened_keys<'a>(
    db: &'a Db,
    txn: &'a Transaction,
    schema: &'a mut SchemaTransaction,
    changes: &'a [DescriptorChange],
    prepared: &'a Prepared,
) -> BoxFuture<'a, SqlResult<()>> {
    Box::pin(async move {
        for (id, table, index) in widened_by(changes) {
            let Some((principal, catalog_version)) = schema.compared_keys.get(&(id, index.id)).cloned()
            else {
                continue;
            };
            let cause = Widening::among(changes, table.database_id);
            let compare = async {
                let reader = if has_written(txn, id, table, index)? {
                    txn.refresh(cause.restart_reason()).await?;
                    txn.clone()
                } else {
                    db.begin(TxnOptions { principal, catalog_version, ..reading_now(db) })
                };
                count_duplicates(db, &reader, id, table, index).await
            };

            let count = prepared.while_fenced(txn, Box::pin(compare)).await.transpose()?.flatten();
            refuse_duplicates(count, cause, table, index)?;
            if count.is_none() {
                schema.compared_keys.remove(&(id, index.id));
            }
        }
        Ok(())
    })
}

/// Compares the keys that the commit could not. Returns a warning that names the indexes which have duplicates or could not be read.
pub async fn check_widened_keys(
    db: &Db,
    schema: &SchemaTransaction,
    committed: &[DescriptorChange],
) -> Option<SqlError> {
    let mut problems = Vec::new();
    for (id, table, index) in widened_by(committed) {
        if schema.compared_keys.contains_key(&(id, index.id)) {
            continue;
        }

        let reader = db.begin(reading_now(db));
        let problem = match Box::pin(count_duplicates(db, &reader, id, table, index)).await {
            Ok(Some(0)) => continue,
            Ok(Some(count)) => format!("has duplicate keys in different regions ({count})"),
            Ok(None) | Err(_) => "could not be compared between regions".to_owned(),
        };
        problems.push(format!("unique index \"{}\" of table \"{}\" {problem}", index.name, table.name));
    }

    (!problems.is_empty())
        .then(|| SqlError::warning(SqlState::WARNING, problems.join("; ")).with_hint(REMEDY))
}

fn refuse_duplicates(
    count: Option<u64>,
    cause: Widening,
    table: &TableDescriptor,
    index: &IndexDescriptor,
) -> SqlResult<()> {
    let Some(count @ 1..) = count else { return Ok(()) };
    let text = format!(
        "unique index \"{}\" of table \"{}\" has duplicate keys in different regions ({count})",
        index.name, table.name
    );
    Err(SqlError::new(SqlState::UNIQUE_VIOLATION, text).with_detail(cause.detail()).with_hint(REMEDY))
}

fn reading_now(db: &Db) -> TxnOptions {
    TxnOptions {
        name: "check".to_owned(),
        start: Some(db.clock().now().to_timestamp()),
        ..Default::default()
    }
}

fn has_written(
    txn: &Transaction,
    id: u32,
    table: &TableDescriptor,
    index: &IndexDescriptor,
) -> SqlResult<bool> {
    Ok(IndexCodec::new(id, table, index)?.spans().any(|span| txn.may_have_written(&span)))
}

/// The unique indexes that span regions only after the changes, each with its table and the table's id.
fn widened_by(changes: &[DescriptorChange]) -> Vec<(u32, &TableDescriptor, &IndexDescriptor)> {
    let mut found = Vec::new();
    for DescriptorChange { id, before, after } in changes {
        if let Some(old) = before.as_ref().and_then(Descriptor::table)
            && let Some(new) = after.as_ref().and_then(Descriptor::table).filter(|new| !new.dropped)
        {
            found.extend(widened(old, new).into_iter().map(|index| (*id, new, index)));
        }
    }
    found
}

/// The unique indexes that span regions in `new` but not in `old`.
pub fn widened<'t>(old: &TableDescriptor, new: &'t TableDescriptor) -> Vec<&'t IndexDescriptor> {
    let was_regional = |index: &IndexDescriptor| old.index(index.id).is_some_and(|old| old.unique_by_region);
    new.all_indexes().filter(|index| index.is_unique_over_regions() && was_regional(index)).collect()
}

/// `None`: a policy keeps the keys in their regions.
async fn count_duplicates(
    db: &Db,
    reader: &Transaction,
    id: u32,
    table: &TableDescriptor,
    index: &IndexDescriptor,
) -> SqlResult<Option<u64>> {
    let table = TableRef { id, version: 0, descriptor: Arc::new(table.clone()) };
    let entry = IndexEntry::new(&table, index)?;
    let count = async {
        if !index.is_searched() {
            return repeated_keys(reader, &entry.codec).await;
        }
        match count_conflicts(reader, &table, &entry, None).await {
            Err(error) if error.code() == SqlState::INSUFFICIENT_PRIVILEGE => Ok(None),
            counted => counted.map(Some),
        }
    };
    txn::history::keep(db, reader.read_ts(), Box::pin(count)).await
}
