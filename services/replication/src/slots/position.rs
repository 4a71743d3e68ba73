//! Relates positions to the order in which clients see commits.
//!
//! A position is a time, but a commit's timestamp is not the time of its COMMIT. It may come from a faster clock, or from the start
//! of a transaction that has been open for a while. `present` allows for the first, and `close` for the second.

use crate::changes::{Source, Tick};
use catalog::DatabaseDescriptor;
use kv::{DomicileDescriptor, Span, key};
use schema::claim::read_row;
use std::time::Duration;
use tables::error::SqlResult;
use txn::{ChangesOptions, ChangesReader, Db, ReaderOptions};

/// `close` waits this long for a writer, and then pushes its timestamp.
const PUSH_AFTER: Duration = Duration::from_secs(1);

/// A tick that includes every commit acknowledged so far. It ends up to the maximum clock offset in the future.
pub fn latest(db: &Db) -> Tick {
    Tick::of(db.clock().uncertainty_limit(db.clock().now()))
}

/// Returns `latest` once that tick has ended.
pub async fn present(db: &Db) -> Tick {
    let tick = latest(db);
    db.clock().reach(tick.end().next()).await;
    tick
}

/// Makes all later commits in the database fall after `tick`, by reading an instant of its changes at the leaseholders.
pub async fn close(source: &Source, database: &DatabaseDescriptor, tick: Tick) -> SqlResult<()> {
    // A slot cannot read rows that are confined to other regions, and must not learn their range boundaries.
    let may_export = database.publications.iter().any(|publication| publication.may_export);
    let mut spans = Vec::new();
    for id in database.domiciles() {
        let domicile: Option<DomicileDescriptor> = read_row(&source.db, key::domicile_row(id)).await?;
        if domicile.is_some_and(|row| !row.abandoned && (may_export || !row.is_hidden_from(&source.region))) {
            spans
                .push(Span::new(key::index_prefix(id, key::TABLE_FIRST_USER, 0), key::domicile_span(id).end));
        }
    }
    spans.sort();
    spans.dedup();

    let end = tick.end();
    let pages = ChangesOptions { ask_after: PUSH_AFTER, push_after: PUSH_AFTER, ..Default::default() };
    let options = ReaderOptions { pages, ..Default::default() };
    let mut reader = ChangesReader::new(source.db.clone(), spans, end.prev(), end, options);
    source.db.clock().reach(end.next()).await;
    while reader.next_page().await?.is_some() {}
    Ok(())
}
