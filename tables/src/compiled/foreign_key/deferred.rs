//! Suspect keys and unsettled entries of a transaction that wait for COMMIT or SET CONSTRAINTS, and which constraints are deferred.
//!
//! A rollback to a savepoint forgets the keys that came since. It also brings back those that were checked since, because the
//! parents that were found may be rolled back.

use super::changes::Suspects;
use super::link::Scope;
use super::verify::{Written, verify};
use crate::compiled::unsettled::EntryList;
use crate::error::{SqlError, SqlResult, SqlState};
use catalog::ForeignKey;
use catalog::foreign_key::Timing;
use datum::{EvalContext, SqlType, TypeId};
use planner::parse::ddl::ConstraintMode;
use std::collections::BTreeMap;
use txn::{Hold, Transaction};

#[derive(Default)]
pub struct Deferred {
    modes: Modes,
    /// In the order in which they got their first key.
    queues: Vec<Queue>,
    /// Of deferrable unique constraints, each with whether it still waits. A settled one stays while there are savepoints.
    entries: Vec<(EntryList, bool)>,
    savepoints: Vec<Mark>,
}

/// What SET CONSTRAINTS has said.
#[derive(Clone, Default)]
struct Modes {
    all: Option<ConstraintMode>,
    by_oid: BTreeMap<u32, ConstraintMode>,
}

struct Queue {
    suspects: Suspects,
    /// The position up to which its keys were checked.
    checked: usize,
}

struct Mark {
    modes: Modes,
    /// Of each queue: `checked`, and the end of its keys.
    positions: Vec<(usize, usize)>,
    /// Of each list of entries: whether it waited.
    waiting: Vec<bool>,
}

impl Queue {
    fn is_pending(&self) -> bool {
        self.checked < self.suspects.keys.end()
    }
}

fn type_ids(types: &[SqlType]) -> Vec<TypeId> {
    types.iter().map(|ty| ty.id).collect()
}

/// Whether the keys of both are of the same columns with the same types.
fn are_alike(a: &Suspects, b: &Suspects) -> bool {
    (a.link.key.oid, a.side) == (b.link.key.oid, b.side)
        && type_ids(&a.link.end(a.side).types) == type_ids(&b.link.end(b.side).types)
}

impl Deferred {
    pub fn is_deferred(&self, key: &ForeignKey) -> bool {
        self.defers(key.oid, key.timing())
    }

    fn defers(&self, oid: u32, timing: Timing) -> bool {
        let said = self.modes.by_oid.get(&oid).copied().or(self.modes.all);
        match (timing, said) {
            (Timing::NotDeferrable, _) => false,
            (_, Some(mode)) => mode == ConstraintMode::Deferred,
            (timing, None) => timing == Timing::InitiallyDeferred,
        }
    }

    /// The tables that its checks may read.
    pub fn tables(&self) -> impl Iterator<Item = u32> {
        let links = self.queues.iter().map(|queue| &queue.suspects.link);
        links.flat_map(|link| [link.child.codec.table.id, link.key.parent_id])
    }

    pub fn set_all(&mut self, mode: ConstraintMode) {
        self.modes = Modes { all: Some(mode), by_oid: BTreeMap::new() };
    }

    pub fn set(&mut self, oid: u32, mode: ConstraintMode) {
        self.modes.by_oid.insert(oid, mode);
    }

    pub fn is_pending(&self) -> bool {
        self.queues.iter().any(Queue::is_pending) || self.entries.iter().any(|(_, waits)| *waits)
    }

    /// Whether changes of this table's rows wait for a check.
    pub fn is_pending_on(&self, table_id: u32) -> bool {
        let table = |suspects: &Suspects| suspects.link.end(suspects.side).codec.table.id;
        self.queues.iter().any(|queue| queue.is_pending() && table(&queue.suspects) == table_id)
            || self.entries.iter().any(|(list, waits)| *waits && list.table.id == table_id)
    }

    /// Ends a statement's part in deferrable unique constraints: settles its entries, or keeps them if they are deferred.
    ///
    /// # Errors
    /// As `EntryList::settle`.
    pub async fn take_entries(
        &mut self,
        lists: Vec<EntryList>,
        txn: &Transaction,
        ctx: &EvalContext,
    ) -> SqlResult<()> {
        for list in lists {
            match self.defers(list.index.oid, list.index.timing()) {
                true => self.entries.push((list, true)),
                false => list.settle(txn, ctx).await?,
            }
        }
        Ok(())
    }

    /// Settles the entries that are not deferred any more, and gives the numbers of their lists.
    async fn settle_due(&self, scope: &Scope) -> SqlResult<Vec<usize>> {
        let mut settled = Vec::new();
        for (at, (list, waits)) in self.entries.iter().enumerate() {
            if *waits && !self.defers(list.index.oid, list.index.timing()) {
                list.settle(&scope.txn, &scope.eval).await?;
                settled.push(at);
            }
        }
        Ok(settled)
    }

    pub(super) fn add(&mut self, suspects: Suspects) -> SqlResult<()> {
        match self.queues.iter_mut().find(|queue| are_alike(&queue.suspects, &suspects)) {
            Some(queue) => queue.suspects.keys.append(&suspects.keys)?,
            None => self.queues.push(Queue { suspects, checked: 0 }),
        }
        Ok(())
    }

    /// Checks the keys of the constraints that are not deferred any more.
    ///
    /// # Errors
    /// 23503, 23505; 40001 if another transaction has changed a key's type; as reads of the transaction.
    pub async fn check_due(&mut self, scope: &Scope, hold: Hold) -> SqlResult<()> {
        let settled = self.settle_due(scope).await?;

        let (mut due, mut lists) = (Vec::new(), Vec::new());
        for (at, queue) in self.queues.iter().enumerate().filter(|(_, queue)| queue.is_pending()) {
            let Suspects { link, side, keys } = &queue.suspects;
            // The transaction may have changed or dropped the constraint since.
            match scope.links.get(link.child.codec.table.id, link.key.oid)? {
                Some(link) if self.is_deferred(&link.key) => continue,
                Some(link) => {
                    let now = Suspects { link, side: *side, keys: keys.since(queue.checked) };
                    if !are_alike(&now, &queue.suspects) {
                        return Err(retyped(&now.link.key));
                    }
                    lists.push(now);
                }
                None => {}
            }
            due.push(at);
        }

        scope.txn.see_own_writes();
        scope.txn.look_at_present().await?;
        verify(scope, &lists, Written::MayHaveGone, hold).await?;

        // Only now, for a statement that fails is undone and may run again.
        settled.into_iter().for_each(|at| self.entries[at].1 = false);
        if self.savepoints.is_empty() {
            self.entries.retain(|(_, waits)| *waits);
        }
        for at in due {
            let kept =
                self.savepoints.last().and_then(|mark| mark.positions.get(at)).map_or(0, |(_, end)| *end);
            self.queues[at].suspects.keys.truncate(kept);
            self.queues[at].checked = kept;
        }
        Ok(())
    }

    pub fn push_savepoint(&mut self) {
        let positions = self.queues.iter().map(|queue| (queue.checked, queue.suspects.keys.end())).collect();
        let waiting = self.entries.iter().map(|(_, waits)| *waits).collect();
        self.savepoints.push(Mark { modes: self.modes.clone(), positions, waiting });
    }

    /// Forgets the savepoint with this number, and those after it.
    pub fn release_savepoints(&mut self, from: usize) {
        self.savepoints.truncate(from);
    }

    /// Goes back to the savepoint with this number, which stays.
    pub fn rollback_to_savepoint(&mut self, at: usize) {
        self.savepoints.truncate(at + 1);
        let mark = &self.savepoints[at];
        self.modes = mark.modes.clone();
        self.entries.truncate(mark.waiting.len());
        self.entries.iter_mut().zip(&mark.waiting).for_each(|((_, waits), waited)| *waits = *waited);
        self.queues.truncate(mark.positions.len());
        for (queue, (checked, end)) in self.queues.iter_mut().zip(&mark.positions) {
            queue.checked = *checked;
            queue.suspects.keys.truncate(*end);
        }
    }
}

fn retyped(key: &ForeignKey) -> SqlError {
    let text = format!(
        "a column of foreign key constraint \"{}\" got another type during the transaction",
        key.name
    );
    SqlError::new(SqlState::SERIALIZATION_FAILURE, text).with_hint("Run the transaction again.")
}
