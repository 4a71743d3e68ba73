//! The process's allocator: mimalloc, with a stack of [`recent`] blocks in front of it on the runtime's workers.
//!
//! Memory that went back to the system returns as huge pages, and the kernel clears each without giving up the core. In a virtual
//! machine that can take milliseconds. Bulk work frees and takes megabytes all the time, so memory goes back only seldom.

#![allow(unsafe_code)]

mod classes;
mod recent;

pub use recent::keep_freed_blocks;

use classes::Class;
use libmimalloc_sys::{mi_free, mi_malloc, mi_option_set_default, mi_option_t, mi_zalloc};
use mimalloc::MiMalloc;
use std::{
    alloc::{GlobalAlloc, Layout},
    ffi::c_long,
    ptr::NonNull,
};

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

/// `mi_option_purge_delay` of mimalloc.h, which the bindings do not name.
const PURGE_DELAY: mi_option_t = 15;
/// Freed memory goes back at most once in this time. mimalloc's own choice is a second.
const PURGE_DELAY_MS: c_long = 10_000;

/// For the start of the process, before it has other threads. `MIMALLOC_PURGE_DELAY` in the environment overrules it.
pub fn purge_seldom() {
    // Safety: it stores a number, which no other thread reads yet.
    unsafe { mi_option_set_default(PURGE_DELAY, PURGE_DELAY_MS) }
}

/// Invariant: on every thread, a layout that has a class gets a block of that class. So any thread may keep it for another layout.
struct Allocator;

// Safety: each block comes from mimalloc, and has one owner at a time: the caller, a stack, or mimalloc.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // Safety: mimalloc aligns a size that is a multiple of 16 to that. If it were asked to, it would often take its next size.
        unsafe {
            let Some(class) = Class::of(layout) else { return MiMalloc.alloc(layout) };
            recent::take(class).map_or_else(|| mi_malloc(class.bytes()).cast(), NonNull::as_ptr)
        }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // Safety: the caller gives up a block that it has got for `layout`.
        unsafe {
            if !Class::of(layout).is_some_and(|class| recent::keep(class, NonNull::new_unchecked(block))) {
                mi_free(block.cast());
            }
        }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // Safety: as in `alloc`. A block of the class holds `layout`.
        unsafe {
            let Some(class) = Class::of(layout) else { return MiMalloc.alloc_zeroed(layout) };
            let Some(block) = recent::take(class) else { return mi_zalloc(class.bytes()).cast() };
            block.write_bytes(0, layout.size());
            block.as_ptr()
        }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        // Safety: the caller owns `block`, and promises that `bytes` makes a valid layout. The new block is another one.
        unsafe {
            let wanted = Layout::from_size_align_unchecked(bytes, layout.align());
            match (Class::of(layout), Class::of(wanted)) {
                (None, None) => MiMalloc.realloc(block, layout, bytes),
                (old, new) if old == new => block,
                _ => {
                    let moved = self.alloc(wanted);
                    if !moved.is_null() {
                        moved.copy_from_nonoverlapping(block, bytes.min(layout.size()));
                        self.dealloc(block, layout);
                    }
                    moved
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};
    use std::{alloc, slice, sync::Mutex, thread};

    /// A block in which each byte is `mark`.
    struct Marked {
        address: usize,
        layout: Layout,
        mark: u8,
    }

    impl Marked {
        /// Checks the block and its first bytes, and gives it a new mark.
        fn new(block: *mut u8, layout: Layout, (known, byte): (usize, u8), mark: u8) -> Marked {
            assert!(!block.is_null() && block.addr().is_multiple_of(layout.align()), "{layout:?}");
            // Safety: the block is ours and holds `layout`, and its first bytes are initialised.
            unsafe {
                let usable = libmimalloc_sys::mi_usable_size(block.cast());
                let is_exact = |class: Class| usable == class.bytes() && block.addr().is_multiple_of(16);
                assert!(usable >= layout.size() && Class::of(layout).is_none_or(is_exact), "{layout:?}");
                assert!(slice::from_raw_parts(block, known).iter().all(|found| *found == byte), "{layout:?}");
                block.write_bytes(mark, layout.size());
            }
            Marked { address: block.expose_provenance(), layout, mark }
        }

        fn into_block(self) -> *mut u8 {
            let block = std::ptr::with_exposed_provenance_mut(self.address);
            Marked::new(block, self.layout, (self.layout.size(), self.mark), self.mark);
            block
        }
    }

    /// Allocates, resizes and frees at random. Threads take each other's blocks from `pool`.
    fn churn(seed: u64, pool: &Mutex<Vec<Marked>>) {
        let mut rng = StdRng::seed_from_u64(seed);
        for _ in 0..5_000 {
            let (bits, mark) = (rng.random_range(0..16), rng.random_range(1..=u8::MAX));
            let bytes = rng.random_range(1..=1 << bits);
            let layout = Layout::from_size_align(bytes, 1 << rng.random_range(0..7)).unwrap();
            let old = if rng.random_ratio(3, 5) { pool.lock().unwrap().pop() } else { None };

            // Safety: no size is zero, and each block goes back with its own layout.
            let new = unsafe {
                match (old, rng.random()) {
                    (None, true) => Marked::new(alloc::alloc(layout), layout, (0, 0), mark),
                    (None, false) => Marked::new(alloc::alloc_zeroed(layout), layout, (bytes, 0), mark),
                    (Some(old @ Marked { layout, .. }), true) => {
                        alloc::dealloc(old.into_block(), layout);
                        continue;
                    }
                    (Some(old @ Marked { layout, mark: byte, .. }), false) => {
                        let wanted = Layout::from_size_align(bytes, layout.align()).unwrap();
                        let block = alloc::realloc(old.into_block(), layout, bytes);
                        Marked::new(block, wanted, (bytes.min(layout.size()), byte), mark)
                    }
                }
            };
            pool.lock().unwrap().push(new);
        }
    }

    #[test]
    fn blocks_keep_their_bytes_between_threads_with_and_without_stacks() {
        let pool = &Mutex::default();
        thread::scope(|scope| {
            scope.spawn(|| churn(0, pool));
            for seed in 1..4 {
                scope.spawn(move || {
                    keep_freed_blocks();
                    churn(seed, pool);
                });
            }
        });

        for left @ Marked { layout, .. } in pool.lock().unwrap().drain(..) {
            // Safety: it has this layout.
            unsafe { alloc::dealloc(left.into_block(), layout) }
        }
    }

    /// No other option of mimalloc is 1,000 by default, so this fails if a new release numbers them anew.
    #[test]
    fn the_option_is_the_delay_of_purges() {
        // Safety: it reads a number that no test writes.
        assert_eq!(unsafe { libmimalloc_sys::mi_option_get(PURGE_DELAY) }, 1_000);
    }
}
