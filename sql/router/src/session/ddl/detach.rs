//! Lets DETACH PARTITION CONCURRENTLY wait for open transactions before it blocks anybody.
//!
//! A detach holds the writers of referencing tables from its check until its commit, and that commit waits for all users of the
//! partitioned table. One long reader would thus stall these writers, and deadlock if it became one of them.

use crate::session::Session;
use planner::parse::ddl::Ddl;
use planner::parse::partitions::PartitionAction;
use planner::{CatalogView, Relation};
use schema::{Publisher, Use};
use tables::SessionCatalog;
use tables::error::SqlResult;

impl Session {
    /// Waits for the present users of a referenced partition and its parent, if `ddl` detaches it concurrently.
    ///
    /// # Errors
    /// 42501, 55P03, 40P01.
    pub(super) async fn wait_before_detach(&self, catalog: &SessionCatalog, ddl: &Ddl) -> SqlResult<()> {
        let Ddl::AlterPartition(statement) = ddl else { return Ok(()) };
        let name = &statement.partition;
        // The statement itself says what is wrong with its names, and that it cannot run in a block.
        let Some(Relation::Table(partition)) = catalog.relation(name.schema.as_deref(), &name.name) else {
            return Ok(());
        };
        let is_due = statement.action == PartitionAction::DetachConcurrently
            && !self.in_block()
            && !partition.descriptor.referenced_above().is_empty();
        let Some(lease) = self.services.catalog.lease().filter(|_| is_due) else { return Ok(()) };
        catalog.allow_change(ddl)?;

        let ids = partition.descriptor.parent_id().into_iter().chain([partition.id]);
        let uses = ids.map(Use::read).collect();
        Publisher::new(lease.clone()).wait_for_present(uses, &self.waiter()).await
    }
}
