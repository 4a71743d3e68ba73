//! Gives mid-sized blocks a mapping of their own while a small memory budget is nearly used.
//!
//! mimalloc gives each such block a page of its own, in whole slices of 64 KiB, and reuses slices that are still resident. Blocks of
//! random sizes thereby take about a third more than they need. A mapping wastes nothing, but costs its page faults.

use libmimalloc_sys::mi_any_heap_contains;
use mimalloc::MiMalloc;
use std::alloc::{GlobalAlloc, Layout};
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// Smaller blocks share pages, and larger ones lose little to rounding. Source: `MI_MEDIUM_MAX_OBJ_SIZE` of mimalloc 3.7.3.
pub const MAPPED_BYTES: RangeInclusive<usize> = (80 << 10) + 1..=512 << 10;
/// Every mapping is aligned to this.
const ALIGN_MAX: usize = 4 << 10;

/// mimalloc, except for the blocks that are mapped.
pub struct MappingAllocator {
    is_mapping: AtomicBool,
}

impl MappingAllocator {
    pub const fn new() -> MappingAllocator {
        MappingAllocator { is_mapping: AtomicBool::new(false) }
    }

    /// Affects only new blocks. The budget must be small, because Linux allows a process about 65,000 mappings.
    pub fn set_mapping(&self, is_mapping: bool) {
        self.is_mapping.store(is_mapping, Relaxed);
    }

    #[inline(always)]
    fn maps(&self, layout: Layout) -> bool {
        MAPPED_BYTES.contains(&layout.size()) && layout.align() <= ALIGN_MAX && self.is_mapping.load(Relaxed)
    }
}

/// Returns zeroed memory, from mimalloc if the kernel refuses a mapping.
#[cold]
fn map(layout: Layout) -> *mut u8 {
    let (access, flags) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANON);
    // Safety: the kernel chooses the address, and the layout's size is not zero.
    unsafe {
        let block = libc::mmap(std::ptr::null_mut(), layout.size(), access, flags, -1, 0);
        if block == libc::MAP_FAILED { MiMalloc.alloc_zeroed(layout) } else { block.cast() }
    }
}

#[inline(always)]
fn is_mapped(block: *mut u8, layout: Layout) -> bool {
    // Safety: mimalloc looks the address up without reading from it.
    MAPPED_BYTES.contains(&layout.size()) && !unsafe { mi_any_heap_contains(block.cast()) }
}

// Safety: each block is freed by the source that it came from, which `is_mapped` tells from its address.
unsafe impl GlobalAlloc for MappingAllocator {
    #[inline(always)]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if self.maps(layout) { map(layout) } else { unsafe { MiMalloc.alloc(layout) } }
    }

    #[inline(always)]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        if self.maps(layout) { map(layout) } else { unsafe { MiMalloc.alloc_zeroed(layout) } }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        unsafe {
            let resized = Layout::from_size_align_unchecked(bytes, layout.align());
            if !self.maps(resized) && !is_mapped(block, layout) {
                return MiMalloc.realloc(block, layout, bytes);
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
        if is_mapped(block, layout) {
            unsafe { libc::munmap(block.cast(), layout.size()) };
        } else {
            unsafe { MiMalloc.dealloc(block, layout) };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_keeps_its_bytes_between_all_sizes_and_sources() {
        let allocator = MappingAllocator::new();
        let (first, last) = MAPPED_BYTES.into_inner();
        let sizes = [64, first - 1, first, 200_000, last, last + 1];
        let cases = [false, true].map(|is_mapping| sizes.map(|bytes| (is_mapping, bytes))).concat();
        let layout = |bytes| Layout::from_size_align(bytes, 64).unwrap();

        for &(was_mapping, old) in &cases {
            for &(is_mapping, new) in &cases {
                // Safety: each access stays within the size that the block has then.
                unsafe {
                    allocator.set_mapping(was_mapping);
                    let block = allocator.alloc_zeroed(layout(old));
                    assert!(std::slice::from_raw_parts(block, old) == vec![0; old]);
                    block.write_bytes(7, old);

                    allocator.set_mapping(is_mapping);
                    let (block, kept) = (allocator.realloc(block, layout(old), new), old.min(new));
                    assert!(std::slice::from_raw_parts(block, kept) == vec![7; kept]);
                    assert_eq!(is_mapped(block, layout(new)), is_mapping && MAPPED_BYTES.contains(&new));
                    block.write_bytes(9, new);

                    allocator.set_mapping(!is_mapping);
                    allocator.dealloc(block, layout(new));
                }
            }
        }
    }
}
