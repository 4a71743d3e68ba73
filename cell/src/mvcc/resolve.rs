//! Turns intents of a transaction into versions, removes them, or moves them up.

use super::{MvccError, Workspace};
use crate::seam::StateReader;
use kv::{
    Bytes, Key, Span, Timestamp, TxnId, TxnStatus,
    block::BlockBuilder,
    command::Keyspace,
    intent_page,
    mvcc::{self, LockRecord},
    transaction::SequenceRange,
};

/// Bytes of locks that one batch resolves at most, about: a command of a bounded size.
pub const RESOLVED_MAX: usize = 12 << 20;
/// A lock counts for so many bytes more unless it came in a page: it costs two rows in a memtable.
const SINGLE_LOCK_BYTES: usize = 3 << 10;
/// Locks of others that one request looks at most.
pub const EXAMINED_MAX: usize = 10_000;

/// What became of the transaction.
#[derive(Clone, Debug)]
pub struct Outcome {
    pub txn_id: TxnId,
    pub status: TxnStatus,
    pub commit_ts: Timestamp,
    pub epoch: u32,
    pub ignored: Vec<SequenceRange>,
}

impl Outcome {
    /// Whether the intent simply becomes a version.
    fn commits(&self, lock: &LockRecord) -> bool {
        self.status == TxnStatus::Committed
            && lock.txn_id[..] == self.txn_id.0[..]
            && lock.epoch == self.epoch
            && lock.timestamp <= self.commit_ts
    }
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Resolved {
    /// Locks that ended (or moved).
    pub count: usize,
    /// Their keys. A commit may leave out those that came in pages.
    pub keys: Vec<Key>,
    /// What is left of the span.
    pub resume: Option<Span>,
}

/// Resolves the transaction's intents in `span`, up to `left`, which it lowers.
///
/// # Errors
/// The store's.
pub fn resolve(
    workspace: &mut Workspace<'_>,
    span: &Span,
    outcome: &Outcome,
    left: &mut usize,
) -> Result<Resolved, MvccError> {
    let mut out = Resolved::default();
    let (mut found, mut versions, mut passed) = (Vec::new(), BlockBuilder::default(), 0);
    if *left == 0 {
        out.resume = Some(span.clone());
        return Ok(out);
    }

    let (start, taken) = commit_paged(workspace, span, outcome, &mut versions, left)?;

    let mut lowest = Timestamp::MAX;
    // Says whether the lock is the transaction's.
    let mut take = |key: Key, bytes: Bytes, left: &mut usize| {
        let (len, is_from_page) = (bytes.len(), intent_page::is_from_page(&bytes));
        let lock = LockRecord::decode_shared(bytes)?;
        if lock.txn_id[..] != outcome.txn_id.0[..] {
            return Ok::<_, MvccError>(false);
        }

        lowest = lowest.min(lock.timestamp);
        *left = left.saturating_sub(key.len() + len + if is_from_page { 0 } else { SINGLE_LOCK_BYTES });
        if !(is_from_page && outcome.commits(&lock)) {
            found.push((key, len, Some(Box::new(lock))));
            return Ok(true);
        }

        if let Some(value) = lock.value_at(u32::MAX, &outcome.ignored) {
            versions.push(&key, value.value.as_deref());
        }
        found.push((key, len, None));
        Ok(true)
    };
    if span.is_point() {
        if let Some(bytes) = workspace.get(Keyspace::Locks, &span.start)? {
            take(span.start.clone(), bytes, left)?;
        }
    } else if start < span.end {
        for row in workspace.range(Keyspace::Locks, &start, &span.end, false) {
            let (key, bytes) = row?;
            if *left == 0 || passed == EXAMINED_MAX {
                out.resume = Some(Span::new(key, span.end.clone()));
                break;
            }
            runtime::background::step();
            passed += usize::from(!take(key, bytes, left)?);
        }
    }

    if outcome.status != TxnStatus::Aborted {
        workspace.note_move(lowest, outcome.commit_ts);
    }
    workspace.put_ascending(versions, outcome.commit_ts);
    for (key, len, lock) in found {
        runtime::background::step();
        let is_changed = match lock {
            Some(lock) => resolve_lock(workspace, &key, *lock, len, outcome)?,
            None => {
                workspace.delete(Keyspace::Locks, &key, len);
                true
            }
        };
        out.keys.extend(is_changed.then_some(key));
    }
    out.count = taken + out.keys.len();
    Ok(out)
}

/// Commits the first intents of `span` straight from their pages. Returns the key at which the others begin, and how many it took.
fn commit_paged(
    workspace: &mut Workspace<'_>,
    span: &Span,
    outcome: &Outcome,
    versions: &mut BlockBuilder,
    left: &mut usize,
) -> Result<(Key, usize), MvccError> {
    let is_wanted = outcome.status == TxnStatus::Committed && span.start < span.end;
    let Some(store) = workspace.stored_locks().filter(|_| is_wanted) else {
        return Ok((span.start.clone(), 0));
    };

    let (mut committed_head, mut taken) = (None::<Vec<u8>>, 0);
    let rest = store.take_paged(span, &mut |intent| {
        runtime::background::step();
        if committed_head.as_deref() != Some(intent.head()) {
            let head = LockRecord::decode_from(intent.head()).ok().filter(|head| outcome.commits(head));
            if let Some(head) = &head {
                workspace.note_move(head.timestamp, outcome.commit_ts);
            }
            committed_head = head.map(|_| intent.head().to_vec());
        }
        if committed_head.is_none() || *left == 0 {
            return false;
        }

        if let Some(write) = intent.last_write(&outcome.ignored) {
            versions.push(intent.key, write.value());
        }
        let len = intent.record_len();
        workspace.delete(Keyspace::Locks, intent.key, len);
        *left = left.saturating_sub(intent.key.len() + len);
        taken += 1;
        true
    })?;
    Ok((rest, taken))
}

/// Says whether anything changed.
fn resolve_lock(
    workspace: &mut Workspace<'_>,
    key: &Key,
    mut lock: LockRecord,
    len: usize,
    outcome: &Outcome,
) -> Result<bool, MvccError> {
    // An intent of an epoch that the outcome does not speak of: newer ones stay unless the transaction is over.
    let same_epoch = lock.epoch == outcome.epoch;
    match outcome.status {
        TxnStatus::Committed => {
            workspace.delete(Keyspace::Locks, key, len);
            let version_key = mvcc::version_key(key, outcome.commit_ts);
            // A copy of the request that came after the intent was resolved has laid it again, above the version.
            let late = lock.timestamp > outcome.commit_ts
                && workspace.get(Keyspace::Versions, &version_key)?.is_some();
            if same_epoch
                && !late
                && let Some(value) = lock.value_at(u32::MAX, &outcome.ignored)
            {
                workspace.put(Keyspace::Versions, &version_key, &value.to_version());
            }
            Ok(true)
        }
        TxnStatus::Aborted => {
            workspace.delete(Keyspace::Locks, key, len);
            Ok(true)
        }
        // A rollback to a savepoint: see `ResolveIntent::is_partial_rollback`.
        TxnStatus::Pending if outcome.commit_ts.is_zero() => {
            let is_undone = same_epoch && lock.value_at(u32::MAX, &outcome.ignored).is_none();
            if is_undone {
                workspace.delete(Keyspace::Locks, key, len);
            }
            Ok(is_undone)
        }
        TxnStatus::Pending | TxnStatus::Staging | TxnStatus::Delegated | TxnStatus::Prepared => {
            if !lock.timestamp.forward(outcome.commit_ts) {
                return Ok(false);
            }
            workspace.replaces(key, len);
            workspace.put(Keyspace::Locks, key, &lock.encode_to_bytes());
            Ok(true)
        }
    }
}
