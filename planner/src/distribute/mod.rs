//! Fragments: parts of a plan that run in cells near their rows, so that only their result crosses the border.
//!
//! A [`Part`] names such a subtree in a plan, for EXPLAIN and for the executor. Both search from the top, so they find the largest.
//! It is a [`Site`], which one cell runs, or a [`Spread`], which runs as a fragment for each slice of its rows.
//! A [`Fragment`] is for one execution: it has values in place of parameters and slots, and needs neither catalog nor session.
//!
//! Leaseholders ask residency policies about all that a fragment reads, as if it went to the gateway. Those rows go nowhere else.
//! Only a [`Summary`] reads rows that must stay, after its cell has asked their policy about the aggregate.

mod gateway;
mod survey;
mod worth;
mod fragment;
mod site;
mod cut;
mod stage;
mod slicing;
mod spread;
mod part;
mod summary;

pub(crate) use cut::PARTITIONS_MAX;
pub use cut::{Cut, Home, KeyCut, Share, Slice};
pub use fragment::{Claim, Delivery, Fragment, Output, Terms};
pub use gateway::{Exchanges, Gateway, is_wanted};
pub use part::{Part, parts};
pub use site::Site;
pub use spread::{Finish, Spread};
pub use stage::{Broadcasts, Input, Method, Stage, Way, operator};
pub use summary::{Lineage, Portion, Summary, portions, summarised_scans};
pub use survey::domiciles_of;
pub(crate) use survey::{DEPTH_MAX, repeats_second_input};
pub use worth::RESULT_BYTES_MAX;
