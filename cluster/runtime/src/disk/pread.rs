//! Detects the reads that miss the operating system's page cache.
//!
//! lsm-tree has no hook for its I/O. It loads every block with `FileExt::read_at`, which calls `pread64`. The linker prefers the
//! definition below to the C library's, so every such read of the process arrives here, including those of columnar segments.
//! A hit still costs one system call.
//!
//! Source: `RWF_NOWAIT` in preadv2(2).

#![allow(unsafe_code)]

use super::handover::{has_workers, wait};
use libc::{c_int, c_long, c_void, off64_t};

/// Returns what the C library's function would. It is no cancellation point, which Rust does not need.
///
/// # Safety
/// `buffer` must be valid for writes of `len` bytes.
#[unsafe(no_mangle)]
unsafe extern "C" fn pread64(file: c_int, buffer: *mut c_void, len: usize, offset: off64_t) -> isize {
    // SAFETY: the kernel writes at most `len` bytes to `buffer`.
    let read =
        || unsafe { libc::syscall(libc::SYS_pread64, c_long::from(file), buffer, len, offset) as isize };
    // `preadv2` would take the offset -1 for the file's position.
    if offset < 0 || !has_workers() {
        return read();
    }

    let target = libc::iovec { iov_base: buffer, iov_len: len };
    // SAFETY: as above.
    let cached = unsafe { libc::preadv2(file, &raw const target, 1, offset, libc::RWF_NOWAIT) };
    if usize::try_from(cached) == Ok(len) {
        return cached;
    }
    // Either the file system lacks the flag, or the plain read reports the error again.
    if cached < 0 && errno() != libc::EAGAIN {
        return read();
    }

    // A short read is a miss too, since lsm-tree would take it for the end of the file.
    let (result, error) = wait(|| (read(), errno()));
    // SAFETY: the pointer is to this thread's `errno`, which the end of the wait may have overwritten.
    unsafe { *libc::__errno_location() = error };
    result
}

fn errno() -> c_int {
    std::io::Error::last_os_error().raw_os_error().unwrap_or(libc::EIO)
}
