//! The budget of a statement, which `datum::budget` asks: its interruption, its memory, and its hold on a thread.
//!
//! Memory is not charged piece by piece. The allocator counts what each thread takes (`runtime::heap`), and what a thread takes while
//! it works for a statement is that statement's. Two bounds hold:
//!
//! ```text
//! one stretch of work, between two waits    the statement's own bound
//! the process                               the more a statement holds, the earlier it is refused; a small one never is
//! ```
//! The own bound is not summed over stretches, because other tasks free what a statement has sent. What lasts longer than a stretch
//! has a bound of its own (`meridian.query_memory` for operators), and that of the process.

use crate::query::MEMORY_SETTING;
use datum::DatumError;
use datum::budget::{Budget, VALUE_BYTES_MAX};
use parking_lot::Mutex;
use runtime::heap::{self, Counts};
use std::cell::Cell;
use std::sync::atomic::{AtomicIsize, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio_util::sync::CancellationToken;

/// What a statement may take beside its operators: room for a few of the largest values, and for its trees.
const VALUES_BYTES_MAX: usize = 4 * VALUE_BYTES_MAX;
/// A statement that has allocated no more than this in all is never refused.
pub const SMALL_BYTES_MAX: usize = 1 << 20;
/// Of the process's limit, the sixteenths that may be in use for a statement that holds nothing to go on. What it holds counts
/// once more, up to so many sixteenths. The rest is for shallow stacks, for the allocator, and for what is taken between two checks.
const USED_SIXTEENTHS_MAX: usize = 13;
const OWN_SIXTEENTHS_MAX: usize = 2;
/// The sixteenths that may be in use while a growing list is copied into its next block.
const COPYING_SIXTEENTHS_MAX: usize = 15;
/// What the allocator wastes beyond so many sixteenths counts as used.
const OVERHEAD_SIXTEENTHS_FREE: usize = 2;
/// A stretch that lasts so long gives the other tasks of its thread to another thread, which needs a moment to take them.
const HANDOVER_AFTER: Duration = Duration::from_millis(50);
/// Work on so many bytes takes that long, perhaps in one call of a library.
const HANDOVER_BYTES_MIN: usize = 32 << 20;
const HANDOVER_WAIT: Duration = Duration::from_millis(1);
/// No cancellation reaches a job while it computes a value, so that must end by itself. A busy process leaves a job little time.
const ROW_TIME_MAX: Duration = Duration::from_secs(600);
/// A row is to blame for a lack of memory if it needs one of so many parts of the process's limit.
const ROW_BLAMED_PARTS: usize = 8;
/// A stack of this depth counts as memory of its statement, and is given back to the system afterwards.
const DEEP_STACK_BYTES_MIN: usize = 4 << 20;

const PROCESS_HINT: &str =
    "Run fewer large statements at once, work on smaller values, or start the server with a larger --memory.";
const STATEMENT_HINT: &str = "Work on smaller values, or raise meridian.query_memory.";

static OVERHEAD_BYTES: AtomicUsize = AtomicUsize::new(0);
static TRIMMING: OnceLock<Trimming> = OnceLock::new();

/// How the binary gives unused memory back to the system.
pub struct Trimming {
    /// What the allocator keeps. It ends with a call of `set_overhead`.
    pub heap: fn(),
    /// The part of this thread's stack that lies beyond the caller.
    pub stack: fn(),
}

/// The first call counts.
pub fn set_trimming(trimming: Trimming) {
    TRIMMING.get_or_init(|| trimming);
}

/// Notes what the process holds beyond its allocations and cannot give back, such as the unused parts of huge pages.
pub fn set_overhead(bytes: usize) {
    OVERHEAD_BYTES.store(bytes, Relaxed);
}

/// Whether a statement may go on, as far as others are concerned.
pub enum Standing {
    Runs,
    /// With the message for the client.
    Interrupted(String),
    /// It commits or cleans up. An error now would tell the client that nothing has happened.
    Exempt,
}

/// The work of one thread for one statement, from one wait to the next.
#[derive(Clone, Copy)]
struct Stretch {
    start: Counts,
    /// Its first check, and how long after that it next hands over.
    handover: Option<(Instant, Duration)>,
}

thread_local! {
    static STRETCH: Cell<Stretch> = const { Cell::new(Stretch { start: Counts::ZERO, handover: None }) };
    /// The largest block that has grown in this stretch, and is still held.
    static GROWN_BLOCK_BYTES: Cell<usize> = const { Cell::new(0) };
    /// Where the stack stood when the stretch began, and how much of it has been counted since.
    static STACK: Cell<(usize, usize)> = const { Cell::new((0, 0)) };
}

fn begin_stretch() {
    STRETCH.set(Stretch { start: heap::of_thread(), handover: None });
    GROWN_BLOCK_BYTES.set(0);
    STACK.set((stack_position(), 0));
}

fn end_stretch() {
    heap::claim(0);
    let (_, stack_bytes) = STACK.take();
    if stack_bytes > 0 {
        if let Some(trimming) = TRIMMING.get() {
            (trimming.stack)();
        }
        heap::note(0, stack_bytes);
    }
}

fn stack_position() -> usize {
    let marker = 0u8;
    std::ptr::from_ref(std::hint::black_box(&marker)).addr()
}

/// How deep the stack has grown since the present stretch of work began.
pub fn stack_bytes() -> usize {
    STACK.get().0.saturating_sub(stack_position())
}

/// Counts a deep stack as if it were allocated. Stacks grow downwards.
fn count_stack() {
    let (base, counted_bytes) = STACK.get();
    let depth_bytes = base.saturating_sub(stack_position());
    if depth_bytes > counted_bytes.max(DEEP_STACK_BYTES_MIN) {
        heap::note(depth_bytes - counted_bytes, 0);
        STACK.set((base, depth_bytes));
    }
}

/// Notes that a large block gets another size; 0: it is freed. The allocator calls it, so it allocates nothing.
///
/// A list that has grown may do so again without asking, and then lies in memory twice for a moment. Checks keep room for that.
pub fn note_resized(old_bytes: usize, new_bytes: usize) {
    let largest = GROWN_BLOCK_BYTES.get();
    if new_bytes > largest || old_bytes == largest {
        GROWN_BLOCK_BYTES.set(new_bytes);
    }
}

/// See the module.
pub struct StatementBudget {
    standing: Box<dyn Fn() -> Standing + Send + Sync>,
    limit_bytes: AtomicUsize,
    /// Of the stretches that have ended: all that they have allocated, and an estimate of what is left of it.
    allocated_bytes: AtomicUsize,
    held_bytes: AtomicIsize,
    /// A refusal stands, although memory may have been freed since: work may have been left out because of it.
    refusal: Mutex<Option<DatumError>>,
}

impl StatementBudget {
    /// `query_bytes`: `meridian.query_memory`.
    pub fn new(
        query_bytes: usize,
        standing: impl Fn() -> Standing + Send + Sync + 'static,
    ) -> Arc<StatementBudget> {
        Arc::new(StatementBudget {
            standing: Box::new(standing),
            limit_bytes: AtomicUsize::new(query_bytes.saturating_add(VALUES_BYTES_MAX)),
            allocated_bytes: AtomicUsize::new(0),
            held_bytes: AtomicIsize::new(0),
            refusal: Mutex::new(None),
        })
    }

    /// For a query or a fragment that runs in a task of its own.
    pub fn until_cancelled(query_bytes: usize, cancel: CancellationToken) -> Arc<StatementBudget> {
        StatementBudget::new(query_bytes, move || match cancel.is_cancelled() {
            true => Standing::Interrupted(crate::error::cancelled().0.message),
            false => Standing::Runs,
        })
    }

    /// Begins anew, for the next statement of a session.
    pub fn renew(&self, query_bytes: usize) {
        self.limit_bytes.store(query_bytes.saturating_add(VALUES_BYTES_MAX), Relaxed);
        self.allocated_bytes.store(0, Relaxed);
        self.held_bytes.store(0, Relaxed);
        *self.refusal.lock() = None;
    }

    /// For the end of a statement, and before its commit. Code that tries something and goes on without it may have dropped a refusal,
    /// or reported it as another error.
    ///
    /// # Errors
    /// The first refusal since `renew`.
    pub fn upheld(&self) -> Result<(), DatumError> {
        self.refusal.lock().clone().map_or(Ok(()), Err)
    }

    /// All that the statement has allocated up to its last wait, freed or not.
    pub fn allocated_bytes(&self) -> usize {
        self.allocated_bytes.load(Relaxed)
    }

    fn admit(&self, bytes: usize) -> Result<(), DatumError> {
        let (now, start) = (heap::of_thread(), STRETCH.get().start);
        let allocated = self.allocated_bytes().saturating_add(now.allocated_since(start));
        if allocated.saturating_add(bytes) <= SMALL_BYTES_MAX {
            return Ok(());
        }

        let grown = now.grown_since(start);
        let (needed, limit) = (bytes.saturating_add_signed(grown.max(0)), self.limit_bytes.load(Relaxed));
        if needed > limit {
            let message = format!(
                "statement needs {needed} bytes of memory, more than its {limit} ({MEMORY_SETTING} and {VALUES_BYTES_MAX} for values)"
            );
            return Err(DatumError::OutOfMemory { message, hint: STATEMENT_HINT });
        }

        let held = self.held_bytes.load(Relaxed).saturating_add(grown).max(0);
        claim(bytes, bytes.saturating_add_signed(held), GROWN_BLOCK_BYTES.get())
    }
}

impl Budget for StatementBudget {
    fn check(&self, bytes: usize) -> Result<(), DatumError> {
        hand_over_if_long(bytes);
        count_stack();
        let interruption = match (self.standing)() {
            Standing::Runs => None,
            Standing::Interrupted(message) => Some(DatumError::QueryCanceled(message)),
            Standing::Exempt => return Ok(()),
        };

        let mut refusal = self.refusal.lock();
        if refusal.is_none() {
            *refusal = interruption.or_else(|| self.admit(bytes).err());
        }
        refusal.clone().map_or(Ok(()), Err)
    }

    fn enter(&self) {
        begin_stretch();
    }

    fn leave(&self) {
        end_stretch();
        let (now, start) = (heap::of_thread(), STRETCH.get().start);
        self.allocated_bytes.fetch_add(now.allocated_since(start), Relaxed);
        self.held_bytes
            .store(self.held_bytes.load(Relaxed).saturating_add(now.grown_since(start)).max(0), Relaxed);
    }
}

/// The budget of one expression for one row, where no statement runs: in a job, such as an index build.
///
/// A job tries again after `OutOfMemory`, which is right while others hold the memory. A row that is itself to blame ends the job.
pub struct RowBudget;

impl Budget for RowBudget {
    fn check(&self, bytes: usize) -> Result<(), DatumError> {
        hand_over_if_long(bytes);
        count_stack();
        let Stretch { start, handover } = STRETCH.get();
        if handover.is_some_and(|(first_check, _)| first_check.elapsed() > ROW_TIME_MAX) {
            let text = format!("an expression takes more than {ROW_TIME_MAX:?} for one stored row");
            return Err(DatumError::ProgramLimitExceeded(text));
        }

        let needed = bytes.saturating_add_signed(heap::of_thread().grown_since(start).max(0));
        let too_large = || {
            let text = format!(
                "an expression needs {needed} bytes of memory or more for one stored row, which the server cannot spare"
            );
            DatumError::ProgramLimitExceeded(text)
        };
        if needed > VALUES_BYTES_MAX {
            return Err(too_large());
        }
        if needed <= SMALL_BYTES_MAX {
            return Ok(());
        }

        let is_to_blame = needed >= heap::limit_bytes() / ROW_BLAMED_PARTS;
        claim(bytes, needed, GROWN_BLOCK_BYTES.get())
            .map_err(|error| if is_to_blame { too_large() } else { error })
    }

    fn enter(&self) {
        begin_stretch();
    }

    fn leave(&self) {
        end_stretch();
    }
}

/// Whether the process has room for a large allocation by work that has no budget, such as a job or the reading of a message.
///
/// # Errors
/// `OutOfMemory`.
pub fn check_process(bytes: usize) -> Result<(), DatumError> {
    if bytes <= SMALL_BYTES_MAX {
        return Ok(());
    }
    let checked = claim(bytes, bytes, 0);
    heap::claim(0);
    checked
}

/// Claims `bytes` of the process for a statement that will then hold `own_bytes`, and may copy a block of `copied_bytes` instead.
fn claim(bytes: usize, own_bytes: usize, copied_bytes: usize) -> Result<(), DatumError> {
    let claimed = claim_once(bytes, own_bytes, copied_bytes);

    // The overhead is measured as memory is taken and freed. If all is refused because of it, that may not happen again.
    match TRIMMING.get() {
        Some(trimming) if claimed.is_err() && counted_overhead_bytes() > 0 => {
            (trimming.heap)();
            claim_once(bytes, own_bytes, copied_bytes)
        }
        _ => claimed,
    }
}

fn counted_overhead_bytes() -> usize {
    OVERHEAD_BYTES.load(Relaxed).saturating_sub(heap::limit_bytes() / 16 * OVERHEAD_SIXTEENTHS_FREE)
}

fn claim_once(bytes: usize, own_bytes: usize, copied_bytes: usize) -> Result<(), DatumError> {
    if bytes > 0 {
        heap::claim(bytes);
    }

    let limit = heap::limit_bytes();
    let used = heap::used_bytes() + counted_overhead_bytes();
    let beside_copy =
        (limit / 16 * COPYING_SIXTEENTHS_MAX).saturating_sub(copied_bytes.saturating_sub(bytes));
    let used_max = used_bytes_max(limit, own_bytes).min(beside_copy);
    if used <= used_max {
        return Ok(());
    }

    heap::claim(0);
    let message = format!(
        "out of memory: this statement would bring the server to {used} bytes, and may use no more than {used_max} of its {limit}"
    );
    Err(DatumError::OutOfMemory { message, hint: PROCESS_HINT })
}

fn used_bytes_max(limit_bytes: usize, own_bytes: usize) -> usize {
    let sixteenth = limit_bytes / 16;
    sixteenth * USED_SIXTEENTHS_MAX - own_bytes.min(sixteenth * OWN_SIXTEENTHS_MAX)
}

/// Keeps a long computation from holding up other sessions, among them the one that brings its cancel request.
///
/// `block_in_place` gives the worker's queue to another thread, and takes it back only if that has not begun. This thread then ends
/// its stretch as an ordinary thread. A later call finds nothing to give, so calls get rarer.
fn hand_over_if_long(coming_bytes: usize) {
    let (mut stretch, now) = (STRETCH.get(), Instant::now());
    let (first_check, after) = stretch.handover.get_or_insert((now, HANDOVER_AFTER));
    let is_first = *after == HANDOVER_AFTER;
    let is_due = now.duration_since(*first_check) >= *after || is_first && coming_bytes >= HANDOVER_BYTES_MIN;
    if is_due {
        *after *= 2;
    }
    STRETCH.set(stretch);

    if is_due
        && Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)
    {
        tokio::task::block_in_place(|| std::thread::sleep(HANDOVER_WAIT));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use datum::budget::{check, reserve, within};

    #[test]
    fn a_refusal_stands_until_the_next_statement() {
        let budget = StatementBudget::new(0, || Standing::Runs);
        within(budget.clone(), || {
            assert_eq!(reserve(VALUES_BYTES_MAX), Ok(()));
            assert!(matches!(reserve(VALUES_BYTES_MAX + 1), Err(DatumError::OutOfMemory { .. })));
            assert!(check(0).is_err());
        });

        budget.renew(0);
        assert_eq!(within(budget, || check(0)), Ok(()));
    }

    #[test]
    fn a_commit_is_never_refused() {
        assert_eq!(within(StatementBudget::new(0, || Standing::Exempt), || reserve(usize::MAX)), Ok(()));
    }

    #[test]
    fn a_row_that_can_never_fit_is_no_passing_lack_of_memory() {
        within(Arc::new(RowBudget), || {
            assert_eq!(reserve(VALUES_BYTES_MAX), Ok(()));
            assert!(matches!(reserve(VALUES_BYTES_MAX + 1), Err(DatumError::ProgramLimitExceeded(_))));
        });
    }

    #[test]
    fn the_statement_that_holds_more_is_refused_first() {
        let bounds = [0, 16 << 20, 128 << 20, 512 << 20].map(|own| used_bytes_max(1 << 30, own) >> 20);
        assert_eq!(bounds, [832, 816, 704, 704]);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn a_computation_on_the_only_worker_lets_its_cancellation_in() {
        let cancel = CancellationToken::new();
        let budget = StatementBudget::until_cancelled(0, cancel.clone());
        let computation = tokio::spawn(async move {
            tokio::spawn(async move { cancel.cancel() });
            within(budget, || std::iter::repeat_with(|| check(0)).find_map(Result::err))
        });
        assert!(matches!(computation.await, Ok(Some(DatumError::QueryCanceled(_)))));
    }
}
