//! The unique keys that a statement has deleted, until `unique` locks them.

use kv::Key;

/// Keys that the end of a statement locks. With more it sends its writes, whose intents are locks too.
const GIVEN_UP_MAX: usize = 1_024;

/// The unique keys that were deleted since the last statement ended, each with the sequence number of its deletion.
#[derive(Default)]
pub(crate) struct GivenUp(Vec<(Key, u32)>);

impl GivenUp {
    pub fn note(&mut self, key: &[u8], sequence: u32) {
        if !self.are_many() {
            self.0.push((Key::copy_from_slice(key), sequence));
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn are_many(&self) -> bool {
        self.0.len() > GIVEN_UP_MAX
    }

    pub fn take(&mut self) -> Vec<(Key, u32)> {
        std::mem::take(&mut self.0)
    }

    pub fn truncate_after(&mut self, sequence: u32) {
        self.0.retain(|(_, deleted)| *deleted <= sequence);
    }
}
