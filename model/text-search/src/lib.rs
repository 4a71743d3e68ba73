//! Full-text search and trigrams, with PostgreSQL 15's results. Pure: it knows no SQL types, no catalog and no session.
//!
//! ```text
//! text --parser--> tokens --dictionaries of a configuration--> lexemes --> Vector (tsvector), Query (tsquery)
//! Vector and Query --> matches, rank          text and Query --> headline          text --> trigrams
//! ```
//! Tables and indexes store lexemes, trigrams and the packed forms of both types. So nothing here may depend on the machine, and
//! whatever changes the lexemes of a text needs a migration that rebuilds the indexes.

mod error;
mod characters;
mod checksum;
pub mod parser;
mod language;
mod unaccent;
mod dictionary;
mod scanner;
mod wire;
pub mod vector;
mod configuration;
pub mod query;
mod matching;
mod stretch;
pub mod rank;
pub mod headline;
pub mod trigram;

pub use characters::Letters;
pub use configuration::{Configuration, Document};
pub use dictionary::{Dictionary, Outcome, StopWords};
pub use error::{Error, Host, Notice, Result, Unlimited};
pub use language::{LANGUAGES, Language};
pub use matching::matches;
pub use query::Query;
pub use unaccent::unaccent;
pub use vector::Vector;
