//! Keeps the rechecks of a transaction outside its `State`.
//!
//! A recheck is the caller's object, so its destructor may take any lock, including that of the state. The state therefore holds only
//! the statement number of each recheck, and no recheck is dropped while a lock is held.

use crate::{Transaction, coordinator::Coordinator};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::sync::Arc;

/// Repeats the searches of a statement at the commit, when something has changed where they looked. It must not own a handle of
/// its transaction, even indirectly, or the transaction would never be freed.
pub trait Recheck: Send + Sync {
    /// Whether the statement's constraints still hold. `txn` reads at the commit timestamp.
    fn holds(&self, txn: Transaction) -> BoxFuture<'_, bool>;
}

/// The rechecks in the order of their statements. This mutex is taken before that of the state.
#[derive(Default)]
pub(crate) struct Rechecks(Mutex<Vec<Arc<dyn Recheck>>>);

impl Coordinator {
    /// See `Transaction::add_recheck`.
    pub(super) fn add_recheck(&self, recheck: &Arc<dyn Recheck>, bytes: usize) {
        let mut rechecks = self.rechecks.0.lock();
        let state = &mut *self.state.lock();
        if state.weak.as_mut().is_some_and(|weak| weak.proofs.admit_recheck(bytes, state.statement)) {
            rechecks.push(recheck.clone());
        }
    }

    /// Returns the rechecks, or `None` if they do not cover all searches.
    pub(super) fn complete_rechecks(&self) -> Option<Vec<Arc<dyn Recheck>>> {
        let rechecks = self.rechecks.0.lock();
        let are_complete = self.state.lock().weak.as_ref()?.proofs.are_rechecks_complete();
        are_complete.then(|| rechecks.clone())
    }

    /// Forgets what the statements from `first` on depended on, because their writes are undone.
    pub(crate) fn forget_statements(&self, first: u64) {
        let undone = {
            let (mut rechecks, mut state) = (self.rechecks.0.lock(), self.state.lock());
            let Some(weak) = &mut state.weak else { return };
            weak.looked.clear();
            weak.proofs.forget_statements(first);
            rechecks.split_off(weak.proofs.recheck_count())
        };
        drop(undone);
    }
}
