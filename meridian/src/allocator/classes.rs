//! The sizes in which small blocks are allocated. They are mimalloc's own, so rounding up to them wastes no further memory.

use std::alloc::Layout;

/// Every size is a multiple of this, and every block is aligned to it.
const ALIGN: usize = 16;
/// Sizes grow in steps of `ALIGN` up to here, and then in `STEPS` for each doubling.
const EVEN_BYTES_MAX: usize = 128;
const STEPS: usize = 4;
const BYTES_MAX: usize = 16 << 10;

const EVEN_CLASSES: usize = EVEN_BYTES_MAX / ALIGN;
pub(super) const CLASSES: usize = EVEN_CLASSES + STEPS * (BYTES_MAX / EVEN_BYTES_MAX).ilog2() as usize;

/// A size of blocks, by its number below `CLASSES`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Class(pub usize);

impl Class {
    /// The smallest class whose blocks hold `layout`, if there is one.
    #[inline]
    pub fn of(layout: Layout) -> Option<Class> {
        let last_byte = layout.size().wrapping_sub(1);
        if last_byte >= BYTES_MAX || layout.align() > ALIGN {
            return None;
        }
        if last_byte < EVEN_BYTES_MAX {
            return Some(Class(last_byte / ALIGN));
        }

        let doublings = (last_byte / EVEN_BYTES_MAX).ilog2() as usize;
        let step = (last_byte >> doublings) / (EVEN_BYTES_MAX / STEPS) - STEPS;
        Some(Class(EVEN_CLASSES + doublings * STEPS + step))
    }

    #[inline]
    pub fn bytes(self) -> usize {
        match self.0.checked_sub(EVEN_CLASSES) {
            None => (self.0 + 1) * ALIGN,
            Some(above) => ((STEPS + above % STEPS + 1) * (EVEN_BYTES_MAX / STEPS)) << (above / STEPS),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_size_gets_the_smallest_class_that_holds_it() {
        let of = |size, align| Class::of(Layout::from_size_align(size, align).unwrap());
        for size in 1..=BYTES_MAX {
            let smallest = (0..CLASSES).map(Class).find(|class| class.bytes() >= size);
            assert!(smallest.is_some_and(|class| class.bytes().is_multiple_of(ALIGN)));
            assert_eq!(of(size, ALIGN), smallest, "{size}");
        }
        assert_eq!([of(BYTES_MAX + 1, 1), of(64, 2 * ALIGN)], [None, None]);
    }
}
