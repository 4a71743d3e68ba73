//! The rows of a table that has two shapes (`catalog::rewrite`): how they are converted, and how writers keep both right.

pub mod settings;
pub mod conversion;
pub mod draft;
pub mod mirror;
pub mod references;
pub mod resharding;
