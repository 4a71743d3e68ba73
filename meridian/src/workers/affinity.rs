//! The cores on which Linux may run a thread. Source: `sched_setaffinity(2)`.

#![allow(unsafe_code)]

use std::mem::zeroed;

const NUMBERS: usize = 8 * size_of::<libc::cpu_set_t>();

/// A set of cores.
#[derive(Clone, Copy)]
pub(super) struct Cores(libc::cpu_set_t);

impl Cores {
    /// `None`: the thread has ended, or the machine has more cores than a set holds.
    pub fn of(thread: i32) -> Option<Cores> {
        // Safety: a set consists of integers, and the kernel writes no more than the size that it is given.
        unsafe {
            let mut set = zeroed();
            (libc::sched_getaffinity(thread, size_of_val(&set), &raw mut set) == 0).then_some(Cores(set))
        }
    }

    /// # Panics
    /// A number does not fit into a set.
    pub fn with_numbers(numbers: &[usize]) -> Cores {
        // Safety: a set consists of integers, and `CPU_SET` checks its bounds.
        unsafe {
            let mut set = zeroed();
            numbers.iter().for_each(|number| libc::CPU_SET(*number, &mut set));
            Cores(set)
        }
    }

    /// It does nothing if the thread has ended, or if the process has lost all these cores.
    pub fn give_to(&self, thread: i32) {
        // Safety: the kernel only reads, and no more than the size that it is given.
        unsafe { libc::sched_setaffinity(thread, size_of_val(&self.0), &raw const self.0) };
    }

    /// As `give_to`, but if these are all cores of the container, the thread also gets those that the container gains later.
    pub fn give_back_to(&self, thread: i32) {
        Cores::with_numbers(&Vec::from_iter(0..NUMBERS)).give_to(thread);
        if Cores::of(thread).is_some_and(|cores| cores.numbers() != self.numbers()) {
            self.give_to(thread);
        }
    }

    /// Ascending.
    pub fn numbers(&self) -> Vec<usize> {
        // Safety: each number lies within the set.
        (0..NUMBERS).filter(|number| unsafe { libc::CPU_ISSET(*number, &self.0) }).collect()
    }

    pub fn count(&self) -> usize {
        // Safety: it only counts bits.
        unsafe { libc::CPU_COUNT(&self.0).unsigned_abs() as usize }
    }
}

/// The kernel's id of the calling thread.
pub(super) fn this_thread() -> i32 {
    // Safety: it takes nothing and cannot fail.
    unsafe { libc::gettid() }
}
