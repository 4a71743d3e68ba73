//! `ts_headline`: the part of a document that shows best why it matches a query, with the query's words marked.

mod options;
mod page;
mod excerpt;
mod fragments;

pub use options::Options;

use crate::configuration::Configuration;
use crate::error::{Host, Result};
use crate::query::Query;

/// # Errors
/// `Interrupted`.
pub fn headline(
    configuration: &Configuration,
    text: &str,
    query: &Query,
    options: &Options,
    host: &dyn Host,
) -> Result<String> {
    let mut page = page::Page::read(configuration, text, query, options, host)?;
    match options.fragments_max {
        0 if options.shows_all => page.show(0..page.len()),
        0 => excerpt::choose(&mut page)?,
        _ => fragments::choose(&mut page)?,
    }
    page.text()
}
