//! How many cores the process may use.

use std::{num::NonZero, sync::LazyLock};

/// Within the limit of a container, as of the first call. The standard library reads files to find it, so the answer is kept.
pub fn count() -> usize {
    static COUNT: LazyLock<usize> =
        LazyLock::new(|| std::thread::available_parallelism().map_or(1, NonZero::get));
    *COUNT
}
