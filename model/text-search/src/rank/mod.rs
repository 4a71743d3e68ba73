//! How well a vector fits a query. The order of the arithmetic and its precision are PostgreSQL's, since applications print ranks.

mod scale;
mod frequency;
mod covers;

pub use covers::by_covers;
pub use frequency::by_frequency;
pub use scale::Scale;
