//! The locks of schema changes: key-value locks of the changing transaction, on keys that never hold a value.
//!
//! ```text
//! lock       key                         conflicts with     if the lock is lost, the commit fails by
//! Change     /system/66/1/ id            Change             the version of the descriptor
//! Name       the name's row              Name               the condition that the row is absent
//! Rely       /system/66/2/ fact          Withdraw           its read of that key, which Withdraw marks
//! Withdraw   the same                    Rely, Withdraw     its read of /system/66/3/ fact, below which Rely marks
//! ```
//! A *mark* is a deletion that the commit writes. A locking read that meets a newer mark moves its transaction's read timestamp
//! above it. So a catalog that is current at that timestamp holds all that earlier holders of the lock have committed.

use super::read::counter_value;
use super::references::{living, needed_by};
use crate::change::DescriptorChange;
use catalog::names::{self, Name, NameKind};
use catalog::publication::Publication;
use catalog::{DatabaseDescriptor, DescriptorKind, TableDescriptor, reserved};
use kv::{DomicileId, Key, Span, encoding, key, mvcc::LockStrength, reply::GetReply, request::WaitPolicy};
use std::collections::BTreeSet;
use tables::error::SqlResult;
use txn::{LockRequest, Transaction, TxnError};

pub const TABLE_LOCKS: u32 = 66;
const INDEX_CHANGES: u32 = 1;
const INDEX_FACTS: u32 = 2;
const INDEX_DEPENDENTS: u32 = 3;

/// Something that other changes build on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fact {
    /// The object exists, and what others copy from it stays: the regions of a database, the labels of a type.
    Object(u32),
    /// The role is a member of no further roles.
    Memberships(u32),
    /// The code with this digest is stored. Modules of all databases share it.
    Code(Vec<u8>),
}

/// See the module.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lock {
    Change(u32),
    Name(Name),
    Rely(Fact),
    Withdraw(Fact),
}

impl Fact {
    fn key(&self, index: u32) -> Vec<u8> {
        let (kind, subject) = match self {
            Fact::Object(id) => (1, &id.to_be_bytes()[..]),
            Fact::Memberships(id) => (2, &id.to_be_bytes()[..]),
            Fact::Code(sha256) => (3, &sha256[..]),
        };
        [&key::index_prefix(DomicileId::SYSTEM, TABLE_LOCKS, index)[..], &[kind], subject].concat()
    }
}

impl Lock {
    /// The object that others must know to want this lock; 0 if they need none.
    pub fn object(&self) -> u32 {
        match self {
            Lock::Change(id) => *id,
            Lock::Name(name) if name.schema != 0 => name.schema,
            Lock::Name(name) => name.database,
            Lock::Rely(fact) | Lock::Withdraw(fact) => match fact {
                Fact::Object(id) | Fact::Memberships(id) => *id,
                Fact::Code(_) => 0,
            },
        }
    }

    pub fn key(&self) -> Key {
        match self {
            Lock::Change(id) => {
                let mut out = key::index_prefix(DomicileId::SYSTEM, TABLE_LOCKS, INDEX_CHANGES);
                encoding::put_u32(&mut out, *id);
                out.into()
            }
            Lock::Name(name) => name.key(),
            Lock::Rely(fact) | Lock::Withdraw(fact) => fact.key(INDEX_FACTS).into(),
        }
    }

    pub fn strength(&self) -> LockStrength {
        if matches!(self, Lock::Rely(_)) { LockStrength::Share } else { LockStrength::Exclusive }
    }
}

/// The locks that follow from a change.
pub fn needed_for(change: &DescriptorChange) -> BTreeSet<Lock> {
    let (before, after) = (living(change.before.as_ref()), living(change.after.as_ref()));
    let mut locks = BTreeSet::new();

    if let Some(before) = before {
        locks.insert(Lock::Change(change.id));
        if concerns_dependents(before, after) {
            locks.insert(Lock::Withdraw(Fact::Object(change.id)));
        }
    }
    // Children rely on their parent for the places of its partitions.
    if let (Some(DescriptorKind::Table(old)), Some(DescriptorKind::Table(new))) = (before, after)
        && old.locality != new.locality
    {
        locks.extend(old.referenced_above().iter().map(|id| Lock::Withdraw(Fact::Object(*id))));
    }

    let (old_code, new_code) = (code_of(before), code_of(after));
    locks.extend(old_code.difference(&new_code).cloned().map(Lock::Withdraw));
    locks.extend(new_code.difference(&old_code).cloned().map(Lock::Rely));
    let Some(after) = after else { return locks };

    let mut needed = needed_by(after);
    if let DescriptorKind::Table(table) = after {
        needed.extend(table.enums.iter().map(|used| datum::TypeId(used.type_id).descriptor_id()));
        needed.extend(checked_parents(before, table));
    }
    locks.extend(needed.into_iter().map(|id| Lock::Rely(Fact::Object(id))));

    for name in change.new_names() {
        // A table has a type of its name.
        if matches!(after, DescriptorKind::Table(table) if table.name == name.name) {
            locks.insert(Lock::Name(Name { kind: NameKind::Type, ..name.clone() }));
        } else if name.kind == NameKind::Type {
            locks.insert(Lock::Name(Name { kind: NameKind::Relation, ..name.clone() }));
        }
        locks.insert(Lock::Name(name));
    }
    locks
}

/// Whether a change must see all objects that depend on the changed one.
fn concerns_dependents(before: &DescriptorKind, after: Option<&DescriptorKind>) -> bool {
    use DescriptorKind as Kind;
    match (before, after) {
        // The first foreign key to a table changes the table's own descriptor.
        (Kind::Table(old), _) => !old.referenced_by.is_empty() || old.lends_row_type,
        (_, None) | (Kind::PolicyModule(_), _) => true,
        (Kind::Database(old), Some(Kind::Database(new))) => {
            (&old.regions, &old.primary_region, old.is_placement_restricted)
                != (&new.regions, &new.primary_region, new.is_placement_restricted)
                || widens_streams(old, new)
                || old.super_regions != new.super_regions
                || old.collations.iter().any(|collation| new.collation(collation.rules.oid).is_none())
                || old.search_objects != new.search_objects
                || old.extensions.iter().any(|extension| new.extension(&extension.name).is_none())
        }
        (Kind::Enum(old), Some(Kind::Enum(new))) => {
            old.members != new.members || old.definition != new.definition
        }
        (Kind::Routine(old), Some(Kind::Routine(new))) => old.runs_unlike(new),
        // Defaults name a sequence with its schema.
        (Kind::Schema(_) | Kind::Sequence(_), Some(after)) => names::of(before) != names::of(after),
        _ => false,
    }
}

/// Whether a change of a database may make more tables log their changes.
pub fn widens_streams(old: &DatabaseDescriptor, new: &DatabaseDescriptor) -> bool {
    let had = |new: &Publication| {
        old.publications.iter().any(|old| {
            old.is_for_all_tables == new.is_for_all_tables
                && new.tables.keys().all(|id| old.tables.contains_key(id))
                && new.schemas.keys().all(|id| old.schemas.contains_key(id))
        })
    };
    (new.logs_all_changes && !old.logs_all_changes) || !new.publications.iter().all(had)
}

/// The parents against which a change of their child is checked: that of a new foreign key, and all if the rows move.
fn checked_parents(before: Option<&DescriptorKind>, new: &TableDescriptor) -> Vec<u32> {
    let is_settled = |oid: u32| {
        matches!(before, Some(DescriptorKind::Table(old)) if old.foreign_key(oid).is_some()
            && (old.primary.id, &old.new_primary, &old.locality) == (new.primary.id, &new.new_primary, &new.locality))
    };
    new.foreign_keys.iter().filter(|key| !is_settled(key.oid)).map(|key| key.parent_id).collect()
}

fn code_of(object: Option<&DescriptorKind>) -> BTreeSet<Fact> {
    let Some(DescriptorKind::PolicyModule(module)) = object else { return BTreeSet::new() };
    let digests = module.other.iter().map(|other| &other.sha256).chain([&module.sha256]);
    digests.cloned().map(Fact::Code).collect()
}

/// Takes locks in one request. The holder calls `mark` for each before it commits.
///
/// # Errors
/// 55P03, 40P01; 40001 if an earlier holder has changed what `txn` has read.
pub async fn acquire(txn: &Transaction, locks: &BTreeSet<Lock>) -> SqlResult<()> {
    txn.allow_weak_locks();
    Ok(txn.lock_all(requests_for(locks), WaitPolicy::Block).await.map(drop)?)
}

/// As `acquire`, but it waits for nobody. Says whether it has the locks.
pub async fn try_acquire(txn: &Transaction, locks: &BTreeSet<Lock>) -> SqlResult<bool> {
    Ok(try_requests(txn, requests_for(locks)).await?.is_some())
}

/// What was read together with locks.
pub struct UnderLocks {
    /// That of the catalog at the transaction's read timestamp. It holds all that earlier holders of the locks have committed.
    pub version: u64,
    pub rows: Vec<GetReply>,
}

/// As `try_acquire`. The same request reads `rows` under shared locks, and the catalog's counter, which the commit does not prove.
pub async fn try_acquire_and_read(
    txn: &Transaction,
    locks: &BTreeSet<Lock>,
    rows: &[Key],
) -> SqlResult<Option<UnderLocks>> {
    let read = |key, strength, is_read| LockRequest { span: Span::point(key), strength, is_read };
    let mut requests: Vec<_> = rows.iter().map(|key| read(key.clone(), LockStrength::Share, true)).collect();
    requests.extend(requests_for(locks));
    requests.push(read(reserved::catalog_version_key(), LockStrength::None, false));

    let Some(mut found) = try_requests(txn, requests).await? else { return Ok(None) };
    let version = counter_value(found.pop().and_then(|counter| counter.value).as_deref())?;
    found.truncate(rows.len());
    Ok(Some(UnderLocks { version, rows: found }))
}

/// `None`: a lock is taken.
async fn try_requests(txn: &Transaction, requests: Vec<LockRequest>) -> SqlResult<Option<Vec<GetReply>>> {
    txn.allow_weak_locks();
    match txn.lock_all(requests, WaitPolicy::Error).await {
        Err(TxnError::LockNotAvailable { .. }) => Ok(None),
        found => Ok(Some(found?)),
    }
}

fn requests_for(locks: &BTreeSet<Lock>) -> Vec<LockRequest> {
    let mut requests = Vec::new();
    for lock in locks {
        let (strength, is_read) = (lock.strength(), matches!(lock, Lock::Rely(_)));
        requests.push(LockRequest { span: Span::point(lock.key()), strength, is_read });
        if let Lock::Withdraw(fact) = lock {
            requests.push(LockRequest {
                span: Span::prefix(&fact.key(INDEX_DEPENDENTS)),
                strength,
                is_read: true,
            });
        }
    }
    requests
}

/// Buffers the mark of a lock.
pub async fn mark(txn: &Transaction, lock: &Lock) -> SqlResult<()> {
    let key = match lock {
        Lock::Name(_) => return Ok(()),
        Lock::Change(_) | Lock::Withdraw(_) => lock.key(),
        // Each dependent has a key of its own, so their commits do not meet.
        Lock::Rely(fact) => [&fact.key(INDEX_DEPENDENTS)[..], &txn.id().0[..]].concat().into(),
    };
    Ok(txn.delete(key).await?)
}

/// Locks and marks what changes need, for a transaction that has itself read all that they follow from. It needs
/// `Feature::IndependentChanges`.
pub async fn take_for(txn: &Transaction, changes: &[DescriptorChange]) -> SqlResult<()> {
    let locks = changes.iter().flat_map(needed_for).collect();
    take_all(txn, &locks).await
}

/// Locks and marks.
pub async fn take_all(txn: &Transaction, locks: &BTreeSet<Lock>) -> SqlResult<()> {
    acquire(txn, locks).await?;
    for lock in locks {
        mark(txn, lock).await?;
    }
    Ok(())
}
