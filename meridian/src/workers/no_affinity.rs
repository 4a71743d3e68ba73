//! Stands in for `affinity` on other systems, where no set of cores is known and so no worker has a home.

#[derive(Clone, Copy)]
pub(super) struct Cores;

impl Cores {
    pub fn of(_thread: i32) -> Option<Cores> {
        None
    }

    pub fn with_numbers(_numbers: &[usize]) -> Cores {
        Cores
    }

    pub fn give_to(&self, _thread: i32) {}

    pub fn give_back_to(&self, _thread: i32) {}

    pub fn numbers(&self) -> Vec<usize> {
        Vec::new()
    }

    pub fn count(&self) -> usize {
        0
    }
}

pub(super) fn this_thread() -> i32 {
    0
}
