//! A scan that returns only the rows which may differ from those of an earlier time (`Header::changed_since`).
//!
//! It meets the same intents and uncertain versions as a whole scan of its span. But it looks only at the keys that have a newer version
//! or an intent, and the range's trail names the former.

use super::{
    Ended, MvccError, ReadAt,
    changes::{self, Window},
    read,
    scan::{self, CONFLICTS_MAX, Limits, ScanLocks, Scanned},
};
use crate::seam::StateReader;
use kv::{Bytes, Key, Span, Timestamp, changes::Changes, command::Keyspace, mvcc::LockRecord, reply::Row};
use std::collections::BTreeMap;

/// Versions that one page steps over. Writers of the span wait meanwhile, about as long as for a page of rows.
pub const STEPS_MAX: usize = 4_096;
/// Locks that one page looks at.
const LOCKS_MAX: usize = 512;

/// The rows of `span` as `at` sees them, for the keys that were written after `since`. One that is gone has an empty value.
/// `window.to` is the greatest timestamp that matters to `at`.
///
/// # Errors
/// As [`scan::scan`].
pub fn changed(
    reader: &dyn StateReader,
    span: &Span,
    since: Timestamp,
    at: &ReadAt<'_>,
    window: &Window<'_>,
    limits: Limits,
) -> Result<Scanned, MvccError> {
    let ask = Changes { span: span.clone(), from: since, newest_only: true, ..Default::default() };
    let stored = changes::stored_changes(reader, &ask, window, limits)?;
    let covered = scan::scanned_part(span, stored.resume.as_ref(), false);

    let (mut rows, end) = rows_with_intents(reader, &covered, at, window.ended, limits)?;
    for version in stored.versions.into_iter().take_while(|version| version.key < end) {
        if let std::collections::btree_map::Entry::Vacant(entry) = rows.entry(version.key) {
            read::check_version(entry.key(), version.at, at)?;
            entry.insert(version.value.unwrap_or_default());
        }
    }

    let rows = rows.into_iter().map(|(key, value)| Row { key, value }).collect();
    Ok(Scanned { rows, resume: (end < span.end).then(|| Span::new(end, span.end.clone())) })
}

/// Reads each key with an intent that matters, by a scan of its own. Also returns the key up to which it has looked.
fn rows_with_intents(
    reader: &dyn StateReader,
    span: &Span,
    at: &ReadAt<'_>,
    ended: Ended<'_>,
    mut limits: Limits,
) -> Result<(BTreeMap<Key, Bytes>, Key), MvccError> {
    let locks = ScanLocks { skip: &|_| false, skips_newer: false, held: None, ended };
    let (mut rows, mut conflicts, mut end) = (BTreeMap::new(), Vec::new(), span.end.clone());

    for (seen, stored) in reader.range(Keyspace::Locks, &span.start, &span.end, false).enumerate() {
        let (key, bytes) = stored?;
        if seen == LOCKS_MAX || conflicts.len() >= CONFLICTS_MAX {
            end = key;
            break;
        }
        let lock = LockRecord::decode_shared(bytes)?;
        if at.txn.is_none_or(|txn| txn.id.0[..] != lock.txn_id[..]) && !at.conflicts(&lock) {
            continue;
        }

        match scan::scan(reader, &Span::point(key.clone()), false, at, &mut Limits::default(), &locks) {
            Ok(mut found) => {
                let value = found.rows.pop().map(|row| row.value).unwrap_or_default();
                if !limits.admit(key.len() + value.len()) {
                    end = key;
                    break;
                }
                rows.insert(key, value);
            }
            Err(MvccError::Conflict(met)) => conflicts.extend(met),
            Err(error) => return Err(error),
        }
    }

    if conflicts.is_empty() { Ok((rows, end)) } else { Err(MvccError::Conflict(conflicts)) }
}
