//! Trigrams, as the extension `pg_trgm` has them.

mod extract;
mod similarity;

pub use extract::{Trigram, of_like_pattern, of_text};
pub use similarity::{Bounds, common_min, similarity, word_similarity};
