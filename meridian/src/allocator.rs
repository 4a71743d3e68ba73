//! The process's allocator: mimalloc.
//!
//! Memory that went back to the system returns as huge pages, and the kernel clears each without giving up the core. In a virtual
//! machine that can take milliseconds. Bulk work frees and takes megabytes all the time, so memory goes back only seldom.

#![allow(unsafe_code)]

use libmimalloc_sys::{mi_option_set_default, mi_option_t};
use mimalloc::MiMalloc;
use std::ffi::c_long;

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// `mi_option_purge_delay` of mimalloc.h, which the bindings do not name.
const PURGE_DELAY: mi_option_t = 15;
/// Freed memory goes back at most once in this time. mimalloc's own choice is a second.
const PURGE_DELAY_MS: c_long = 10_000;

/// For the start of the process, before it has other threads. `MIMALLOC_PURGE_DELAY` in the environment overrules it.
pub fn purge_seldom() {
    // Safety: it stores a number, which no other thread reads yet.
    unsafe { mi_option_set_default(PURGE_DELAY, PURGE_DELAY_MS) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// No other option of mimalloc is 1,000 by default, so this fails if a new release numbers them anew.
    #[test]
    fn the_option_is_the_delay_of_purges() {
        // Safety: it reads a number that no test writes.
        assert_eq!(unsafe { libmimalloc_sys::mi_option_get(PURGE_DELAY) }, 1_000);
    }
}
