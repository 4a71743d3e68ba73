//! Under a small memory budget, background threads take their small blocks from the C library's shared heaps.
//!
//! mimalloc gives each thread pages of every size class, and only that thread can release them. A cell has over twenty threads that
//! mostly sleep, and each comes to keep a few megabytes for a fraction as much data. Any thread can trim the C library's heaps.
//! They are slower, so the threads that serve requests stay with mimalloc.

use super::mapped::{MAPPED_BYTES, MappingAllocator};
use libmimalloc_sys::mi_any_heap_contains;
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

thread_local! {
    static SERVES_REQUESTS: Cell<bool> = const { Cell::new(false) };
}

/// Keeps the calling thread with mimalloc under every budget.
pub fn note_serving_thread() {
    SERVES_REQUESTS.set(true);
}

/// Returns the free pages of the shared heaps to the system.
pub fn trim() {
    // Safety: it may be called from any thread, and this one is not inside the C library's allocator.
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    unsafe {
        libc::malloc_trim(0)
    };
}

/// `MappingAllocator`, except for the small blocks of background threads.
pub struct SharingAllocator {
    pub mapping: MappingAllocator,
    /// It is never cleared, so whoever is handed a shared block sees it set.
    is_sharing: AtomicBool,
}

impl SharingAllocator {
    pub const fn new() -> SharingAllocator {
        SharingAllocator { mapping: MappingAllocator::new(), is_sharing: AtomicBool::new(false) }
    }

    /// Affects only new blocks, and only with a C library that can trim its heaps.
    pub fn start_sharing(&self) {
        self.is_sharing.store(cfg!(all(target_os = "linux", target_env = "gnu")), Relaxed);
    }

    #[inline(always)]
    fn may_share(&self, layout: Layout) -> bool {
        self.is_sharing.load(Relaxed) && layout.size() < *MAPPED_BYTES.start()
    }

    #[inline(always)]
    fn shares(&self, layout: Layout) -> bool {
        self.may_share(layout) && !SERVES_REQUESTS.get()
    }

    #[inline(always)]
    fn is_shared(&self, block: *mut u8, layout: Layout) -> bool {
        // Safety: mimalloc looks the address up without reading from it.
        self.may_share(layout) && !unsafe { mi_any_heap_contains(block.cast()) }
    }
}

// Safety: each block is freed by the source that it came from. Mapped blocks are larger than shared ones, and `is_shared` tells
// those of mimalloc by their address.
unsafe impl GlobalAlloc for SharingAllocator {
    #[inline(always)]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        unsafe { if self.shares(layout) { System.alloc(layout) } else { self.mapping.alloc(layout) } }
    }

    #[inline(always)]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        unsafe {
            if self.shares(layout) { System.alloc_zeroed(layout) } else { self.mapping.alloc_zeroed(layout) }
        }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        unsafe {
            let resized = Layout::from_size_align_unchecked(bytes, layout.align());
            match (self.is_shared(block, layout), self.shares(resized)) {
                (false, false) => return self.mapping.realloc(block, layout, bytes),
                (true, true) => return System.realloc(block, layout, bytes),
                _ => {}
            }

            let moved = self.alloc(resized);
            if !moved.is_null() {
                moved.copy_from_nonoverlapping(block, bytes.min(layout.size()));
                self.dealloc(block, layout);
            }
            moved
        }
    }

    #[inline(always)]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        if self.is_shared(block, layout) {
            unsafe { System.dealloc(block, layout) };
        } else {
            unsafe { self.mapping.dealloc(block, layout) };
        }
    }
}

#[cfg(all(test, target_os = "linux", target_env = "gnu"))]
mod tests {
    use super::*;

    #[test]
    fn a_block_keeps_its_bytes_between_all_sizes_and_kinds_of_threads() {
        let allocator = SharingAllocator::new();
        let layout = |bytes, align| Layout::from_size_align(bytes, align).unwrap();
        // Safety: the layout's size is not zero.
        let earlier = unsafe { allocator.alloc(layout(64, 8)) };
        allocator.start_sharing();
        allocator.mapping.set_mapping(true);
        assert!(!allocator.is_shared(earlier, layout(64, 8)));
        // Safety: it was allocated with this layout.
        unsafe { allocator.dealloc(earlier, layout(64, 8)) };

        let (first_mapped, last_mapped) = MAPPED_BYTES.into_inner();
        let sizes = [1, 64, first_mapped - 1, first_mapped, last_mapped + 1];
        let cases = [false, true].map(|is_serving| sizes.map(|bytes| (is_serving, bytes))).concat();
        for align in [8, 64, 1 << 16] {
            for &(was_serving, old) in &cases {
                for &(is_serving, new) in &cases {
                    // Safety: each access stays within the size that the block has then.
                    unsafe {
                        SERVES_REQUESTS.set(was_serving);
                        let block = allocator.alloc_zeroed(layout(old, align));
                        assert!(std::slice::from_raw_parts(block, old) == vec![0; old]);
                        block.write_bytes(7, old);

                        SERVES_REQUESTS.set(is_serving);
                        let (block, kept) = (allocator.realloc(block, layout(old, align), new), old.min(new));
                        assert!(std::slice::from_raw_parts(block, kept) == vec![7; kept]);
                        assert!(block.addr().is_multiple_of(align));
                        assert_eq!(
                            allocator.is_shared(block, layout(new, align)),
                            !is_serving && new < first_mapped
                        );
                        block.write_bytes(9, new);

                        SERVES_REQUESTS.set(!is_serving);
                        allocator.dealloc(block, layout(new, align));
                    }
                }
            }
            trim();
        }
    }
}
