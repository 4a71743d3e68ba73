//! Passes a statement on a subscription to the replication service, and lends it the session's transaction.

use crate::session::Session;
use crate::subscriptions::Caller;
use futures::future::BoxFuture;
use planner::parse::ddl::Ddl;
use planner::parse::ddl::subscription::{SubscriptionChange, SubscriptionStatement};
use std::sync::Arc;
use tables::snapshot::Lack;
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};
use txn::Transaction;

struct Call<'a> {
    session: &'a mut Session,
    catalog: &'a Arc<SessionCatalog>,
    tag: &'static str,
    commits: bool,
}

impl Session {
    /// Returns the statement's value, if it has one.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub(crate) async fn subscription_statement(
        &mut self,
        statement: &SubscriptionStatement,
        autocommit: bool,
    ) -> SqlResult<Option<String>> {
        let service = self.services.options.subscriptions.clone();
        let service = service.ok_or_else(|| SqlError::unsupported("this router has no subscriptions"))?;
        self.admin_context().require_read_write(statement.tag())?;
        self.shared.within().confined().map_or(Ok(()), |origin| origin.check_schema_change())?;

        let (catalog, ()) =
            self.look_up(None, |catalog| catalog.snapshot.need(Lack::Database(catalog.database_id))).await?;
        let mut call = Call { session: self, catalog: &catalog, tag: statement.tag(), commits: autocommit };
        service.execute(&mut call, &catalog, statement).await
    }
}

impl Caller for Call<'_> {
    fn stand_alone(&mut self, command: &str) -> SqlResult<()> {
        self.session.stand_alone(command)?;
        // Several statements of one message share a transaction too. The writes of an earlier attempt at this one do not count.
        if self.session.txn.statements > 0 && self.session.admin_context().has_changes() {
            let text = format!("{command} cannot run inside a transaction block");
            return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, text).with_hint("Send it by itself."));
        }
        self.commits = true;
        Ok(())
    }

    fn notice(&mut self, notice: SqlError) {
        self.session.notice(notice);
    }

    fn transaction(&mut self) -> Transaction {
        self.session.transaction()
    }

    fn store(&mut self, change: SubscriptionChange) -> BoxFuture<'_, SqlResult<()>> {
        Box::pin(async move {
            let (text, ddl) = (Arc::from(self.tag), Ddl::Subscription(Box::new(change)));
            self.session.use_catalog(&self.catalog.snapshot).await?;
            self.session.ddl(self.catalog, &text, &ddl).await.map(drop)
        })
    }

    fn finish(&mut self) -> BoxFuture<'_, SqlResult<()>> {
        Box::pin(async move { if self.commits { self.session.commit().await } else { Ok(()) } })
    }
}
