//! At what size a range is cut.

use kv::{RangeDescriptor, key};

/// Small enough for a snapshot of some seconds, and for a scan to have several ranges to read at once.
const RANGE_BYTES: u64 = 128 << 20;
/// A commit within one range is one command. Over several it costs about two thirds more, so the first cut comes late.
const WHOLE_DOMICILE_BYTES: u64 = 512 << 20;
/// A snapshot lies on the receiver's disk twice while it is installed, so a range may take only this part of a disk.
const DISK_DIVISOR: u64 = 16;

/// A range with more bytes is cut in two.
#[derive(Clone, Copy, Debug)]
pub struct SplitSizes {
    pub range_bytes: u64,
    /// For a range that holds all of its domicile.
    pub whole_domicile_bytes: u64,
}

impl Default for SplitSizes {
    fn default() -> SplitSizes {
        SplitSizes { range_bytes: RANGE_BYTES, whole_domicile_bytes: WHOLE_DOMICILE_BYTES }
    }
}

impl SplitSizes {
    /// One size for all ranges.
    pub fn all(bytes: u64) -> SplitSizes {
        SplitSizes { range_bytes: bytes, whole_domicile_bytes: bytes }
    }

    pub fn on_disk_of(total_bytes: u64) -> SplitSizes {
        let whole_domicile_bytes = (total_bytes / DISK_DIVISOR).clamp(RANGE_BYTES, WHOLE_DOMICILE_BYTES);
        SplitSizes { whole_domicile_bytes, ..SplitSizes::default() }
    }

    /// Neighbours are merged up to the size that a split leaves, so that neither undoes the other.
    pub(super) fn merged_bytes_max(&self) -> u64 {
        self.range_bytes / 2
    }

    pub(super) fn of(&self, range: &RangeDescriptor) -> u64 {
        let is_whole = range.span == key::domicile_span(range.domicile());
        if is_whole { self.whole_domicile_bytes } else { self.range_bytes }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_disk_has_no_range_larger_than_the_others() {
        let whole_mib = |disk_gib: u64| SplitSizes::on_disk_of(disk_gib << 30).whole_domicile_bytes >> 20;
        assert_eq!([1, 2, 4, 8, 1_000].map(whole_mib), [128, 128, 256, 512, 512]);
    }
}
