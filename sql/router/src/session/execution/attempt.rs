//! The session state that a retry takes back.
//!
//! After a conflict the router runs work again without telling the client. The transaction takes back the writes, but expressions
//! also change the session. Without this module, a retry of the following statement would append two plus signs:
//!
//! ```sql
//! UPDATE t SET v = set_config('app.log', current_setting('app.log') || '+', false) WHERE id = 1
//! ```
//!
//! Every retry loop calls `Attempt::begin` before its first try, and `undo` before each further one. New state that an expression
//! can change belongs here. State that only a routine's statements can change follows a savepoint (`nested::checkpoint`).
//!
//! Sleeps and signals cannot be taken back, and a retry repeats them. It skips the calls of `setval` that its statement has completed.

use crate::notifications::pending;
use crate::session::Session;
use crate::session::config::settings::Saved;
use crate::session::locking::lock_counts::Checkpoint;
use datum::functions::advisory::Patience;
use rand::rngs::SmallRng;
use std::sync::atomic::Ordering;
use tables::error::SqlResult;

/// The session as it was before work that may have to run again.
pub(crate) struct Attempt {
    statement_notices: usize,
    function_notices: usize,
    routine_notices: u64,
    settings: Saved,
    asks_read_only: bool,
    sequences: tables::sequence::Mark,
    notifications: pending::Mark,
    locks: Checkpoint,
    random: Option<SmallRng>,
    slot_calls: u64,
}

impl Attempt {
    pub fn begin(session: &Session) -> Attempt {
        // One statement for each mutex, so that no two are held at once.
        let shared = &session.shared;
        let function_notices = shared.notices.lock().len();
        let settings = shared.settings.lock().save();
        let sequences = shared.sequences.lock().mark();
        let notifications = shared.notifications.lock().mark();
        let locks = shared.locks.lock().counts.checkpoint();
        let random = shared.random.lock().clone();
        let slot_calls = shared.others.lock().slot_calls.mark();

        Attempt {
            statement_notices: session.notices.len(),
            function_notices,
            routine_notices: shared.routine_notices.count(),
            settings,
            asks_read_only: shared.asks_read_only.load(Ordering::Relaxed),
            sequences,
            notifications,
            locks,
            random,
            slot_calls,
        }
    }

    /// Whether the session has kept all its locks since `begin`.
    pub fn can_undo(&self, session: &Session) -> bool {
        session.shared.locks.lock().counts.can_return_to(&self.locks)
    }

    /// Takes the locks of `begin` that the session has released since, without waiting. Says whether it has them all.
    ///
    /// # Errors
    /// As `Session::take_lock`.
    pub async fn regain_locks(&self, session: &Session) -> SqlResult<bool> {
        for lock in self.locks.locks() {
            if !session.take_lock(lock, Patience::GiveUp).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the session to `begin`, any number of times. New advisory locks stay granted until the statement ends, so the
    /// retry does not queue for them again.
    pub fn undo(&self, session: &mut Session) {
        session.notices.truncate(self.statement_notices);
        let shared = &session.shared;
        shared.notices.lock().truncate(self.function_notices);
        shared.routine_notices.take_back_to(self.routine_notices);

        shared.settings.lock().return_to(&self.settings);
        shared.asks_read_only.store(self.asks_read_only, Ordering::Relaxed);
        shared.sequences.lock().return_to(&self.sequences);
        shared.notifications.lock().return_to(self.notifications);
        shared.locks.lock().counts.return_to(&self.locks);
        shared.random.lock().clone_from(&self.random);
        shared.others.lock().slot_calls.return_to(self.slot_calls);

        // An enclosing query may have taken sequence values meanwhile, and it keeps its snapshot.
        if !session.frames.is_nested() {
            shared.sequences.lock().give_back(&self.sequences);
            shared.settings.lock().exported = None;
        }
    }
}
