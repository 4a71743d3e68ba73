//! The small blocks that a worker has freed last. It uses them again first, while they are still in its processor's cache.
//!
//! mimalloc hands out all other free blocks of a page before one that was just freed. In a process that has run for a while, most
//! allocations therefore wait for main memory. Other allocators have such stacks, but were no quicker as a whole.
//!
//! Invariant: a stack holds only unused blocks of mimalloc, each at least as large as its class.

use super::classes::{CLASSES, Class};
use libmimalloc_sys::mi_free;
use std::{cell::RefCell, ptr::NonNull};

/// Bounds of one stack. All stacks of a thread hold about 4 MiB at most.
const BLOCKS_MAX: usize = 1_024;
const BYTES_MAX: usize = 128 << 10;

thread_local!(static STACKS: RefCell<[Stack; CLASSES]> = const { RefCell::new([const { Stack(Vec::new()) }; CLASSES]) });

/// It never grows, because that would call the allocator. Without a capacity it takes nothing.
struct Stack(Vec<NonNull<u8>>);

impl Stack {
    /// Gives the oldest blocks back to mimalloc.
    #[cold]
    fn spill(&mut self, blocks: usize) {
        for block in self.0.drain(..blocks) {
            // Safety: by the invariant.
            unsafe { mi_free(block.as_ptr().cast()) }
        }
    }
}

impl Drop for Stack {
    fn drop(&mut self) {
        self.spill(self.0.len());
    }
}

/// `None`: the thread is ending, or is already at work on its stacks.
#[inline]
fn with_stack<R>(class: Class, work: impl FnOnce(&mut Stack) -> Option<R>) -> Option<R> {
    STACKS.try_with(|stacks| work(stacks.try_borrow_mut().ok()?.get_mut(class.0)?)).ok()?
}

/// The calling thread keeps freed blocks from now until it ends. Further calls cost next to nothing.
pub fn keep_freed_blocks() {
    if STACKS.with_borrow(|stacks| stacks[0].0.capacity() == 0) {
        let stack = |class| Stack(Vec::with_capacity(BLOCKS_MAX.min(BYTES_MAX / Class(class).bytes())));
        STACKS.replace(std::array::from_fn(stack));
    }
}

/// Takes the newest block of a class.
#[inline]
pub(super) fn take(class: Class) -> Option<NonNull<u8>> {
    with_stack(class, |stack| stack.0.pop())
}

/// Says whether the thread has kept the block.
///
/// # Safety
/// mimalloc has allocated it with the size of `class`, and nobody uses it any more.
#[inline]
pub(super) unsafe fn keep(class: Class, block: NonNull<u8>) -> bool {
    let push = |stack: &mut Stack| {
        let room = Some(stack.0.capacity()).filter(|room| *room > 0)?;
        if stack.0.len() == room {
            stack.spill(room.div_ceil(2));
        }
        stack.0.push(block);
        Some(())
    };
    with_stack(class, push).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::alloc::Layout;

    const BYTES: usize = 3_000;

    fn kept_blocks() -> usize {
        with_stack(Class::of(Layout::new::<[u8; BYTES]>()).unwrap(), |stack| Some(stack.0.len())).unwrap()
    }

    fn allocate(count: usize) -> Vec<Vec<u8>> {
        (0..count).map(|_| std::hint::black_box(Vec::with_capacity(BYTES))).collect()
    }

    #[test]
    fn a_thread_that_asks_for_it_gets_its_last_freed_block_first_and_keeps_few() {
        let test = || {
            drop(allocate(3));
            assert_eq!(kept_blocks(), 0);

            keep_freed_blocks();
            let blocks = allocate(1_000);
            let last = blocks[999].as_ptr();
            drop(blocks);
            keep_freed_blocks();

            assert!((1..=BYTES_MAX / BYTES).contains(&kept_blocks()));
            assert_eq!(allocate(1)[0].as_ptr(), last);
        };
        std::thread::spawn(test).join().unwrap();
    }
}
