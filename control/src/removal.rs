//! Removes the domiciles that no database uses, by mark and sweep.
//!
//! ```text
//! mark    the cell that drives the placement notes since when a domicile is unused
//! sweep   after a grace period, one transaction replaces its row, its root row and the note by a tombstone
//! clear   each cell destroys its replicas of domiciles that have a tombstone, whenever it runs again
//! ```
//! No step needs an answer from the domicile, and each may be repeated. A missing row alone never destroys anything. The sweep
//! waits while a hold (`txn::history`) names the domicile.
//!
//! A transaction that gives a new domicile to a database locks the place of its tombstone and deletes its note. So either the sweep
//! passes the domicile over, or that transaction fails.

use crate::error::{ControlError, ControlResult};
use crate::seam::DomicileUsers;
use crate::{driver, registry};
use catalog::reserved::{TABLE_UNUSED_DOMICILES, removed_domicile_key, unused_domicile_key};
use cell::node::Cell;
use futures::future::BoxFuture;
use kv::{DomicileId, Key, Timestamp, key, request::WaitPolicy};
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use txn::history::{self, Hold};
use txn::{Db, Transaction, TxnOptions};

/// Statements that were running in a dropped database have this long to end.
pub const GRACE: Duration = Duration::from_secs(60);
const LOOKS_PER_GRACE: u32 = 2;
/// After a look that failed. A starting cell is not ready while it has replicas whose ranges are gone.
const RETRY: Duration = Duration::from_secs(2);
/// Domiciles that one sweep removes.
const SWEPT_MAX: usize = 1_000;
/// How long an expired hold stays to be seen, if its owner does not remove it.
const EXPIRED_KEPT_NS: u64 = 7 * 24 * 3_600 * 1_000_000_000;

/// The note about a domicile in which no database keeps rows.
#[derive(Clone, Copy, PartialEq, Message)]
struct Unused {
    #[prost(uint32, tag = "1")]
    domicile_id: u32,
    #[prost(message, required, tag = "2")]
    since: Timestamp,
    /// It was a region of a database that is still there, so its past can be read.
    #[prost(bool, tag = "3")]
    has_past: bool,
}

/// Removes domiciles for the cells of one process.
pub struct Remover<'a> {
    pub cells: &'a [Cell],
    pub db: &'a Db,
    pub users: &'a dyn DomicileUsers,
    pub grace: Duration,
}

impl Remover<'_> {
    /// Never ends. The cluster's version must allow `Feature::IdleRanges`.
    pub fn run(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            loop {
                let looked = self.look().await.inspect_err(|error| {
                    tracing::debug!(%error, "unused domiciles are removed later");
                });
                runtime::beat::pause(if looked.is_ok() { self.grace / LOOKS_PER_GRACE } else { RETRY }).await;
            }
        })
    }

    /// Takes each step once.
    ///
    /// # Errors
    /// The system domicile does not answer, or a store failed.
    pub async fn look(&self) -> ControlResult<()> {
        let rows = registry::all_domiciles(self.db).await?;
        let listed = rows.iter().map(|row| (row.id(), row.abandoned)).collect();
        for cell in self.cells {
            self.clear(cell, &listed).await?;
        }

        if let Some(cell) = self.cells.iter().find(|cell| driver::holds_root(cell)) {
            let mut due = self.mark(listed.into_keys().collect(), cell.collect_after()).await?;
            let holds = self.holds_in_force().await?;
            due.retain(|note| !holds.iter().any(|hold| hold.covers(DomicileId(note.domicile_id))));
            due.truncate(SWEPT_MAX);
            self.sweep(&due).await?;
        }
        Ok(())
    }

    /// Also tells of the holds that have just expired, and removes those that did so long ago.
    async fn holds_in_force(&self) -> ControlResult<Vec<Hold>> {
        let now = self.db.clock().now().to_timestamp();
        let (in_force, expired): (Vec<Hold>, Vec<Hold>) =
            history::all(self.db).await?.into_iter().partition(|hold| hold.expiry() > now);

        for hold in expired {
            if now < hold.expiry().add_ns(self.grace.as_nanos() as u64) {
                tracing::warn!(owner = hold.owner, at = %hold.at, "a hold on old versions has reached its greatest age");
            } else if now > hold.expiry().add_ns(EXPIRED_KEPT_NS) {
                history::forget(self.db, &hold).await?;
            }
        }
        Ok(in_force)
    }

    /// Destroys a cell's replicas of removed and abandoned domiciles. `listed` says of each row whether it is abandoned.
    async fn clear(&self, cell: &Cell, listed: &BTreeMap<DomicileId, bool>) -> ControlResult<()> {
        let held: BTreeSet<DomicileId> = cell.replicas().iter().map(|r| r.descriptor().domicile()).collect();
        for id in held.into_iter().filter(|id| *id != DomicileId::SYSTEM) {
            let is_gone = match listed.get(&id) {
                Some(is_abandoned) => *is_abandoned,
                None => self.db.get(removed_domicile_key(id)).await?.is_some(),
            };

            if is_gone {
                cell.destroy_domicile(id).await?;
            } else if !listed.contains_key(&id) && self.db.get(unused_domicile_key(id)).await?.is_none() {
                // Its maker may have died half way, and then only this cell knows of it.
                self.db.cput(unused_domicile_key(id), self.new_note(id).encode_to_vec(), None).await?;
            }
        }
        Ok(())
    }

    fn new_note(&self, id: DomicileId) -> Unused {
        Unused { domicile_id: id.0, since: self.db.clock().now().to_timestamp(), has_past: false }
    }

    /// Brings the notes up to date, and returns those whose time is over. The past can be read for `history`.
    async fn mark(&self, mut known: BTreeSet<DomicileId>, history: Duration) -> ControlResult<Vec<Unused>> {
        let span = key::index_span(DomicileId::SYSTEM, TABLE_UNUSED_DOMICILES, 1);
        let notes: Vec<Unused> = registry::rows(self.db, span).await?;
        let notes: BTreeMap<_, _> =
            notes.into_iter().map(|note| (DomicileId(note.domicile_id), note)).collect();

        // A replica may publish its root row again before it is destroyed.
        known.extend(registry::first_ranges(self.db).await?.into_keys());
        known.extend(notes.keys());
        known.remove(&DomicileId::SYSTEM);

        let Some(named) = self.users.named_domiciles(self.db).await? else { return Ok(Vec::new()) };
        let mut due = Vec::new();
        for id in known {
            let new = Unused { has_past: named.former.contains(&id), ..self.new_note(id) };
            let kept = if new.has_past { history + self.grace } else { self.grace };
            match (notes.get(&id), named.present.contains(&id)) {
                (None, true) => {}
                (Some(_), true) => {
                    let forget = |txn: Transaction| async move { txn.delete(unused_domicile_key(id)).await };
                    self.db.run(TxnOptions::default(), forget).await?;
                }
                (Some(note), false) if note.has_past == new.has_past => {
                    let age = Duration::from_nanos(new.since.wall_ns.saturating_sub(note.since.wall_ns));
                    due.extend((age >= kept).then_some(*note));
                }
                (_, false) => self.write_note(new).await?,
            }
        }
        Ok(due)
    }

    /// Writes a note, unless an open transaction has claimed the domicile.
    async fn write_note(&self, note: Unused) -> ControlResult<()> {
        let id = DomicileId(note.domicile_id);
        let write = |txn: Transaction| async move {
            if txn.get_for_update(removed_domicile_key(id), WaitPolicy::Skip).await?.skipped {
                return Ok(());
            }
            txn.put(unused_domicile_key(id), note.encode_to_vec()).await
        };
        Ok(self.db.run(TxnOptions::default(), write).await?)
    }

    async fn sweep(&self, due: &[Unused]) -> ControlResult<()> {
        if due.is_empty() {
            return Ok(());
        }

        let txn = self.db.begin(TxnOptions::default());
        let swept = async {
            let removed = self.write_tombstones(&txn, due).await?;
            txn.commit().await?;
            Ok::<_, ControlError>(removed)
        };
        let swept = swept.await;
        if swept.is_err() {
            txn.rollback().await;
        }

        for domicile in swept? {
            tracing::info!(%domicile, "a domicile that no database uses is removed");
        }
        Ok(())
    }

    async fn write_tombstones(&self, txn: &Transaction, due: &[Unused]) -> ControlResult<Vec<DomicileId>> {
        let keys = |of: fn(DomicileId) -> Key| -> Vec<Key> {
            due.iter().map(|note| of(DomicileId(note.domicile_id))).collect()
        };
        let places = txn.get_many_for_update(&keys(removed_domicile_key), WaitPolicy::Skip).await?;
        let stored = txn.get_many_for_update(&keys(unused_domicile_key), WaitPolicy::Skip).await?;

        let mut removed = Vec::new();
        for ((note, place), stored) in due.iter().zip(places).zip(stored) {
            if !place.skipped && stored.value.is_some_and(|bytes| bytes == note.encode_to_vec()) {
                removed.push(DomicileId(note.domicile_id));
            }
        }
        if removed.is_empty() {
            return Ok(removed);
        }

        // This step cannot be undone, so every table and sequence has a veto.
        let used = self.users.used_domiciles(self.db).await?;
        removed.retain(|id| !used.contains(id));
        for id in removed.iter().copied() {
            txn.put(removed_domicile_key(id), vec![1]).await?;
            for row in [key::domicile_row(id), key::root(id), unused_domicile_key(id)] {
                txn.delete(row).await?;
            }
        }
        Ok(removed)
    }
}
