//! How large the pieces of a pass over rows are. When each may begin is for the admission controllers of its process and of the cells.

use runtime::background;

/// Sending a page or a block does not give way to statements, so they are smaller by these factors beside statements. Still smaller
/// ones disturb statements more, because each wakes several threads, and each block costs syncs.
const PAGE_DIVISOR: u64 = 4;
const BLOCK_DIVISOR: usize = 2;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Stride {
    InRouter,
    /// It sends no pages.
    InCell,
    /// Writers wait for the pass, so its pages wait for no turn.
    Awaited,
}

impl Stride {
    /// A pass works on one piece at a time while this holds.
    pub fn is_short(self) -> bool {
        self != Stride::Awaited && background::is_beside_statements()
    }

    /// The size of the next page, if `full` is that at full speed.
    pub fn page_size(self, full: u64) -> u64 {
        if self == Stride::InRouter && self.is_short() { full.div_ceil(PAGE_DIVISOR) } else { full }
    }

    /// As `page_size`, for the blocks that a pass ingests.
    pub fn block_size(self, full: usize) -> usize {
        if self.is_short() { full.div_ceil(BLOCK_DIVISOR) } else { full }
    }
}
