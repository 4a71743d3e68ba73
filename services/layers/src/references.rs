//! Resolves the references by which a log segment avoids storing an unchanged large value again.
//!
//! ```text
//! log segment   @40   views = 3, reference A      a restore of 45 takes this version,
//! log segment   @30   views = 2, reference A
//! full backup   @20   views = 1, document A       and fills in this value
//! ```
//! A row with references has the format of `kv::large`. A reference names no file, so it does not depend on which chain is read.
//!
//! Invariant: a version refers only to values that the previous version of its key has too, and only in a window with history. A
//! chain may enter that window at any time, but it then knows the key's row at that time, and every later version. By induction, it
//! has the value.

use crate::entries::Entry;
use crate::error::{Error, Result};
use kv::changes::Version;
use kv::large::{self, Field, Reference, RowView, VALUE_BYTES_MIN};
use kv::{Bytes, key};

pub(crate) fn has_references(version: &Version) -> bool {
    version.value.as_ref().is_some_and(|row| large::has_references(&version.key, row))
}

/// Appends the first of a key's `versions`, which are the newest first. The others supply its large values, as far as they can.
///
/// The newest supplier wins, so an older value with the same hash is never taken for the right one.
pub(crate) fn append_newest(versions: &[Entry<'_>], out: &mut Vec<u8>) {
    let (newest, row) = (versions[0], row_of(&versions[0]));
    if row.references.is_empty() {
        return newest.append_to(out);
    }

    let mut fields: Vec<_> =
        row.references.iter().map(|(at, reference)| (at.clone(), Field::Reference(*reference))).collect();
    for (column, value) in versions[1..].iter().flat_map(|older| values_of(row_of(older).columns)) {
        let is_wanted = |field: &Field| matches!(field, Field::Reference(own) if is_to(*own, column, value));
        if let Some((_, field)) = fields.iter_mut().find(|(_, field)| is_wanted(field)) {
            *field = Field::Value(Bytes::copy_from_slice(value));
        }
    }
    Entry { value: Some(&row.replace(fields)), ..newest }.append_to(out);
}

/// Checks the invariant for consecutive `versions` of a key, the newest first. Appends the oldest if it needs a still older one.
pub(crate) fn check_and_append_oldest(versions: &[Entry<'_>], out: &mut Vec<u8>) -> Result<()> {
    for pair in versions.windows(2) {
        let previous = row_of(&pair[1]);
        for (_, reference) in row_of(&pair[0]).references {
            let is_there = previous.references.iter().any(|(_, own)| *own == reference)
                || values_of(previous.columns).any(|(column, value)| is_to(reference, column, value));
            if !is_there {
                return Err(missing_value(&pair[0]));
            }
        }
    }

    if let Some(oldest) = versions.last().filter(|oldest| require_whole(oldest).is_err()) {
        oldest.append_to(out);
    }
    Ok(())
}

/// # Errors
/// `MissingValue`: the row still has a reference.
pub(crate) fn require_whole(entry: &Entry<'_>) -> Result<()> {
    match entry.value {
        Some(row) if large::has_references(entry.key, row) => Err(missing_value(entry)),
        _ => Ok(()),
    }
}

fn missing_value(entry: &Entry<'_>) -> Error {
    let table_id = key::split_prefix(entry.key).map_or(0, |(_, table_id, ..)| table_id);
    Error::MissingValue { table_id, at: entry.at }
}

/// A deletion counts as a row without columns.
fn row_of<'a>(entry: &Entry<'a>) -> RowView<'a> {
    RowView::of(entry.key, entry.value.unwrap_or_default())
}

/// Returns the large values that a row itself contains, with the ids of their columns.
fn values_of(columns: &[u8]) -> impl Iterator<Item = (u32, &[u8])> {
    let large = (columns.len() >= VALUE_BYTES_MIN).then(|| catalog::row::large_columns(columns));
    large.into_iter().flatten().map(|(column, at)| (column, &columns[at]))
}

fn is_to(reference: Reference, column: u32, value: &[u8]) -> bool {
    reference.column == column && reference == Reference::to(column, value)
}
