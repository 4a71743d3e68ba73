//! The process's allocator: mimalloc, with a count of what is taken (`runtime::heap`).
//!
//! Memory that went back to the system returns as huge pages, and the kernel clears each without giving up the core. In a virtual
//! machine that can take milliseconds. Bulk work frees and takes megabytes all the time, so memory goes back only seldom,
//! unless the process comes near its limit.

#![allow(unsafe_code)]

mod mapped;
mod shared;

pub use shared::note_serving_thread;

use libmimalloc_sys::{mi_collect, mi_option_purge_delay, mi_option_set_default};
use runtime::heap;
use shared::SharingAllocator;
use std::alloc::{GlobalAlloc, Layout};
use std::ffi::c_long;
use std::io::Read;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

#[global_allocator]
static ALLOCATOR: Counted = Counted;
static BLOCKS: SharingAllocator = SharingAllocator::new();

/// A process with a smaller budget cannot spare what huge pages, mimalloc's rounding and the pages of sleeping threads waste.
pub const AMPLE_BYTES_MIN: u64 = 2 << 30;

/// Freed memory goes back at most once in this time. mimalloc's own choice is a second.
const PURGE_DELAY_MS: c_long = 10_000;

/// The resident memory is looked at whenever one of so many parts of the limit has been taken, or freed in large blocks.
const LOOK_PARTS: usize = 32;
const LARGE_BLOCK_BYTES_MIN: usize = 256 << 10;

static SINCE_LOOK_BYTES: AtomicUsize = AtomicUsize::new(0);

struct Counted;

// Safety: each call goes on to `BLOCKS` unchanged, and the count neither allocates nor unwinds.
unsafe impl GlobalAlloc for Counted {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        note(layout.size(), 0);
        unsafe { BLOCKS.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        note(layout.size(), 0);
        unsafe { BLOCKS.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        note(bytes, layout.size());
        if bytes >= LARGE_BLOCK_BYTES_MIN {
            tables::budget::note_resized(layout.size(), bytes);
        }
        unsafe { BLOCKS.realloc(block, layout, bytes) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        heap::note(0, layout.size());
        unsafe { BLOCKS.dealloc(block, layout) };
        if layout.size() >= LARGE_BLOCK_BYTES_MIN {
            tables::budget::note_resized(layout.size(), 0);
            purge_near_limit(layout.size(), 0);
        }
    }
}

#[inline(always)]
fn note(allocated: usize, freed: usize) {
    let grown_bytes = heap::note(allocated, freed);
    if grown_bytes > 0 {
        datum::budget::hurry();
        purge_near_limit(grown_bytes, allocated);
    }
}

/// Gives freed memory back at once, if with it the process could pass its limit. `coming_bytes` are about to be allocated.
#[cold]
fn purge_near_limit(changed_bytes: usize, coming_bytes: usize) {
    let limit = heap::limit_bytes();
    if !cfg!(target_os = "linux")
        || SINCE_LOOK_BYTES.fetch_add(changed_bytes, Relaxed).saturating_add(changed_bytes)
            < limit / LOOK_PARTS
    {
        return;
    }
    look(coming_bytes);
}

/// For a statement that is about to be refused.
pub fn trim_heap() {
    look(0);
}

fn look(coming_bytes: usize) {
    static LOOKING: std::sync::Mutex<()> = std::sync::Mutex::new(());
    let limit = heap::limit_bytes();

    // mimalloc leaves out a purge while another is under way, and its memory would then look wasted. The next change looks again.
    let Ok(_alone) = LOOKING.try_lock() else { return };
    SINCE_LOOK_BYTES.store(0, Relaxed);
    let is_near_limit = resident_bytes().is_some_and(|bytes| bytes.saturating_add(coming_bytes) > limit / 2);
    BLOCKS.mapping.set_mapping(is_near_limit && (limit as u64) < AMPLE_BYTES_MIN);
    if !is_near_limit {
        return tables::budget::set_overhead(0);
    }

    // Safety: it may be called from any thread, and this one is not inside mimalloc.
    unsafe { mi_collect(true) };
    shared::trim();
    let allocated = heap::used_bytes().saturating_sub(coming_bytes);
    tables::budget::set_overhead(resident_bytes().unwrap_or(0).saturating_sub(allocated));
}

/// Gives back the pages of this thread's stack that lie beyond the caller. A thread would keep them for as long as it lives.
#[cfg(target_os = "linux")]
pub fn trim_stack() {
    /// Left alone, for the calls from here. It is a multiple of every size of a page.
    const MARGIN_BYTES: usize = 256 << 10;

    let mut attributes = std::mem::MaybeUninit::<libc::pthread_attr_t>::uninit();
    let (mut lowest, mut stack_bytes) = (std::ptr::null_mut(), 0);
    // Safety: the attributes are read only once they are filled in, and are destroyed once.
    unsafe {
        if libc::pthread_getattr_np(libc::pthread_self(), attributes.as_mut_ptr()) != 0 {
            return;
        }
        libc::pthread_attr_getstack(attributes.as_ptr(), &raw mut lowest, &raw mut stack_bytes);
        libc::pthread_attr_destroy(attributes.as_mut_ptr());
    }

    // The attributes lie in the deepest frame.
    let free_bytes = attributes.as_ptr().addr().wrapping_sub(lowest.addr());
    if (2 * MARGIN_BYTES..stack_bytes).contains(&free_bytes) {
        // Safety: these pages are of this thread's stack, which grows downwards, and no frame lies in them.
        unsafe { libc::madvise(lowest, (free_bytes / MARGIN_BYTES - 1) * MARGIN_BYTES, libc::MADV_DONTNEED) };
    }
}

#[cfg(not(target_os = "linux"))]
pub fn trim_stack() {}

/// Without mapped files, which the system can take back. It allocates nothing. `None` on systems other than Linux.
pub fn resident_bytes() -> Option<usize> {
    anonymous_bytes(std::fs::File::open("/proc/self/status").ok()?)
}

/// Finds `RssAnon` in a process's status, which has no bound on its size: an earlier line lists all groups of the user.
fn anonymous_bytes(mut status: impl Read) -> Option<usize> {
    /// Longer than the line that is wanted.
    const LINE_BYTES_MAX: usize = 64;

    let (mut buffer, mut kept) = ([0u8; 2_048], 0usize);
    loop {
        let len = kept + status.read(&mut buffer[kept..]).ok().filter(|read| *read > 0)?;
        let mut lines = buffer[..len].split_inclusive(|byte| *byte == b'\n');
        if let Some(kib) = lines.find_map(|line| line.strip_prefix(b"RssAnon:")?.strip_suffix(b"kB\n")) {
            return Some(std::str::from_utf8(kib).ok()?.trim().parse::<usize>().ok()? << 10);
        }

        kept = len.min(LINE_BYTES_MAX);
        buffer.copy_within(len - kept..len, 0);
    }
}

/// Trades some speed for memory from now on. It is for budgets below `AMPLE_BYTES_MIN`.
pub fn economize() {
    avoid_huge_pages();
    BLOCKS.start_sharing();
}

/// From now on the process gets small pages only. Each thread holds huge pages that it has hardly used, over 100 MiB in all.
fn avoid_huge_pages() {
    #[cfg(target_os = "linux")]
    {
        let (disabled, unused): (libc::c_ulong, libc::c_ulong) = (1, 0);
        // Safety: it sets a flag of the process, and takes no address.
        unsafe { libc::prctl(libc::PR_SET_THP_DISABLE, disabled, unused, unused, unused) };
    }
}

/// For the start of the process, before it has other threads. `MIMALLOC_PURGE_DELAY` in the environment overrules it.
pub fn purge_seldom() {
    // Safety: it stores a number, which no other thread reads yet.
    unsafe { mi_option_set_default(mi_option_purge_delay, PURGE_DELAY_MS) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resident_memory_is_found_behind_any_number_of_groups() {
        for groups in 0..2_500 {
            let status =
                format!("Groups:\t{}\nRssAnon:\t    1234 kB\nRssFile:\t 5 kB\n", "7 ".repeat(groups));
            assert_eq!(anonymous_bytes(status.as_bytes()), Some(1_234 << 10), "{groups}");
        }
        assert_eq!(anonymous_bytes(&b"Name:\tmeridian\n"[..]), None);
    }

    #[test]
    fn what_a_thread_takes_and_frees_is_counted() {
        let start = heap::of_thread();
        let mut block = std::hint::black_box(vec![0u8; 1_000]);
        block.reserve_exact(2_000);
        assert_eq!(heap::of_thread().grown_since(start), 3_000);

        drop(block);
        assert_eq!(heap::of_thread().grown_since(start), 0);
    }
}
