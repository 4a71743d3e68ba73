//! The budget of the statement that this thread works for: whether it may go on, and whether it may take more memory.
//!
//! Whoever runs a statement installs its [`Budget`] with [`within`]. The parser, the planner, the executors and single functions then
//! ask it, without a parameter that leads there. This crate only asks: the clock and the count of memory are the installer's.
//! Where no budget is installed, only [`VALUE_BYTES_MAX`] holds.

use crate::DatumError;
use std::cell::{Cell, RefCell};
use std::sync::Arc;

/// The most bytes of one value, with all its elements and fields, and of its text and its encodings.
pub const VALUE_BYTES_MAX: usize = 256 << 20;

/// The budget is asked after so many steps. A step is a few nanoseconds of work, or one byte that is read or written.
const STEPS_BETWEEN_CHECKS: usize = 1 << 16;
/// What `poll` counts for: the work for a node of a tree, or for a row.
const POLL_STEPS: usize = 256;

/// What one statement may use.
pub trait Budget: Send + Sync {
    /// Says whether the statement may go on, and allocate `bytes` more at once.
    ///
    /// # Errors
    /// `QueryCanceled` or `OutOfMemory`.
    fn check(&self, bytes: usize) -> Result<(), DatumError>;
}

thread_local! {
    static INSTALLED: RefCell<Option<Arc<dyn Budget>>> = const { RefCell::new(None) };
    /// Since the last check that passed.
    static STEPS: Cell<usize> = const { Cell::new(0) };
}

/// Runs `work` on this thread under `budget`, which replaces the installed one meanwhile.
pub fn within<T>(budget: Arc<dyn Budget>, work: impl FnOnce() -> T) -> T {
    struct Restore(Option<Arc<dyn Budget>>);

    impl Drop for Restore {
        fn drop(&mut self) {
            INSTALLED.set(self.0.take());
        }
    }

    let _restore = Restore(INSTALLED.replace(Some(budget)));
    work()
}

/// For each turn of a loop or a recursion that can run for long. It costs about a nanosecond, and now and then a check.
///
/// # Errors
/// `QueryCanceled` or `OutOfMemory`: the statement must end.
#[inline]
pub fn poll() -> Result<(), DatumError> {
    spend(POLL_STEPS)
}

/// As `poll`, for work of a known size.
///
/// # Errors
/// As `poll`.
#[inline]
pub fn spend(steps: usize) -> Result<(), DatumError> {
    let steps = STEPS.get().saturating_add(steps);
    STEPS.set(steps);
    if steps < STEPS_BETWEEN_CHECKS { Ok(()) } else { check(0) }
}

/// Before `bytes` are allocated at once. Nothing is given back: the installer counts what is really held.
///
/// # Errors
/// As `poll`.
#[inline]
pub fn reserve(bytes: usize) -> Result<(), DatumError> {
    if bytes < STEPS_BETWEEN_CHECKS { spend(bytes) } else { check(bytes) }
}

/// Asks the budget now.
///
/// # Errors
/// As `poll`.
#[cold]
pub fn check(bytes: usize) -> Result<(), DatumError> {
    let checked =
        INSTALLED.with_borrow(|budget| budget.as_ref().map_or(Ok(()), |budget| budget.check(bytes)));

    // After a failure the next poll asks again, so a caller that drops the error does not get far.
    STEPS.set(if checked.is_ok() { 0 } else { STEPS_BETWEEN_CHECKS });
    checked
}
