//! The worker of a subscription: it copies the pending tables, and then applies the source's stream.
//!
//! ```text
//! copy:   source --COPY--> pieces -------------------------------> target
//! apply:  feed --pgoutput--> relations --> fold --> statement ---> target
//! ```
//! All writes are SQL statements in sessions of the subscription's owner, so privileges, constraints, partitions and policies need no
//! second implementation. The worker may be dropped at any point, and the next one continues from the stored state.

mod context;
mod target;
mod table;
mod fold;
mod statement;
mod publisher;
mod copy;
mod feed;
mod replay;
mod relations;
mod apply;
#[cfg(test)]
mod tests;

pub use context::Assignment;

use context::Context;
use futures::future::BoxFuture;
use router::server::Services;
use schema::Report;
use std::convert::Infallible;
use std::sync::Arc;
use tables::error::SqlResult;

/// Fences all earlier workers, and works until an error occurs.
///
/// # Errors
/// The message and the hint quote no row. Classes 08, 40, 53 and 57, and 55006, are worth another call.
pub fn run<'a>(
    services: &'a Arc<Services>,
    assignment: &'a Assignment,
    report: &'a Report,
) -> BoxFuture<'a, SqlResult<Infallible>> {
    Box::pin(async move {
        let cx = Arc::new(Context::take_over(services, assignment, report).await?);
        let mut publisher = Box::pin(replay::connect_checked(&cx)).await?;
        publisher.set_failover(&cx).await?;
        copy::pending_tables(&cx, publisher).await?;
        Box::pin(apply::run(&cx)).await
    })
}
