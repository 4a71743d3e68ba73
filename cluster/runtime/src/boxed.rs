//! Builds a future directly in its heap allocation.

use std::pin::Pin;

/// As `Box::pin(make())`, for a large future on the path of short statements.
///
/// `Box::pin` allocates after its argument exists, so it copies the whole future from the stack: kilobytes of state that no poll has
/// written yet. If the allocation comes first, the optimiser writes only the captured values.
#[inline(always)]
pub fn boxed<F>(make: impl FnOnce() -> F) -> Pin<Box<F>> {
    Box::into_pin(Box::write(Box::new_uninit(), make()))
}
