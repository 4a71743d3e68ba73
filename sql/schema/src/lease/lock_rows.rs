//! Advisory and table locks as they are stored: a row for each lock that somebody holds or wants.
//!
//! The rows are in the system domicile, unless a database stores its advisory locks itself (`ddl::advisory_locks`).
//!
//! A claim counts for as long as its router is on the roster. So it needs no renewal of its own, and outlives any leaseholder.
//! That of a prepared transaction counts until this one has ended.

use super::prepared_owner;
use super::queue::{Owner, Queue};
use super::roster::{self, Member};
use catalog::locks::{LockKind, LockTag};
use catalog::reserved::TABLE_ROSTER;
use kv::{Bytes, DomicileId, Key, Span, encoding, key, mvcc::LockStrength, request::WaitPolicy};
use prost::Message;
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult};
use txn::{Db, ScanOptions, Transaction, TxnError, TxnErrorKind, Values};

const INDEX_LOCKS: u32 = 360;
const PAGE_ROWS: u64 = 1_000;
/// A change without a read commits within this time or never.
const UNREAD_WITHIN_NS: u64 = 2_000_000_000;

/// `domicile_id`: as in `LockTag`, here and below.
fn prefix(domicile_id: u32, kind: LockKind) -> Vec<u8> {
    let domicile = if domicile_id == 0 { DomicileId::SYSTEM } else { DomicileId(domicile_id) };
    let mut out = key::index_prefix(domicile, TABLE_ROSTER, INDEX_LOCKS);
    encoding::put_u32(&mut out, kind as u32);
    out
}

fn key_of(tag: LockTag) -> Key {
    let mut out = prefix(tag.domicile_id, tag.kind());
    encoding::put_u32(&mut out, tag.database_id);
    encoding::put_u64(&mut out, tag.key.cast_unsigned());
    out.into()
}

fn decode(row: Bytes) -> SqlResult<Queue> {
    Queue::decode(row).map_err(|e| SqlError::internal(format!("the row of a lock is malformed: {e}")))
}

fn queue_of(tag: LockTag, row: Option<Bytes>) -> SqlResult<Queue> {
    row.map_or(Ok(Queue { tag, claims: Vec::new() }), decode)
}

pub async fn read(db: &Db, tag: LockTag) -> SqlResult<Queue> {
    queue_of(tag, db.get(key_of(tag)).await?)
}

/// The locks of a kind for which `is_wanted` holds.
pub async fn find(
    db: &Db,
    domicile_id: u32,
    kind: LockKind,
    is_wanted: impl Fn(&Queue) -> bool,
) -> SqlResult<Vec<Queue>> {
    let (mut found, mut rest) = (Vec::new(), Some(Span::prefix(&prefix(domicile_id, kind))));
    while let Some(span) = rest {
        let page = db.scan(span, ScanOptions { keys_max: PAGE_ROWS, ..Default::default() }).await?;
        for row in page.rows {
            found.extend(Some(decode(row.value)?).filter(&is_wanted));
        }
        rest = page.resume;
    }
    Ok(found)
}

/// Whether anybody holds or wants an advisory lock of a database. The commit of `txn` proves the answer.
pub async fn has_advisory(txn: &Transaction, domicile_id: u32, database_id: u32) -> SqlResult<bool> {
    for kind in [LockKind::Bigint, LockKind::Pair] {
        let mut start = prefix(domicile_id, kind);
        encoding::put_u32(&mut start, database_id);
        let mut rest = Some(Span::prefix(&start));
        while let Some(span) = rest {
            let page = txn.scan(span, ScanOptions { keys_max: 1, ..Default::default() }).await?;
            if !page.rows.is_empty() {
                return Ok(true);
            }
            rest = page.resume;
        }
    }
    Ok(false)
}

/// Whether a row is written although the change has left it as it was.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Write {
    IfChanged,
    /// An earlier change of unknown outcome then cannot commit any more.
    Always,
}

/// What a change has left.
#[derive(Default)]
pub struct Changed {
    pub queues: Vec<Queue>,
    /// The waiters that have got their lock.
    pub served: Vec<Owner>,
}

/// Changes locks in one transaction, and serves their waiters. Before that it drops the claims of those `suspects` that are off the
/// roster. A prepared transaction may be a suspect only if it has ended.
pub async fn change(
    db: &Db,
    tags: &[LockTag],
    suspects: &[Member],
    write: Write,
    edit: &(dyn Fn(&mut Queue) + Sync),
) -> SqlResult<Changed> {
    let keys: &Vec<Key> = &tags.iter().copied().map(key_of).collect();
    let change = |txn: Transaction| async move {
        let rows = txn.lock_many(keys, Values::All, LockStrength::Exclusive, WaitPolicy::Block).await?;
        let mut gone = BTreeSet::new();
        for member in suspects {
            if !roster::has(&txn, *member).await? {
                gone.insert(*member);
            }
        }

        let mut changed = Changed::default();
        for ((tag, key), row) in tags.iter().zip(keys).zip(rows) {
            let old = queue_of(*tag, row.value)?;
            let mut queue = old.clone();
            queue.claims.retain(|claim| !gone.contains(&claim.owner.member));
            edit(&mut queue);
            changed.served.extend(queue.grant());

            match (write == Write::Always || queue != old, queue.claims.is_empty()) {
                (false, _) => {}
                (true, true) => txn.delete(key.clone()).await?,
                (true, false) => txn.put(key.clone(), queue.encode_to_vec()).await?,
            }
            changed.queues.push(queue);
        }
        Ok(changed)
    };
    db.transact(Default::default(), change).await
}

/// As `change` of one lock, but without a read: it commits only if the row is as `expected`. `None`: nothing was written.
///
/// # Errors
/// As `change`. After 40003 the write can no longer land above a later one.
pub async fn change_if(
    db: &Db,
    expected: &Queue,
    edit: &(dyn Fn(&mut Queue) + Sync),
) -> SqlResult<Option<Changed>> {
    let mut queue = expected.clone();
    edit(&mut queue);
    let served = queue.grant();
    if queue == *expected {
        return Ok(None);
    }

    // No read pins this write, so a late copy would commit whenever the row looks as expected again.
    let (txn, key) = (db.begin(Default::default()), key_of(expected.tag));
    let limit = txn.start_ts().add_ns(UNREAD_WITHIN_NS);
    txn.set_commit_below(limit);

    let old = (!expected.claims.is_empty()).then(|| Bytes::from(expected.encode_to_vec()));
    txn.cput(key.clone(), queue.encode_to_vec(), old, 0).await?;
    if queue.claims.is_empty() {
        txn.delete(key).await?;
    }

    match txn.commit().await {
        Ok(_) => Ok(Some(Changed { queues: vec![queue], served })),
        Err(error @ TxnError::Ambiguous { .. }) => {
            db.clock().reach(limit).await;
            Err(error.into())
        }
        Err(TxnError::ConditionFailed { .. } | TxnError::CommitTooLate { .. }) => Ok(None),
        Err(error) if error.kind() == TxnErrorKind::Restart => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Drops the claims of routers that are gone, from locks that nobody asks for. `members`: the roster of a moment ago.
pub async fn sweep(db: &Db, domicile_id: u32, members: &[Member]) -> SqlResult<()> {
    let strangers = |queue: &Queue| -> Vec<Member> {
        let named: BTreeSet<_> = queue.claims.iter().map(|claim| claim.owner.member).collect();
        named.into_iter().filter(|member| !members.contains(member)).collect()
    };
    for kind in [LockKind::Table, LockKind::Bigint, LockKind::Pair] {
        for queue in find(db, domicile_id, kind, |queue| !strangers(queue).is_empty()).await? {
            let mut suspects = strangers(&queue);
            let live = prepared_owner::live_among(db, &suspects).await?;
            suspects.retain(|member| !live.contains(member));
            if !suspects.is_empty() {
                change(db, &[queue.tag], &suspects, Write::IfChanged, &|_| {}).await?;
            }
        }
    }
    Ok(())
}
