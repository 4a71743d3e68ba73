//! The budget of the statement that this thread works for: whether it may go on, and whether it may take more memory.
//!
//! Whoever runs a statement installs its [`Budget`] with [`within`]. The parser, the planner, the executors and single functions then
//! ask it, without a parameter that leads there. This crate only asks: the clock and the count of memory are the installer's.
//! Where no budget is installed, [`VALUE_BYTES_MAX`] holds, and what [`set_fallback`] was given.

use crate::DatumError;
use std::cell::{Cell, RefCell};
use std::sync::{Arc, OnceLock};

/// The most bytes of one value, with all its elements and fields, and of its text and its encodings.
pub const VALUE_BYTES_MAX: usize = 256 << 20;

/// The budget is asked after so many steps. A step is a few nanoseconds of work, or one byte that is read or written.
const STEPS_BETWEEN_CHECKS: usize = 1 << 16;
/// A growing value of this size may have got there by one long piece, which no count of steps would show.
const ALWAYS_CHECKED_BYTES: usize = 16 << 20;
/// What `poll` counts for: the work for a node of a tree, or for a row.
const POLL_STEPS: usize = 256;
/// What a call of a function counts for, beside its arguments and its result.
pub(crate) const CALL_STEPS: usize = 64;

/// What one statement may use.
pub trait Budget: Send + Sync {
    /// Says whether the statement may go on, and allocate `bytes` more at once.
    ///
    /// # Errors
    /// `QueryCanceled` or `OutOfMemory`.
    fn check(&self, bytes: usize) -> Result<(), DatumError>;
    /// This thread begins to work for the statement, or goes on with that.
    fn enter(&self) {}
    /// This thread turns to something else.
    fn leave(&self) {}
}

static FALLBACK: OnceLock<fn(usize) -> Result<(), DatumError>> = OnceLock::new();
static OF_ROWS: OnceLock<Arc<dyn Budget>> = OnceLock::new();

thread_local! {
    static INSTALLED: RefCell<Option<Arc<dyn Budget>>> = const { RefCell::new(None) };
    /// Since the last check that passed.
    static STEPS: Cell<usize> = const { Cell::new(0) };
}

/// Sets what holds on threads that work for no statement, such as those of jobs: `of_rows` within [`for_row`], and `check` elsewhere.
/// The first call counts.
pub fn set_fallback(check: fn(usize) -> Result<(), DatumError>, of_rows: Arc<dyn Budget>) {
    FALLBACK.get_or_init(|| check);
    OF_ROWS.get_or_init(|| of_rows);
}

/// Evaluates an expression for one row. That has a budget of its own, unless this thread works for a statement.
pub fn for_row<T>(work: impl FnOnce() -> T) -> T {
    match OF_ROWS.get().filter(|_| INSTALLED.with_borrow(Option::is_none)) {
        Some(budget) => within(budget.clone(), work),
        None => work(),
    }
}

/// Runs `work` on this thread under `budget`, which replaces the installed one meanwhile.
pub fn within<T>(budget: Arc<dyn Budget>, work: impl FnOnce() -> T) -> T {
    struct Restore(Option<Arc<dyn Budget>>);

    impl Drop for Restore {
        fn drop(&mut self) {
            install(self.0.take());
        }
    }

    let _restore = Restore(install(Some(budget)));
    work()
}

/// Returns the budget that was installed before.
fn install(budget: Option<Arc<dyn Budget>>) -> Option<Arc<dyn Budget>> {
    INSTALLED.with_borrow_mut(|installed| {
        if let Some(old) = installed {
            old.leave();
        }
        if let Some(new) = &budget {
            new.enter();
        }
        std::mem::replace(installed, budget)
    })
}

/// Polls `work` under `budget`, on whichever threads that happens.
pub fn during<F: Future + Unpin>(budget: Arc<dyn Budget>, work: F) -> impl Future<Output = F::Output> {
    polled_within(Some(budget), work)
}

/// For work that gets a task of its own: it stays under the budget that is installed now.
pub fn carried<F: Future>(work: F) -> impl Future<Output = F::Output> {
    polled_within(INSTALLED.with_borrow(Clone::clone), Box::pin(work))
}

fn polled_within<F: Future + Unpin>(
    budget: Option<Arc<dyn Budget>>,
    mut work: F,
) -> impl Future<Output = F::Output> {
    std::future::poll_fn(move |cx| match &budget {
        Some(budget) => within(budget.clone(), || std::pin::Pin::new(&mut work).poll(cx)),
        None => std::pin::Pin::new(&mut work).poll(cx),
    })
}

/// Makes the next poll on this thread a check. The allocator calls it when the thread has taken much memory, so it allocates nothing.
pub fn hurry() {
    STEPS.set(STEPS_BETWEEN_CHECKS);
}

/// For each turn of a loop or a recursion that can run for long. It costs about a nanosecond, and now and then a check.
///
/// # Errors
/// `QueryCanceled` or `OutOfMemory`: the statement must end.
pub fn poll() -> Result<(), DatumError> {
    spend(POLL_STEPS)
}

/// As `poll`, for work of a known size.
///
/// # Errors
/// As `poll`.
pub fn spend(steps: usize) -> Result<(), DatumError> {
    let steps = STEPS.get().saturating_add(steps);
    STEPS.set(steps);
    if steps < STEPS_BETWEEN_CHECKS { Ok(()) } else { check(0) }
}

/// Before `bytes` are allocated at once. Nothing is given back: the installer counts what is really held.
///
/// # Errors
/// As `poll`.
pub fn reserve(bytes: usize) -> Result<(), DatumError> {
    if bytes < STEPS_BETWEEN_CHECKS { spend(bytes) } else { check(bytes) }
}

/// # Errors
/// `ProgramLimitExceeded`: no value may have so many bytes.
pub fn limit_value(bytes: usize) -> Result<(), DatumError> {
    if bytes <= VALUE_BYTES_MAX {
        return Ok(());
    }
    Err(DatumError::ProgramLimitExceeded(format!(
        "a value of {bytes} bytes or more exceeds the limit of {VALUE_BYTES_MAX}: split it into several values or rows"
    )))
}

/// Before a string of `bytes` is built, and then copied into its datum.
///
/// # Errors
/// As `limit_value` and `poll`.
pub fn reserve_value(bytes: usize) -> Result<(), DatumError> {
    limit_value(bytes)?;
    reserve(2 * bytes)
}

/// For each piece that is appended to a value, with the bytes that it then has. It keeps room for one copy.
///
/// # Errors
/// As `limit_value` and `poll`.
pub fn grow_value(bytes: usize) -> Result<(), DatumError> {
    limit_value(bytes)?;
    let steps = STEPS.get().saturating_add(CALL_STEPS);
    STEPS.set(steps);
    if steps < STEPS_BETWEEN_CHECKS && bytes < ALWAYS_CHECKED_BYTES { Ok(()) } else { check(bytes) }
}

/// Asks the budget now.
///
/// # Errors
/// As `poll`.
#[cold]
pub fn check(bytes: usize) -> Result<(), DatumError> {
    let checked = INSTALLED.with_borrow(|budget| match budget {
        Some(budget) => budget.check(bytes),
        None => FALLBACK.get().map_or(Ok(()), |check| check(bytes)),
    });

    // After a failure the next poll asks again, so a caller that drops the error does not get far.
    STEPS.set(if checked.is_ok() { 0 } else { STEPS_BETWEEN_CHECKS });
    checked
}
