//! What a program learns from the catalog, and keeps for its later runs.
//!
//! ```text
//! chain        a list that grows without a lock
//! layout       the types of the variables
//! sites        a site as a statement with parameters, for the types that its variables have now
//! simple       a site as expressions that the machine evaluates itself
//! conversions  assignments between types
//! dynamic      the text of EXECUTE as statements
//! bindings     all of that for one epoch of the catalog
//! ```

mod chain;
mod layout;
mod sites;
mod simple;
mod conversions;
mod dynamic;
mod bindings;

pub use bindings::{Bindings, Bound, Cache};
pub use chain::Kept;
pub use conversions::{Cast, Conversion, PartAssignment};
pub use dynamic::Script;
pub use layout::{Layout, Shape, check_assignable};
pub use simple::{Evaluation, Output};
pub use sites::{Parameter, Surroundings, Typed, missing_field, not_assigned};
