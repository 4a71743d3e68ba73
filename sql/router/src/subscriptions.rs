//! The interface between sessions and the service above this crate that carries out the statements on subscriptions.
//!
//! Such a statement changes the catalog and may also create or drop a slot at the source, which no rollback undoes. So the service decides
//! the order of the steps, including the commit.

use futures::future::BoxFuture;
use planner::parse::ddl::subscription::{SubscriptionChange, SubscriptionStatement};
use tables::{SessionCatalog, SqlError, SqlResult};
use txn::Transaction;

pub trait Subscriptions: Send + Sync {
    /// Checks privileges, runs the statement, and returns its value if it has one. `catalog` has all of the session's database.
    ///
    /// # Errors
    /// For the client, or for a retry.
    fn execute<'a>(
        &'a self,
        caller: &'a mut dyn Caller,
        catalog: &'a SessionCatalog,
        statement: &'a SubscriptionStatement,
    ) -> BoxFuture<'a, SqlResult<Option<String>>>;
}

/// The session that runs a statement on a subscription.
pub trait Caller: Send {
    /// Makes the statement a transaction by itself.
    ///
    /// # Errors
    /// 25001, which names `command`, if it is part of a larger one.
    fn stand_alone(&mut self, command: &str) -> SqlResult<()>;

    fn notice(&mut self, notice: SqlError);

    fn transaction(&mut self) -> Transaction;

    /// Changes the catalog. Only `finish` may follow, because a retry of the statement does not undo this.
    fn store(&mut self, change: SubscriptionChange) -> BoxFuture<'_, SqlResult<()>>;

    /// Commits, if the statement is a transaction by itself.
    fn finish(&mut self) -> BoxFuture<'_, SqlResult<()>>;
}
