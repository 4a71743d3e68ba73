//! The change log: one entry for each version of the catalog, which says what that version has changed.
//!
//! The leaseholder of the counter gives out the version inside the commit, so the writer cannot put it into the entry's key. The key
//! holds a time at or below the commit. A reader knows from the counter how many entries it must find, and looks further back until it
//! has them all. If it cannot (the log is trimmed, or an older release wrote the version), it loads the catalog anew.

use crate::change::DescriptorChange;
use crate::rows;
use catalog::{ClusterVersion, Descriptor, Feature, reserved};
use kv::{Bytes, Key, Span, Timestamp, mvcc::LockStrength, reply::Row, request::WaitPolicy};
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use tables::error::{SqlError, SqlResult};
use tokio::time::{Duration, Instant, sleep};
use txn::{Db, ScanOptions, Transaction, TxnError, TxnErrorKind, TxnOptions, Values};

/// Bytes of descriptors in an entry or an announcement. A larger change lists only its ids.
const CARRIED_BYTES_MAX: usize = 64 << 10;
/// A router that is further behind loads the catalog anew.
const BEHIND_MAX: u64 = 2_000;
const BEHIND_BYTES_MAX: u64 = 8 << 20;
/// How long entries are kept.
const KEPT_NS: u64 = 600_000_000_000;
/// How far a reader looks back for commits that were under way, one try after the other.
const LOOK_BACK_NS: [u64; 4] = [50_000_000, 500_000_000, 5_000_000_000, KEPT_NS];
const TRIMMED_AT_ONCE: u64 = 1_000;
/// How long a look at the counter waits for commits before it pushes one. The renewal of a lease has a second more.
const COMMIT_PATIENCE: Duration = Duration::from_secs(3);
const COMMIT_PAUSE_MIN: Duration = Duration::from_millis(1);

/// What one version has changed, as the log keeps it and as routers announce it.
#[derive(Clone, PartialEq, Message)]
pub struct CatalogUpdate {
    /// Zero in the log, and if the answer to the commit was lost.
    #[prost(uint64, tag = "1")]
    pub version: u64,
    /// The commit's timestamp; zero in the log.
    #[prost(message, required, tag = "2")]
    pub at: Timestamp,
    /// Descriptors as they are stored now, by id.
    #[prost(btree_map = "uint32, bytes", tag = "3")]
    carried: BTreeMap<u32, Bytes>,
    #[prost(uint32, repeated, tag = "4")]
    removed: Vec<u32>,
    /// Descriptors that have changed and must be read.
    #[prost(uint32, repeated, tag = "5")]
    listed: Vec<u32>,
}

/// An entry whose transaction has not committed yet.
pub struct Appended(CatalogUpdate);

impl Appended {
    pub fn committed(self, txn: &Transaction, at: Timestamp) -> CatalogUpdate {
        let number = txn.commit_number().and_then(|number| u64::try_from(number).ok());
        CatalogUpdate { version: number.unwrap_or(self.0.version), at, ..self.0 }
    }
}

/// Makes the commit of `txn` the next version of the catalog. Call it once, just before the commit. It sends nothing, except under
/// the old protocol, which locks the counter and keeps no log.
///
/// # Errors
/// As writes of the transaction.
pub async fn append(
    txn: &Transaction,
    changes: &[DescriptorChange],
    cluster: ClusterVersion,
) -> SqlResult<Appended> {
    let bytes: usize =
        changes.iter().filter_map(|change| change.after.as_ref()).map(Message::encoded_len).sum();
    let mut update = CatalogUpdate::default();
    for DescriptorChange { id, after, .. } in changes {
        match after {
            None => update.removed.push(*id),
            Some(_) if bytes > CARRIED_BYTES_MAX => update.listed.push(*id),
            Some(after) => drop(update.carried.insert(*id, after.encode_to_vec().into())),
        }
    }

    if cluster.allows(Feature::IndependentChanges) {
        let now = txn.number_commit(reserved::catalog_version_key());
        txn.put(reserved::change_log_key(now.wall_ns, txn.id()), update.encode_to_vec()).await?;
    } else {
        update.version = rows::locked_version(txn).await? + 1;
        txn.put(reserved::catalog_version_key(), update.version.to_be_bytes().to_vec()).await?;
    }
    Ok(Appended(update))
}

/// A version, and a time at which it was in force.
#[derive(Clone, Copy)]
pub(super) struct Position {
    pub version: u64,
    pub at: Timestamp,
}

/// Descriptors by id; `None`: it is gone.
pub(super) type Changed = BTreeMap<u32, Option<Descriptor>>;

/// Reads the catalog as of a time.
pub(super) fn reader(db: &Db, at: Timestamp) -> Transaction {
    db.begin(TxnOptions { name: "catalog".to_owned(), start: Some(at), ..Default::default() })
}

/// The newest version. It lets a commit end that holds the counter: a push makes that one refresh all its reads, and the polls of
/// all routers would push it again before it has done so. Under the old protocol an open transaction may hold the counter instead.
pub(super) async fn newest_version(db: &Db, cluster: Option<ClusterVersion>) -> SqlResult<u64> {
    let (keys, started) = ([reserved::catalog_version_key()], Instant::now());
    let is_patient = cluster.is_some_and(|cluster| cluster.allows(Feature::IndependentChanges));
    while is_patient && started.elapsed() < COMMIT_PATIENCE {
        let txn = db.begin(TxnOptions { name: "catalog".to_owned(), ..Default::default() });
        let found = match txn.lock_many(&keys, Values::All, LockStrength::None, WaitPolicy::Skip).await {
            Err(error) if error.kind() == TxnErrorKind::Restart => break,
            found => found?.pop(),
        };
        if let Some(counter) = found.filter(|counter| !counter.skipped) {
            return rows::counter_value(counter.value.as_deref());
        }
        sleep((started.elapsed() / 4).max(COMMIT_PAUSE_MIN)).await;
    }
    rows::counter_value(db.get(reserved::catalog_version_key()).await?.as_deref())
}

/// The version of now, and what has changed since `known` if the log can tell. Usually it takes one round trip.
pub(super) async fn read_since(db: &Db, known: Position) -> SqlResult<(Position, Option<Changed>)> {
    let at = db.clock().now().to_timestamp().max(known.at);
    let txn = reader(db, at);
    let later = reserved::change_log_from(known.at.wall_ns + 1);
    let (counter, page) =
        tokio::try_join!(biased; txn.get(reserved::catalog_version_key()), txn.scan(later, bounded()))?;
    let now = Position { version: rows::counter_value(counter.as_deref())?, at };

    let wanted = now.version.saturating_sub(known.version);
    if wanted > BEHIND_MAX || page.resume.is_some() {
        return Ok((now, None));
    }
    let mut entries = page.rows;
    let missing = (wanted as usize).saturating_sub(entries.len());
    match under_way(&reader(db, known.at), &txn, missing).await {
        Ok(earlier) => entries.extend(earlier),
        Err(TxnError::BelowCollection { .. }) => {}
        Err(error) => return Err(error.into()),
    }
    if entries.len() as u64 != wanted {
        return Ok((now, None));
    }

    let updates: Result<Vec<_>, _> =
        entries.into_iter().map(|row| CatalogUpdate::decode(row.value)).collect();
    let updates = updates.map_err(|e| SqlError::internal(format!("the change log is malformed: {e}")))?;
    Ok((now, Some(combine(&txn, &updates).await?)))
}

fn bounded() -> ScanOptions {
    ScanOptions { keys_max: BEHIND_MAX, bytes_max: BEHIND_BYTES_MAX, ..Default::default() }
}

/// Looks for `count` entries that were written before the time of `then` and committed after it.
async fn under_way(then: &Transaction, now: &Transaction, count: usize) -> Result<Vec<Row>, TxnError> {
    let known_ns = then.read_ts().wall_ns;
    let mut end = reserved::change_log_from(known_ns + 1).start;
    let mut found = Vec::new();
    for back_ns in LOOK_BACK_NS {
        if found.len() >= count {
            break;
        }

        let start = reserved::change_log_from(known_ns.saturating_sub(back_ns)).start;
        let span = Span::new(start.clone(), std::mem::replace(&mut end, start));
        let only_keys = ScanOptions { values: Values::None, ..bounded() };
        let (old, new) =
            tokio::try_join!(biased; then.scan(span.clone(), only_keys), now.scan(span, bounded()))?;
        if old.resume.is_some() {
            break;
        }

        let old: BTreeSet<Key> = old.rows.into_iter().map(|row| row.key).collect();
        found.extend(new.rows.into_iter().filter(|row| !old.contains(&row.key)));
    }
    Ok(found)
}

/// The outcome of some updates, in whatever order they come. `txn` reads at the version of the newest.
pub(super) async fn combine(txn: &Transaction, updates: &[CatalogUpdate]) -> SqlResult<Changed> {
    let mut changed = Changed::new();
    for (id, bytes) in updates.iter().flat_map(|update| &update.carried) {
        let descriptor = Descriptor::decode_checked(*id, bytes)?;
        let newest = changed.entry(*id).or_default();
        if newest.as_ref().is_none_or(|other| other.version <= descriptor.version) {
            *newest = Some(descriptor);
        }
    }

    // An id is never used again.
    changed.extend(updates.iter().flat_map(|update| &update.removed).map(|id| (*id, None)));
    let listed = updates.iter().flat_map(|update| update.listed.iter().copied()).collect();
    changed.extend(super::load::by_ids(txn, listed).await?);
    Ok(changed)
}

/// Deletes the entries that are no longer kept.
pub(super) async fn trim(db: &Db) -> Result<(), TxnError> {
    let kept = reserved::change_log_from(db.clock().now().wall_ns.saturating_sub(KEPT_NS));
    let mut rest = Some(Span::new(reserved::change_log_from(0).start, kept.start));
    while let Some(span) = rest {
        let options = ScanOptions { keys_max: TRIMMED_AT_ONCE, values: Values::None, ..Default::default() };
        let page = db.scan(span, options).await?;
        let rows = &page.rows;
        db.run(TxnOptions::default(), |txn| async move {
            for row in rows {
                txn.delete(row.key.clone()).await?;
            }
            Ok(())
        })
        .await?;
        rest = page.resume;
    }
    Ok(())
}
