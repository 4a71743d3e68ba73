//! The objects that one transaction uses. Changes of them wait until it ends.

use super::holder::{Lease, Term};
use super::message::{Access, Use};
use super::prepared::PreparedDetails;
use super::waiter::{StatementWaits, Waiter};
use catalog::locks::Modes;
use kv::Timestamp;
use std::sync::Arc;
use std::time::Duration;
use tables::snapshot::CatalogSnapshot;
use txn::Transaction;

/// What came of a statement's request to use objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Entered {
    Yes,
    /// Await `Uses::unfenced`, and ask again.
    Fenced,
    /// The table may be locked. Take the lock that this use stands for, and ask again.
    Marked(Use),
    /// Plan the statement again by the current catalog.
    Stale,
}

/// A transaction's entry in its router's registry, from its first statement until this is dropped.
#[derive(Default)]
pub struct Uses(Option<Registered>);

struct Registered {
    lease: Arc<Lease>,
    term: Arc<Term>,
    number: u64,
    /// A commit has been sent, and its outcome is not known.
    is_in_doubt: bool,
    /// It may hold a use of `Access::Children`.
    has_read_children: bool,
}

impl Uses {
    /// Takes the uses of a statement that goes by `catalog`. A question sees either all of them, or the statement sees its fence or version.
    /// `granted`: the uses whose locks the session has.
    pub fn enter(
        &mut self,
        lease: &Arc<Lease>,
        pid: i32,
        catalog: &CatalogSnapshot,
        uses: &[Use],
        granted: &[Use],
    ) -> Entered {
        let state = &mut *lease.state.lock();
        let (Some(term), Some(current)) = (&state.term, lease.cache.current()) else { return Entered::Stale };
        let registry = &mut state.registry;
        let register = || Registered {
            lease: lease.clone(),
            term: term.clone(),
            number: registry.begin(pid),
            is_in_doubt: false,
            has_read_children: false,
        };
        let registered = self.0.get_or_insert_with(register);
        registered.has_read_children |= uses.iter().any(|used| used.access() == Access::Children);
        let number = registered.number;
        if registry.is_fenced(number, uses) {
            return Entered::Fenced;
        }
        if let Some(used) =
            uses.iter().find(|used| registry.is_marked(number, used) && !granted.contains(used))
        {
            return Entered::Marked(*used);
        }

        let is_unchanged = |used: &Use| {
            let versions = catalog.loaded(used.id).zip(current.loaded(used.id));
            used.access() != Access::ReadAll
                && !catalog.uncommitted
                && versions.is_some_and(|(planned, current)| planned.version == current.version)
        };
        let is_valid = |used: &Use| registry.holds(number, used, catalog.version) || is_unchanged(used);
        if catalog.version < current.version && !uses.iter().all(is_valid) {
            return Entered::Stale;
        }

        registry.hold(number, uses, catalog.version);
        Entered::Yes
    }

    pub fn held(&self) -> Vec<Use> {
        let held = |own: &Registered| own.lease.state.lock().registry.held(own.number).copied().collect();
        self.0.as_ref().map(held).unwrap_or_default()
    }

    /// What keeps these uses once the transaction is prepared.
    pub fn to_prepared(&self, owner_id: u32, database_id: u32) -> PreparedDetails {
        let version =
            self.0.as_ref().and_then(|own| own.lease.state.lock().registry.oldest_version(own.number));
        PreparedDetails::new(owner_id, database_id, self.held(), version.unwrap_or(0))
    }

    /// The locks that PostgreSQL would have on a table for these uses.
    pub fn modes_of(&self, table_id: u32) -> Modes {
        let held = self.held();
        held.iter()
            .filter(|used| used.id == table_id)
            .filter_map(Use::mode)
            .fold(0, |all, mode| all | mode.bit())
    }

    /// Says that no statement has needed these uses but LOCK TABLE.
    pub fn note_only_locked(&self, uses: &[Use]) {
        if let Some(Registered { lease, number, .. }) = &self.0 {
            lease.state.lock().registry.note_only_locked(*number, uses);
        }
    }

    /// Ends such uses, except those in `kept`.
    pub fn keep_locked(&self, kept: &[Use]) {
        if let Some(Registered { lease, number, .. }) = &self.0 {
            lease.state.lock().registry.keep_locked(*number, kept);
        }
    }

    /// The transaction's number in the registry; 0 before its first statement.
    pub(super) fn number(&self) -> u64 {
        self.0.as_ref().map_or(0, |own| own.number)
    }

    /// Waits until no fence stands before these uses.
    pub async fn unfenced(&self, uses: &[Use]) {
        let Some(Registered { lease, number, .. }) = &self.0 else { return };
        loop {
            let lifted = lease.lifted.notified();
            if !lease.state.lock().registry.is_fenced(*number, uses) {
                return;
            }
            lifted.await;
        }
    }

    /// Ends one use before the transaction ends.
    pub fn release(&self, used: Use) {
        if let Some(Registered { lease, number, .. }) = &self.0 {
            lease.state.lock().registry.release(*number, used);
        }
    }

    pub fn has_read_children(&self) -> bool {
        self.0.as_ref().is_some_and(|own| own.has_read_children)
    }

    /// Ends the uses by which new children of a parent wait for the transaction.
    pub fn release_children(&mut self) {
        for used in self.held().into_iter().filter(|used| used.access() == Access::Children) {
            self.release(used);
        }
        self.0.iter_mut().for_each(|own| own.has_read_children = false);
    }

    /// The transaction writes nothing and never reads above `limit`, so changes need not wait for it after that time.
    pub fn end_at(&self, limit: Timestamp) {
        if let Some(Registered { lease, number, .. }) = &self.0 {
            lease.state.lock().registry.end_at(*number, limit);
        }
    }

    /// Keeps the commit below the end of the lease, which may be renewed meanwhile. Unless `decided` follows, the uses count until then.
    pub fn bound(&mut self, txn: &Transaction) {
        let Some(registered) = &mut self.0 else { return };
        let expiration = registered.term.expiration();
        txn.set_read_below(expiration);
        registered.is_in_doubt = txn.has_writes();
        match registered.is_in_doubt {
            true => txn.add_commit_deadline(registered.term.deadline.clone()),
            false => txn.set_commit_below(expiration),
        }
    }

    /// As `bound`, for a transaction whose only write travels with its commit.
    pub fn bound_update(&mut self, txn: &Transaction) {
        if let Some(registered) = &mut self.0 {
            registered.is_in_doubt = true;
            txn.add_commit_deadline(registered.term.deadline.clone());
        }
    }

    /// The transaction has committed, or never will.
    pub fn decided(&mut self) {
        if let Some(registered) = &mut self.0 {
            registered.is_in_doubt = false;
        }
    }

    /// The waiter for a schema change of this transaction.
    pub fn waiter(&self, pid: i32, lock_timeout: Option<Duration>, waits: Arc<StatementWaits>) -> Waiter {
        let (lease, own) = self.0.as_ref().map(|own| (own.lease.clone(), own.number)).unzip();
        Waiter { lease, pid, own: own.unwrap_or(0), lock_timeout, waits }
    }
}

impl Drop for Registered {
    fn drop(&mut self) {
        let registry = &mut self.lease.state.lock().registry;
        match self.is_in_doubt {
            // The lease only grows, so no decision has carried a later limit.
            true => registry.leave_in_doubt(self.number, self.term.expiration()),
            false => registry.end(self.number, || self.lease.now()),
        }
    }
}
