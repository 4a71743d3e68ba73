//! Makes ALTER SEQUENCE and RESTART IDENTITY hold in every session, and roll back with their transaction.
//!
//! Such a change gives the descriptor a new *generation*, and a session drops its blocks when its catalog shows another one. A
//! restarted generation counts in the memory of its session until the commit writes the counter. So a rollback to a savepoint finds the
//! counter that belongs to the restored descriptor. Meanwhile a table lock of the session keeps others from the shared counter.

use super::row::Stand;
use super::{CACHE_OF_0_8, Sequences, key, position};
use crate::error::{SqlError, SqlResult, SqlState};
use crate::snapshot::CatalogSnapshot;
use catalog::SequenceDescriptor;
use futures::future::BoxFuture;
use kv::request::WaitPolicy;
use kv::{Bytes, Key, KvError, Span};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use txn::{Db, Transaction, TxnError};

/// A counter that only its transaction sees.
#[derive(Clone, Debug)]
pub(super) struct Restarted {
    stand: Stand,
    /// What the shared counter must still hold at the commit, if this one was derived from it.
    derived_from: Option<Bytes>,
}

/// A change of a sequence's limit, which other sessions could still pass by the old descriptor.
#[derive(Debug)]
pub struct Narrowed {
    pub id: u32,
    old: SequenceDescriptor,
    new: SequenceDescriptor,
}

impl Narrowed {
    /// Checks the limit again. Call it once no other session can allocate values.
    ///
    /// # Errors
    /// As `Counter::hand_over`.
    pub async fn check(&self, db: &Db) -> SqlResult<()> {
        let row = db.settle_counter(key(self.id, &self.old)).await?;
        match position(&self.old, row.as_deref()) {
            (last, true) => check_limit(&self.new, last),
            (_, false) => Ok(()),
        }
    }
}

impl Sequences {
    pub fn take_narrowed(&mut self) -> Vec<Narrowed> {
        std::mem::take(&mut self.narrowed)
    }

    /// Drops the blocks of sequences that have another generation in this catalog.
    pub fn follow(&mut self, catalog: &CatalogSnapshot) {
        self.generations.retain(|id, held| {
            let loaded = catalog.loaded(*id).and_then(|_| catalog.sequence(*id));
            let is_current = loaded.is_none_or(|(_, sequence)| sequence.generation == *held);
            if !is_current {
                self.blocks.remove(id);
                self.discarded.remove(id);
            }
            is_current
        });
    }

    pub fn has_restarts(&self) -> bool {
        !self.restarted.is_empty()
    }

    /// The id and the generation of each counter that only this transaction sees.
    pub fn restarts(&self) -> BTreeSet<(u32, u64)> {
        self.restarted.keys().copied().collect()
    }

    /// Forgets the counters of a transaction that has rolled back.
    pub fn forget_restarts(&mut self) {
        self.restarted.clear();
    }

    /// `last_value` and `is_called` as this session sees them, given the row of the shared counter. Values that it holds
    /// without a CACHE clause do not count as used.
    pub fn position(&self, id: u32, sequence: &SequenceDescriptor, shared: Option<Bytes>) -> (i64, bool) {
        let row = self.restarted.get(&(id, sequence.generation)).map(|own| own.stand.row()).or(shared);
        match self
            .unused(id, sequence, row.as_ref())
            .filter(|_| sequence.cache <= super::CACHE_DEFAULT || sequence.cache == CACHE_OF_0_8)
        {
            Some(next) => position(sequence, Some(&Stand::before(sequence, next).row())),
            None => position(sequence, row.as_deref()),
        }
    }

    /// The first unused value of the session's newest block, if the counter has given out nothing after that block.
    fn unused(&self, id: u32, sequence: &SequenceDescriptor, row: Option<&Bytes>) -> Option<i64> {
        let block = self.blocks.get(&id)?.back().filter(|block| block.left > 0)?;
        let is_newest = self.generations.get(&id) == Some(&sequence.generation)
            && position(sequence, Some(row?)) == (block.last(), true);
        is_newest.then_some(block.next)
    }
}

/// The counter of a sequence for one session: the one that its transaction has restarted, or else the shared one.
pub struct Counter<'a> {
    pub db: &'a Db,
    pub sequences: &'a Mutex<Sequences>,
    pub id: u32,
    pub sequence: &'a SequenceDescriptor,
}

impl Counter<'_> {
    fn private<T>(&self, using: impl FnOnce(&mut Restarted) -> T) -> Option<T> {
        self.sequences.lock().restarted.get_mut(&(self.id, self.sequence.generation)).map(using)
    }

    pub(super) fn is_private(&self) -> bool {
        self.private(|_| ()).is_some()
    }

    /// The row of the counter, which any later draw changes.
    pub(super) async fn row(&self) -> Result<Option<Bytes>, TxnError> {
        match self.private(|own| own.stand.row()) {
            Some(row) => Ok(Some(row)),
            None => self.db.settle_counter(key(self.id, self.sequence)).await,
        }
    }

    pub(super) async fn set(&self, stand: Stand) -> Result<(), TxnError> {
        match self.private(|own| own.stand = stand) {
            Some(()) => Ok(()),
            None => self.db.put(key(self.id, self.sequence), stand.row()).await,
        }
    }

    /// As `set`, if the counter still has the row `expected`.
    pub(super) async fn swap(&self, expected: Option<Bytes>, stand: Stand) -> Result<(), TxnError> {
        match self.private(|own| own.stand = stand) {
            Some(()) => Ok(()),
            None => self.db.cput(key(self.id, self.sequence), stand.row(), expected).await,
        }
    }

    pub(super) async fn add(&self, step: i64) -> Result<i64, TxnError> {
        let moved = self.private(|own| match own.stand {
            Stand::After(last) => last.checked_add(step).inspect(|last| own.stand = Stand::After(*last)),
            Stand::At(_) => None,
        });
        match moved {
            Some(Some(last)) => Ok(last),
            Some(None) => {
                Err(KvError::CounterOverflow(kv::error::Message::new("the counter cannot be incremented"))
                    .into())
            }
            None => self.db.increment(key(self.id, self.sequence), step).await,
        }
    }

    /// Gives up the session's blocks, and moves the counter back to the last value that may have been used: a block can reach beyond
    /// the limit of the sequence, and this session knows what it has left of its own.
    pub(super) async fn return_unused(&self) -> Result<(), TxnError> {
        let Some(row) = self.row().await? else { return Ok(()) };
        let (unused, fetched_at) = {
            let mut sequences = self.sequences.lock();
            let unused = sequences.unused(self.id, self.sequence, Some(&row));
            sequences.blocks.remove(&self.id);
            (unused, sequences.fetched_at.get(&self.id).copied())
        };
        let (last, true) = position(self.sequence, Some(&row)) else { return Ok(()) };
        let before = |next: i64| Stand::before(self.sequence, next);
        if self.is_private() {
            return self.set(unused.map_or(Stand::After(last), before)).await;
        }

        // Another session may have brought the counter to the same value by way of `setval`.
        let key = key(self.id, self.sequence);
        let stand = match unused.zip(fetched_at) {
            Some((next, at)) if self.db.get_if_unchanged(key, at).await.is_some() => before(next),
            _ => Stand::After(last),
        };
        match self.swap(Some(row), stand).await {
            // A gap is harmless.
            Err(TxnError::ConditionFailed { .. } | TxnError::Ambiguous { .. }) => Ok(()),
            other => other,
        }
    }

    /// Makes `new` the next generation of the sequence. It goes on from where this one stands, or from `restart`.
    ///
    /// # Errors
    /// 22023: it has passed the new limit. Or the sequence's domicile does not answer.
    pub fn hand_over<'a>(
        &'a self,
        new: &'a mut SequenceDescriptor,
        restart: Option<i64>,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            self.return_unused().await?;
            new.generation = rand::random();

            let mut own = self.private(|own| own.clone());
            let row = self.row().await?;
            if let Some(next) = restart {
                own = Some(Restarted { stand: Stand::before(new, next), derived_from: None });
                new.restarted_at = Some(next);
            } else if let (next, false) = position(self.sequence, row.as_deref()) {
                // The counter stands one increment before its first value, so it moves with the increment.
                let next = if (new.min..=new.max).contains(&next) { next } else { new.start };
                let stand = Stand::before(new, next);
                if row.as_ref().is_some_and(|row| *row != stand.row()) {
                    own = Some(Restarted { stand, derived_from: own.map_or(row, |own| own.derived_from) });
                }
                new.restarted_at = Some(next);
            } else {
                let (last, _) = position(self.sequence, row.as_deref());
                check_limit(new, last)?;
                // Counting the other way must not move the shared counter before the commit: after a rollback, values would come twice.
                if own.is_none() && new.increment.signum() != self.sequence.increment.signum() {
                    own = Some(Restarted { stand: Stand::After(last), derived_from: row });
                }
            }

            let old = self.sequence;
            let is_narrower = if new.increment > 0 { new.max < old.max } else { new.min > old.min };
            let mut sequences = self.sequences.lock();
            if is_narrower && !new.cycle && own.is_none() {
                sequences.narrowed.push(Narrowed { id: self.id, old: old.clone(), new: new.clone() });
            }
            sequences.restarted.extend(own.map(|own| ((self.id, new.generation), own)));
            Ok(())
        })
    }
}

/// Refuses limits that exclude `last`. `return_unused` would move the counter back to a passed limit, and values would come twice.
fn check_limit(sequence: &SequenceDescriptor, last: i64) -> SqlResult<()> {
    if sequence.cycle || (sequence.min..=sequence.max).contains(&last) {
        return Ok(());
    }
    let beyond = if last > sequence.max {
        format!("greater than MAXVALUE ({})", sequence.max)
    } else {
        format!("less than MINVALUE ({})", sequence.min)
    };

    let text = format!("RESTART value ({last}) cannot be {beyond}");
    Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text)
        .with_hint("Values that sessions have cached count as used. Add RESTART WITH to the statement."))
}

/// Before a commit: moves the counter of the sequence `id` to the key `to`. The caller has waited for its users. As a
/// safeguard against duplicates, the old counter is left exhausted.
///
/// # Errors
/// As writes of the transaction.
pub async fn move_counter(txn: &Transaction, id: u32, old: &SequenceDescriptor, to: Key) -> SqlResult<()> {
    // Settling only avoids a gap. After a restart it would wait for this transaction's own lock.
    let from = key(id, old);
    if !txn.may_have_written(&Span::point(from.clone())) {
        txn.db().settle_counter(from.clone()).await?;
    }

    match txn.get_for_update(from.clone(), WaitPolicy::Block).await?.value {
        Some(row) => txn.put(to, row).await?,
        None => txn.delete(to).await?,
    }
    let end = if old.increment > 0 { old.max } else { old.min };
    Ok(txn.put(from, Stand::After(end).row()).await?)
}

/// Before a commit: writes the restarted counters whose generations are in the transaction's `catalog`.
///
/// # Errors
/// 40001: another session has begun to use a sequence that was altered as an unused one.
pub async fn publish(
    txn: &Transaction,
    sequences: &Mutex<Sequences>,
    catalog: &CatalogSnapshot,
) -> SqlResult<()> {
    let restarted = std::mem::take(&mut sequences.lock().restarted);
    for ((id, generation), own) in restarted {
        let Some((_, sequence)) = catalog.sequence(id).filter(|(_, s)| s.generation == generation) else {
            continue;
        };

        let shared = txn.get_for_update(key(id, sequence), WaitPolicy::Block).await?.value;
        if own.derived_from.is_some() && own.derived_from != shared {
            return Err(txn
                .retry(format!("sequence \"{}\" was used while it was altered", sequence.name))
                .by_schema_change()
                .into());
        }
        txn.put(key(id, sequence), own.stand.row()).await?;
    }
    Ok(())
}
