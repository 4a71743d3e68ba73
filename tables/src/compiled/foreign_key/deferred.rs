//! Suspect keys of a transaction that wait for COMMIT or SET CONSTRAINTS, and which constraints are deferred.
//!
//! A rollback to a savepoint forgets the keys that came since. It also brings back those that were checked since, because the
//! parents that were found may be rolled back.

use super::changes::Suspects;
use super::link::Scope;
use super::verify::{Written, verify};
use crate::error::{SqlError, SqlResult, SqlState};
use catalog::ForeignKey;
use catalog::foreign_key::Timing;
use datum::{SqlType, TypeId};
use planner::parse::ddl::ConstraintMode;
use std::collections::BTreeMap;
use txn::Hold;

#[derive(Default)]
pub struct Deferred {
    modes: Modes,
    /// In the order in which they got their first key.
    queues: Vec<Queue>,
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
        let said = self.modes.by_oid.get(&key.oid).copied().or(self.modes.all);
        match (key.timing(), said) {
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
        self.queues.iter().any(Queue::is_pending)
    }

    /// Whether changes of this table's rows wait for a check.
    pub fn is_pending_on(&self, table_id: u32) -> bool {
        let table = |suspects: &Suspects| suspects.link.end(suspects.side).codec.table.id;
        self.queues.iter().any(|queue| queue.is_pending() && table(&queue.suspects) == table_id)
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
    /// 23503; 40001 if another transaction has changed a key's type; as reads of the transaction.
    pub async fn check_due(&mut self, scope: &Scope, hold: Hold) -> SqlResult<()> {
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
        self.savepoints.push(Mark { modes: self.modes.clone(), positions });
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
