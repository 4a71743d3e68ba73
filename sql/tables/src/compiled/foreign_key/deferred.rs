//! Suspect keys, unsettled entries and trigger events of a transaction that wait for COMMIT or SET CONSTRAINTS, and which constraints are deferred.
//!
//! A rollback to a savepoint forgets the keys that came since. It also brings back those that were checked since, because the
//! parents that were found may be rolled back.
//!
//! All keys of one kind are checked together. If both a foreign key and a unique constraint are violated, the client gets the error of
//! the earlier statement, as in PostgreSQL. Statements that defer entries are numbered for that.

use super::changes::Suspects;
use super::link::{Scope, Side};
use super::verify::{Written, verify};
use crate::compiled::exclusion::Commit;
use crate::compiled::triggers::{self, Queue as EventQueue, Triggers};
use crate::compiled::unsettled::{EntryList, Unsettled, Waiting, WaitingMark};
use crate::error::{SqlError, SqlResult, SqlState};
use crate::host::TriggerCall;
use catalog::ForeignKey;
use catalog::foreign_key::Timing;
use catalog::trigger::Constraint;
use datum::{EvalContext, SqlType, TypeId};
use futures::future::BoxFuture;
use planner::parse::ddl::ConstraintMode;
use std::collections::BTreeMap;
use std::sync::Arc;
use txn::{Hold, Transaction};

#[derive(Default)]
pub struct Deferred {
    modes: Modes,
    /// In the order in which they got their first key.
    queues: Vec<Queue>,
    /// Of deferrable unique constraints.
    entries: Waiting,
    /// The number of the last statement that has deferred entries.
    statement: u64,
    events: triggers::Waiting,
    savepoints: Vec<Mark>,
}

/// Which of the waiting triggers fire.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Due {
    Immediate,
    /// The transaction ends.
    All,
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
    /// The tables that its check may read.
    table_ids: Vec<u32>,
    /// The position of the first key that came under each value of `Deferred::statement`.
    starts: Vec<(u64, usize)>,
}

struct Mark {
    modes: Modes,
    /// Of each queue: `checked`, and the end of its keys.
    positions: Vec<(usize, usize)>,
    entries: WaitingMark,
    events: triggers::WaitingMark,
}

impl Modes {
    fn defers(&self, oid: u32, timing: Timing) -> bool {
        let said = self.by_oid.get(&oid).copied().or(self.all);
        match (timing, said) {
            (Timing::NotDeferrable, _) => false,
            (_, Some(mode)) => mode == ConstraintMode::Deferred,
            (timing, None) => timing == Timing::InitiallyDeferred,
        }
    }

    fn is_due(&self, list: &EntryList) -> bool {
        !self.defers(list.index.oid, list.index.timing())
    }
}

impl Queue {
    fn is_pending(&self) -> bool {
        self.checked < self.suspects.keys.end()
    }

    fn truncate(&mut self, end: usize) {
        self.suspects.keys.truncate(end);
        self.starts.retain(|(_, at)| *at < end);
    }

    /// Takes a copy of the unchecked keys, and cuts off those that came after the entries of a later statement.
    fn up_to(&self, unchecked: &Suspects, statement: u64) -> Suspects {
        let mut keys = unchecked.keys.since(0);
        if let Some((_, at)) = self.starts.iter().find(|(number, _)| *number > statement) {
            keys.truncate(at.saturating_sub(self.checked));
        }
        Suspects { link: unchecked.link.clone(), side: unchecked.side, keys }
    }
}

fn type_ids(types: &[SqlType]) -> Vec<TypeId> {
    types.iter().map(|ty| ty.id).collect()
}

/// Whether the keys of both are of the same columns with the same types.
fn are_alike(a: &Suspects, b: &Suspects) -> bool {
    a.is_beside(b) && type_ids(&a.link.end(a.side).types) == type_ids(&b.link.end(b.side).types)
}

impl Deferred {
    pub fn is_deferred(&self, key: &ForeignKey) -> bool {
        self.modes.defers(key.oid, key.timing())
    }

    fn latest_mark(&self) -> WaitingMark {
        self.savepoints.last().map(|mark| mark.entries).unwrap_or_default()
    }

    /// The tables that its checks may read.
    pub fn tables(&self) -> impl Iterator<Item = u32> {
        self.queues.iter().flat_map(|queue| queue.table_ids.iter().copied())
    }

    pub fn set_all(&mut self, mode: ConstraintMode) {
        self.modes = Modes { all: Some(mode), by_oid: BTreeMap::new() };
    }

    pub fn set(&mut self, oid: u32, mode: ConstraintMode) {
        self.modes.by_oid.insert(oid, mode);
    }

    pub fn is_pending(&self) -> bool {
        self.queues.iter().any(Queue::is_pending)
            || self.entries.lists().next().is_some()
            || self.has_events()
    }

    /// Whether triggers wait.
    pub fn has_events(&self) -> bool {
        self.events.is_pending()
    }

    /// Takes the events of deferred constraints out of a statement's queue. They will fire as this role.
    ///
    /// # Errors
    /// 53200.
    pub fn take_events(&mut self, queue: &mut EventQueue, role_id: u32, bytes_max: usize) -> SqlResult<()> {
        let is_deferred = |constraint: &Constraint| self.modes.defers(constraint.oid, constraint.timing());
        self.events.take_from(queue, is_deferred, role_id, bytes_max)
    }

    /// As `triggers::Waiting::next_call`.
    pub fn next_call(
        &mut self,
        next: &mut usize,
        due: Due,
        triggers: &Arc<Triggers>,
    ) -> SqlResult<Option<TriggerCall>> {
        let is_due = |constraint: &Constraint| {
            due == Due::All || !self.modes.defers(constraint.oid, constraint.timing())
        };
        self.events.next_call(next, is_due, triggers)
    }

    /// Whether changes of this table's rows wait for a check.
    pub fn is_pending_on(&self, table_id: u32) -> bool {
        let table = |suspects: &Suspects| suspects.link.end(suspects.side).codec.table.id;
        self.queues.iter().any(|queue| queue.is_pending() && table(&queue.suspects) == table_id)
            || self.entries.lists().any(|list| list.table.id == table_id)
            || self.events.is_pending_on(table_id)
    }

    /// Ends a statement's part in deferrable unique constraints: settles its entries, or keeps them if they are deferred.
    ///
    /// # Errors
    /// 54000: too many keys wait; as `EntryList::settle`.
    pub fn take_entries<'a>(
        &'a mut self,
        lists: Vec<EntryList>,
        txn: &'a Transaction,
        ctx: &'a EvalContext,
        commit: Commit,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let latest = self.latest_mark();
            self.statement += 1;
            for list in lists {
                match self.modes.is_due(&list) {
                    true => list.settle(txn, ctx, commit).await?,
                    false => self.entries.add(list.numbered(self.statement), latest)?,
                }
            }
            Ok(())
        })
    }

    /// Settles the entries up to a statement that are not deferred any more, those of one index together.
    async fn settle_due(&self, scope: &Scope, statement: u64) -> SqlResult<()> {
        let lists = self.entries.lists().filter(|list| self.modes.is_due(list));
        let mut due = Unsettled::default();
        due.absorb(lists.map(|list| list.up_to(statement)).collect());
        for list in due.take() {
            list.settle(&scope.txn, &scope.eval, Commit::Later).await?;
        }
        Ok(())
    }

    /// The violation of a unique or exclusion constraint that came before the first violation in `lists`, if there is one.
    /// `queues` has the position of each list's queue.
    async fn earlier_violation(
        &self,
        scope: &Scope,
        queues: &[usize],
        lists: &[Suspects],
        hold: Hold,
    ) -> Option<SqlError> {
        self.entries.lists().find(|list| self.modes.is_due(list))?;

        let (mut low, mut high) = (0, self.statement);
        while low < high {
            let middle = u64::midpoint(low, high);
            let early: Vec<Suspects> =
                queues.iter().zip(lists).map(|(at, list)| self.queues[*at].up_to(list, middle)).collect();
            match verify(scope, &early, Written::MayHaveGone, hold).await {
                Ok(()) => low = middle + 1,
                Err(_) => high = middle,
            }
        }

        let error = self.settle_due(scope, low).await.err()?;
        [SqlState::UNIQUE_VIOLATION, SqlState::EXCLUSION_VIOLATION].contains(&error.code()).then_some(error)
    }

    pub(super) fn add(&mut self, scope: &Scope, suspects: Suspects) -> SqlResult<()> {
        if let Some(queue) = self.queues.iter_mut().find(|queue| are_alike(&queue.suspects, &suspects)) {
            if queue.starts.last().is_none_or(|(number, _)| *number < self.statement) {
                queue.starts.push((self.statement, queue.suspects.keys.end()));
            }
            return queue.suspects.keys.append(&suspects.keys);
        }

        let (catalog, link) = (&scope.links.catalog, &suspects.link);
        let mut table_ids = vec![link.child.codec.table.id, link.key.parent_id];
        table_ids.extend(catalog.subtree(link.parent_id()).iter().map(|table| table.id));
        if suspects.side == Side::Parent {
            let children = catalog.inheritance(&link.child.codec.table, link.key.oid);
            table_ids.extend(children.iter().map(|(table, _)| table.id));
        }
        self.queues.push(Queue { suspects, checked: 0, table_ids, starts: vec![(self.statement, 0)] });
        Ok(())
    }

    /// Checks the keys of the constraints that are not deferred any more.
    ///
    /// # Errors
    /// 23503, 23505; 40001 if another transaction has changed a key's type; as reads of the transaction.
    pub fn check_due<'a>(&'a mut self, scope: &'a Scope, hold: Hold) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let (mut due, mut queues, mut lists) = (Vec::new(), Vec::new(), Vec::new());
            for (at, queue) in self.queues.iter().enumerate().filter(|(_, queue)| queue.is_pending()) {
                let Suspects { link, side, keys } = &queue.suspects;
                // The transaction may have changed or dropped the constraint since.
                match scope.links.get(link.child.codec.table.id, link.key.oid)? {
                    Some(link) if self.is_deferred(&link.key) => continue,
                    Some(current) => {
                        let link = scope.links.through(&current, link.parent_id())?;
                        let now = Suspects { link, side: *side, keys: keys.since(queue.checked) };
                        if !are_alike(&now, &queue.suspects) {
                            return Err(retyped(&now.link.key));
                        }
                        queues.push(at);
                        lists.push(now);
                    }
                    None => {}
                }
                due.push(at);
            }

            scope.txn.see_own_writes();
            scope.txn.look_at_present().await?;
            match verify(scope, &lists, Written::MayHaveGone, hold).await {
                Err(error) if error.code() == SqlState::FOREIGN_KEY_VIOLATION => {
                    let earlier = Box::pin(self.earlier_violation(scope, &queues, &lists, hold)).await;
                    return Err(earlier.unwrap_or(error));
                }
                verified => verified?,
            }
            self.settle_due(scope, self.statement).await?;

            // Only now, for a statement that fails is undone and may run again.
            let latest = self.latest_mark();
            self.entries.note_settled(|list| self.modes.is_due(list), latest);
            for at in due {
                let kept =
                    self.savepoints.last().and_then(|mark| mark.positions.get(at)).map_or(0, |(_, end)| *end);
                self.queues[at].truncate(kept);
                self.queues[at].checked = kept;
            }
            Ok(())
        })
    }

    pub fn push_savepoint(&mut self) {
        let positions = self.queues.iter().map(|queue| (queue.checked, queue.suspects.keys.end())).collect();
        self.savepoints.push(Mark {
            modes: self.modes.clone(),
            positions,
            entries: self.entries.mark(),
            events: self.events.mark(),
        });
    }

    /// Forgets the savepoint with this number, and those after it.
    pub fn release_savepoints(&mut self, from: usize) {
        self.savepoints.truncate(from);
        let latest = self.latest_mark();
        self.entries.join_since(latest);
        if self.savepoints.is_empty() {
            self.events.forget_fired();
        }
    }

    /// Goes back to the savepoint with this number, which stays.
    pub fn rollback_to_savepoint(&mut self, at: usize) {
        self.savepoints.truncate(at + 1);
        let mark = &self.savepoints[at];
        self.modes = mark.modes.clone();
        self.entries.roll_back(mark.entries);
        self.events.roll_back(mark.events);
        self.queues.truncate(mark.positions.len());
        for (queue, (checked, end)) in self.queues.iter_mut().zip(&mark.positions) {
            queue.checked = *checked;
            queue.truncate(*end);
        }
    }
}

fn retyped(key: &ForeignKey) -> SqlError {
    let text = format!(
        "a column of foreign key constraint \"{}\" got another type during the transaction",
        key.name
    );
    SqlError::schema_conflict(text).with_hint("Run the transaction again.")
}
