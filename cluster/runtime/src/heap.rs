//! Counts the memory that the process and each of its threads have allocated. The binary's allocator reports here.
//!
//! A thread counts by itself, and adds to the count of the process only when it is [`UNREPORTED_BYTES_MAX`] ahead or behind. So an
//! allocation costs no atomic operation. Nothing here allocates.

use std::cell::Cell;
use std::sync::atomic::{AtomicIsize, AtomicUsize, Ordering::Relaxed};

const UNREPORTED_BYTES_MAX: isize = 256 << 10;

static USED_BYTES: AtomicIsize = AtomicIsize::new(0);
static LIMIT_BYTES: AtomicUsize = AtomicUsize::new(usize::MAX);

/// What one thread has done since it began. Only differences mean something, and the counts may wrap.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    allocated: usize,
    freed: usize,
}

impl Counts {
    pub const ZERO: Counts = Counts { allocated: 0, freed: 0 };

    pub fn allocated_since(self, earlier: Counts) -> usize {
        self.allocated.wrapping_sub(earlier.allocated)
    }

    /// Negative if the thread has freed what others have allocated.
    pub fn grown_since(self, earlier: Counts) -> isize {
        self.allocated_since(earlier).wrapping_sub(self.freed.wrapping_sub(earlier.freed)).cast_signed()
    }
}

struct Thread {
    counts: Cell<Counts>,
    /// As of its last report.
    reported: Cell<Counts>,
    /// 0 before its first report and after its last, so that both happen at once.
    unreported_max: Cell<isize>,
    /// Counted for the process already, and not yet allocated.
    claimed: Cell<isize>,
}

/// Reports the rest when its thread ends.
struct Exit;

impl Drop for Exit {
    fn drop(&mut self) {
        THREAD.with(|thread| {
            thread.unreported_max.set(0);
            thread.report();
        });
    }
}

thread_local! {
    static THREAD: Thread = const {
        Thread {
            counts: Cell::new(Counts::ZERO),
            reported: Cell::new(Counts::ZERO),
            unreported_max: Cell::new(0),
            claimed: Cell::new(0),
        }
    };
    static EXIT: Exit = const { Exit };
}

impl Thread {
    /// Returns by how much the thread has grown since its last report.
    #[cold]
    fn report(&self) -> usize {
        if self.unreported_max.get() == 0 {
            self.unreported_max.set(UNREPORTED_BYTES_MAX);
            if EXIT.try_with(|_| ()).is_err() {
                self.unreported_max.set(0);
            }
        }

        let counts = self.counts.get();
        let grown = counts.grown_since(self.reported.replace(counts));
        let of_claim = grown.clamp(0, self.claimed.get());
        self.claimed.set(self.claimed.get() - of_claim);
        USED_BYTES.fetch_add(grown - of_claim, Relaxed);
        grown.max(0).cast_unsigned()
    }
}

/// Notes that this thread allocates and frees so many bytes. Now and then it returns by how much the thread has grown, else 0.
#[inline]
pub fn note(allocated: usize, freed: usize) -> usize {
    THREAD.with(|thread| {
        let old = thread.counts.get();
        let counts =
            Counts { allocated: old.allocated.wrapping_add(allocated), freed: old.freed.wrapping_add(freed) };
        thread.counts.set(counts);

        let is_due = counts.grown_since(thread.reported.get()).wrapping_abs() > thread.unreported_max.get();
        if is_due { thread.report() } else { 0 }
    })
}

pub fn of_thread() -> Counts {
    THREAD.with(|thread| thread.counts.get())
}

/// Counts bytes that this thread is about to allocate, so that no other thread counts on the same room. They take the place of what
/// is left of its last claim, and its next allocations use them up.
pub fn claim(bytes: usize) {
    THREAD.with(|thread| {
        // Far more than any machine has, and far from an overflow.
        let bytes = bytes.min(usize::MAX >> 16).cast_signed();
        let more = bytes - thread.claimed.replace(bytes);
        if more != 0 {
            USED_BYTES.fetch_add(more, Relaxed);
        }
    });
}

/// What the process has allocated or claimed.
pub fn used_bytes() -> usize {
    USED_BYTES.load(Relaxed).max(0).cast_unsigned()
}

/// What the process may take, with its stacks and what its allocator wastes. `usize::MAX` until it is set.
pub fn limit_bytes() -> usize {
    LIMIT_BYTES.load(Relaxed)
}

pub fn set_limit(bytes: usize) {
    LIMIT_BYTES.store(bytes, Relaxed);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// No allocator reports in this test, and no other test does.
    #[test]
    fn claims_count_once_and_a_thread_that_ends_reports_the_rest() {
        const MIB: usize = 1 << 20;
        let thread = std::thread::spawn(|| {
            claim(3 * MIB);
            note(2 * MIB, 0);
            assert_eq!(used_bytes(), 3 * MIB);

            claim(0);
            note(100, 0);
            assert_eq!(used_bytes(), 2 * MIB);
        });
        thread.join().unwrap();
        assert_eq!(used_bytes(), 2 * MIB + 100);
    }
}
