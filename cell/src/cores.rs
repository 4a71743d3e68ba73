//! How many cores the process may use.

use std::{num::NonZero, sync::LazyLock};

/// Within the limit of a container, as of the first call. A process that binds threads to single cores must make that call before,
/// because the standard library counts only the cores of the calling thread.
pub fn count() -> usize {
    #[allow(clippy::disallowed_methods)]
    static COUNT: LazyLock<usize> =
        LazyLock::new(|| std::thread::available_parallelism().map_or(1, NonZero::get));
    *COUNT
}
