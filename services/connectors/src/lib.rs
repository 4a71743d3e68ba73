//! Clients of what lies outside the database: buckets of S3, GCS and Azure, folders, and the documents of token providers.
//!
//! This is the only user of `object_store`, and the only code that reads the secret files of backups. Only the binary names it.

mod secrets;
mod failure;
mod https;
mod cloud;
mod client;
mod bucket;
mod buckets;

pub use buckets::Buckets;
pub use https::fetch_document;
