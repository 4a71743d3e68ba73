//! Patches: a large value, stored as its difference from an earlier value of the same key.
//!
//! An update of a counter beside a large document makes a new version of the whole row. A patch is a zstd frame that has the earlier
//! row as its prefix, so it finds the unchanged parts wherever they have moved, and needs no knowledge of columns.

use crate::error::{Flaw, demand};
use zstd::zstd_safe::{CCtx, CParameter, DCtx, get_frame_content_size};

/// A patched value is at most this many times as long as its base, which bounds the memory that a reader needs for a block.
const GROWTH_MAX: usize = 2;
/// The window spans the longest base and the longest value.
const WINDOW_LOG: u32 = (2 * kv::VALUE_BYTES_MAX).ilog2();
const PARAMETERS: [CParameter; 3] = [
    CParameter::CompressionLevel(1),
    CParameter::WindowLog(WINDOW_LOG),
    CParameter::EnableLongDistanceMatching(true),
];

/// Returns the patch that turns `base` into `value`, unless the base is small or the patch would exceed `bytes_max`.
pub(crate) fn make(base: &[u8], value: &[u8], bytes_max: usize) -> Option<Vec<u8>> {
    if base.len() < kv::large::VALUE_BYTES_MIN || value.len() > GROWTH_MAX * base.len() {
        return None;
    }

    let mut context = CCtx::create();
    for parameter in PARAMETERS {
        context.set_parameter(parameter).expect("zstd accepts these parameters");
    }
    context.ref_prefix(base).expect("a new context accepts a prefix");

    let mut patch = Vec::with_capacity(bytes_max);
    context.compress2(&mut patch, value).ok()?;
    (patch.len() <= bytes_max).then_some(patch)
}

pub(crate) fn apply(base: &[u8], patch: &[u8]) -> Result<Vec<u8>, Flaw> {
    const PROBLEM: &str = "a patch does not fit its base";
    let length = get_frame_content_size(patch).ok().flatten().ok_or(Flaw::Damaged(PROBLEM))?;
    demand(length <= (GROWTH_MAX * base.len()) as u64, PROBLEM)?;

    let (mut context, mut value) = (DCtx::create(), Vec::with_capacity(length as usize));
    context.ref_prefix(base).expect("a new context accepts a prefix");
    demand(context.decompress(&mut value, patch) == Ok(length as usize), PROBLEM)?;
    Ok(value)
}
