//! Temporary tables. They are tables as others are, in a schema of the session's own that is searched first (`pg_temp`)
//! and is dropped when the session ends. If that fails or the router dies, `schema::sweep_temporary` drops it later.

use crate::session::Session;
use crate::session::transactions::transaction::Block;
use planner::parse::ddl::{CreateTable, Ddl, ObjectName, OnCommit, TEMPORARY_SCHEMA};
use std::sync::Arc;
use std::time::Duration;
use tables::SessionCatalog;
use tables::error::SqlResult;

/// How long the end of a session may take to drop its temporary tables.
const DROP_TIMEOUT: Duration = Duration::from_secs(5);

impl Session {
    /// Before a schema change: the catalog with the session's temporary schema, if the change is to make a table there.
    pub(crate) async fn with_temporary_schema(
        &mut self,
        catalog: &Arc<SessionCatalog>,
        ddl: &Ddl,
    ) -> SqlResult<Arc<SessionCatalog>> {
        let is_temporary = |name: &mut ObjectName| name.schema.as_deref() == Some(TEMPORARY_SCHEMA);
        if self.temporary_schema.is_some() || !ddl.clone().created_name().is_some_and(is_temporary) {
            return Ok(catalog.clone());
        }

        catalog.snapshot.check_answered()?;
        self.temporary_schema = Some(self.services.temporary_session(self.handle.pid).schema_name().into());
        // Names mean something else now.
        self.catalog = None;
        self.load_catalog(None).await
    }

    /// After a schema change that has had an effect: remembers a new table that a commit empties or drops.
    pub(crate) async fn note_on_commit(&mut self, ddl: &Ddl) -> SqlResult<()> {
        if let Ddl::CreateTable(CreateTable { name, on_commit, partitioning, .. }) = ddl
            && *on_commit != OnCommit::PreserveRows
            // A partitioned table has no rows of its own, and each partition has its own ON COMMIT.
            && (*on_commit == OnCommit::Drop || partitioning.by.is_none())
        {
            let made = Box::pin(self.load_catalog(None)).await?.find_relation(name)?;
            let ids = if *on_commit == OnCommit::Drop {
                &mut self.txn.drop_at_commit
            } else {
                &mut self.emptied_at_commit
            };
            ids.extend(made.map(|(_, id)| id));
        }
        Ok(())
    }

    /// Whether the transaction may have written a table with ON COMMIT DELETE ROWS, or has created one.
    /// If a foreign key forbids emptying the new table, its creation fails, and not all later commits.
    pub(crate) fn must_empty_at_commit(&self) -> bool {
        let used = || self.txn.uses.held();
        self.emptied_at_commit
            .iter()
            .any(|id| used().contains(&schema::Use::write(*id)) || self.txn.schema.has_made(*id))
    }

    /// A statement on those of some temporary tables that still exist, by their present names. The catalog is that of the system, which
    /// runs it whichever role the session has by now.
    async fn statement_on(
        &mut self,
        ids: &[u32],
        make: fn(Vec<ObjectName>) -> Ddl,
    ) -> SqlResult<(Arc<SessionCatalog>, Ddl)> {
        let name = |table: planner::TableRef| ObjectName {
            database: None,
            schema: Some(TEMPORARY_SCHEMA.to_owned()),
            name: table.descriptor.name.clone(),
            at: 1,
            only: table.descriptor.has_children(),
        };
        let (mut catalog, ddl) = self
            .look_up(None, |catalog| {
                let ddl = make(ids.iter().filter_map(|id| catalog.snapshot.table(*id)).map(name).collect());
                schema::look_ahead(&ddl, catalog);
                ddl
            })
            .await?;

        Arc::make_mut(&mut catalog).user_id = catalog::reserved::ROOT_ROLE_ID;
        Ok((catalog, ddl))
    }

    /// ON COMMIT DELETE ROWS.
    pub(crate) async fn empty_at_commit(&mut self) -> SqlResult<()> {
        // This also makes a long read use the present catalog. After an error the transaction is rolled back.
        let read_only = std::mem::take(&mut self.txn.read_only);
        let ids = self.emptied_at_commit.clone();
        let (catalog, ddl) = self
            .statement_on(&ids, |names| Ddl::Truncate { names, restart_identity: false, cascade: false })
            .await?;

        // A statement that commits at once leaves its checks to the commit, which would not see the rows any more.
        let txn = self.transaction();
        txn.end_statement().await.map_err(|e| self.name_conflict(e.into()))?;

        let emptied = self.ddl(&catalog, &Arc::from("ON COMMIT DELETE ROWS"), &ddl).await;
        self.txn.read_only = read_only;
        emptied.map(drop)
    }

    /// ON COMMIT DROP.
    pub(crate) async fn drop_at_commit(&mut self, ids: &[u32]) -> SqlResult<()> {
        let (catalog, ddl) =
            self.statement_on(ids, |names| Ddl::DropTable { names, if_exists: true, cascade: true }).await?;

        let notices = self.notices.len();
        self.ddl(&catalog, &Arc::from("ON COMMIT DROP"), &ddl).await?;
        // The client has not asked what goes with them.
        self.notices.truncate(notices);
        Ok(())
    }
    /// DISCARD TEMP, in a transaction of its own.
    ///
    /// # Errors
    /// As schema changes.
    pub(crate) async fn discard_temporary(&mut self) -> SqlResult<()> {
        if self.temporary_schema.is_none() {
            return Ok(());
        }
        let in_block = self.txn.block != Block::None;
        let catalog = self.load_catalog(None).await?;
        self.ddl(&catalog, &Arc::from("DISCARD TEMP"), &Ddl::DropTemporary).await?;
        if !in_block {
            self.commit().await?;
            // Pools discard after each transaction: the next time there is nothing to look for.
            self.temporary_schema = None;
            self.emptied_at_commit.clear();
            self.catalog = None;
        }
        Ok(())
    }
    /// At the end of the session.
    pub(crate) async fn end_temporary(&mut self) {
        if self.temporary_schema.is_none() {
            return;
        }
        self.loading.wanted.clear();
        let done = tokio::time::timeout(DROP_TIMEOUT, async {
            while let Err(e) = self.discard_temporary().await {
                self.rollback().await;
                tracing::debug!(error = %e, "temporary tables are not dropped yet");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        });
        if done.await.is_err() {
            self.rollback().await;
            tracing::info!(schema = self.temporary_schema.as_deref(), "temporary tables are dropped later");
        }
    }
}
