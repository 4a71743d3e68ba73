//! Fragments: parts of a plan that run in a cell of the region that holds their rows, so that only their result crosses the border.
//!
//! A [`Site`] names such a part in a plan, for EXPLAIN and for the executor. Both search from the top, so they find the largest.
//! A [`Fragment`] is the part for one execution: it has values in place of parameters and slots, and needs neither catalog nor session.
//!
//! A plan that reads a table with a residency policy has no fragments.

mod survey;
mod worth;
mod fragment;
mod site;

pub use fragment::Fragment;
pub use site::{Gateway, Site, sites};
pub(crate) use survey::{DEPTH_MAX, repeats_second_input};
pub use worth::RESULT_BYTES_MAX;

/// Whether a session has left fragments on.
pub fn is_wanted(settings: &datum::EvalContext) -> bool {
    settings
        .session
        .as_ref()
        .and_then(|session| session.setting("meridian.fragments"))
        .is_some_and(|value| value == "on")
}
